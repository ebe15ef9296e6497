// Commits the steps of Redis transactions on streams atomically. The protocol is described in `cluster/machine/streams/entries/locks.ts`.
//
// A transaction that fits into one entry of one group is sent at once. Any other holds its locks for several writes, so the waiting transactions of
// this process are merged into one, instead of competing for the locks.
//
// State owned: the transactions that wait to be merged.

import {
  bytesOfStep,
  type Clock,
  type Cluster,
  type CommandReply,
  chunksOf,
  encodeChunks,
  type PlannedScan,
  ResultCode,
  type StreamLockCommand,
  type StreamStep,
  type TimedGroup,
  type TransactionId,
} from '../../../cluster/index.ts';

export type Result = Parameters<CommandReply>[0];

interface Host {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly options: { readonly lists: { readonly deadlineMilliseconds: number } };
  newConsumerNumber(): number;
}

export interface PlacedStep {
  readonly group: number;
  readonly step: StreamStep;
  readonly expects?: TimedGroup | undefined;
  readonly scan?: PlannedScan | undefined;
  /** The transaction has found no such stream and has created it, so no other client may have used the stream since. */
  readonly expectsUnused?: boolean;
  /** Not called if the result is unknown. */
  readonly onResult?: ((result: Result) => void) | undefined;
}

/**
 * `sent`: the results tell what was done. Otherwise nothing was done; `outdated`: because a stream is missing or no longer unused, or a consumer group
 * has moved; `tooManyGaps`: because the scans could list too many runs of deleted entries.
 */
export type CommitOutcome = 'sent' | 'outdated' | 'tooManyGaps' | 'unavailable';

/** The steps of one group. */
interface Share {
  readonly group: number;
  readonly streams: readonly number[];
  readonly timed: readonly TimedGroup[];
  readonly unused: readonly number[];
  readonly scans: readonly PlannedScan[];
  readonly steps: ReadonlyMap<StreamStep, PlacedStep>;
  readonly chunks: readonly (readonly StreamStep[])[];
}

/** No further transaction is merged beyond this many bytes. */
const mergedBytesMax = 1024 * 1024;
/** The wait before a lock is requested again: about the time of a write. */
const retryMilliseconds = 2;

export class StreamCommits {
  readonly #host: Host;
  readonly #waiting: { readonly steps: readonly PlacedStep[]; resolve(outcome: Promise<CommitOutcome>): void }[] = [];
  #isBusy = false;

  constructor(host: Host) {
    this.#host = host;
  }

