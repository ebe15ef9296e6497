// A client of AMQP that sends any bytes on channel 1, and says how the node has taken them. It opens its channel or connection again when needed.
//
// State owned: the connection, on which consumers, deliveries and transactions of earlier requests stay.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { FrameType, protocolHeader } from '../../../node/amqp-wire/frames.ts';
import { type MethodName, readMethod } from '../../../node/amqp-wire/methods.ts';
import type { Login } from '../bench.ts';
import { Dice } from '../dice.ts';
import { generate, type Terms } from './requests.ts';

export type Outcome = 'accepted' | 'refused' | 'ended';

/** What the client sends until it has a channel, each with the answer that it waits for. */
export const handshake = [
  ['connection.start-ok', 'connection.tune'],
  ['connection.tune-ok', null],
  ['connection.open', 'connection.open-ok'],
  ['channel.open', 'channel.open-ok'],
] as const;

export const plain = (name: MethodName, given: Terms['given'] = {}): Buffer =>
  Buffer.concat(generate(name, { dice: new Dice(0), oddness: 0, given }).frames);

/** A channel answers in order, so the answer to this method tells that the earlier ones are done. */
const marker = plain('access.request');
const patienceMilliseconds = 10;

export class Caller {
  readonly #port: number;
  readonly #given: Terms['given'];
  #socket: Socket | null = null;
  #methods: MethodName[] = [];
  #wake: () => void = () => {};

  constructor(port: number, { user, password }: Login, virtualHost = '/') {
    this.#port = port;
    this.#given = { mechanism: 'PLAIN', response: `\0${user}\0${password}`, virtualHost };
  }

  /** Connects unless it is connected, and takes this many steps of the handshake. */
  async open(steps: number = handshake.length): Promise<void> {
    if (this.#socket?.destroyed === false) return;
    const socket = connect({ port: this.#port, host: '127.0.0.1', noDelay: true });
    [this.#socket, this.#methods] = [socket, []];
    let received: Buffer = Buffer.alloc(0);
    socket.on('data', (chunk: Buffer) => {
      received = this.#takeFrames(Buffer.concat([received, chunk]));
    });
    socket.on('error', () => {}).on('close', () => this.#wake());
    await once(socket, 'connect');
    socket.write(protocolHeader);
    for (const [name, answer] of handshake.slice(0, steps)) {
      socket.write(plain(name, this.#given));
      if (answer !== null && (await this.#waitFor(answer)) !== 'accepted') return this.end();
    }
  }

  /** `markers`: how many the bytes contain themselves. */
  async send(bytes: Buffer, markers = 0): Promise<Outcome> {
    await this.open();
    this.#socket?.write(Buffer.concat([bytes, marker]));
    let outcome: Outcome = 'accepted';
    for (let left = markers; left >= 0 && outcome === 'accepted'; left--)
      outcome = await this.#waitFor('access.request-ok');
    if (outcome === 'refused') this.#socket?.write(Buffer.concat([plain('channel.close-ok'), plain('channel.open')]));
    if (outcome === 'ended') this.end();
    return outcome;
  }

  /** For bytes after which the node may rightly wait for more. */
  async sendAndLeave(bytes: Buffer, steps?: number, patience = patienceMilliseconds): Promise<void> {
    await this.open(steps);
    this.#socket?.write(Buffer.concat([bytes, marker]));
    await Promise.race([this.#waitFor('access.request-ok'), sleep(patience)]);
    this.end();
  }

  end(): void {
    this.#socket?.removeAllListeners('data').destroy();
    this.#socket = null;
    this.#wake();
  }

  /** Returns the rest. Throws at a frame that no client could read. */
  #takeFrames(bytes: Buffer): Buffer {
    let at = 0;
    for (
      let end = 0;
      bytes.length >= at + 8 && (end = at + 7 + bytes.readUInt32BE(at + 3)) < bytes.length;
      at = end + 1
    ) {
      const method = bytes[at] === FrameType.method ? readMethod(bytes, at + 7, end) : null;
      if (typeof method === 'string' || bytes[end] !== 0xce)
        throw new Error(`a wrong frame: ${bytes.toString('hex', at, end)}`);
      if (method !== null) this.#methods.push(method.kind);
    }
    this.#wake();
    return bytes.subarray(at);
  }

  async #waitFor(answer: MethodName): Promise<Outcome> {
    for (const socket = this.#socket; socket !== null && socket === this.#socket;) {
      const name = this.#methods.shift();
      if (name === answer) return 'accepted';
      if (name === 'channel.close') return 'refused';
      // A channel that is closing discards the marker.
      if (name === 'channel.close-ok') break;
      if (name === 'connection.close' || name === 'connection.close-ok' || (name === undefined && socket.destroyed))
        break;
      if (name === undefined) await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    return 'ended';
  }
}
