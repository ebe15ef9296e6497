// The shard machine compared with its slow twin, with random batches: also repeated, missing, fenced and invalid ones. Three replicas follow: one
// watched, one not, one that is sometimes restored from a snapshot; their states must stay equal.

import { describe, expect, it } from 'vitest';
import { OriginKind } from '../../../../cluster/machine/batch.ts';
import type { SettleOperation } from '../../../../cluster/machine/commands.ts';
import type { SnapshotPieces } from '../../../../cluster/machine/machine.ts';
import type { Arguments } from '../../../../cluster/machine/metadata-types.ts';
import type { StoreBounds } from '../../../../cluster/machine/queue/bounds.ts';
import { ShardMachine } from '../../../../cluster/machine/shard/shard.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { shardVersions } from '../../../../cluster/machine/versions.ts';
import { rounds } from '../../../support/rounds.ts';
import { testSeeds } from '../../../support/seed.ts';
import { randomFrom } from './random.ts';
import {
  type Batch,
  type Command,
  create,
  encode,
  metadataOrigin,
  nodeOrigin,
  Recorder,
  type Settle,
} from './support.ts';
import { Twin } from './twin.ts';

const operations: (keyof typeof SettleOperation)[] = ['accept', 'accept', 'accept', 'requeue', 'discard', 'release'];
const watched = { node: 1, incarnation: 1 };

/** Delivery rules of some queues. */
const terms: Arguments[] = [
  {},
  {},
  { 'x-single-active-consumer': true },
  { 'x-delivery-limit': 1 },
  { 'x-single-active-consumer': true, 'x-delivery-limit': 0 },
  { 'x-max-priority': 2 },
  { 'x-queue-type': 'classic' },
  { 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 5, 'x-delayed-retry-max': 12 },
  {
    ...{ 'x-delayed-retry-type': 'failed', 'x-delayed-retry-min': 2, 'x-delayed-retry-multiplier': 3 },
    ...{ 'x-delayed-retry-max': 40, 'x-max-priority': 3 },
  },
  { 'x-message-groups': true },
  { 'x-message-groups': true, 'x-queue-type': 'classic', 'x-delivery-limit': 1 },
  { 'x-message-groups': true, 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 5, 'x-delivery-limit': 3 },
];

/** For histories with groups from their first entry on. */
const jmsTerms: Arguments[] = [
  { 'x-queue-type': 'jms' },
  { 'x-queue-type': 'jms', 'x-single-active-consumer': true },
  { 'x-queue-type': 'jms', 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 5, 'x-delivery-limit': 3 },
];

/** Leases of one entry, sorted: the order between queues is free, and the lease's ordinal gives the order within a queue. */
function ordered(lines: string[]): string[] {
  for (let from = 0, to = 0; to <= lines.length; to++) {
    if (to < lines.length && lines[to]!.startsWith('lease')) continue;
    lines.splice(from, to - from, ...lines.slice(from, to).sort());
    from = to + 1;
  }
  return lines;
}

class Generator {
  readonly #random: (bound: number) => number;
  readonly #twin: Twin;
  readonly #terms: readonly Arguments[];
  readonly #incarnations = [0, 1, 1, 1];
  readonly #sent: Batch[] = [];
  #version = 0;
  #groupSequence = 0;
  #consumers = 0;

  constructor(random: (bound: number) => number, twin: Twin, tables: readonly Arguments[]) {
    this.#terms = tables;
    this.#random = random;
    this.#twin = twin;
  }

