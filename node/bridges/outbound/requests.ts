// The port `Requests` on real connections, by HTTP/1.1. It follows no redirect and uses no proxy.
//
// Invariants: one deadline bounds a request from the lookup to the end of the answer. No reason has the URL's path or query, or words of the target.

import type { Dispatcher } from 'undici';
import type { Answer, Headers, Post, Requests } from '../ports.ts';
import { type Connection, type Connections, headerBytesMax } from './connections.ts';
import type { Destination, Dialer } from './dialer.ts';
import { codeOf, DialFailure, placeText } from './failure.ts';

export interface Outbound {
  readonly dialer: Dialer;
  readonly connections: Connections;
  readonly answerBytesMax: number;
  readonly userAgent: string;
}

export function createRequests(outbound: Outbound): Requests {
  const memory = { bytes: 0 };
  return {
    post(post, done) {
      const call = new Call(outbound, memory, post, done);
      return () => call.cancel();
    },
  };
}

export function destinationOf({ protocol, hostname, port }: URL): Destination {
  const hasTls = protocol === 'https:';
  return { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || (hasTls ? 443 : 80)), hasTls };
}

/** Doors that trust programs on loopback refuse a request with `Via`. */
const via = '1.1 warren';
const interimAnswersMax = 16;
/** A body in chunks of one byte takes six times its size. */
const framingFactor = 6;
/** A used connection that ends this soon after a request, without a byte, may have been closed before the request arrived. */
const crossingMilliseconds = 500;
/** While incomplete answers take this many times the limit of one, an answer may take only that fraction of the limit. */
const longAnswersMax = 64;
const noBytes = Buffer.alloc(0);

type ParsedHeaders = Readonly<Record<string, string | string[] | undefined>>;

class Call implements Dispatcher.DispatchHandler {
  readonly #outbound: Outbound;
  /** Counts the bodies of all incomplete answers. */
  readonly #memory: { bytes: number };
  readonly #post: Post;
  readonly #deadline: NodeJS.Timeout;
  readonly #began = performance.now();
  /** Null: the call was cancelled. */
  #done: ((answer: Answer) => void) | null;
  #connection: Connection | null = null;
  /** Null: the call has taken a used connection. */
  #dialing: AbortController | null = null;
  #isAdmitted = false;
  #isSent = false;
  #isOver = false;
  #bytesBefore = 0;
  #interimAnswers = 0;
  #status = 0;
  #headers: Headers = {};
  #body = noBytes;
  #bodyBytes = 0;

  constructor(outbound: Outbound, memory: { bytes: number }, post: Post, done: (answer: Answer) => void) {
    this.#outbound = outbound;
    this.#memory = memory;
    this.#post = post;
    this.#done = done;
    this.#deadline = setTimeout(() => this.#timeOut(), post.timeoutMilliseconds);
    const connection = outbound.connections.take(post.url.origin);
    if (connection === undefined) void this.#dial();
    else this.#send(connection);
  }

  cancel(): void {
    this.#done = null;
    this.#end(null);
  }

  onRequestStart(): void {
    this.#isSent = true;
  }

