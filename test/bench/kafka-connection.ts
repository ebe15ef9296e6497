// The load generator's connection to one broker of Kafka's protocol. Requests are built once and written often; answers are read into one buffer that
// serves again and again. No login, no retry: it measures brokers, and is not for applications.
//
// State owned: the socket, that buffer, and the requests in flight in their order.

import net from 'node:net';
import type { Api } from '../../node/doors/kafka/schemas/api.ts';
import { MessageReader } from '../../node/doors/kafka/wire/reader.ts';
import { nullableText } from '../../node/doors/kafka/wire/types.ts';
import { MessageWriter } from '../../node/doors/kafka/wire/writer.ts';

const lengthBytes = 4;
/** The length and the correlation id. */
const answerHeadBytes = 8;
/** The buffer grows to the largest answer. */
const inboxStartBytes = 64 * 1024;
const silenceMillisecondsMax = 60_000;

export interface Request<A> {
  readonly bytes: Buffer;
  readonly read: (answer: Buffer) => A;
}

/** Uses the last version before the flexible ones, which Warren and Kafka 2.4 to 4 all serve. */
export function prepare<Q, A>(api: Api<Q, A>, request: Q): Request<A> {
  const version = Math.min(api.versions[1], api.flexibleSince - 1);
  const writer = new MessageWriter(version, false);
  writer.int16(api.key);
  writer.int16(version);
  // Answers come in the order of the requests, so one correlation id serves all.
  writer.int32(0);
  nullableText.write(writer, 'warren-bench');
  api.request.write(writer, request);
  return {
    bytes: Buffer.concat(writer.finish()),
    read: (answer) => api.answer.read(new MessageReader(answer, answerHeadBytes, version)),
  };
}

export class KafkaConnection {
  /** The connection ended without `close`, or the handler of an answer threw. Requests in flight get no answer. */
  onLost: (error: Error) => void = () => {};

  readonly #socket: net.Socket;
  readonly #handlers: ((answer: Buffer) => void)[] = [];
  #inbox = Buffer.allocUnsafe(inboxStartBytes);
  #inboxBytes = 0;
  #lost: Error | null = null;

  /** `server`: HOST:PORT. Requests can be sent at once. */
  constructor(server: string) {
    const { hostname, port } = new URL(`kafka://${server}`);
    this.#socket = net.connect({
      host: hostname,
      port: Number(port || 9092),
      noDelay: true,
      timeout: silenceMillisecondsMax,
      onread: { buffer: () => this.#inbox.subarray(this.#inboxBytes), callback: (bytes) => this.#receive(bytes) },
    });
    this.#socket.on('timeout', () => {
      if (this.inFlight > 0) this.#lose(new Error(`no answer from ${server} within ${silenceMillisecondsMax} ms`));
    });
    this.#socket.on('error', (error) => this.#lose(error));
    this.#socket.on('close', () => this.#lose(new Error(`connection closed by ${server}`)));
  }

  get inFlight(): number {
    return this.#handlers.length;
  }

  /** Records in the answer are views of the buffer, valid only until `onAnswer` returns. */
  send<A>({ bytes, read }: Request<A>, onAnswer: (answer: A) => void): void {
    if (this.#lost) throw this.#lost;
    this.#handlers.push((answer) => onAnswer(read(answer)));
    this.#socket.write(bytes);
  }

  /** For one request at a time whose answer has no records. Takes over `onLost`. */
  call<A>(request: Request<A>): Promise<A> {
    return new Promise((resolve, reject) => {
      this.onLost = reject;
      this.send(request, resolve);
    });
  }

  close(): void {
    this.#lost ??= new Error('the connection was closed');
    this.#socket.destroy();
  }

  #lose(error: Error): void {
    if (this.#lost) return;
    this.#lost = error;
    this.#socket.destroy();
    this.onLost(error);
  }

  #receive(bytes: number): boolean {
    const inbox = this.#inbox;
    const end = this.#inboxBytes + bytes;
    let at = 0;
    try {
      while (end - at >= lengthBytes) {
        const whole = lengthBytes + inbox.readInt32BE(at);
        if (end - at < whole) {
          if (whole > inbox.length) this.#inbox = Buffer.allocUnsafe(2 * whole);
          break;
        }
        this.#handlers.shift()!(inbox.subarray(at, at + whole));
        at += whole;
      }
    } catch (error) {
      this.#lose(error as Error);
      return false;
    }
    if (at > 0 || this.#inbox !== inbox) inbox.copy(this.#inbox, 0, at, end);
    this.#inboxBytes = end - at;
    return true;
  }
}
