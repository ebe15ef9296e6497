// Sends requests to the nodes of a cluster, until one of them answers.
//
//   request ──► next node that is not paused ──► answer
//                    └── no answer, 429 or 503: the next node; after all of them a pause, each time longer
//
// State owned: connections to each node, and which nodes are paused because they did not answer.

import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'undici';
import { errorOf, WarrenError } from './errors.ts';

/** The statuses of a request that succeeded, by its method. */
const successes = { POST: [200], PUT: [201, 204] };

export interface Request {
  /** Default: POST. */
  readonly method?: keyof typeof successes;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array;
  readonly signal?: AbortSignal | undefined;
  /** The server may take this long before it answers, because it waits for messages. */
  readonly waitMilliseconds?: number;
}

export interface NodesOptions {
  readonly urls: readonly string[];
  readonly timeoutMilliseconds: number;
  readonly connections: number;
  readonly ca: string | Buffer | undefined;
}

/** A node that did not answer is paused for this time, unless no other node answers either. */
const restMilliseconds = 5_000;
/** Longest wait for the answer of one node. */
const answerMillisecondsMax = 10_000;
const pauseMilliseconds = 50;
const pauseMillisecondsMax = 2_000;

interface Node {
  /** Connections for requests that are answered soon. */
  readonly quick: Pool;
  /** Connections for requests that wait for messages, so that they do not delay others. */
  readonly waiting: Pool;
  restsUntil: number;
}

export class Nodes {
  readonly #nodes: readonly Node[];
  readonly #timeoutMilliseconds: number;
  /** The node of the last request. */
  #last: number;

  constructor({ urls, timeoutMilliseconds, connections, ca }: NodesOptions) {
    if (urls.length === 0)
      throw new TypeError('urls must contain at least one node URL, such as http://127.0.0.1:15672');
    // With HTTP/2, `connections` would not limit the requests in flight.
    const options = { allowH2: false, ...(ca !== undefined && { connect: { ca } }) };
    this.#nodes = urls.map((url) => ({
      quick: new Pool(url, { connections, ...options }),
      waiting: new Pool(url, options),
      restsUntil: 0,
    }));
    this.#timeoutMilliseconds = timeoutMilliseconds;
    // Clients that start together begin at different nodes.
    this.#last = Math.floor(Math.random() * urls.length);
  }

  /** Returns the answer's JSON. Rejects with a `WarrenError`, or with the signal's reason. May send the request several times. */
  async ask(request: Request): Promise<unknown> {
    const until = performance.now() + this.#timeoutMilliseconds + (request.waitMilliseconds ?? 0);
    for (let attempt = 1; ; attempt++) {
      request.signal?.throwIfAborted();
      const outcome = await this.#try(request, until);
      if (!(outcome instanceof WarrenError)) return outcome;
      if (outcome.code !== 'unavailable') throw outcome;
      const round = attempt / this.#nodes.length;
      const longest = Math.min(pauseMillisecondsMax, pauseMilliseconds * 2 ** round);
      // The pause is random, so that clients that failed at the same time do not all return at the same time.
      const pause = Number.isInteger(round) ? longest * (0.5 + Math.random() / 2) : 0;
      if (performance.now() + pause >= until) throw outcome;
      if (pause > 0) await sleep(pause, undefined, { signal: request.signal }).catch(() => {});
    }
  }

  async #try(
    { method = 'POST', path, headers, body, signal, waitMilliseconds }: Request,
    until: number,
  ): Promise<unknown> {
    const node = this.#next();
    const patience = Math.min(answerMillisecondsMax + (waitMilliseconds ?? 0), Math.max(1, until - performance.now()));
    try {
      const answer = await (waitMilliseconds === undefined ? node.quick : node.waiting).request({
        method,
        path,
        headers,
        body,
        headersTimeout: patience,
        bodyTimeout: patience,
        ...(signal === undefined ? {} : { signal }),
      });
      const text = await answer.body.text();
      node.restsUntil = 0;
      return successes[method].includes(answer.statusCode) ? parse(text) : errorOf(answer.statusCode, parse(text));
    } catch (error) {
      signal?.throwIfAborted();
      node.restsUntil = performance.now() + restMilliseconds;
      return new WarrenError('unavailable', `no response: ${(error as Error).message}`);
    }
  }

  /** Returns the next node that is not paused. If all are, the one whose pause ends first. */
  #next(): Node {
    const now = performance.now();
    const nodes = this.#nodes;
    const inTurn = nodes.map((_, step) => nodes[(this.#last + 1 + step) % nodes.length]!);
    const next =
      inTurn.find(({ restsUntil }) => restsUntil <= now) ??
      inTurn.reduce((first, node) => (node.restsUntil < first.restsUntil ? node : first));
    this.#last = nodes.indexOf(next);
    return next;
  }

  /** Waits for the answers to pending requests. */
  async close(): Promise<void> {
    await Promise.all(this.#nodes.flatMap(({ quick, waiting }) => [quick.close(), waiting.close()]));
  }
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
