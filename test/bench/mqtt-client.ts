// A client of MQTT 3.1.1 that costs little: it parses whole chunks in place, and answers each chunk with one write. It acknowledges what it receives.
//
// State owned: the socket, and an unfinished packet. All clients share the buffers for reading and for answers.

import { connect, type Socket } from 'node:net';
import { generate } from 'mqtt-packet';
import type { FlowClient } from './flow.ts';

export type Qos = 0 | 1 | 2;

/** Packet types, section 2.2.1. */
const Type = { CONNACK: 2, PUBLISH: 3, PUBACK: 4, PUBREC: 5, PUBREL: 6, PUBCOMP: 7, SUBACK: 9 } as const;
const answerMillisecondsMax = 30_000;
const input = Buffer.allocUnsafe(256 * 1024);
/** An answer is never longer than the packet that it answers, of which one may have begun in an earlier chunk. */
const answers = Buffer.allocUnsafe(input.length + 4);
const nothing = () => {};

export class MqttClient implements FlowClient {
  /** The broker had a session for this client id. */
  isResumed = false;
  onMessage: (bytes: Buffer, start: number, end: number) => void = nothing;
  /** The broker has taken a message: PUBACK or PUBREC. */
  onTaken: (packetId: number) => void = nothing;
  /** A packet identifier is free again: PUBACK or PUBCOMP. */
  onCompleted: () => void = nothing;
  onChunk: () => void = nothing;
  onLost: (error: Error) => void = nothing;
  readonly #socket: Socket;
  #rest: Buffer | null = null;
  #answerBytes = 0;
  /** Takes the return code of CONNACK or SUBACK, or the reason why none comes. */
  #onAnswer: (answer: number | Error) => void = nothing;

  /** `url`: mqtt://user:password@host:port. Rejects if the broker refuses the client. */
  static async connect(url: string, clientId: string, isLasting: boolean): Promise<MqttClient> {
    const address = new URL(url);
    const client = new MqttClient(address);
    const [username, password] = [decodeURIComponent(address.username), decodeURIComponent(address.password)];
    const login = username === '' ? {} : { username, password: Buffer.from(password) };
    const code = await client.#ask(generate({ cmd: 'connect', clientId, clean: !isLasting, keepalive: 0, ...login }));
    if (code === 0) return client;
    client.drop();
    throw new Error(`${address.host} refuses the client with the return code ${code}`);
  }

  private constructor({ hostname, host, port }: URL) {
    const onread = { buffer: input, callback: (bytes: number) => this.#read(input.subarray(0, bytes)) };
    this.#socket = connect({ host: hostname, port: Number(port || 1883), noDelay: true, onread });
    let reason = 'the broker closed it';
    this.#socket.on('error', ({ message, code }: NodeJS.ErrnoException) => {
      reason = code === 'EMFILE' ? 'too many open files: raise ulimit -n, or use fewer clients' : message;
    });
    this.#socket.on('close', () => {
      const error = new Error(`the connection to ${host} has ended: ${reason}`);
      this.#onAnswer(error);
      this.onLost(error);
    });
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  /** Resolves with the granted QoS, or 0x80 for a refusal. */
  subscribe(topic: string, qos: Qos): Promise<number> {
    return this.#ask(generate({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic, qos }] }));
  }

  write(packets: Buffer): void {
    this.#socket.write(packets);
  }

  /** Resolves when the connection has ended. */
  async close(): Promise<void> {
    this.onLost = nothing;
    const socket = this.#socket;
    if (socket.destroyed) return;
    // The broker closes first, so this machine can use the client's port again at once.
    socket.write(generate({ cmd: 'disconnect' }));
    socket.setTimeout(answerMillisecondsMax, () => socket.destroy());
    await new Promise((resolve) => socket.once('close', resolve));
  }

  drop(): void {
    this.onLost = nothing;
    this.#socket.destroy();
  }

  #ask(packet: Buffer): Promise<number> {
    const socket = this.#socket;
    if (socket.destroyed) return Promise.reject(new Error('the connection has ended'));
    socket.write(packet);
    const giveUp = () => socket.destroy(new Error(`no answer for ${answerMillisecondsMax / 1000} s`));
    const timer = setTimeout(giveUp, answerMillisecondsMax);
    return new Promise((resolve, reject) => {
      this.#onAnswer = (answer) => {
        clearTimeout(timer);
        if (answer instanceof Error) reject(answer);
        else resolve(answer);
      };
    });
  }

  #read(chunk: Buffer): boolean {
    const bytes = this.#rest === null ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = 0;
    while (at < bytes.length) {
      let start = at + 1;
      let length = 0;
      let byte = 0x80;
      for (let shift = 0; byte >= 0x80 && start < bytes.length; shift += 7) {
        byte = bytes[start++]!;
        length |= (byte & 0x7f) << shift;
      }
      if (byte >= 0x80 || start + length > bytes.length) break;
      this.#take(bytes[at]!, bytes, start, start + length);
      at = start + length;
    }
    this.#rest = at === bytes.length ? null : Buffer.from(bytes.subarray(at));
    if (this.#answerBytes > 0) this.#socket.write(Buffer.from(answers.subarray(0, this.#answerBytes)));
    this.#answerBytes = 0;
    this.onChunk();
    return true;
  }

  #take(first: number, bytes: Buffer, start: number, end: number): void {
    const word = (bytes[start]! << 8) | bytes[start + 1]!;
    switch (first >> 4) {
      case Type.PUBLISH: {
        const qos = (first >> 1) & 3;
        const afterTopic = start + 2 + word;
        if (qos > 0) this.#answer(qos === 1 ? Type.PUBACK : Type.PUBREC, bytes.readUInt16BE(afterTopic));
        return this.onMessage(bytes, qos > 0 ? afterTopic + 2 : afterTopic, end);
      }
      case Type.PUBACK:
        this.onTaken(word);
        return this.onCompleted();
      case Type.PUBREC:
        this.onTaken(word);
        return this.#answer(Type.PUBREL, word);
      case Type.PUBREL:
        return this.#answer(Type.PUBCOMP, word);
      case Type.PUBCOMP:
        return this.onCompleted();
      case Type.CONNACK:
        this.isResumed = bytes[start] === 1;
        return this.#onAnswer(bytes[start + 1]!);
      case Type.SUBACK:
        return this.#onAnswer(bytes[start + 2]!);
      default:
        this.#socket.destroy(new Error(`a packet has the unexpected type ${first >> 4}`));
    }
  }

  #answer(type: number, packetId: number): void {
    const first = (type << 4) | (type === Type.PUBREL ? 2 : 0);
    this.#answerBytes = answers.writeUInt32BE(first * 2 ** 24 + (2 << 16) + packetId, this.#answerBytes);
  }
}

/** Deletes a lasting session, by beginning a clean one with its client id. */
export async function removeSession(url: string, clientId: string): Promise<void> {
  await (await MqttClient.connect(url, clientId, false)).close();
}

const lanesMax = 200;

/** Runs a task for each index below `count`, a limited number at a time. After a failure it starts no more, and rejects when the others have ended. */
export async function forEachIndex(count: number, task: (index: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const errors: unknown[] = [];
  const lane = async () => {
    while (next < count && errors.length === 0) await task(next++).catch((error) => errors.push(error));
  };
  await Promise.all(Array.from({ length: Math.min(count, lanesMax) }, lane));
  if (errors.length > 0) throw errors[0];
}
