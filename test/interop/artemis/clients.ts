// Minimal STOMP and AMQP 1.0 clients for the differential test. They send only what a scene asks for, and keep all that they receive.

import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import rhea from 'rhea';
import { composite, type Kind, readComposite } from '../../../node/amqp-wire/amqp10-composites.ts';
import { amqpHeader, encodeFrame, saslHeader } from '../../../node/amqp-wire/amqp10-frames.ts';
import { Decoder } from '../../../node/message/amqp10/decoder.ts';
import { encodeValues } from '../../../node/message/amqp10/encoder.ts';
import type { Fields } from '../../../node/message/amqp10/fields.ts';
import { array, described, symbol, ubyte, uint, type Value } from '../../../node/message/amqp10/values.ts';

export type Headers = Readonly<Record<string, string | number | boolean | undefined>>;

/** A broker has sent all that it will send when none of its clients has received anything for this time. */
const quietMilliseconds = 1_500;
const answerMilliseconds = 60_000;

let names = 0;
const newName = (): string => `name${++names}`;

/** One broker, and the sockets of its clients. */
export class Peer {
  readonly #ports: Readonly<Record<'stomp' | 'amqp', number>>;
  readonly #sockets = new Set<Socket>();
  #activeAt = 0;

  constructor(ports: Readonly<Record<'stomp' | 'amqp', number>>) {
    this.#ports = ports;
  }

