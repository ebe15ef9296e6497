// The streams of one session, for Redis's clients: asks their machines, and removes the obstacles that these name.
//
// State owned: that of `rounds.ts` and `waiting.ts`.

import {
  deletedRunsMax,
  type EntryAnswer,
  type EntryAnswers,
  type EntryId,
  type EntryKind,
  type EntryOperation,
  type GroupLimits,
  isInForce,
  type KnownTimes,
  type Obstacle,
  type QueueRecord,
  Turns,
} from '../../../cluster/index.ts';
import { BrokerError, ignoreOwnError } from '../../base/errors.ts';
import type { SessionContext } from '../context.ts';
import { wrongType } from '../lists/keys.ts';
import type {
  Awaited,
  BrokerEntries,
  EntryRequest,
  EntryStream,
  EntryUse,
  NewEntry,
  PlannedCommand,
  Steps,
  StreamState,
} from './api.ts';
import type { StreamReader } from './deliveries.ts';
import { refusalOf } from './keys.ts';
import { Records } from './records.ts';
import { type Done, type Job, Rounds } from './rounds.ts';
import { plannedSelectionRequest, selectionRequest, selectSpans } from './selection.ts';
import { commitTransaction, takePlanned } from './transactions.ts';
import { Waiting } from './waiting.ts';

const readsAtOnceMax = 2;
const limited = new Set<EntryKind>(['create', 'join', 'deliver', 'repeat', 'claim', 'claimFrom']);

export class SessionEntries implements BrokerEntries {
  readonly #session: SessionContext;
  readonly waiting: Waiting;
  readonly selectionRequest = plannedSelectionRequest;
  readonly #rounds: Rounds;
  readonly #turns = new Turns(readsAtOnceMax);

  constructor(session: SessionContext) {
    this.#session = session;
    this.waiting = new Waiting(session);
    this.#rounds = new Rounds(session);
  }

  get commitsAtomically(): boolean {
    return isInForce('twoPhaseCommits', this.#session.broker.cluster.metadata.machineVersion);
  }

  commit(commands: readonly PlannedCommand[]): Promise<void> {
    const jobsOf = ({ steps, requests }: PlannedCommand) => ({
      steps,
      jobs: requests.map(({ key, use, makes, entry, request }) => {
        return { key, use, steps, makes, entry, operation: request && this.#operationOf(request) };
      }),
    });
    return commitTransaction(this.#session, this.#rounds, commands.map(jobsOf), (attempt) => ({
      describe: (job) => this.#describe(job),
      times: (job, stream, from, count) => this.#recordsOf(stream, job).times(from, count, attempt),
    }));
  }

  async #describe({ key, use }: Job): ReturnType<StreamReader['describe']> {
    const job = { key, use, steps: null };
    const asked = [this.#ask(job, { kind: 'groups' }), this.#ask(job, { kind: 'state', bounds: [] })] as const;
    const [groups, state] = await Promise.all(asked).catch(ignoreOwnError);
    return groups && state ? { ...state, groups } : null;
  }