  next(): Batch {
    const dice = this.#random(100);
    if (dice < 8) return this.#changes();
    if (dice < 11 && this.#sent.length > 0) return this.#sent[this.#random(this.#sent.length)]!;
    const node = 1 + this.#random(3);
    // The watched incarnation lives for a while, so that it has events.
    if (dice === 11 && (node !== 1 || this.#random(8) === 0)) this.#incarnations[node]!++;
    const incarnation = this.#incarnations[node]!;
    const pipe = this.#twin.pipe(OriginKind.node, node);
    const last = pipe.incarnation === incarnation ? pipe.last : 0;
    const sequence = last + (dice === 12 ? 2 : 1);
    const batch: Batch = {
      origin: nodeOrigin(node, incarnation),
      sequence,
      acknowledged: this.#random(3) === 0 ? Math.max(0, last - this.#random(4)) : 0,
      settles: Array.from({ length: this.#random(6) }, () => this.#settle(node)),
      commands: Array.from({ length: this.#random(8) }, () => this.#command(node)),
    };
    this.#sent.push(batch);
    return batch;
  }

  #changes(): Batch {
    const random = this.#random;
    const changes = [];
    const from = this.#version;
    for (let i = random(4); i >= 0; i--) {
      const version = ++this.#version;
      const dice = random(10);
      const existing = this.#queue();
      const node = 1 + random(3);
      if (dice < 6) changes.push(create(version, version, random(3) === 0, this.#terms[random(this.#terms.length)]));
      else if (dice < 9) changes.push({ kind: 'delete' as const, version, uid: existing });
      else if (node !== 1 || random(8) === 0)
        changes.push({ kind: 'fence' as const, version, node, incarnation: this.#incarnations[node]! });
    }
    if (random(6) === 0) this.#version = from;
    const commands: Command[] = [{ kind: 'changes', version: from + 1 + random(5), changes }];
    this.#version = Math.max(this.#version, (commands[0] as Command & { kind: 'changes' }).version);
    return { origin: metadataOrigin, sequence: ++this.#groupSequence, acknowledged: 0, settles: [], commands };
  }

  #queue(): number {
    const { queues } = this.#twin;
    return queues.length === 0 || this.#random(20) === 0 ? 99_999 : queues[this.#random(queues.length)]!.uid;
  }

  #knownConsumer(node: number): number {
    const own = this.#twin.consumers.filter((consumer) => consumer.node === node);
    return own.length === 0 || this.#random(20) === 0 ? 12_345 : own[this.#random(own.length)]!.number;
  }

  #settle(node: number): Settle {
    const random = this.#random;
    const consumer = this.#knownConsumer(node);
    const leases = this.#twin.consumer(node, consumer)?.leases ?? [];
    const lease =
      leases.length === 0 ? 1 : leases[random(Math.min(leases.length, random(3) === 0 ? 1000 : 2))]!.ordinal;
    const first = Math.max(0, lease - (random(4) === 0 ? random(4) : 0));
    const count = random(3) === 0 ? random(50) : 1;
    const rest = random(3) === 0;
    return { operation: operations[random(operations.length)]!, failed: random(2) === 0, rest, consumer, first, count };
  }

  /** Mostly names a message that the queue has leased for a time, or that returned to it. */
  #received(uid: number): Command {
    const random = this.#random;
    const queue = this.#twin.queues.find((one) => one.uid === uid);
    const known = [...(queue?.timed ?? []).map(({ message }) => message), ...(queue?.ready ?? [])];
    const { index, ordinal, acquired } = known[random(known.length + 1)] ?? { index: 3, ordinal: 1, acquired: 0 };
    return {
      kind: 'received',
      operation: random(4) === 0 ? 'extend' : operations[random(operations.length)]!,
      queue: uid,
      index,
      ordinal,
      receives: acquired + (random(6) === 0 ? 0 : 1),
      isAny: random(3) === 0,
      failed: random(2) === 0,
      milliseconds: random(3) * 1_000,
    };
  }

  #command(node: number): Command {
    const random = this.#random;
    const dice = random(100);
    const queue = this.#queue();
    if (dice < 60) {
      const queues = [...new Set(Array.from({ length: 1 + (random(4) === 0 ? random(4) : 0) }, () => this.#queue()))];
      const priority = [{}, { priority: random(4) }, { priority: random(40) }][random(3)]!;
      const extras = random(4) === 0 ? { id: random(40), tellsPlace: random(2) === 0 } : {};
      const delay = random(4) === 0 ? { delay: 1 + random(30) } : {};
      const group = random(3) === 0 ? {} : { group: 1 + random(4) };
      return { kind: 'publish', queues, bytes: random(50), ...priority, ...extras, ...delay, ...group };
    }
    const consumer = this.#knownConsumer(node);
    if (dice < 63) return this.#received(queue);
    if (dice < 70) {
      const number = random(15) === 0 ? consumer : ++this.#consumers;
      const [unsettledMax, grantedTo] = [random(6), random(3) === 0 ? random(20) : 100_000];
      return {
        kind: 'consume',
        consumer: number,
        queue,
        unsettledMax,
        grantedTo,
        priority: random(3) - 1,
        exclusive: random(12) === 0,
        ...(random(4) === 0 ? { leaseMilliseconds: 1_000 } : {}),
      };
    }
    if (dice < 75) return { kind: 'cancel', consumer, returnLeases: random(2) === 0 };
    if (dice < 82)
      return {
        ...{ kind: 'credit', consumer, unsettledMax: random(8), grantedTo: random(200) },
        ...(random(2) === 0 ? { reserveMax: random(6) } : {}),
      };
    if (dice < 94)
      return { kind: 'get', consumer: random(2) === 0 ? consumer : ++this.#consumers, queue, noAck: random(2) === 0 };
    if (dice < 96) return { kind: 'purge', queue, received: random(2) === 0 };
    if (dice < 98) return { kind: 'remove', queue, ifUnused: random(2) === 0, ifEmpty: random(2) === 0 };
    if (dice < 99) return { kind: 'metadata' };
    return { kind: 'changes', version: 1_000_000, changes: [] };
  }
}

/** Compares, and computes the hint only when it is needed: `expect` and long hints would take most of the time. */
function same(actual: unknown, expected: unknown, hint: () => string): void {
  if (JSON.stringify(actual) !== JSON.stringify(expected)) expect(actual, hint()).toEqual(expected);
}

/** Snapshots of one replica, each written while more entries are applied. They must equal the snapshot that another replica takes at once. */
class SlowSnapshot {
  readonly #random: (bound: number) => number;
  readonly #machine: ShardMachine;
  #snapshot: SnapshotPieces | null = null;
  #expected: Buffer = Buffer.alloc(0);
  #pieces: Buffer[] = [];

  constructor(random: (bound: number) => number, machine: ShardMachine) {
    this.#random = random;
    this.#machine = machine;
  }

  /** Begins a snapshot, unless the last one is still being written; sometimes that one is abandoned. */
  begin(expected: Buffer): void {
    if (this.#snapshot !== null && this.#random(6) > 0) return;
    if (this.#random(2) > 0) this.#snapshot?.close();
    this.#snapshot = this.#machine.snapshot();
    this.#expected = expected;
    this.#pieces = [];
  }

  goOn(hint: () => string): void {
    for (let pieces = this.#random(3); pieces > 0 && this.#snapshot !== null; pieces--) {
      const piece = this.#snapshot.next(1 + this.#random(400));
      if (piece !== null) this.#pieces.push(piece);
      else {
        this.#snapshot.close();
        this.#snapshot = null;
        same(Buffer.concat(this.#pieces).equals(this.#expected), true, hint);
      }
    }
  }
}

/** Limits so low that almost nothing is done at once. Due work has no limit, because the twin does not count it. */
const small = { debtPerEntryMax: 3, returnsPerEntryMax: 2, assignmentsPerEntryMax: 2 };
const [fourth, fifth, seventh] = [shardVersions[3]!, shardVersions[4]!, shardVersions[6]!];
/** By seed: the versions of one history. */
const histories: readonly (readonly StoreBounds[])[] = [
  ...shardVersions.map((bounds) => [bounds]),
  [{ ...fourth, ...small }],
  [{ ...fifth, ...small }],
  [fourth, fifth],
  [fifth, seventh],
  [{ ...seventh, ...small }],
  [{ ...shardVersions[11]!, ...small }],
  [
    { ...fourth, ...small },
    { ...fifth, ...small },
  ],
];
const versionsOf = (seed: number): readonly StoreBounds[] => histories[seed % histories.length]!;

function run(seed: number, entries: number, versions = versionsOf(seed), tables = terms): void {
  const random = randomFrom(seed);
  const twin = new Twin(watched, versions[0]!);
  const generator = new Generator(random, twin, tables);
  const sink = new Recorder();
  const machine = new ShardMachine(1, versions);
  machine.watch(watched, sink);
  const unwatched = new ShardMachine(1, versions);
  let restored = new ShardMachine(1, versions);
  const slow = new SlowSnapshot(random, unwatched);
  let machineVersion = 1;
  let stamp = 1_000_000;
  for (let index = 1; index <= entries; index++) {
    const batch = generator.next();
    if (machineVersion < versions.length && random(entries) === 0) twin.raise(versions[machineVersion++]!);
    if (random(3) === 0) stamp += random(8);
    const entry = { index, term: 1, stamp, machineVersion, payload: encode(batch) };
    for (const replica of [machine, unwatched, restored]) replica.apply(entry);
    twin.apply(index, stamp, batch);

    const hint = () => `seed ${seed}, entry ${index}: ${JSON.stringify(batch)}`;
    machine.validate();
    same(ordered(sink.take()), ordered(twin.sink.take()), hint);
    same(
      [...machine.queues()].map(
        ({ uid, ready, delayed = 0, unsettled, consumers, bytes }) =>
          `${uid}: ${ready} ready, ${delayed} delayed, ${unsettled} unsettled, ${consumers} consumers, ${bytes} bytes`,
      ),
      twin.status(),
      hint,
    );
    same([...machine.liveEntries(1, index)], twin.live(), hint);
    same(machine.pendingRemovals(), twin.pending, hint);
    same(machine.metadataVersion, twin.metadataVersion, hint);
    same(restored.stateHash(), machine.stateHash(), hint);
    same(machine.due === 0, twin.hasWork, hint);
    slow.goOn(hint);
    if (random(10) > 0) continue;

    machine.resume(watched, () => 0);
    same(sink.take(), twin.resume(), hint);
    const state = Buffer.concat(drain(machine.snapshot()));
    same(unwatched.stateHash(), machine.stateHash(), hint);
    same(Buffer.concat(drain(restored.snapshot())).equals(state), true, hint);
    slow.begin(state);
    restored = new ShardMachine(1, versions);
    restored.restore(state);
    restored.validate();
    same(Buffer.concat(drain(restored.snapshot())).equals(state), true, hint);
    same([...restored.liveEntries(1, index)], twin.live(), hint);
  }
}

describe('shard machine and its slow twin', () => {
  it('behave the same with random batches', () => {
    for (const seed of testSeeds(rounds(histories.length + 2, 2 * histories.length))) run(seed, 200);
  });

  it('behave the same in the latest version', () => {
    for (const seed of testSeeds(rounds(8, 120))) run(seed, 200, [shardVersions.at(-1)!]);
  });

  it('behave the same with priorities beside groups', () => {
    for (const seed of testSeeds(rounds(4, 40))) run(seed, 200, [shardVersions.at(-1)!], jmsTerms);
  });
});
