// Pushes the messages of a queue. Each is leased for the timeout and a margin, so a function keeps its whole time when this process dies.
//
//   receive ──► request ──► taken: accepted
//                   ├─────► failed: its lease ends after a delay, which the queue counts as a failure
//                   └─────► outage: released, as if never delivered
//
// State owned: the receives that wait. Invariants: no message is accepted before the target has taken it. A message is received only when it can be
// sent at once, so no lease runs out here.

import { BrokerError } from '../../base/errors.ts';
import type { LeasedMessage, LeaseName } from '../../broker/api.ts';
import { storedBytesOf } from '../../message/stored.ts';
import type { Run, Work } from '../work.ts';
import type { PushTerms } from './definition.ts';
import { Suspects } from './suspects.ts';
import { Target } from './target.ts';
import { topicLack } from './topic-needs.ts';
import type { Verdict } from './verdicts.ts';

type Messages = readonly LeasedMessage[];

const waitMilliseconds = 3_600_000;
/** Receives that wait together. Their messages are in memory before the budget can count them. */
const aheadMax = 64;
const aheadBytesMax = 16 * 1024 * 1024;
const shallowDepth = 16;
const deepBytesMax = 4 * aheadBytesMax;

/** A settlement that fails needs nothing more: the lease runs out. */
const nothing = () => {};
const bytesOf = (messages: Messages): number => messages.reduce((sum, { message }) => sum + storedBytesOf(message), 0);

export class QueuePush implements Work {
  readonly #run: Run;
  readonly #terms: PushTerms;
  readonly #target: Target;
  readonly #suspects = new Suspects();
  readonly #receives = new Set<{ giveUp(): void }>();
  /** How many receives may wait. It grows while messages are small. */
  #ahead = 1;
  /** Messages that are held while one is chosen for a probe. */
  readonly #candidates: LeasedMessage[] = [];
  /** How many messages the next probe holds. It shrinks as messages pass. */
  #depth = shallowDepth;
  /** Receives whose dead letters are being moved. */
  #redrives = 0;
  #isStopping = false;
  #stopped: (() => void) | null = null;

  constructor(run: Run, terms: PushTerms) {
    this.#run = run;
    this.#terms = terms;
    this.#target = new Target(run, terms, () => this.#pump());
  }

