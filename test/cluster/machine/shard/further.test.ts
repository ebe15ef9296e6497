// Random batches with all features that the slow twin lacks: times to live, dead letters, outbox rows, transfers, parts, suspicions. One replica
// follows; a second one is sometimes replaced by a snapshot of it; a third one's snapshots are written while it continues: all must stay equal. A
// fourth one's references are read while it continues, and must equal the counted ones. No message may be delivered too early or too late, or expire
// too early, and at the end nothing may be live.

import { describe, expect, it } from 'vitest';
import { findCommand } from '../../../../cluster/machine/batch.ts';
import { CommandKind, PublishFlag, publishOffset } from '../../../../cluster/machine/commands.ts';
import { volatileGroupOf } from '../../../../cluster/machine/groups.ts';
import type { References, SnapshotPieces } from '../../../../cluster/machine/machine.ts';
import { viewPublish } from '../../../../cluster/machine/message-view.ts';
import type { Arguments, ShardChange } from '../../../../cluster/machine/metadata-types.ts';
import { type StoreBounds, seventhStoreBounds, storeBounds } from '../../../../cluster/machine/queue/bounds.ts';
import { ShardMachine } from '../../../../cluster/machine/shard/shard.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { rounds } from '../../../support/rounds.ts';
import { testSeeds } from '../../../support/seed.ts';
import { randomFrom } from './random.ts';
import {
  type Command,
  consume,
  create,
  encode,
  type FurtherCommand,
  metadataOrigin,
  nodeOrigin,
  Recorder,
  type Settle,
  settle,
} from './support.ts';

/** Limits so low that work is often left for later, and high enough to finish it. */
const small = { debtPerEntryMax: 5, returnsPerEntryMax: 5, assignmentsPerEntryMax: 5, duePerEntryMax: 3 };
const versions: readonly StoreBounds[] = [
  { ...storeBounds, ...small },
  { ...seventhStoreBounds, ...small },
];
const queues = [1, 2, 3, 4, 5];
/** Every queue has a fixed time to live; its other arguments may change. */
const ttls: readonly (number | undefined)[] = [undefined, undefined, 40, 90, 0, 15];
const snapshotOf = (machine: ShardMachine) => Buffer.concat(drain(machine.snapshot()));

/** What a publisher asked for a message, and when each queue first delivered it. */
interface Wish {
  readonly delay: number;
  readonly expiration: number;
  readonly deliveredAt: Map<number, number>;
}

class World {
  readonly random: (bound: number) => number;
  readonly bounds: StoreBounds;
  readonly machine: ShardMachine;
  restored: ShardMachine;
  readonly slow: ShardMachine;
  readonly read: ShardMachine;
  readonly wishes = new Map<string, Wish>();
  index = 0;
  stamp = 1000;
  version = 0;
  readonly stamps = [0];
  readonly incarnations = [0, 1, 1];
  readonly sequences = [0, 0, 0];
  readonly taken = new Map<number, number>();
  readonly leases: { readonly node: number; readonly consumer: number; readonly lease: number }[] = [];
  consumers = 0;
  #pieces: Buffer[] = [];
  #snapshot: SnapshotPieces | null = null;
  #references: References | null = null;
  /** By entry: references counted when the reading began. */
  #counted: number[] = [];
  /** By entry: references that were read. */
  #found: number[] = [];
  readonly #payloads: Buffer[] = [Buffer.alloc(0)];
  #expected = Buffer.alloc(0);

  constructor(seed: number) {
    this.random = randomFrom(seed);
    this.bounds = versions[seed % 2]!;
    this.machine = this.#newMachine();
    this.restored = this.#newMachine();
    this.slow = this.#newMachine();
    this.read = this.#newMachine();
    for (const node of [1, 2]) this.#listen(node);
  }

