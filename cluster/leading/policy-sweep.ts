// After a change of policies, the metadata's leader matches all queues and exchanges of the virtual host again, and assigns the policies that apply
// now.
//
//   unswept virtual host → match names, a bounded number per turn → `applyPolicies` with the changes → … → the last step: swept
//
// A step has queues of a single shard if possible, because each shard with a changed queue writes an entry on every replica.
//
// The sweep reads everything from replicated state. A new leader begins from the start, and finds fewer changes, so the state needs no cursor. A
// queue that is declared meanwhile gets its policies with the declaration.
//
// Release 0.3 also gave streams the policies of queues. So each process that leads after the upgrade looks once for such streams, and matches them
// again. A stream keeps its policy if the change would shorten its retention, because an upgrade must not delete records.
//
// State owned: the progress of this node's sweep as the leader of one term. It may be lost at any time.
//
// Invariant: a virtual host is reported as swept only if this node has matched all its queues and exchanges in one term, with one version of the
// policies.

import { retentionOf } from '../machine/metadata/topic-limits.ts';
import type { MetadataCommand, MetadataView } from '../machine/metadata-types.ts';
import { isInForce } from '../machine/versions.ts';
import type { CommandReply } from '../origin/pipe-types.ts';
import { queueOnlyKey } from '../policies/applicability.ts';
import { isOther, PolicyFinder, queueSubject, stepMax } from '../policies/policies.ts';
import type { Clock } from '../ports.ts';

export interface PolicySweepContext {
  readonly metadata: MetadataView;
  readonly clock: Pick<Clock, 'now' | 'after' | 'nextTurn'>;
  /** Shortest pause between two steps. */
  readonly pauseMilliseconds: number;
  /** The term in which this node leads the metadata; null: it does not. */
  term(): number | null;
  change(command: MetadataCommand, reply: CommandReply): void;
}

/** Patterns matched in one turn of the event loop: a few milliseconds at most. */
const matchesPerTurn = 1_024;
/** After a step, the sweep pauses this many times as long as the step took. All nodes apply a step at the same time, and clients need them meanwhile. */
const restsPerStep = 6;
const restMillisecondsMax = 100;
/** Queues of other virtual hosts that are passed over in the time of one match. */
const othersPerLook = 64;

type ApplyPolicies = Extract<MetadataCommand, { readonly kind: 'applyPolicies' }>;
type QueueChange = ApplyPolicies['queues'][number];
type ExchangeChange = ApplyPolicies['exchanges'][number];

interface Sweep {
  readonly term: number;
  readonly vhost: string;
  readonly uid: number;
  readonly finder: PolicyFinder;
  /** The virtual host is swept already, and only its streams are checked for queue policies. */
  readonly isRecheck: boolean;
  /** Queues and exchanges that are not matched yet. Continues while queues are created and deleted. */
  readonly left: Iterator<() => void>;
  /** Changes of queues that are not sent yet, by the queue's group. */
  readonly queues: Map<number, QueueChange[]>;
  /** Changes of exchanges that are not sent yet. */
  exchanges: ExchangeChange[];
  /** The group that has `stepMax` changed queues; null: none. */
  full: number | null;
}

export class PolicySweep {
  readonly #context: PolicySweepContext;
  #sweep: Sweep | null = null;
  /** A turn was asked for, or a step is being applied. */
  #isWaiting = false;
  /** Virtual hosts whose streams this process has not checked for queue policies yet. Null until it leads after the upgrade. */
  #unchecked: string[] | null = null;

  constructor(context: PolicySweepContext) {
    this.#context = context;
  }