  #operationOf(request: EntryRequest): EntryOperation {
    const { groupLimits: limits } = this.#session.broker.options.lists;
    return (limited.has(request.kind) ? { ...request, limits } : request) as EntryOperation;
  }

  #run(job: Job): Promise<Done> | Done {
    const planned = takePlanned(job);
    return planned === undefined ? this.#rounds.run(job) : planned;
  }

  refusal(key: string, use: EntryUse): BrokerError | null {
    return refusalOf(this.#session, key, use);
  }

  async add(key: string, entry: NewEntry, steps: Steps | null): Promise<EntryId | null> {
    const done = await this.#run({ key, use: 'add', steps, entry, makes: entry.makesStream });
    return done && [done.result!.extra, done.result!.value];
  }

  ask<Kind extends EntryKind>(key: string, use: EntryUse, request: EntryRequest<Kind>, steps: Steps | null) {
    return this.#ask({ key, use, steps }, request);
  }

  async open(key: string, use: EntryUse, makes: boolean, steps: Steps | null): Promise<EntryStream | null> {
    const done = await this.#run({ key, use, steps, makes });
    if (done === null) return null;
    const { stream } = done;
    const { cluster, tallies } = this.#session.broker;
    const job = { key, use, steps, uid: stream.uid };
    const records = this.#recordsOf(stream, job);
    return {
      uid: stream.uid,
      ask: (request) =>
        (request.kind === 'deliver' ? this.#deliver(job, stream, request as never) : this.#ask(job, request)) as never,
      locate: (bounds) => this.#locate(job, records, { kind: 'state', bounds }),
      select: async (selection) => {
        const state = await this.#locate(job, records, selectionRequest(selection));
        const ask = (request: EntryRequest<'state'>) => this.#ask({ ...job, steps: null }, request);
        return state && { state, spans: await selectSpans(selection, state, ask) };
      },
      end: () =>
        new Promise((resolve) =>
          cluster.streamStatus(
            stream.shard,
            stream.uid,
            // The machine rejects a stream with Kafka's transactions, and makes the reader of a locked one wait.
            (status) =>
              this.#session.isOpen && resolve(!status || status.isLocked || 'stable' in status ? null : status.next),
          ),
        ),
      read: (spans, isBackwards) => (isBackwards ? records.backwards(spans) : records.forwards(spans)),
      delivered: (count) => tallies.read(this.#session.traffic, stream.uid, count),
    };
  }

  wait(awaited: readonly Awaited[], milliseconds: number, isFirst: boolean): Promise<number> {
    return this.waiting.begin(awaited, milliseconds, isFirst);
  }

  #recordsOf(stream: QueueRecord, { key, use }: Job): Records {
    return new Records(this.#session, this.#turns, stream, () => {
      const refused = refusalOf(this.#session, key, use);
      if (refused !== null) throw refused;
    });
  }

  async #ask<Kind extends EntryKind>(job: Job, request: EntryRequest<Kind>): Promise<EntryAnswers[Kind] | null> {
    const { clock, options, retries } = this.#session.broker;
    const { groupLimits: limits, deadlineMilliseconds } = options.lists;
    let operation = this.#operationOf(request as EntryRequest);
    let until = clock.now() + deadlineMilliseconds;
    let ticket: number | undefined;
    for (let attempt = 0; clock.now() < until;) {
      const done = await this.#run({ ...job, operation });
      if (done === null) return null;
      const answer: EntryAnswer<Kind> = JSON.parse(done.result!.text!);
      if ('value' in answer) return answer.value;
      if (answer.obstacle === 'noGroup') return null;
      // A repetition would come after the later commands of the transaction.
      if (job.steps?.planned !== undefined && (answer.obstacle === 'untimed' || answer.obstacle === 'again'))
        throw new BrokerError(
          'limit-reached',
          'this command was not executed, because it needs more processing than Warren can do inside a transaction: send it outside of MULTI',
        );
      if (answer.obstacle === 'untimed' && operation.kind === 'deliver') {
        const earlier: KnownTimes | undefined = operation.times;
        const count = Math.max(operation.count, answer.records ?? 0);
        const times = await this.#recordsOf(done.stream, job).times(answer.from, count, attempt++);
        if (answer.from !== earlier?.from) until = clock.now() + deadlineMilliseconds;
        operation = { ...operation, times };
      } else if (answer.obstacle === 'again') {
        ticket = await retries.wait(ticket);
        operation = { ...operation, isRetried: true };
      } else throw errorOf(job.key, answer, limits);
    }
    const error = new BrokerError('unavailable', `the stream '${job.key}' is busy; nothing was changed, try again`);
    if (job.steps !== null) job.steps.error ??= error;
    throw error;
  }

  async #deliver(job: Job, stream: QueueRecord, request: EntryRequest<'deliver'>) {
    let answer: EntryAnswers['deliver'] | null = null;
    try {
      return (answer = await this.#ask(job, request));
    } finally {
      this.#session.broker.lines.answered(stream, request.group, answer?.isAtEnd ? answer.next : null);
    }
  }

  async #locate(job: Job, records: Records, request: EntryRequest<'state'>): Promise<StreamState | null> {
    const state = await this.#ask(job, request);
    if (state === null) return null;
    const offsets: number[] = [];
    for (const [at, { offset, isExact }] of state.places.entries())
      offsets.push(isExact ? offset : await records.locate(request.bounds[at]!, [offset, state.next]));
    return { ...state, offsets };
  }
}

function errorOf(key: string, obstacle: Obstacle, { groups, consumers, pending }: GroupLimits): BrokerError {
  if (obstacle.obstacle === 'compacted') return wrongType(key, 'a compacted stream');
  if (obstacle.obstacle === 'transactional') return wrongType(key, 'a stream that is used in Kafka transactions');
  if (obstacle.obstacle !== 'full')
    return new BrokerError('content-too-large', 'the reply would be too large: request fewer entries');
  const texts = {
    groups: `the stream '${key}' has reached the limit of ${groups} consumer groups (redis.groups.max)`,
    consumers: `this consumer group of stream '${key}' has reached the limit of ${consumers} consumers with pending entries (redis.consumers.max)`,
    pending: `this consumer group of stream '${key}' has reached the limit of ${pending} pending entries (redis.pending.max): acknowledge them with XACK, or read with NOACK`,
    deleted: `the stream '${key}' has reached the limit of ${deletedRunsMax} gaps (runs of deleted entries). Remove old gaps with XTRIM, or merge two gaps into one by deleting all entries between them`,
    all: `the shard that stores stream '${key}' cannot track any more consumer groups, consumers, pending entries or deleted entries. All streams in the shard share this limit. To free space, acknowledge entries, trim streams, or delete unused consumer groups`,
  };
  return new BrokerError('limit-reached', texts[obstacle.of]);
}
