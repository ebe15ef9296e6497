// The target of one push: it fails, fails in part, stalls, loses answers and is down, and tells its ledger.
//
// State owned: the present outage.

import type { Clock } from '../../../cluster/index.ts';
import type { Answer, Headers, Post } from '../../../node/bridges/ports.ts';
import { bodyOf, idOf } from '../bodies.ts';
import { stretch } from '../pace.ts';
import type { WorkloadContext } from '../workload.ts';
import type { PushLedger, Try } from './ledger.ts';

interface LambdaRecord {
  readonly messageId: string;
  readonly body: string;
  readonly isBase64Encoded?: boolean;
  readonly attributes: { readonly ApproximateReceiveCount: string };
}

const answered = (status: number, headers: Headers = {}, body = ''): Answer => ({
  ...{ kind: 'answered', status, headers },
  body: Buffer.from(body),
});
const stalled: Answer = { kind: 'unanswered', reason: 'no answer in time' };
const broken: Answer = { kind: 'unanswered', reason: 'the connection has ended' };
/** A message can be the cause of these. */
const doubtful = [stalled, broken, answered(503), answered(404)];
const outages: readonly Answer[] = [
  ...doubtful,
  { kind: 'unreached', reason: 'the connection is refused' },
  answered(429),
  answered(503, { 'retry-after': '2' }),
];
const functionFailures = [
  answered(500),
  answered(200, { 'x-amz-function-error': 'Unhandled' }),
  answered(200, {}, '{"batchItemFailures":[{"itemIdentifier":"unknown"}]}'),
  answered(200, {}, '{"batchItem'),
];
const poisonEvery = 17;

export const sequenceOf = (id: string): number => Number(id.slice(id.indexOf('/') + 1, id.indexOf(':')));

export class Handler {
  /** False: only poison fails. */
  isFlaky = true;
  lastRequestAt = 0;
  readonly #context: WorkloadContext;
  readonly #ledger: PushLedger;
  readonly #hasPoison: boolean;
  #outage = { answer: stalled, until: 0 };

  /** `hasPoison`: some messages fail in every try. */
  constructor(context: WorkloadContext, ledger: PushLedger, hasPoison: boolean) {
    this.#context = context;
    this.#ledger = ledger;
    this.#hasPoison = hasPoison;
  }

  goDown(milliseconds: number): void {
    this.#outage = { answer: this.#context.pick(outages), until: this.#context.world.clock.now() + milliseconds };
  }

  /** As `Requests.post`. `clock`: that of the process that sends. */
  post(node: number, clock: Clock, post: Post, done: (answer: Answer) => void): () => void {
    const [context, ledger] = [this.#context, this.#ledger];
    const isPlain = 'ce-id' in post.headers;
    const tries = isPlain ? [plainTry(post)] : lambdaTries(post);
    for (const one of tries) ledger.tried(isPlain ? 'plain' : 'lambda', one);
    this.lastRequestAt = context.world.clock.now();
    const answer = this.lastRequestAt < this.#outage.until ? this.#outage.answer : this.#handle(tries, isPlain);
    const shown = answer.kind === 'answered' ? `${answer.status} ${answer.body}` : answer.reason;
    const sent = tries.map(({ sequence, failures }) => `${sequence} (${failures} failures)`);
    context.world.trace.line(post.url.hostname, `node ${node} sends ${sent.join(', ')}: ${shown}`);
    const usual = context.between(0, this.#happens(15) ? post.timeoutMilliseconds : 20 * stretch);
    const timer = clock.after(answer === stalled ? post.timeoutMilliseconds : usual, () => {
      if (doubtful.includes(answer)) for (const one of tries) ledger.doubted(one);
      done(answer);
    });
    return () => timer.cancel();
  }

  #handle(tries: readonly Try[], isPlain: boolean): Answer {
    const context = this.#context;
    if (this.#happens(30)) return context.pick(outages);
    const isPoison = ({ sequence }: Try) => this.#hasPoison && sequence % poisonEvery === 0;
    const failsWhole = this.#happens(20);
    const failed = tries.filter((one) => failsWhole || isPoison(one) || this.#happens(12));
    this.#ledger.handled(tries, failed);
    if (this.#happens(30)) return context.pick([stalled, broken]);
    if (failed.length === 0) return answered(context.pick([200, 204]));
    if (isPlain) return answered(context.pick([400, 500]));
    if (failsWhole) return context.pick(functionFailures);
    return answered(200, {}, JSON.stringify({ batchItemFailures: failed.map(({ id }) => ({ itemIdentifier: id })) }));
  }

  #happens(oneIn: number): boolean {
    return this.isFlaky && this.#context.oneIn(oneIn);
  }
}

/** Throws if the body is not as it was published. */
export function sequenceIn(body: Buffer): number {
  const id = idOf(body);
  if (id === null || !body.equals(bodyOf(id))) throw new Error(`the body of ${id} is damaged`);
  return sequenceOf(id);
}

const plainTry = ({ headers, body }: Post): Try => ({
  sequence: sequenceIn(body),
  id: `${headers['ce-id']} ${headers['webhook-id']}`,
  failures: JSON.parse(headers['warren-delivery']!).failures,
});

const lambdaTries = ({ body }: Post): Try[] =>
  JSON.parse(body.toString()).Records.map((record: LambdaRecord) => ({
    sequence: sequenceIn(Buffer.from(record.body, record.isBase64Encoded ? 'base64' : 'utf8')),
    id: record.messageId,
    failures: Number(record.attributes.ApproximateReceiveCount) - 1,
  }));