  start(): void {
    const { node, queue, report } = this.#run;
    this.#pump();
    // A receive waits without a word, but a refusal of it comes before this.
    node.cluster.pipe(queue.shard).whenUpToDate(this, () => this.#target.outage === null && report(null));
  }

  /** No receive from an own queue would notice the loss of a right. */
  review(): void {
    const { node, queue, principal, fail } = this.#run;
    const lack =
      this.#terms.topic === undefined ? null : topicLack(node.cluster.metadata, queue.vhost, this.#terms, principal);
    if (lack !== null) fail(new BrokerError('access-refused', lack.reason));
  }

  stop(done: () => void): void {
    this.#isStopping = true;
    this.#stopped = done;
    this.#target.stop();
    this.#pump();
  }

  abort(): void {
    this.#target.abort();
  }

  #pump(): void {
    const target = this.#target;
    const room = this.#isStopping ? 0 : Math.min(target.room(), this.#ahead) - this.#redrives;
    if (room <= 0) this.#giveUp();
    for (let wanted = room - this.#receives.size; wanted > 0 && !this.#isStopping; wanted--) {
      if (target.outage === null) this.#receive(this.#terms.batch, waitMilliseconds, (got) => this.#send(got));
      else this.#receive(1, waitMilliseconds, (got) => this.#probe(got));
    }
    const stopped = this.#stopped;
    if (stopped === null || target.inFlight + this.#redrives > 0) return;
    this.#stopped = null;
    stopped();
  }

  #giveUp(): void {
    for (const receive of this.#receives) receive.giveUp();
    this.#receives.clear();
    if (this.#candidates.length > 0) this.#release(this.#candidates.splice(0));
  }

  #receive(count: number, waitMilliseconds: number, take: (messages: Messages) => void): void {
    const { session, queue, node, fail } = this.#run;
    const { marginMilliseconds, eventBytesMax: bytesMax } = node.options;
    const leaseMilliseconds = Math.ceil(this.#terms.timeout * 1000) + marginMilliseconds;
    const request = { queue: queue.name, count, bytesMax, waitMilliseconds, leaseMilliseconds, client: session };
    const receive = { giveUp: nothing };
    this.#receives.add(receive);
    session.received();
    receive.giveUp = session.receive(request, (outcome) => {
      if (!this.#receives.delete(receive)) return this.#release(outcome.ok ? outcome.value : []);
      if (!outcome.ok) return fail(outcome.error);
      take(outcome.value);
      this.#pump();
    });
  }

  /** The first messages may be the cause of the outage: each probe looks further behind them. */
  #probe(first: Messages): void {
    if (first.length === 0 || !this.#target.needsOtherMessage) return this.#send(first);
    const { node, budget } = this.#run;
    const mayGoDeep = this.#depth > shallowDepth && budget.takeDeepLook(node.clock.now());
    const depth = Math.min(mayGoDeep ? this.#depth : shallowDepth, node.options.probeDepth);
    this.#depth = Math.min(4 * this.#depth, node.options.probeDepth);
    this.#candidates.push(...first);
    this.#lookBehind(depth);
  }

  /** Receives each message by itself, so that it is the first one of its ordered group. */
  #lookBehind(depth: number): void {
    const candidates = this.#candidates;
    const { length } = candidates;
    const bytes = bytesOf(candidates);
    const room = (depth > shallowDepth ? deepBytesMax : aheadBytesMax) - bytes;
    const fitting = Math.max(2, length + Math.ceil((length * Math.min(room, aheadBytesMax)) / bytes));
    const wanted = Math.min(depth, fitting, 2 * length, length + aheadMax);
    if (wanted <= length) return this.#sendCandidate();
    let [awaited, held] = [wanted - length, bytes];
    for (let asked = length; asked < wanted && !this.#isStopping; asked++)
      this.#receive(1, 0, (got) => {
        candidates.push(...got);
        // The budget does not count these messages, and they may be far larger than the earlier ones.
        if (got.length > 0 && (held += bytesOf(got)) > deepBytesMax) this.#sendCandidate();
        else if (--awaited === 0) this.#lookBehind(candidates.length < wanted ? 0 : depth);
      });
  }

  /** Sends the last message that has met no outage, or else the one that was not tried for longest. */
  #sendCandidate(): void {
    const candidates = this.#candidates.splice(0);
    this.#giveUp();
    const times = candidates.map((message) => this.#suspects.metAt(message));
    const chosen = candidates.splice(times.lastIndexOf(Math.min(...times)), 1);
    this.#release(candidates);
    this.#send(chosen);
  }

  #send(received: Messages): void {
    if (received.length === 0) return;
    const fitting = Math.floor(aheadBytesMax / bytesOf(received));
    this.#ahead = Math.max(1, Math.min(this.#ahead + 1, aheadMax, fitting));
    if (this.#target.room() === 0) return this.#release(received);
    const suspects = this.#suspects;
    const together = suspects.together(received);
    this.#release(received.slice(together));
    // The queue does not know that a released message was sent.
    const messages = this.#withoutDead(received.slice(0, together)).map((one) =>
      suspects.metAt(one) > 0 ? { ...one, redelivered: true } : one,
    );
    if (messages.length === 0) return;
    const request = suspects.begin();
    const count = this.#target.send(messages, (verdict) => {
      if (verdict === null) this.#release(messages);
      else this.#settle(request, messages, verdict);
      this.#pump();
    });
    this.#release(messages.splice(count));
  }

  #withoutDead(messages: Messages): Messages {
    const { node, queue, principal, compartment } = this.#run;
    const { topic, tries, 'dead-letter-queue': name } = this.#terms;
    const own = topic === undefined || name === undefined ? undefined : { vhost: queue.vhost, name, tries };
    const remove = (lease: LeaseName) => this.#remove(lease, 'dead-lettered');
    const redrive = node.dialects.redrive(queue, principal, messages, remove, own);
    if (redrive === null) return messages;
    this.#redrives++;
    redrive.moved.then(
      () => {
        this.#redrives--;
        compartment.run(() => this.#pump());
      },
      (error) => compartment.fail(error),
    );
    return messages.filter((message) => !redrive.dead.includes(message));
  }

  #settle(request: number, messages: Messages, verdict: Verdict): void {
    const [target, suspects] = [this.#target, this.#suspects];
    const isFailed = (message: LeasedMessage, at: number) =>
      verdict.kind === 'judged'
        ? verdict.failed.has(at)
        : verdict.isDoubtful && suspects.blame(message, messages.length, verdict.text) && target.outage === null;
    const [failed, others]: [LeasedMessage[], LeasedMessage[]] = [[], []];
    for (const [at, message] of messages.entries()) (isFailed(message, at) ? failed : others).push(message);
    this.#retry(failed);
    target.tally(verdict.kind === 'judged' ? others.length : 0, failed.length);
    if (verdict.kind === 'judged') {
      this.#depth = Math.max(shallowDepth, this.#depth - others.length);
      for (const message of others) {
        suspects.passed(request, message);
        this.#remove(this.#leaseOf(message), 'accept');
      }
    } else if (others.length > 0) {
      this.#release(others);
      target.goDown(verdict);
    }
  }

  /** All get one delay, so that those of an ordered group return together. */
  #retry(messages: Messages): void {
    const { session } = this.#run;
    if (messages.length === 0 || !session.isOpen) return;
    const delay = this.#target.retryDelay(Math.min(...messages.map(({ failures }) => failures)));
    for (const message of messages) session.extendLease(this.#leaseOf(message), delay, nothing);
  }

  /** The message leaves its queue even if its lease has run out meanwhile. */
  #remove({ queue, handle }: LeaseName, settlement: 'accept' | 'dead-lettered'): void {
    const { session } = this.#run;
    if (session.isOpen) session.settleLease({ queue, handle, isAnyReceive: true }, settlement, nothing);
  }

  #release(messages: Messages): void {
    const { session } = this.#run;
    if (session.isOpen) for (const message of messages) session.settleLease(this.#leaseOf(message), 'release', nothing);
  }

  #leaseOf({ handle }: LeasedMessage): LeaseName {
    return { queue: this.#run.queue.name, handle };
  }
}
