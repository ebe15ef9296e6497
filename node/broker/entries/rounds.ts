// Sends the requests of one session to their streams, in rounds: all that wait, once their streams are made and the session may publish.
//
// State owned: the requests that are not sent yet. Invariant: a round ends before the next one begins, so a request that must be sent again keeps its place.

import {
  appendedEntry,
  type CommandReply,
  type ConfirmTarget,
  type EntryOperation,
  type Pipe,
  type QueueRecord,
  ResultCode,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { publicationOf } from '../../message/outgoing.ts';
import type { SessionContext } from '../context.ts';
import { whenFresh } from '../fresh.ts';
import { ListCounts } from '../lists/counts.ts';
import { namesStream } from '../lists/keys.ts';
import { LockProbe } from '../lists/probe.ts';
import { unavailable } from '../topology/topology.ts';
import { alarmed, beingRestored, mayBeApplied, nothingChanged } from '../unavailable.ts';
import type { EntryUse, NewEntry, Steps } from './api.ts';
import { findStream, makeStream, refusalOf } from './keys.ts';

export interface Job {
  readonly key: string;
  readonly use: EntryUse;
  readonly steps: Steps | null;
  readonly makes?: boolean | undefined;
  /** Only this stream counts. */
  readonly uid?: number | undefined;
  /** With neither of these, the job only finds its stream. */
  readonly entry?: NewEntry | undefined;
  readonly operation?: EntryOperation | undefined;
}

/** Null: there is no such stream. */
export type Done = { readonly stream: QueueRecord; readonly result: Parameters<CommandReply>[0] } | null;

interface Waiting extends Job {
  operation: EntryOperation | undefined;
  resolve(done: Done): void;
  reject(error: BrokerError): void;
}

/** Bytes of one round, each request counted with `jobBytes` beside its own. */
const roundBytesMax = 4 * 1024 * 1024;
const jobBytes = 1024;
/** Streams that one session makes at a time. */
const madeAtOnceMax = 64;
/** About the time of a commit. */
const retryMilliseconds = 5;

export class Rounds {
  readonly #session: SessionContext;
  readonly #counts: ListCounts;
  #waiting: Waiting[] = [];
  #isBusy = false;
  #locks: LockProbe | null = null;
  #publication = publicationOf('', '', false);

  constructor(session: SessionContext) {
    this.#session = session;
    this.#counts = new ListCounts(session);
  }

  run(job: Job): Promise<Done> {
    return new Promise((resolve, reject) => {
      // No spreading: it is slow for objects of several shapes.
      const { key, use, steps, makes, uid, entry, operation } = job;
      this.#waiting.push({ key, use, steps, makes, uid, entry, operation, resolve, reject });
      if (this.#isBusy) return;
      this.#isBusy = true;
      // The door makes its further requests of this turn first.
      void Promise.resolve()
        .then(() => this.#drain())
        .catch((error) =>
          this.#session.attempt(() => {
            throw error;
          }),
        );
    });
  }

  /** Returns the stream of each job, after the waits and creations of a round. No other request of the session may be open. */
  async find(jobs: readonly Job[]): Promise<(QueueRecord | BrokerError | null)[]> {
    const errors = await this.#prepare(jobs);
    if (!this.#session.isOpen) return new Promise(() => {});
    return jobs.map((job) => (errors instanceof BrokerError ? errors : this.#streamOf(job, errors)));
  }

  /** `result` null: it is unknown whether the entry was added. */
  countAdded({ name }: QueueRecord, { body }: NewEntry, result: Parameters<CommandReply>[0]): void {
    this.#counts.stored(name, 1, body.length, result === null ? -1 : 1);
  }

  async #drain(): Promise<void> {
    const session = this.#session;
    const { clock, options } = session.broker;
    let retriesEnd = Number.POSITIVE_INFINITY;
    while (this.#waiting.length > 0 && session.isOpen) {
      const jobs = this.#takeRound();
      const errors = await this.#prepare(jobs);
      const again = session.isOpen ? await this.#send(jobs, errors) : [];
      retriesEnd =
        again.length === 0
          ? Number.POSITIVE_INFINITY
          : Math.min(retriesEnd, clock.now() + options.lists.deadlineMilliseconds);
      if (clock.now() >= retriesEnd) for (const job of again.splice(0)) this.#fail(job, busy(job.key));
      if (again.length > 0) await this.#rest(retryMilliseconds);
      this.#waiting = [...again, ...this.#waiting];
    }
    this.#isBusy = false;
  }

  #takeRound(): Waiting[] {
    let [count, bytes] = [0, 0];
    /** Keys whose entries must not find a stream that a later job makes. */
    const unmade = new Set<string>();
    /** Keys with a read, which a lock can stop. A later write must not overtake its next attempt. */
    const read = new Set<string>();
    for (const { key, entry, makes, operation, steps } of this.#waiting) {
      const isRead = operation?.kind === 'state';
      if (bytes >= roundBytesMax || (makes && unmade.has(key)) || (!isRead && read.has(key))) break;
      if (isRead && steps === null) read.add(key);
      if (entry !== undefined && !makes && !namesStream(this.#session, key)) unmade.add(key);
      bytes += jobBytes + (entry?.body.length ?? 0);
      count++;
    }
    return this.#waiting.splice(0, count);
  }

  /** Waits for the session's rate limits, and makes missing streams. Returns why some of them were not made, or why no job can be sent. */
  async #prepare(jobs: readonly Job[]): Promise<Map<string, BrokerError | null> | BrokerError> {
    const session = this.#session;
    while (session.isOpen && jobs.some(({ entry }) => entry !== undefined) && session.waitMilliseconds > 0)
      await this.#rest(session.restMilliseconds);
    const errors = new Map<string, BrokerError | null>();
    while (session.isOpen) {
      session.received();
      if (session.gate.isShut) {
        const stale = await new Promise<BrokerError | null>((resolve) =>
          whenFresh(
            session,
            (outcome) => resolve(outcome.ok ? null : outcome.error),
            () => resolve(null),
          ),
        );
        if (stale !== null) return stale;
      }
      const isMissing = ({ key, use, makes, steps, entry }: Job) =>
        makes === true &&
        (entry === undefined || session.broker.cluster.alarm === null) &&
        !steps?.error &&
        !errors.has(key) &&
        findStream(session, key, use) === null;
      const missing = [...new Set(jobs.filter(isMissing).map(({ key }) => key))].slice(0, madeAtOnceMax);
      if (missing.length === 0 || !session.isOpen) break;
      const make = async (key: string) => {
        const locked = await (this.#locks ??= new LockProbe(session)).check(key);
        if (locked !== null) return errors.set(key, locked);
        return new Promise((resolve) =>
          makeStream(session, key, (outcome) => resolve(errors.set(key, outcome.ok ? null : outcome.error))),
        );
      };
      await Promise.all(missing.map(make));
    }
    return errors;
  }

  /** Resolves with the jobs that must be sent again, once all others have ended. */
  #send(jobs: readonly Waiting[], errors: Map<string, BrokerError | null> | BrokerError): Promise<Waiting[]> {
    const session = this.#session;
    const again = new Set<Waiting>();
    return new Promise((resolve) => {
      let left = jobs.length + 1;
      const oneEnded = () => void (--left === 0 && resolve(jobs.filter((job) => again.has(job))));
      const sendOne = (job: Waiting) => {
        const stream = errors instanceof BrokerError ? errors : this.#streamOf(job, errors);
        const end = (done: Done | BrokerError) => {
          if (done instanceof BrokerError) this.#fail(job, done);
          else if (done?.result?.code === ResultCode.inUse) {
            // A transaction has locked the stream. The result's value is the index of the entry.
            job.operation = { blockedAt: done.result.value, ...job.operation! };
            again.add(job);
          } else if (done !== null && done.result?.code !== ResultCode.noQueue) session.isOpen && job.resolve(done);
          // Another client has deleted the stream.
          else if (job.makes) again.add(job);
          else session.isOpen && job.resolve(null);
          oneEnded();
        };
        if (stream === null || stream instanceof BrokerError) return end(stream);
        const reply: CommandReply = (result) => {
          if (result === null) end(unavailable(stream, mayBeApplied));
          else end(result.code === ResultCode.restoring ? beingRestored(stream) : { stream, result });
        };
        const pipe = session.broker.cluster.pipe(stream.shard);
        if (job.entry !== undefined) this.#publish(pipe, stream, job.entry, reply);
        else if (job.operation !== undefined) pipe.entries(session, stream.uid, job.operation, reply);
        else end({ stream, result: null });
      };
      // Until version 36 is in force, a transaction sends its requests here, and those for one stream share an entry.
      for (let from = 0, to = 1; from < jobs.length; from = to++) {
        const { key, steps } = jobs[from]!;
        while (steps !== null && jobs[to]?.steps === steps && jobs[to]!.key === key) to++;
        const together = jobs.slice(from, to);
        const isWhole = steps !== null && (together.length > 1 || together[0]!.entry?.trim);
        const shard = isWhole ? session.broker.cluster.metadata.queue(session.vhost, key)?.shard : undefined;
        if (shard === undefined) together.forEach(sendOne);
        else
          session.broker.cluster.pipe(shard).atomically(
            session,
            () => together.forEach(sendOne),
            () => {},
          );
      }
      oneEnded();
    });
  }

  #streamOf({ key, use, uid, makes, steps, entry, operation }: Job, errors: Map<string, BrokerError | null>) {
    const session = this.#session;
    const { cluster } = session.broker;
    const stream =
      steps?.error ?? (entry?.trim ? refusalOf(session, key, 'trim') : null) ?? findStream(session, key, use);
    if (stream === null && makes && entry !== undefined && cluster.alarm !== null) return alarmed(cluster.alarm);
    if (stream === null) return (makes && errors.get(key)) || null;
    if (stream instanceof BrokerError) return stream;
    if (uid !== undefined && uid !== stream.uid) return null;
    const alarm = entry === undefined ? null : (cluster.alarm ?? cluster.streamsAlarm(stream.shard));
    if (alarm !== null) return alarmed(alarm);
    return (entry ?? operation) !== undefined && cluster.pipe(stream.shard).isStalled
      ? unavailable(stream, nothingChanged)
      : stream;
  }

  #publish(pipe: Pipe, stream: QueueRecord, entry: NewEntry, reply: CommandReply): void {
    const session = this.#session;
    const [{ name, uid }, { properties, body, trim }] = [stream, entry];
    if (this.#publication.routingKey !== name) this.#publication = publicationOf('', name, false);
    const message = appendedEntry(this.#publication.key, properties, body);
    let result: Parameters<CommandReply>[0] = null;
    const target: ConfirmTarget = {
      placed: (_, value, extra) => void (result = { code: ResultCode.placed, value, extra }),
      unroutable: () => void (result = { code: ResultCode.noQueue, value: 0, extra: 0 }),
      confirmed: () => {
        if (result?.code !== ResultCode.noQueue) this.countAdded(stream, entry, result);
        if (trim === null) reply(result);
      },
    };
    pipe.publish(session, [uid], message, target, 0);
    // In one batch, commands are answered before publishes.
    if (trim !== null) pipe.entries(session, uid, trim, () => void Promise.resolve().then(() => reply(result)));
  }

  #fail(job: Waiting, error: BrokerError): void {
    if (job.steps !== null && stopsTransaction(job, error)) job.steps.error ??= error;
    if (this.#session.isOpen) job.reject(error);
  }

  #rest(milliseconds: number): Promise<void> {
    return new Promise((resolve) => this.#session.broker.clock.after(milliseconds, resolve));
  }
}

/**
 * Nothing may be acknowledged without its copy, so a failed XADD fails the other commands too. A failed DEL does the same, because
 * its stream would keep the old entries beside the new ones.
 */
export const stopsTransaction = ({ entry, use }: Job, { code }: BrokerError): boolean =>
  code === 'unavailable' || entry !== undefined || use === 'delete';

const busy = (key: string): BrokerError =>
  new BrokerError(
    'unavailable',
    `the stream '${key}' is being deleted, or a transaction has locked it; nothing was changed, try again`,
  );
