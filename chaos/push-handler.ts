// The target of one push: a server on loopback that refuses poison, refuses some healthy messages once, and has outages until it is healed.
//
//   up ──► answers nothing ──► dead: its connections break, its port is closed ──► up ──► answers 503 ──► up …
//
// State owned: the server, its condition, and the healthy messages that it has refused.

import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { idOf, sequenceOf } from './bodies.ts';
import { isPoison, type PushJudge } from './push-judge.ts';

interface LambdaRecord {
  readonly messageId: string;
  readonly body: string;
  readonly isBase64Encoded?: boolean;
}

const host = '127.0.0.1';
const refuseOnceEvery = 53;
const life = [
  ['up', 4_000],
  ['silent', 200],
  ['dead', 1_500],
  ['up', 4_000],
  ['unavailable', 1_500],
] as const;
type Condition = (typeof life)[number][0];

/** Opens an envelope of SNS. */
export const messageIn = (envelope: Buffer): Buffer => Buffer.from(JSON.parse(envelope.toString()).Message);

export class PushHandler {
  readonly url: string;
  /** Why the server could not listen; null: it could. */
  trouble: string | null = null;
  /** Confirms a subscription of SNS; null: none has arrived. */
  token: string | null = null;
  readonly #port: number;
  readonly #judge: PushJudge;
  readonly #refused = new Set<string>();
  readonly #healed = new AbortController();
  readonly #living: Promise<void>;
  readonly #server = createServer((request, response) => {
    buffer(request)
      .then((body) => this.#answer(body, request.headers, response))
      .catch(() => response.destroy());
  });
  #condition: Condition = 'dead';

  constructor(port: number, judge: PushJudge) {
    this.url = `http://${host}:${port}/`;
    this.#port = port;
    this.#judge = judge;
    this.#living = this.#live().catch((error: Error) => {
      this.trouble = `the HTTP server that receives pushed messages did not start: ${error.message}`;
    });
  }

  /** The server stays up from now on. */
  heal(): Promise<void> {
    this.#healed.abort();
    return this.#living;
  }

  async close(): Promise<void> {
    await this.heal();
    await this.#enter('dead');
  }

  async #live(): Promise<void> {
    const { signal } = this.#healed;
    for (let step = 0; !signal.aborted; step++) {
      const [condition, milliseconds] = life[step % life.length]!;
      await this.#enter(condition);
      await sleep(milliseconds, undefined, { signal }).catch(() => {});
    }
    await this.#enter('up');
  }

  async #enter(condition: Condition): Promise<void> {
    this.#condition = condition;
    if (condition === 'dead') this.#server.close().closeAllConnections();
    else if (!this.#server.listening) await once(this.#server.listen(this.#port, host), 'listening');
  }

  #answer(body: Buffer, headers: IncomingHttpHeaders, response: ServerResponse): void {
    const snsType = headers['x-amz-sns-message-type'];
    let text = '';
    if (this.#condition === 'unavailable') response.statusCode = 503;
    else if (snsType === 'SubscriptionConfirmation') this.token = JSON.parse(body.toString()).Token;
    else if (snsType === 'Notification') response.statusCode = this.#take(messageIn(body)) ? 204 : 500;
    else if ('ce-id' in headers) response.statusCode = this.#take(body) ? 204 : 500;
    else {
      const records: LambdaRecord[] = JSON.parse(body.toString()).Records;
      const failed = records.filter(
        (one) => !this.#take(Buffer.from(one.body, one.isBase64Encoded ? 'base64' : 'utf8')),
      );
      text = JSON.stringify({ batchItemFailures: failed.map(({ messageId }) => ({ itemIdentifier: messageId })) });
    }
    if (this.#condition !== 'silent') response.end(text);
  }

  /** False: the message is refused. */
  #take(body: Buffer): boolean {
    const id = idOf(body);
    const isRefused = isPoison(id) || (sequenceOf(id) % refuseOnceEvery === 0 && !this.#refused.has(id));
    if (isRefused) this.#refused.add(id);
    else this.#judge.taken(body);
    return !isRefused;
  }
}
