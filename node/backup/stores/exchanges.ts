// Single HTTP requests to one origin, each bounded in its time without progress and in the size of its answer.
//
// State owned: the idle connections. Invariant: a failed request loses its connection, so no socket still holds pieces of its body.

import { addAbortListener } from 'node:events';
import type { Client } from 'undici';
import { loadClient } from '../../base/undici-client.ts';
import { bytesOf, objectBytesMax } from './store.ts';

export interface Request {
  readonly method: 'GET' | 'PUT' | 'DELETE';
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly pieces: readonly Uint8Array[];
}

export interface Answer {
  readonly status: number;
  /** Empty for a missing header. */
  header(name: string): string;
  readonly body: Buffer;
}

interface Connection {
  readonly client: Client;
  /** Destroys the socket, which the client cannot do while it connects. */
  readonly ending: AbortController;
}

/** An upload shows its progress after each slice. */
const sliceBytes = 256 * 1024;
const errorBytesMax = 1024 * 1024;

export class Exchanges {
  readonly #origin: string;
  readonly #timeoutMilliseconds: number;
  readonly #idle: Connection[] = [];

  constructor(origin: string, timeoutMilliseconds: number) {
    this.#origin = origin;
    this.#timeoutMilliseconds = timeoutMilliseconds;
  }

  async send(request: Request, signal: AbortSignal): Promise<Answer> {
    signal.throwIfAborted();
    const connection = this.#idle.pop() ?? this.#createConnection();
    let fail: (error: unknown) => void;
    const stall = () => fail(new Error(`no progress for ${this.#timeoutMilliseconds / 1000} s`));
    const timer = setTimeout(stall, this.#timeoutMilliseconds);
    const listener = addAbortListener(signal, () => fail(signal.reason));
    try {
      const answer = await new Promise<Answer>((resolve, reject) => {
        fail = reject;
        dispatch(connection.client, request, () => timer.refresh(), resolve, reject);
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

  #createConnection(): Connection {
    const ending = new AbortController();
    const connect = { timeout: 0, signal: ending.signal };
    // A connection carries one transfer at a time, so HTTP/2 would add only its flow control.
    const options = { allowH2: false, headersTimeout: 0, bodyTimeout: 0, connect };
    return { client: new (loadClient())(this.#origin, options), ending };
  }
}

async function end({ client, ending }: Connection): Promise<void> {
  const destroyed = client.destroy();
  ending.abort();
  await destroyed;
}

function dispatch(
  client: Client,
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
  const upload = method === 'PUT' && {
    headers: { ...headers, 'content-length': `${bytesOf(pieces)}` },
    body: slices() as never,
  };
  let head: Omit<Answer, 'body'>;
  let body = Buffer.alloc(0);
  let filled = 0;
  client.dispatch(
    { method, path, headers, ...upload },
    {
      onRequestStart: onProgress,
      onResponseStart(_, status, given) {
        if (status >= 200) onProgress();
        head = { status, header: (name) => `${given[name] ?? ''}` };
      },
      onResponseData(_, chunk) {
        onProgress();
        const needed = Math.max(filled + chunk.length, Number(head.header('content-length')) || 0);
        const bytesMax = head.status < 300 ? objectBytesMax : errorBytesMax;
        if (needed > bytesMax) return reject(new Error(`the answer has more than ${bytesMax} bytes`));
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
