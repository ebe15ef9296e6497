// Single HTTP requests to one origin, each bounded in its time without progress and in the size of its answer.
//
// State owned: the idle connections. Invariant: a failed request loses its connection, so no socket still holds pieces of its body.

import { addAbortListener } from 'node:events';
import type { Dispatcher } from 'undici';
import { loadClient } from '../../base/undici-client.ts';
import { type HttpProxy, readProxy } from './proxy.ts';
import { bytesOf, objectBytesMax, type StoreOptions } from './store.ts';

export interface Request {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly pieces: readonly Uint8Array[];
}

export interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** Empty for a missing header. */
  header(name: string): string;
  readonly body: Buffer;
}

interface Connection {
  readonly client: Dispatcher;
  /** Destroys the socket, which the client cannot do while it connects. */
  readonly ending: AbortController;
}

/** An upload shows its progress after each slice. */
const sliceBytes = 256 * 1024;
const errorBytesMax = 1024 * 1024;

export class Exchanges {
  readonly proxy: HttpProxy | null;
  readonly #origin: string;
  readonly #timeoutMilliseconds: number;
  readonly #idle: Connection[] = [];

  constructor(url: URL, options: Pick<StoreOptions, 'environment' | 'timeoutMilliseconds'>) {
    this.proxy = readProxy(url, options.environment);
    this.#origin = url.origin;
    this.#timeoutMilliseconds = options.timeoutMilliseconds;
  }

  async send(request: Request, signal: AbortSignal): Promise<Answer> {
    signal.throwIfAborted();
    const connection = this.#idle.pop() ?? (await this.#createConnection());
    let fail: (error: unknown) => void;
    const stall = () => fail(new Error(`no progress for ${this.#timeoutMilliseconds / 1000} s`));
    const timer = setTimeout(stall, this.#timeoutMilliseconds);
    const listener = addAbortListener(signal, () => fail(signal.reason));
    try {
      const answer = await new Promise<Answer>((resolve, reject) => {
        fail = reject;
        dispatch(connection.client, this.#origin, request, () => timer.refresh(), resolve, reject);
      });
      // An error can come while the upload continues.
      if (answer.status < 300 || request.method !== 'PUT') this.#idle.push(connection);
      else await end(connection);
      return answer;
    } catch (error) {
      await end(connection);
      throw error;
    } finally {
      clearTimeout(timer);
      listener[Symbol.dispose]();
    }
  }

  async closeIdle(): Promise<void> {
    await Promise.all(this.#idle.splice(0).map(end));
  }

  async #createConnection(): Promise<Connection> {
    const ending = new AbortController();
    // A connection carries one transfer at a time, so HTTP/2 would add only its flow control.
    const connect = { timeout: 0, signal: ending.signal, allowH2: false };
    const options = { allowH2: false, headersTimeout: 0, bodyTimeout: 0, connect };
    if (this.proxy === null) return { client: new (loadClient())(this.#origin, options), ending };
    // Tunnels need the complete package, which is slower to load.
    const { EnvHttpProxyAgent } = await import('undici');
    const { url, exceptions } = this.proxy;
    const route = { httpProxy: url, httpsProxy: url, noProxy: exceptions, proxyTls: connect };
    return { client: new EnvHttpProxyAgent({ ...options, ...route, connections: 1 }), ending };
  }
}

async function end({ client, ending }: Connection): Promise<void> {
  const destroyed = client.destroy();
  ending.abort();
  await destroyed;
}

function dispatch(
  client: Dispatcher,
  origin: string,
  { method, path, headers, pieces }: Request,
  onProgress: () => void,
  resolve: (answer: Answer) => void,
  reject: (error: Error) => void,
): void {
  function* slices() {
    for (const piece of pieces)
      for (let at = 0; at < piece.length; at += sliceBytes) {
        onProgress();
        yield piece.subarray(at, at + sliceBytes);
      }
  }
  // The types of undici lack the iterables that it accepts.
  const upload = (method === 'PUT' || method === 'POST') && {
    headers: { ...headers, 'content-length': `${bytesOf(pieces)}` },
    body: slices() as never,
  };
  let head: Omit<Answer, 'body'>;
  let body = Buffer.alloc(0);
  let filled = 0;
  client.dispatch(
    { origin, method, path, headers, ...upload },
    {
      onRequestStart: onProgress,
      onResponseStart(_, status, given) {
        if (status >= 200) onProgress();
        head = { status, headers: given, header: (name) => `${given[name] ?? ''}` };
      },
      onResponseData(_, chunk) {
        onProgress();
        const needed = Math.max(filled + chunk.length, Number(head.header('content-length')) || 0);
        const bytesMax = head.status < 300 ? objectBytesMax : errorBytesMax;
        if (needed > bytesMax) return reject(new Error(`the response is larger than ${bytesMax} bytes`));
        if (needed > body.length) {
          const smaller = body;
          body = Buffer.allocUnsafe(Math.min(bytesMax, Math.max(needed, 2 * filled)));
          smaller.copy(body);
        }
        filled += chunk.copy(body, filled);
      },
      onResponseEnd: () => resolve({ ...head, body: body.subarray(0, filled) }),
      onResponseError: (_, error) => reject(error),
    },
  );
}