  commit(steps: readonly PlacedStep[]): Promise<CommitOutcome> {
    const shares = sharesOf(steps);
    // Merged transactions share one lock, which could not tell that one of them uses the new stream of another, or whose scans are too long.
    if (isOneWrite(shares) || shares.some(({ unused, scans }) => unused.length + scans.length > 0))
      return new Commit(this.#host, shares).run();
    return new Promise((resolve) => {
      this.#waiting.push({ steps, resolve });
      if (!this.#isBusy) this.#commitWaiting();
    });
  }

  #commitWaiting(): void {
    let [count, bytes] = [0, 0];
    for (; count < this.#waiting.length && bytes < mergedBytesMax; count++)
      for (const { step } of this.#waiting[count]!.steps) bytes += bytesOfStep(step);
    this.#isBusy = count > 0;
    if (count === 0) return;
    const merged = this.#waiting.splice(0, count);
    const outcome = new Commit(this.#host, sharesOf(merged.flatMap(({ steps }) => steps))).run();
    for (const { resolve } of merged) resolve(outcome);
    const next = () => this.#commitWaiting();
    outcome.then(next, next);
  }
}

const isOneWrite = (shares: readonly Share[]): boolean => shares.length === 1 && shares[0]!.chunks.length === 1;

/** True if the steps share one log entry, so that no other client's command can come between them. */
export const fitsOneWrite = (steps: readonly PlacedStep[]): boolean => isOneWrite(sharesOf(steps));

/** Ascending by group, so that two transactions never wait for each other's locks. */
function sharesOf(steps: readonly PlacedStep[]): Share[] {
  return Array.from(
    Map.groupBy(steps, ({ group }) => group),
    ([group, own]) => ({
      group,
      streams: [...new Set(own.map(({ step }) => step.stream))],
      timed: own.flatMap(({ expects }) => (expects === undefined ? [] : [expects])),
      unused: [...new Set(own.filter(({ expectsUnused }) => expectsUnused).map(({ step }) => step.stream))],
      scans: own.flatMap(({ scan }) => (scan === undefined ? [] : [scan])),
      steps: new Map(own.map((placed) => [placed.step, placed])),
      chunks: chunksOf(own.map(({ step }) => step)),
    }),
  ).sort((a, b) => a.group - b.group);
}

/** One run of the protocol. This object is also the source of its requests, which keeps them in order in each pipe. */
class Commit {
  readonly #host: Host;
  readonly #shares: readonly Share[];
  readonly #home: Share;
  readonly #id: TransactionId;
  readonly #deadline: number;

  constructor(host: Host, shares: readonly Share[]) {
    const { cluster, clock, options } = host;
    this.#host = host;
    this.#shares = shares;
    this.#home = shares.at(-1)!;
    this.#id = { node: cluster.node, incarnation: cluster.incarnation, ticket: host.newConsumerNumber() };
    this.#deadline = clock.now() + options.lists.deadlineMilliseconds;
  }

  async run(): Promise<CommitOutcome> {
    const isShort = this.#home.chunks.length === 1;
    for (const share of this.#shares.slice(0, isShort ? -1 : undefined)) {
      const result = await this.#lock(share);
      if (result?.code !== ResultCode.ok) return this.#abort(result);
    }
    const decision = await this.#retry(() => this.#decide(isShort ? [this.#lockCommand(this.#home, '')] : []));
    if (decision === null) return 'sent';
    if (decision.code !== ResultCode.ok) return this.#abort(decision);
    await this.#runRest();
    return 'sent';
  }

  #lockCommand({ group, streams, timed, unused, scans, chunks }: Share, text: string): StreamLockCommand {
    const isHome = group === this.#home.group;
    const participants = isHome ? this.#shares.slice(0, -1).map((share) => share.group) : [];
    const home = isHome ? 0 : this.#home.group;
    const conditions = { timed, unused, ...(scans.length > 0 && { scans }) };
    return { kind: 'lock', ...this.#id, home, participants, streams, ...conditions, chunks: chunks.length, text };
  }

  /** Locks the streams of a group, and stores its steps there. */
  async #lock(share: Share): Promise<Result> {
    const [first, ...others] = encodeChunks(share.chunks);
    const send = (command: StreamLockCommand) =>
      new Promise<Result>((resolve) => this.#host.cluster.pipe(share.group).twoPhase(this, command, resolve));
    const locked = await this.#retry(() => send(this.#lockCommand(share, first!)));
    if (locked?.code !== ResultCode.ok) return locked;
    const stored = await Promise.all(others.map((text) => send({ kind: 'store', ...this.#id, text })));
    return stored.every((result) => result?.code === ResultCode.ok) ? locked : null;
  }

  async #retry(attempt: () => Promise<Result>): Promise<Result> {
    const { clock } = this.#host;
    for (;;) {
      const result = await attempt();
      if (result?.code !== ResultCode.inUse || clock.now() >= this.#deadline) return result;
      await new Promise<void>((resolve) => clock.after(retryMilliseconds, resolve));
    }
  }

  /** Runs the home's first chunk, behind the commands `before`. Resolves with the result of the first command, which tells whether the chunk has run. */
  #decide(before: readonly StreamLockCommand[]): Promise<Result> {
    // The entry can still be applied after its deadline, and the other groups wait for its outcome.
    const late: CommandReply['late'] = (result) =>
      void (result.code === ResultCode.ok ? this.#runRest() : this.#abort(result));
    return this.#runChunk(this.#home, 0, before, late);
  }

  #runRest(): Promise<unknown> {
    const positionsOf = (share: Share) => [...share.chunks.keys()].slice(share === this.#home ? 1 : 0);
    return Promise.all(this.#shares.flatMap((share) => positionsOf(share).map((at) => this.#runChunk(share, at, []))));
  }

  #runChunk(
    { group, steps: placed, chunks }: Share,
    position: number,
    before: readonly StreamLockCommand[],
    late?: CommandReply['late'],
  ): Promise<Result> {
    const steps = chunks[position]!;
    const commands = [...before, { kind: 'run', ...this.#id, position, following: steps.length } as const];
    return new Promise((resolve) => {
      let first: Result = null;
      const stepReplies = steps.map(
        (step, i): CommandReply =>
          (result) => {
            if (first?.code === ResultCode.ok) placed.get(step)!.onResult?.(result);
            if (i === steps.length - 1) resolve(first);
          },
      );
      const reply = Object.assign((result: Result) => void (first = result), { late });
      const replies = [reply, ...before.map(() => null), ...stepReplies];
      this.#host.cluster.pipe(group).runSteps(this, commands, steps, replies);
    });
  }

  #abort(cause: Result): CommitOutcome {
    const mayBeLocked = this.#shares.length > 1 || this.#home.chunks.length > 1;
    for (const { group } of mayBeLocked ? this.#shares : [])
      this.#host.cluster.pipe(group).twoPhase(this, { kind: 'abort', ...this.#id }, null);
    if (cause?.code === ResultCode.rejected) return 'tooManyGaps';
    return cause?.code === ResultCode.noQueue || cause?.code === ResultCode.lost ? 'outdated' : 'unavailable';
  }
}