  /** Call this whenever the metadata has changed, and now and then. */
  drive(): void {
    if (this.#isWaiting) return;
    if (this.#context.term() === null || this.#nextVhost() === undefined) {
      this.#sweep = null;
      return;
    }
    this.#wait((done) => this.#context.clock.nextTurn(done));
  }

  #nextVhost(): string | undefined {
    const { metadata } = this.#context;
    const { policies } = metadata;
    const [unswept] = policies.unswept();
    if (unswept !== undefined || !isInForce('streamsWithoutQueuePolicies', metadata.machineVersion)) return unswept;
    this.#unchecked ??= [...policies.policies(false), ...policies.policies(true)].flatMap(({ vhost, definition }) =>
      queueOnlyKey(definition) === undefined ? [] : vhost,
    );
    return this.#unchecked.find((vhost) => metadata.vhostExists(vhost));
  }

  /** Begins one piece of work, and continues the sweep when it is done. */
  #wait(begin: (done: () => void) => void): void {
    this.#isWaiting = true;
    begin(() => {
      this.#isWaiting = false;
      this.#look();
    });
  }

  #look(): void {
    const sweep = this.#current();
    if (sweep === null) return;
    const { finder, left } = sweep;
    let isOver = false;
    const names = Math.ceil(matchesPerTurn / Math.max(1, finder.count));
    for (let looked = 0; looked < names && !isFull(sweep) && !isOver; looked++) {
      const next = left.next();
      if (next.done === true) isOver = true;
      else next.value();
    }
    if (!isOver && !isFull(sweep)) return this.drive();
    const [queues, exchanges] = takeStep(sweep);
    const isLast = isOver && sweep.queues.size === 0;
    if (sweep.isRecheck && queues.length === 0) {
      this.#unchecked = this.#unchecked!.filter((name) => name !== sweep.vhost);
      this.#sweep = null;
      return this.drive();
    }
    const { uid: vhost } = sweep;
    const command: ApplyPolicies = { kind: 'applyPolicies', vhost, version: finder.version, isLast, queues, exchanges };
    const { clock, pauseMilliseconds } = this.#context;
    const begun = clock.now();
    this.#wait((done) =>
      this.#context.change(command, (result) => {
        // The state shows whether the last step was applied. A step without an answer may have been applied or not: the sweep starts over.
        if (isLast || result?.code !== 0) this.#sweep = null;
        const rest = Math.min(restsPerStep * (clock.now() - begun), restMillisecondsMax);
        clock.after(Math.max(rest, pauseMilliseconds), done);
      }),
    );
  }

  /** Returns the running sweep, or starts the next one. */
  #current(): Sweep | null {
    const { metadata } = this.#context;
    const { policies } = metadata;
    const term = this.#context.term();
    const known = this.#sweep;
    const isCurrent =
      known?.term === term &&
      metadata.vhost(known.vhost)?.uid === known.uid &&
      policies.versionOf(known.vhost) === known.finder.version;
    if (isCurrent) return known;
    this.#sweep = null;
    const vhost = term === null ? undefined : this.#nextVhost();
    if (vhost === undefined || term === null) return null;
    const isRecheck = policies.isSwept(vhost);
    const finder = new PolicyFinder(policies, vhost);
    const sweep: Sweep = {
      term,
      vhost,
      uid: metadata.vhost(vhost)!.uid,
      finder,
      isRecheck,
      left: isRecheck ? this.#streamsWithQueuePolicies(vhost) : this.#everything(vhost),
      queues: new Map(),
      exchanges: [],
      full: null,
    };
    this.#sweep = sweep;
    return sweep;
  }

  /** Yields a function for each queue and exchange. It matches the name, and notes a change if other policies apply now. */
  *#everything(vhost: string): Generator<() => void> {
    const { metadata } = this.#context;
    for (const { vhost: other, name } of metadata.exchanges())
      if (other === vhost)
        yield () => {
          const { finder, exchanges } = this.#sweep!;
          const found = finder.find('exchanges', name);
          if (isOther(found, metadata.policies.appliedToExchange(vhost, name)))
            exchanges.push([name, found.policy?.name ?? null, found.operatorPolicy?.name ?? null]);
        };
    let others = 0;
    for (const { vhost: other, name, uid, shard, arguments: declared } of metadata.queues()) {
      if (other === vhost)
        yield () => {
          const sweep = this.#sweep!;
          const found = sweep.finder.find(queueSubject(declared), name);
          if (isOther(found, metadata.policies.appliedToQueue(uid)))
            noteQueue(sweep, shard, [uid, found.policy?.name ?? null, found.operatorPolicy?.name ?? null]);
        };
      else if (++others % othersPerLook === 0) yield () => {};
    }
  }

  /** Like `#everything`, for the changes of streams that delete no record. */
  *#streamsWithQueuePolicies(vhost: string): Generator<() => void> {
    const { topics, policies } = this.#context.metadata;
    for (const { id, partitions } of topics.all(vhost))
      for (const { stream } of partitions)
        yield () => {
          const sweep = this.#sweep!;
          const found = sweep.finder.find('streams', stream.name);
          const [topic, before] = [topics.withId(id), topics.retention(stream.uid)];
          if (topic === undefined || before === undefined || !isOther(found, policies.appliedToQueue(stream.uid)))
            return;
          const after = retentionOf(
            topic,
            stream.arguments,
            found.policy?.definition,
            found.operatorPolicy?.definition,
          );
          if (after.age >= before.age && after.bytes >= before.bytes)
            noteQueue(sweep, stream.shard, [
              stream.uid,
              found.policy?.name ?? null,
              found.operatorPolicy?.name ?? null,
            ]);
        };
  }
}

const isFull = ({ full, exchanges }: Sweep): boolean => full !== null || exchanges.length >= stepMax;

function noteQueue(sweep: Sweep, group: number, change: QueueChange): void {
  const changes = sweep.queues.get(group);
  if (changes === undefined) sweep.queues.set(group, [change]);
  else if (changes.push(change) >= stepMax) sweep.full = group;
}

/** Removes the changes for the next step, and returns them: exchanges, a full group, or several small groups. */
function takeStep(sweep: Sweep): [queues: QueueChange[], exchanges: ExchangeChange[]] {
  const { exchanges, full } = sweep;
  sweep.exchanges = [];
  if (exchanges.length >= stepMax) return [[], exchanges];
  const queues: QueueChange[] = [];
  for (const [group, changes] of sweep.queues) {
    if (full === null ? queues.length + changes.length > stepMax : group !== full) continue;
    queues.push(...changes);
    sweep.queues.delete(group);
  }
  sweep.full = null;
  return [queues, exchanges];
}