  /** `read`: consumes one frame, and returns its length; 0 if the frame is incomplete. */
  open(protocol: 'stomp' | 'amqp', read: (bytes: Buffer) => number): Socket {
    const socket = connect({ port: this.#ports[protocol], host: '127.0.0.1', noDelay: true }).on('error', () => {});
    let bytes = Buffer.alloc(0);
    this.#sockets.add(socket);
    return socket.on('data', (chunk: Buffer) => {
      this.#activeAt = Date.now();
      bytes = Buffer.concat([bytes, chunk]);
      for (let length = read(bytes); length > 0; length = read(bytes)) bytes = bytes.subarray(length);
    });
  }

  async quiet(): Promise<void> {
    const began = Date.now();
    while (Date.now() - Math.max(began, this.#activeAt) < quietMilliseconds) await sleep(100);
  }

  closeAll(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#sockets.clear();
  }
}

async function until<T>(what: string, find: () => T | undefined): Promise<T> {
  for (const deadline = Date.now() + answerMilliseconds; Date.now() < deadline; await sleep(10)) {
    const found = find();
    if (found !== undefined) return found;
  }
  throw new Error(`the broker has not answered ${what}`);
}

export interface StompFrame {
  readonly command: string;
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: string;
}

export class StompClient {
  readonly messages: StompFrame[] = [];
  readonly #answers: StompFrame[] = [];
  readonly #socket: Socket;

  private constructor(peer: Peer) {
    this.#socket = peer.open('stomp', (bytes) => this.#read(bytes));
    // Artemis sometimes closes the socket before it has written the receipt of a DISCONNECT.
    this.#socket.on('close', () => this.#answers.push({ command: 'closed', headers: {}, body: '' }));
  }

  static async connect(peer: Peer): Promise<StompClient> {
    const client = new StompClient(peer);
    client.#socket.write(
      `CONNECT\naccept-version:1.2\nhost:/\nlogin:guest\npasscode:guest\nclient-id:${newName()}\n\n\0`,
    );
    await until('CONNECT', () => client.#answers.shift());
    return client;
  }

  /** Resolves with true after the receipt, and with false after an ERROR or the end of the connection. */
  async send(command: string, headers: Headers = {}, body = ''): Promise<boolean> {
    const lines = Object.entries({ ...headers, receipt: 'r' })
      .filter(([, value]) => value !== undefined)
      .map(([name, value]) => `${name}:${`${value}`.replaceAll(':', '\\c')}\n`);
    this.#socket.write(`${command}\n${lines.join('')}\n${body}\0`);
    return (await until(command, () => this.#answers.shift())).command === 'RECEIPT';
  }

  async untilMessage(count = 1): Promise<void> {
    await until(`with ${count} messages`, () => this.messages[count - 1]);
  }

  #read(bytes: Buffer): number {
    if (bytes[0] === 10) return 1;
    const headEnd = bytes.indexOf('\n\n');
    if (headEnd < 0) return 0;
    const [command = '', ...lines] = bytes.toString('utf8', 0, headEnd).split('\n');
    const headers = Object.fromEntries(lines.map((line) => line.split(':').map((part) => part.replaceAll('\\c', ':'))));
    const end = bytes.indexOf(0, headEnd + 2 + Number(headers['content-length'] ?? 0));
    if (end < 0) return 0;
    const frame = { command, headers, body: bytes.toString('utf8', headEnd + 2, end) };
    (command === 'MESSAGE' ? this.messages : this.#answers).push(frame);
    return end + 1;
  }
}

export interface AmqpLink {
  readonly channel: number;
  readonly handle: number;
}
export type AmqpDelivery = rhea.Message & { readonly channel: number; readonly id: number };

const windowFrames = uint(10_000);

/** Has the two sessions 0 and 1. */
export class AmqpClient {
  readonly messages: AmqpDelivery[] = [];
  readonly #frames: { readonly channel: number; readonly fields: Fields }[] = [];
  readonly #socket: Socket;
  readonly #nextIds = [0, 0];
  #handles = 0;

  private constructor(peer: Peer) {
    this.#socket = peer.open('amqp', (bytes) => this.#read(bytes));
  }

  static async connect(peer: Peer): Promise<AmqpClient> {
    const client = new AmqpClient(peer);
    client.#socket.write(saslHeader);
    await client.#next(0, 'sasl-mechanisms');
    client.#write(0, 'sasl-init', symbol('PLAIN'), Buffer.from('\0guest\0guest'));
    await client.#next(0, 'sasl-outcome');
    client.#socket.write(amqpHeader);
    client.#write(0, 'open', newName());
    for (const channel of [0, 1]) {
      client.#write(channel, 'begin', null, uint(0), windowFrames, windowFrames);
      await client.#next(channel, 'begin');
    }
    return client;
  }

  /** Resolves with false if the broker rejects the link. */
  async receive(address: string, capability?: string, channel = 0): Promise<boolean> {
    const source = composite('source', address, ...Array(9).fill(null), capabilitiesOf(capability));
    const handle = uint(this.#handles++);
    this.#write(channel, 'attach', newName(), handle, true, ubyte(0), null, source, composite('target'));
    if ((await this.#next(channel, 'attach')).value(5) === null) return false;
    this.#write(
      channel,
      'flow',
      uint(0),
      windowFrames,
      uint(this.#nextIds[channel]!),
      windowFrames,
      handle,
      uint(0),
      uint(100),
    );
    return true;
  }

  /** Resolves with null if the broker rejects the link. `address` null: the transaction coordinator. */
  async sender(address: string | null, capability?: string, channel = 0): Promise<AmqpLink | null> {
    const target =
      address === null
        ? composite('coordinator')
        : composite('target', address, ...Array(5).fill(null), capabilitiesOf(capability));
    const handle = this.#handles++;
    const termini = [composite('source'), target];
    this.#write(channel, 'attach', newName(), uint(handle), false, ubyte(0), null, ...termini, null, null, uint(0));
    if ((await this.#next(channel, 'attach')).value(6) === null) return null;
    await this.#next(channel, 'flow');
    return { channel, handle };
  }

  /** Resolves with the outcome. */
  async send(
    { channel, handle }: AmqpLink,
    content: Partial<rhea.Message> | Buffer,
    state: Value = null,
  ): Promise<Fields> {
    const id = this.#nextIds[channel]!++;
    const head = encodeFrame(channel, 'transfer', [
      uint(handle),
      uint(id),
      Buffer.from(`${id}`),
      uint(0),
      false,
      false,
      null,
      state,
    ]);
    const frame = Buffer.concat([head, Buffer.isBuffer(content) ? content : rhea.message.encode(content)]);
    frame.writeUInt32BE(frame.length);
    this.#socket.write(frame);
    const outcome = readComposite((await this.#next(channel, 'disposition')).value(4), 'the state');
    return outcome.kind === 'transactional-state' ? readComposite(outcome.value(1), 'the outcome') : outcome;
  }

  /** Sends `declare` or `discharge`. */
  request(coordinator: AmqpLink, request: Value): Promise<Fields> {
    return this.send(coordinator, encodeValues([described(0x77, request)]));
  }

  settle({ channel, id }: AmqpDelivery, state: Value): void {
    this.#write(channel, 'disposition', true, uint(id), uint(id), true, state);
  }

  async untilMessage(count = 1): Promise<void> {
    await until(`with ${count} messages`, () => this.messages[count - 1]);
  }

  async close(): Promise<void> {
    this.#write(0, 'close');
    await this.#next(0, 'close');
  }

  #write(channel: number, kind: Kind, ...fields: Value[]): void {
    this.#socket.write(encodeFrame(channel, kind, fields));
  }

  #next(channel: number, kind: Kind): Promise<Fields> {
    return until(`with ${kind}`, () => {
      const at = this.#frames.findIndex((frame) => frame.channel === channel && frame.fields.kind === kind);
      return at < 0 ? undefined : this.#frames.splice(at, 1)[0]!.fields;
    });
  }

  #read(bytes: Buffer): number {
    if (bytes.length < 8) return 0;
    const size = bytes[0] === amqpHeader[0] ? 8 : bytes.readUInt32BE(0);
    if (bytes.length < size) return 0;
    if (size === 8) return size;
    const decoder = new Decoder(bytes, 8, size);
    const [channel, fields] = [bytes.readUInt16BE(6), readComposite(decoder.value(), 'a frame')];
    if (fields.kind !== 'transfer') this.#frames.push({ channel, fields });
    else {
      const message = rhea.message.decode(bytes.subarray(decoder.at, size));
      this.messages.push({ body: undefined, ...message, channel, id: fields.required(1, 'delivery-id') });
    }
    return size;
  }
}

const capabilitiesOf = (capability?: string): Value => (capability === undefined ? null : array([symbol(capability)]));