  #newMachine(): ShardMachine {
    return new ShardMachine(3, [this.bounds]);
  }

  /** When the message expires in this queue. */
  #endOf(entry: number, ordinal: number, queue: number): number {
    const { delay = 0, expiration = Number.POSITIVE_INFINITY } = this.wishes.get(`${entry}.${ordinal}`) ?? {};
    return this.stamps[entry]! + delay + Math.min(expiration, ttls[queue] ?? Number.POSITIVE_INFINITY);
  }

  /** Records a node's leases, the only events that matter here. */
  #listen(node: number): void {
    const sink = new Recorder();
    sink.lease = ({ consumer, leaseOrdinal, entryIndex: entry, ordinal }) => {
      this.leases.push({ node, consumer, lease: leaseOrdinal });
      const queue = consumer % 10;
      const wish = this.wishes.get(`${entry}.${ordinal}`);
      const delay = wish?.delay ?? 0;
      const deliveredAt = wish?.deliveredAt.get(queue) ?? 0;
      const isFirst = deliveredAt === 0;
      if (isFirst) wish?.deliveredAt.set(queue, this.stamp);
      if (this.stamp < this.stamps[entry]! + delay) throw new Error(`entry ${entry} was handed out early`);
      // Consumers that wait get messages without any time to live, and delayed ones however late they are.
      if (ttls[queue] === 0 || (delay > 0 && isFirst)) return;
      if (this.stamp >= Math.max(deliveredAt + 1, this.#endOf(entry, ordinal, queue)))
        throw new Error(`entry ${entry} was handed out at ${this.stamp}`);
    };
    this.machine.watch({ node, incarnation: this.incarnations[node]! }, sink);
  }

  apply(payload: Buffer): void {
    this.stamps[++this.index] = this.stamp;
    const entry = { index: this.index, term: 1, stamp: this.stamp, machineVersion: 1, payload };
    this.#payloads.push(payload);
    for (const replica of [this.machine, this.restored, this.slow, this.read]) replica.apply(entry);
    this.machine.validate();
    if (this.restored.stateHash() !== this.machine.stateHash()) throw new Error(`entry ${this.index}: hashes differ`);
    if (this.restored.due !== this.machine.due) throw new Error(`entry ${this.index}: due differs`);
  }

  lead(...commands: (Command | FurtherCommand)[]): void {
    this.apply(encode({ origin: metadataOrigin, sequence: 1, acknowledged: 0, settles: [], commands }));
  }

  node(node: number, commands: (Command | FurtherCommand)[], settles: Settle[] = []): void {
    const sequence = ++this.sequences[node]!;
    this.apply(
      encode({ origin: nodeOrigin(node, this.incarnations[node]!), sequence, acknowledged: 0, settles, commands }),
    );
  }

  changes(...changes: ShardChange[]): void {
    this.lead({ kind: 'changes', version: this.version, changes });
  }

  arguments(queue: number): Arguments {
    const dead = this.random(4) === 0 ? {} : { 'x-dead-letter-exchange': `dlx${this.random(3)}` };
    const ttl = ttls[queue] === undefined ? {} : { 'x-message-ttl': ttls[queue] };
    const retry = { 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 9, 'x-delayed-retry-max': 30 };
    return { ...dead, ...ttl, 'x-expires': 1_000_000, ...(this.random(3) === 0 ? retry : {}) };
  }

  step(): void {
    const { random } = this;
    this.stamp += random(3) === 0 ? random(30) : 0;
    const dice = random(100);
    if (dice < 60) this.#nodeStep(1 + random(2));
    else if (dice < 66) this.#routeStep();
    else if (dice < 74) this.#doneStep();
    else if (dice < 80) this.#changeStep();
    else if (dice < 84) {
      const node = 1 + random(2);
      this.lead({ kind: 'suspect', node, incarnation: this.incarnations[node]!, suspected: random(3) === 0 });
    } else this.lead();
    this.#compare();
    this.#readReferences();
  }

  #nodeStep(node: number): void {
    const { random } = this;
    const queue = queues[random(queues.length)]!;
    const settles: Settle[] = [];
    const operations = ['accept', 'discard', 'discard', 'requeue', 'release'] as const;
    for (let i = random(8); i > 0 && this.leases.length > 0; i--) {
      const [lease] = this.leases.splice(random(this.leases.length), 1);
      if (lease!.node === node)
        settles.push(settle(operations[random(5)]!, lease!.consumer, lease!.lease, 1, random(2) === 0));
    }
    const commands: (Command | FurtherCommand)[] = [];
    for (let i = random(5); i > 0; i--) {
      const targets = random(3) === 0 ? [queue, queues[random(queues.length)]!, 99] : [queue];
      const choice = random(10);
      if (choice < 5) commands.push(this.#publish(targets, commands.length));
      else if (choice < 7) commands.push({ kind: 'part', first: random(2) === 0, bytes: random(9) });
      else if (choice < 8) commands.push({ kind: 'last', queues: targets, bytes: random(9) });
      else if (choice < 9) {
        const source = 10 + random(2);
        const last = this.taken.get(source) ?? 0;
        const row = Math.max(1, last + 1 - random(3));
        const parts = random(4) === 0;
        commands.push({ kind: 'transfer', source, after: row - 1, row, queues: targets, bytes: 3, parts });
        if (!parts) this.taken.set(source, Math.max(last, row));
      } else if (random(3) === 0) commands.push({ kind: 'purge', queue });
      else if (random(2) === 0)
        commands.push({ kind: 'get', consumer: 10 * ++this.consumers + queue, queue, noAck: random(2) === 0 });
      else {
        const unsettledMax = random(4);
        commands.push(consume(10 * ++this.consumers + queue, queue, { unsettledMax, grantedTo: 1 + random(30) }));
      }
    }
    this.node(node, commands, settles);
  }

  #publish(targets: readonly number[], ordinal: number): Command {
    const { random } = this;
    const plain: Command = { kind: 'publish', queues: targets, bytes: random(9) };
    if (!this.bounds.hasWorkFeatures || random(3) === 0) return plain;
    const wish = { delay: random(60), expiration: random(3) === 0 ? 1 + random(50) : 1_000_000 };
    this.wishes.set(`${this.index + 1}.${ordinal}`, { ...wish, deliveredAt: new Map() });
    return { ...plain, ...wish, ...(random(5) === 0 ? { priority: 9 } : {}) };
  }

  #routeStep(): void {
    const letters = this.machine.letters(1 + this.random(6));
    for (const { index, ordinal, reason, uid } of letters)
      if (reason === 'expired' && this.stamp < this.#endOf(index, ordinal, uid))
        throw new Error(`entry ${index} expired too early`);
    const targets = () =>
      [3, 4, volatileGroupOf({ node: 2, incarnation: this.incarnations[2]! })]
        .filter(() => this.random(3) === 0)
        .map((group) => [group, Array.from({ length: 1 + this.random(3) }, (_, i) => i)]);
    const first = this.machine.lettersRouted - (this.random(5) === 0 ? 1 : 0);
    this.lead({
      kind: 'route',
      json: JSON.stringify({ first: Math.max(0, first), version: 0, letters: letters.map(targets) }),
    });
  }

  #doneStep(): void {
    for (const target of this.machine.outbox.targets()) {
      const rows = this.machine.outbox.rows(target, 1 + this.random(9));
      if (this.random(2) === 0) this.lead({ kind: 'done', target, row: rows.at(-1)!.row });
    }
  }

  #changeStep(): void {
    const { random } = this;
    const version = ++this.version;
    const uid = queues[random(queues.length)]!;
    if (random(6) === 0) {
      const node = 1 + random(2);
      this.changes({ kind: 'fence', version, node, incarnation: this.incarnations[node]!++ });
      this.sequences[node] = 0;
      this.#listen(node);
      for (let i = this.leases.length - 1; i >= 0; i--) if (this.leases[i]!.node === node) this.leases.splice(i, 1);
    } else if (random(8) === 0)
      this.changes({ kind: 'delete', version, uid }, create(version, uid, false, this.arguments(uid)));
    else this.changes({ kind: 'configure', version, uid, arguments: this.arguments(uid) });
  }

  #compare(): void {
    if (this.#snapshot === null && this.random(10) === 0) {
      this.#expected = snapshotOf(this.machine);
      this.restored = this.#newMachine();
      this.restored.restore(this.#expected);
      expect(snapshotOf(this.restored).equals(this.#expected)).toBe(true);
      this.#snapshot = this.slow.snapshot();
      this.#pieces = [];
    }
    for (let count = this.random(3); count > 0 && this.#snapshot !== null; count--) {
      const piece = this.#snapshot.next(1 + this.random(500));
      if (piece !== null) this.#pieces.push(piece);
      else {
        this.#snapshot.close();
        this.#snapshot = null;
        expect(Buffer.concat(this.#pieces).equals(this.#expected), `entry ${this.index}`).toBe(true);
      }
    }
  }

  #readReferences(): void {
    const { read } = this;
    if (this.#references === null) {
      this.#references = read.references()!;
      this.#counted = this.#payloads.map((_, index) => read.countLive(index, index));
      this.#found = this.#payloads.map(() => 0);
      expect(read.countLive(1, this.index)).toBe(this.#counted.reduce((sum, count) => sum + count, 0));
      return;
    }
    const piece = this.#references.next(1 + this.random(600));
    for (let at = 0; piece !== null && at < piece.length; at += 12) this.#found[this.#check(piece, at)]!++;
    if (piece !== null) return;
    expect(this.#references.isLost).toBe(false);
    this.#references = null;
    expect(this.#found, `entry ${this.index}`).toEqual(this.#counted);
  }

  /** The entry of a reference, which must name a message or a part of one, and its bytes. */
  #check(piece: Buffer, at: number): number {
    const index = piece.readUInt32LE(at) + piece.readUInt16LE(at + 6) * 2 ** 32;
    const payload = this.#payloads[index]!;
    const command = findCommand(payload, piece.readUInt16LE(at + 4));
    const bytes = piece.readUInt32LE(at + 8);
    const kind = payload[command];
    if (kind !== CommandKind.part) {
      expect([CommandKind.publish, CommandKind.transfer]).toContain(kind);
      const view = viewPublish(payload, publishOffset(payload, command));
      const isWhole = (view.flags & PublishFlag.parts) === 0;
      if (isWhole && bytes !== 0xffff_ffff) expect(bytes).toBe(view.bodyEnd - view.bodyStart);
    }
    return index;
  }

  /** Every message ends: then nothing is live. */
  finish(): void {
    for (const queue of queues) this.changes({ kind: 'delete', version: ++this.version, uid: queue });
    for (const node of [1, 2])
      this.changes({ kind: 'fence', version: ++this.version, node, incarnation: this.incarnations[node]! });
    const { machine } = this;
    const left = machine.letters(1e6);
    this.lead({
      kind: 'route',
      json: JSON.stringify({ first: machine.lettersRouted, version: 0, letters: left.map(() => []) }),
    });
    for (const target of machine.outbox.targets())
      this.lead({ kind: 'done', target, row: machine.outbox.rows(target, 1e6).at(-1)!.row });
    for (let ticks = 0; machine.due === 0 && ticks < 10_000; ticks++) this.lead();
    expect([machine.due, [...machine.liveEntries(1, this.index)]]).toEqual([Number.POSITIVE_INFINITY, []]);
  }
}

function run(seed: number, entries: number): void {
  try {
    const world = new World(seed);
    world.version = 5;
    world.changes(...queues.map((uid) => create(uid, uid, false, world.arguments(uid))));
    for (let i = 0; i < entries; i++) world.step();
    world.finish();
    expect(world.machine.refusals).toMatchObject({ malformed: 0, gaps: 0 });
  } catch (error) {
    throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error });
  }
}

describe('replicas of a shard', () => {
  it('stay equal, and respect times, with random batches', () => {
    for (const seed of testSeeds(rounds(4, 10))) run(seed, 400);
  });
});
