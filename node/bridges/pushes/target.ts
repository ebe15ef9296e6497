// The address of a push: sends requests there, and says how many more it may get.
//
//   up ──outage──► down: one probe at a time, after growing delays ──any verdict on messages──► up
//
// After a probe the requests in flight grow by one with each answer. That spares a target that has just started, and a message that ends its handler
// takes few others with it. Each timeout takes one away, because a target with few workers lets requests wait, and runs them all the same.
//
// State owned: the requests in flight, the outage, and what the rate still allows.

import type { Timer } from '../../../cluster/index.ts';
import type { LeasedMessage } from '../../broker/api.ts';
import { backoff } from '../backoff.ts';
import { budgetLookMilliseconds } from '../budget.ts';
import type { Run } from '../work.ts';
import type { PushTerms } from './definition.ts';
import { Formats } from './formats.ts';
import { judge, type Outage, type Verdict } from './verdicts.ts';

/** Null: the request was aborted. */
type Done = (verdict: Verdict | null) => void;

const firstProbeMilliseconds = 100;
/** What a slow answer gives back of the request that a timeout has taken. */
const slowGrowth = 1 / 16;
/** Requests of this time may go together, because each waits for a commit first. */
const burstMilliseconds = 40;

export class Target {
  /** Null while the target is up. */
  outage: Outage | null = null;
  readonly #run: Run;
  readonly #terms: PushTerms;
  readonly #formats: Formats;
  readonly #wake: () => void;
  /** Functions that abort the requests in flight. */
  readonly #flights = new Set<() => void>();
  #window: number;
  /** What timeouts have left of the concurrency. */
  #ceiling: number;
  #probes = 0;
  #downAt = 0;
  /** How long the last outage took, if another message than the first has ended it, and no message has been judged since. */
  #downMilliseconds = 0;
  #isProbing = false;
  #notBefore = Number.NEGATIVE_INFINITY;
  /** The rate has paid for all requests at this time. */
  #paidAt = Number.NEGATIVE_INFINITY;
  #timer: Timer | null = null;

  /** `wake` is called when time has made room. */
  constructor(run: Run, terms: PushTerms, wake: () => void) {
    this.#run = run;
    this.#terms = terms;
    this.#formats = new Formats(run, terms);
    this.#wake = wake;
    this.#window = this.#ceiling = terms.concurrency;
  }

  get inFlight(): number {
    return this.#flights.size;
  }

