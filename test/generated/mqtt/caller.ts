// Sends any bytes on one connection of MQTT, and says what the node has answered. `mqtt-packet` reads the answers.

import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { generate, type Packet, parser } from 'mqtt-packet';
import type { Level } from './packets.ts';

/** No generated packet has this identifier. */
const markerId = 12_345;
const answerMillisecondsMax = 8_000;

export class Caller {
  /** The types of the packets that the node has sent, but for refusals of a CONNECT. */
  readonly answers: Packet['cmd'][] = [];
  isEnded = false;
  readonly #socket: Socket;
  readonly #marker: Buffer;
  #unreadable: Error | null = null;
  #wake = () => {};

  /** `level`: null if damage may have changed it. `answer` returns the bytes to send for a packet of the node. */
  constructor(port: number, level: Level | null, answer: (packet: Packet) => Buffer | null = () => null) {
    const dialect = { protocolVersion: level ?? 4 };
    this.#marker = generate({ cmd: 'unsubscribe', messageId: markerId, unsubscriptions: ['marker'] }, dialect);
    const reader = parser(dialect);
    reader.on('error', (error) => {
      this.#unreadable ??= error;
      this.#socket.destroy();
    });
    reader.on('packet', (packet) => {
      if (packet.cmd === 'unsuback' && packet.messageId === markerId) return this.#wake();
      if (packet.cmd !== 'connack' || (packet.returnCode ?? packet.reasonCode) === 0) this.answers.push(packet.cmd);
      const bytes = answer(packet);
      if (bytes !== null) this.#socket.write(bytes);
    });
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true });
    this.#socket.on('data', (chunk: Buffer) => level !== null && reader.parse(chunk)).on('error', () => {});
    this.#socket.on('close', () => {
      this.isEnded = true;
      this.#wake();
    });
  }

  /** Resolves when the node has worked off the packets, or has ended the connection. The answer to a PINGREQ would overtake them. */
  async send(bytes: Buffer): Promise<void> {
    if (this.isEnded) return;
    await new Promise<void>((resolve, reject) => {
      const late = () => reject(new Error(`no answer after ${this.answers.slice(-10)}`));
      const timer = setTimeout(late, answerMillisecondsMax);
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
      this.#socket.write(Buffer.concat([bytes, this.#marker]));
    });
  }

  /** For bytes that may rightly get no answer. */
  async sendAndLeave(bytes: Buffer, patienceMilliseconds: number): Promise<void> {
    await new Promise((resolve) => this.#socket.write(bytes, resolve));
    await sleep(patienceMilliseconds);
    this.end();
  }

  /** Throws if no client could have read the answers. */
  end(): void {
    this.#socket.destroy();
    if (this.#unreadable !== null) throw new Error(`an answer is not valid: ${this.#unreadable.message}`);
  }
}
