// An MQTT client that records each packet as it arrives, acknowledges everything, and does nothing else by itself.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { generate, type IConnectPacket, type IPublishPacket, type Packet, parser } from 'mqtt-packet';
import { vi } from 'vitest';

export const waitFor = <T>(find: () => T, timeout = 20_000) => vi.waitUntil(find, { timeout, interval: 5 });

export class RawMqttClient {
  readonly messages: IPublishPacket[] = [];
  readonly options: Omit<IConnectPacket, 'cmd'>;
  isClosed = false;
  /** QoS 2 messages whose PUBREL has not arrived. */
  unreleased = 0;
  readonly #answers: Packet[] = [];
  readonly #socket: Socket;
  #lastId = 0;

  constructor(port: number, options: Omit<IConnectPacket, 'cmd'>) {
    this.options = options;
    const reader = parser(options).on('packet', (packet) => this.#receive(packet));
    this.#socket = connect(port, '127.0.0.1').setNoDelay();
    this.#socket.on('data', (bytes: Buffer) => reader.parse(bytes)).on('error', () => {});
    this.#socket.on('close', () => (this.isClosed = true));
  }

  #receive(packet: Packet): void {
    const { cmd, messageId = 0 } = packet;
    if (cmd === 'publish') this.messages.push(packet);
    else this.#answers.push(packet);
    if (cmd === 'publish' && packet.qos === 2) this.unreleased++;
    if (cmd === 'publish' && packet.qos > 0) this.send({ cmd: packet.qos === 1 ? 'puback' : 'pubrec', messageId });
    if (cmd === 'pubrec') this.send({ cmd: 'pubrel', messageId });
    if (cmd === 'pubrel') {
      this.unreleased--;
      this.send({ cmd: 'pubcomp', messageId });
    }
  }

  send(packet: Packet): void {
    if (this.#socket.writable) this.#socket.write(generate(packet, this.options));
  }

  /** Gives the packet an identifier. Resolves with its answer, or with null if the broker closes the connection. */
  async request<Cmd extends Packet['cmd']>(packet: Packet, answer: Cmd): Promise<Extract<Packet, { cmd: Cmd }> | null> {
    const messageId = packet.cmd === 'connect' ? undefined : ++this.#lastId;
    this.send({ ...packet, messageId } as Packet);
    const find = () => this.#answers.find((one) => one.cmd === answer && one.messageId === messageId);
    await waitFor(() => this.isClosed || find());
    return (find() ?? null) as never;
  }

  /** Resolves when the broker has closed its side too. */
  async close(sendsDisconnect: boolean): Promise<void> {
    if (sendsDisconnect) this.send({ cmd: 'disconnect' });
    if (!this.isClosed) await once(this.#socket.end(), 'close').catch(() => {});
  }
}