  /** False: the next probe takes the first message, which is not the cause, or has not had a try after a pause yet. */
  get needsOtherMessage(): boolean {
    return this.outage?.isDoubtful === true && (this.outage.isSilent || this.#probes > 1);
  }

  /** Returns how many requests may begin now. After 0, either a request ends or `wake` is called. */
  room(): number {
    const free = this.#window - this.inFlight;
    if (free <= 0 || (this.outage !== null && this.#isProbing)) return 0;
    const { node, budget } = this.#run;
    const now = node.clock.now();
    if (now < this.#notBefore) return this.#wakeAfter(this.#notBefore - now);
    if (!budget.allows(this.inFlight, now)) return this.#wakeAfter(budgetLookMilliseconds);
    const room = this.outage === null ? free : 1;
    const { rate } = this.#terms;
    if (rate === undefined) return room;
    const interval = 1000 / rate;
    const credit = Math.max(interval, burstMilliseconds) - Math.max(0, this.#paidAt - now);
    return credit < interval ? this.#wakeAfter(interval - credit) : Math.min(room, Math.floor(credit / interval));
  }

  /** Returns how many of the first messages the verdict will be about; the others do not fit. `done` is called later. */
  send(messages: readonly LeasedMessage[], done: Done): number {
    const { node, budget, progress, compartment } = this.#run;
    const { clock, requests } = node;
    const began = clock.now();
    const composed = this.#formats.compose(messages);
    const sentAt = clock.now();
    budget.spend(began, sentAt);
    if (typeof composed === 'string') return this.#refuse(composed, done);
    const { post, ids } = composed;
    const isProbe = this.outage !== null;
    const count = (change: 1 | -1) => {
      budget.count(change, post.body.length);
      progress.inFlight += change;
      if (isProbe) this.#isProbing = change > 0;
      if (change > 0) this.#flights.add(abort);
      else this.#flights.delete(abort);
    };
    const abort = () => {
      cancel();
      count(-1);
      done(null);
    };
    const cancel = requests.post(post, (answer) => {
      count(-1);
      compartment.run(() => {
        const at = clock.wall();
        const verdict = judge(answer, composed, at);
        progress.lastAnswer = { at, status: answer.kind === 'answered' ? answer.status : null, text: verdict.text };
        this.#resize(verdict, (clock.now() - sentAt) / post.timeoutMilliseconds);
        if (verdict.kind === 'judged') this.#goUp(isProbe);
        done(verdict);
      });
    });
    count(1);
    const { rate } = this.#terms;
    if (rate !== undefined) this.#paidAt = Math.max(this.#paidAt, clock.now()) + 1000 / rate;
    return ids.length;
  }

  /** The push has found no message to blame for the outage. */
  goDown(outage: Outage): void {
    const { clock, random, options } = this.#run.node;
    const now = clock.now();
    // Requests that fail together make the delay grow once.
    if (now >= this.#notBefore)
      this.#notBefore = now + backoff(random, this.#probes++, firstProbeMilliseconds, options.probeMillisecondsMax);
    // A limit of the target's rate lets only the probe pass. The message after it must get as long a pause, or it would look like the cause.
    const fair = this.outage === null && outage.isDoubtful && !outage.isSilent ? 1.25 * this.#downMilliseconds : 0;
    if (this.outage === null) this.#downAt = now;
    const asked = Math.min(outage.waitMilliseconds, options.retryAfterMillisecondsMax);
    this.#notBefore = Math.max(this.#notBefore, now + asked, now + Math.min(fair, options.probeMillisecondsMax));
    this.outage = outage;
    const wait = asked > 0 ? `, and the target requested a pause of ${Math.ceil(asked / 1000)} s` : '';
    this.#run.report({ state: 'down', reason: outage.text + wait, hint: outage.hint });
  }

  /** Returns the delay before the next try of a message, in milliseconds. */
  retryDelay(earlierFailures: number): number {
    const { 'retry-min': min, 'retry-max': max } = this.#terms;
    return backoff(this.#run.node.random, earlierFailures, min * 1000, Math.max(min, max) * 1000);
  }

  /** Counts what has become of the messages of a request. */
  tally(delivered: number, failed: number): void {
    const { progress } = this.#run;
    progress.delivered += delivered;
    progress.failed += failed;
    if (failed > 0) this.#downMilliseconds = 0;
    progress.failedInRow = delivered > 0 ? 0 : progress.failedInRow + failed;
  }

  /** `wake` is not called any more. */
  stop(): void {
    this.#timer?.cancel();
  }

  abort(): void {
    for (const abort of [...this.#flights]) abort();
  }

  /** `share`: the part of its timeout that the request has taken. */
  #resize({ kind }: Verdict, share: number): void {
    const isJudged = kind === 'judged';
    if (isJudged) this.#ceiling = Math.min(this.#terms.concurrency, this.#ceiling + (share < 0.1 ? 1 : slowGrowth));
    // A second request must stay possible beside a message that always times out.
    else if (share > 0.5 && this.#ceiling >= 3) this.#ceiling--;
    this.#window = Math.min(Math.floor(this.#ceiling), this.#window + (isJudged ? 1 : 0));
  }

  #goUp(isProbe: boolean): void {
    this.#downMilliseconds = 0;
    if (this.outage === null) return;
    const now = this.#run.node.clock.now();
    // A pause that the target has asked for stays visible.
    if (this.outage.waitMilliseconds > 0 && now < this.#notBefore) return;
    if (this.needsOtherMessage) this.#downMilliseconds = now - this.#downAt;
    // After a silence the first message may take its whole time again, and must not hold up the others.
    if (isProbe && !this.outage.isSilent) this.#window = Math.min(this.#window, this.inFlight + 1);
    this.outage = null;
    this.#probes = 0;
    this.#run.report(null);
  }

  /** Fails the first message without a request. */
  #refuse(text: string, done: Done): 1 {
    const { node, progress, after } = this.#run;
    progress.lastAnswer = { at: node.clock.wall(), status: null, text };
    const end = () => this.#flights.delete(end) && done({ kind: 'judged', text, failed: new Set([0]) });
    this.#flights.add(end);
    after(0, end);
    return 1;
  }

  #wakeAfter(milliseconds: number): 0 {
    this.#timer ??= this.#run.after(Math.ceil(milliseconds), () => {
      this.#timer = null;
      this.#wake();
    });
    return 0;
  }
}
