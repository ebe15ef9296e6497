// A client of STOMP 1.2 that costs little: it parses whole chunks in place, and acknowledges all messages of a chunk with one ACK.
//
// State owned: the socket, and an unfinished frame. All clients share the buffer for reading.

import { connect, type Socket } from 'node:net';
import type { FlowClient } from './flow.ts';

type Headers = Readonly<Record<string, string | number>>;

const answerMillisecondsMax = 30_000;
const input = Buffer.allocUnsafe(256 * 1024);
const emptyLine = Buffer.from('\n\n');
/** The receipts of publishes are numbers. */
const askedReceipt = 'asked';
const nothing = () => {};

/** Returns a frame up to its body. Nothing is escaped. */
export const headOf = (command: string, headers: Headers): string =>
  `${[command, ...Object.entries(headers).map((header) => header.join(':'))].join('\n')}\n\n`;

export class StompClient implements FlowClient {
  onMessage: (bytes: Buffer, start: number, end: number) => void = nothing;
  onTaken: (id: number) => void = nothing;
  onCompleted: () => void = nothing;
  onChunk: () => void = nothing;
  onLost: (error: Error) => void = nothing;
  readonly #socket: Socket;
  #rest: Buffer | null = null;
  /** The head of the last MESSAGE that was not acknowledged. */
  #unacknowledged: string | null = null;
  /** Takes null for CONNECTED or the RECEIPT, or the reason why none comes. */
  #onAnswer: (error: Error | null) => void = nothing;

  /** `url`: stomp://user:password@host:port/vhost. Rejects if the broker refuses the client. */
  static async connect(url: string): Promise<StompClient> {
    const address = new URL(url);
    const client = new StompClient(address);
    const [login, passcode] = [decodeURIComponent(address.username), decodeURIComponent(address.password)];
    const host = decodeURIComponent(address.pathname.slice(1)) || '/';
    await client.#ask('CONNECT', { 'accept-version': '1.2', host, ...(login !== '' && { login, passcode }) });
    return client;
  }

  private constructor({ hostname, host, port }: URL) {
    const onread = { buffer: input, callback: (bytes: number) => this.#read(input.subarray(0, bytes)) };
    this.#socket = connect({ host: hostname, port: Number(port || 61_613), noDelay: true, onread });
    let reason = 'the broker closed it';
    this.#socket.on('error', ({ message }) => (reason = message));
    this.#socket.on('close', () => {
      const error = new Error(`the connection to ${host} has ended: ${reason}`);
      this.#onAnswer(error);
      this.onLost(error);
    });
  }

  subscribe(headers: Headers): Promise<void> {
    return this.#ask('SUBSCRIBE', { ...headers, id: 1, ack: 'client', receipt: askedReceipt });
  }

  write(frames: Buffer): void {
    this.#socket.write(frames);
  }

  /** Resolves when the broker has taken all acknowledgements, or the connection has ended. */
  async close(): Promise<void> {
    this.onLost = nothing;
    await this.#ask('DISCONNECT', { receipt: askedReceipt }).catch(nothing);
    this.#socket.destroy();
  }

  #ask(command: string, headers: Headers): Promise<void> {
    const socket = this.#socket;
    if (socket.destroyed) return Promise.reject(new Error('the connection has ended'));
    socket.write(`${headOf(command, headers)}\0`);
    const giveUp = () => socket.destroy(new Error(`no answer to ${command} for ${answerMillisecondsMax / 1000} s`));
    const timer = setTimeout(giveUp, answerMillisecondsMax);
    return new Promise((resolve, reject) => {
      this.#onAnswer = (error) => {
        clearTimeout(timer);
        if (error === null) resolve();
        else reject(error);
      };
    });
  }

  #read(chunk: Buffer): boolean {
    const bytes = this.#rest === null ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = 0;
    while (at < bytes.length) {
      while (bytes[at] === 0x0a) at++;
      const start = bytes.indexOf(emptyLine, at) + emptyLine.length;
      if (start < emptyLine.length) break;
      const head = bytes.toString('latin1', at, start);
      const length = valueIn(head, '\ncontent-length:');
      const end = length === null ? bytes.indexOf(0, start) : start + Number(length);
      if (!(end >= 0 && end < bytes.length)) break;
      this.#take(head, bytes, start, end);
      at = end + 1;
    }
    this.#rest = at === bytes.length ? null : Buffer.from(bytes.subarray(at));
    if (this.#unacknowledged !== null)
      this.#socket.write(`ACK\nid:${valueIn(this.#unacknowledged, '\nack:')}\n\n\0`, 'latin1');
    this.#unacknowledged = null;
    this.onChunk();
    return true;
  }

  #take(head: string, bytes: Buffer, start: number, end: number): void {
    if (head.startsWith('MESSAGE\n')) {
      this.#unacknowledged = head;
      this.onMessage(bytes, start, end);
    } else if (head.startsWith('RECEIPT\n')) {
      const id = valueIn(head, '\nreceipt-id:');
      if (id === askedReceipt) return this.#onAnswer(null);
      this.onTaken(Number(id));
      this.onCompleted();
    } else if (head.startsWith('CONNECTED\n')) this.#onAnswer(null);
    else {
      const text = bytes.toString('utf8', start, end).trim() || valueIn(head, '\nmessage:');
      this.#socket.destroy(new Error(`${head.split('\n', 1)[0]}: ${text}`));
    }
  }
}

/** `prefix`: a line feed, the header's name, and a colon. The value keeps its escapes. */
function valueIn(head: string, prefix: string): string | null {
  const at = head.indexOf(prefix);
  return at < 0 ? null : head.slice(at + prefix.length, head.indexOf('\n', at + 1));
}