  onResponseStart(_: unknown, status: number, headers: ParsedHeaders): void {
    if (status >= 200) {
      this.#status = status;
      this.#headers = firstValues(headers);
    } else if (++this.#interimAnswers > interimAnswersMax)
      this.#fail(`${this.#place} sent more than ${interimAnswersMax} interim (1xx) responses`);
  }

  onResponseData(_: unknown, chunk: Buffer): void {
    if (this.#isOver) return;
    this.#bodyBytes += chunk.length;
    if (this.#bodyBytes > this.#outbound.answerBytesMax) this.#end(this.#answer(null));
    else if (this.#post.needsBody) this.#append(chunk);
  }

  onResponseEnd(): void {
    this.#end(this.#answer(this.#post.needsBody ? this.#body.subarray(0, this.#bodyBytes) : null), true);
  }

  onResponseError(_: unknown, error: Error): void {
    if (this.#isOver || this.#connection === null) return;
    const code = codeOf(error);
    // A message can be the cause, so this must not look like a target that is down.
    if (code === 'UND_ERR_INVALID_ARG' || code === 'UND_ERR_NOT_SUPPORTED')
      return this.#end({
        kind: 'unanswered',
        reason:
          'the request was not sent, because HTTP does not allow one of its headers. Correct the header in the message or in the push definition',
      });
    const isSilent = this.#bytesRead === 0;
    const mayHaveCrossed = isSilent && performance.now() - this.#began < crossingMilliseconds;
    if (this.#dialing === null && (!this.#isSent || mayHaveCrossed)) return void this.#dial();
    const place = this.#place;
    if (code.startsWith('ERR_SSL_')) this.#fail(`TLS with ${place} failed (${code})`);
    else if (isSilent) this.#fail(`${place} closed the connection without a response`);
    else if (code === 'UND_ERR_HEADERS_OVERFLOW')
      this.#fail(`the response from ${place} has more than ${headerBytesMax} bytes of headers`);
    else this.#fail(`the response from ${place} is incomplete or is not HTTP/1.1`);
  }

  get #place(): string {
    return placeText(destinationOf(this.#post.url));
  }

  get #bytesRead(): number {
    return this.#connection!.socket.bytesRead - this.#bytesBefore;
  }

  async #dial(): Promise<void> {
    const { dialer, connections } = this.#outbound;
    const { url } = this.#post;
    if (this.#connection !== null) this.#connection.onBytes = null;
    this.#connection = null;
    this.#dialing = new AbortController();
    try {
      const socket = await dialer.dial(destinationOf(url), this.#dialing.signal, () => {
        this.#isAdmitted = true;
      });
      if (this.#isOver) socket.destroy();
      else this.#send(connections.adopt(url.origin, socket));
    } catch (error) {
      if (this.#isSent) this.#fail(`${this.#place} closed the connection without a response`);
      else if (error instanceof DialFailure) this.#end({ kind: error.kind, reason: error.message });
      else this.#fail(`cannot connect to ${this.#place} (${codeOf(error)})`);
    }
  }

  #send(connection: Connection): void {
    const { url, body, headers: given } = this.#post;
    const { userAgent, answerBytesMax } = this.#outbound;
    this.#connection = connection;
    this.#bytesBefore = connection.socket.bytesRead;
    // The parser skips empty lines and the extensions of chunks without a bound.
    connection.onBytes = () => {
      if (this.#bytesRead - connection.socket.readableLength > framingFactor * answerBytesMax + headerBytesMax)
        this.#fail(`the response from ${this.#place} is larger than bridges.answer.bytes.max`);
    };
    const headers = ['via', via, 'user-agent', userAgent];
    for (const name in given) headers.push(name, given[name]!);
    connection.client.dispatch({ method: 'POST', path: url.pathname + url.search, headers, body }, this);
  }

  /** Copies the chunk, because a list of tiny chunks would take a hundred times their size. */
  #append(chunk: Buffer): void {
    const { answerBytesMax } = this.#outbound;
    if (this.#bodyBytes > this.#body.length) {
      if (this.#bodyBytes > answerBytesMax / longAnswersMax && this.#memory.bytes >= longAnswersMax * answerBytesMax)
        return this.#fail(
          `not enough memory for the response from ${this.#place}: too many large responses are being received`,
        );
      const bytes = Math.min(answerBytesMax, Math.max(this.#bodyBytes, 2 * this.#body.length));
      this.#memory.bytes += bytes - this.#body.length;
      this.#body = Buffer.concat([this.#body], bytes);
    }
    chunk.copy(this.#body, this.#bodyBytes - chunk.length);
  }

  #timeOut(): void {
    const within = `within ${this.#post.timeoutMilliseconds / 1000} s`;
    if (this.#isSent) this.#fail(`no ${this.#status === 0 ? '' : 'complete '}response from ${this.#place} ${within}`);
    else if (this.#isAdmitted || this.#dialing === null) this.#fail(`could not connect to ${this.#place} ${within}`);
    else this.#fail(`the DNS lookup for ${this.#place} did not finish ${within}`);
  }

  #answer(body: Buffer | null): Answer {
    return { kind: 'answered', status: this.#status, headers: this.#headers, body };
  }

  #fail(reason: string): void {
    if (this.#status !== 0 && !this.#post.needsBody) this.#end(this.#answer(null));
    else this.#end({ kind: this.#isSent ? 'unanswered' : 'unreached', reason });
  }

  #end(answer: Answer | null, isComplete = false): void {
    if (this.#isOver) return;
    this.#isOver = true;
    clearTimeout(this.#deadline);
    this.#memory.bytes -= this.#body.length;
    if (this.#connection === null) this.#dialing?.abort();
    // All clients of undici share one parser, so no request may begin or end within its callbacks.
    process.nextTick(() => {
      if (isComplete) this.#outbound.connections.keep(this.#connection!);
      else if (this.#connection !== null) this.#outbound.connections.discard(this.#connection);
      if (answer !== null) this.#done?.(answer);
    });
  }
}

function firstValues(headers: ParsedHeaders): Headers {
  const first: Record<string, string> = {};
  for (const name in headers) {
    const value = headers[name]!;
    first[name] = typeof value === 'string' ? value : value[0]!;
  }
  return first;
}
