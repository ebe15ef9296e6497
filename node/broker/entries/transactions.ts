// Commits the requests of a Redis transaction before its commands run. Each command then finds the results of its requests in its `Steps`, so a
// command has the same code inside and outside of a transaction. No state.

import {
  type EntryOperation,
  operationStep,
  type QueueRecord,
  ResultCode,
  transactionRunsMax,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { publicationOf } from '../../message/outgoing.ts';
import { noted } from '../auditing.ts';
import type { SessionContext } from '../context.ts';
import { unavailable } from '../topology/topology.ts';
import { beingRestored, mayBeApplied } from '../unavailable.ts';
import type { Planned, Steps } from './api.ts';
import { fitsOneWrite, type PlacedStep, type Result } from './commits.ts';
import { type PlannedDelivery, planDeliveries, type StreamReader } from './deliveries.ts';
import { type Done, type Job, type Rounds, stopsTransaction } from './rounds.ts';
import { planScans } from './selection.ts';

/** The answers of a transaction are kept until it has ended. Beyond this size in all, only short ones are. */
const answersLengthMax = 16 * 1024 * 1024;
const shortAnswerLength = 256;
const tooLong = JSON.stringify({ obstacle: 'tooLong' });

/** The requests of one command. Each job has the command's `steps`. */
export type CommandJobs = { readonly steps: Steps; readonly jobs: readonly Job[] };

/** The results of one command's requests, until the command takes them. */
class PlannedResults implements Planned {
  readonly absent = new Set<string>();
  readonly results: { readonly job: Job; readonly done: Done }[] = [];

  get hasResults(): boolean {
    return this.results.length > 0;
  }

  /** Undefined: the request was not planned, and must be sent now. */
  take({ key, entry, operation }: Job): Done | undefined {
    if (this.absent.has(key)) return null;
    if (entry === undefined && operation === undefined) return undefined;
    const at = this.results.findIndex(({ job }) => job.key === key && job.operation?.kind === operation?.kind);
    return at < 0 ? undefined : this.results.splice(at, 1)[0]!.done;
  }
}

export const takePlanned = (job: Job): Done | undefined =>
  job.steps?.planned instanceof PlannedResults ? job.steps.planned.take(job) : undefined;

/** Throws if nothing was done, or if the outcome is unknown. */
export async function commitTransaction(
  session: SessionContext,
  rounds: Rounds,
  commands: readonly CommandJobs[],
  readerFor: (attempt: number) => StreamReader,
): Promise<void> {
  const { clock, options, streamCommits } = session.broker;
  const jobs = commands.flatMap((command) => command.jobs);
  const deadline = clock.now() + options.lists.deadlineMilliseconds;
  for (let attempt = 0; ; attempt++) {
    const { streams, assumedMissing } = await findStreams(rounds, jobs);
    const deliveries = await planDeliveries(streams, readerFor(attempt));
    if (!session.isOpen) return;
    const results = new Map<Job, Result>();
    let length = 0;
    const keep = (job: Job, result: Result) => {
      const own = result?.text?.length ?? 0;
      length += own;
      results.set(job, length > answersLengthMax && own > shortAnswerLength ? { ...result!, text: tooLong } : result);
    };
    const scans = planScans(streams);
    const placed = [...streams].flatMap(([job, stream]) => {
      const steps = stream === null ? [] : stepsOf(job, stream, deliveries.get(job), (result) => keep(job, result));
      if (scans.has(job)) steps[0] = { ...steps[0]!, scan: scans.get(job) };
      return assumedMissing.has(job.key) ? steps.map((step) => ({ ...step, expectsUnused: true })) : steps;
    });
    const inspected = inspectedBeforeClear(jobs);
    // Across several writes, DEL could remove entries that another client adds just after the read.
    if (inspected !== undefined && !fitsOneWrite(placed))
      throw new BrokerError(
        'precondition-failed',
        `the transaction is too large to read and then delete stream '${inspected}' atomically. Make the transaction smaller, or do not read the stream before DEL`,
      );
    const outcome = placed.length === 0 ? 'sent' : await streamCommits.commit(placed);
    if (outcome === 'outdated' && clock.now() < deadline) {
      await new Promise<void>((resolve) => clock.after(5, resolve));
      continue;
    }
    if (outcome === 'tooManyGaps')
      throw new BrokerError(
        'precondition-failed',
        `the transaction might read across more than ${transactionRunsMax} gaps left by deleted entries. Nothing was changed. Send the reads outside of MULTI`,
      );
    if (outcome !== 'sent')
      throw new BrokerError(
        'unavailable',
        'a stream in the transaction is busy or unreachable; nothing was changed, try again',
      );
    for (const { steps, jobs: own } of commands) {
      const planned = (steps.planned = new PlannedResults());
      for (const job of own) {
        const stream = streams.get(job);
        if (stream === null) planned.absent.add(job.key);
        if (stream === null || stream === undefined || (job.entry ?? job.operation) === undefined) continue;
        const result = results.get(job) ?? null;
        if (job.entry !== undefined && result?.code !== ResultCode.noQueue)
          rounds.countAdded(stream, job.entry, result);
        if (result === null) throw unavailable(stream, mayBeApplied);
        if (result.code === ResultCode.restoring) throw beingRestored(stream);
        // The stream was deleted during the commit. The command then tries again, as if it came after the deletion.
        if (result.code !== ResultCode.noQueue) planned.results.push({ job, done: { stream, result } });
      }
    }
    const cleared = [...streams].filter(([{ use }, stream]) => use === 'delete' && stream !== null);
    await Promise.all(cleared.map(([{ key }]) => auditDeletion(session, key)));
    return;
  }
}

const auditDeletion = (session: SessionContext, key: string): Promise<unknown> =>
  new Promise((resolve) => noted(session, 'deleteQueue', key, resolve)({ ok: true, value: null }));

/** Returns a key whose stream the transaction reads and then clears. A plain XADD passes the locks, so it must get no chance between these steps. */
function inspectedBeforeClear(jobs: readonly Job[]): string | undefined {
  const inspected = new Set<string>();
  for (const { key, use, operation } of jobs) {
    if (use === 'delete' && inspected.has(key)) return key;
    if (operation !== undefined && (use === 'see' || use === 'read')) inspected.add(key);
  }
  return undefined;
}

interface FoundStreams {
  /** The stream of each job; null if it has none at its position. A job with an error of its own is left out: its command gets that error when it runs. */
  readonly streams: Map<Job, QueueRecord | null>;
  /** The keys that had no stream, and that a job names before the one that creates the stream. */
  readonly assumedMissing: Set<string>;
}

/** Creates the missing streams. */
async function findStreams(rounds: Rounds, jobs: readonly Job[]): Promise<FoundStreams> {
  const throwIfStopped = (found: readonly (QueueRecord | BrokerError | null)[]) => {
    for (const [i, one] of found.entries())
      if (one instanceof BrokerError && stopsTransaction(jobs[i]!, one)) throw one;
    return found;
  };
  const before = throwIfStopped(await rounds.find(jobs.map((job) => (job.makes ? { ...job, makes: false } : job))));
  const creates = jobs.some(({ makes }, i) => makes && before[i] === null);
  const after = creates ? throwIfStopped(await rounds.find(jobs)) : before;
  /** For the keys that earlier jobs have created or cleared: whether the key exists now. */
  const existing = new Map<string, boolean>();
  const assumedMissing = new Set<string>();
  const streams = new Map<Job, QueueRecord | null>();
  for (const [i, job] of jobs.entries()) {
    const stream = after[i]!;
    // Another client has deleted the new stream.
    if (job.makes && stream === null) return findStreams(rounds, jobs);
    if (job.makes) existing.set(job.key, true);
    if (before[i] === null && !existing.has(job.key)) assumedMissing.add(job.key);
    const exists = existing.get(job.key) ?? before[i] !== null;
    if (!(stream instanceof BrokerError)) streams.set(job, exists ? stream : null);
    if (job.use === 'delete') existing.set(job.key, false);
  }
  return { streams, assumedMissing };
}

function stepsOf(
  { entry, operation }: Job,
  { shard: group, uid: stream, name }: QueueRecord,
  { expects, ...times }: Partial<PlannedDelivery> = {},
  onResult: PlacedStep['onResult'],
): PlacedStep[] {
  const ofOperation = (given: EntryOperation) => ({ group, step: operationStep(stream, given) });
  if (operation !== undefined) return [{ ...ofOperation({ ...operation, ...times }), expects, onResult }];
  if (entry === undefined) return [];
  const { properties, body, trim } = entry;
  const step = { stream, key: publicationOf('', name, false).key, properties, body };
  return trim === null ? [{ group, step, onResult }] : [{ group, step, onResult }, ofOperation(trim)];
}
