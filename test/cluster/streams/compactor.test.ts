// One replica that compacts a stream, with changes of the stream between any two steps of a pass.

import { expect, it, vi } from 'vitest';
import { Background } from '../../../cluster/background/background.ts';
import type { RecordFormat } from '../../../cluster/index.ts';
import { OriginKind } from '../../../cluster/machine/batch.ts';
import { BatchBuilder } from '../../../cluster/machine/batch-builder.ts';
import { streamBounds } from '../../../cluster/machine/streams/bounds.ts';
import { StreamMachine } from '../../../cluster/machine/streams/stream-machine.ts';
import { defaultLimits } from '../../../cluster/options.ts';
import { Compactor, type CompactorContext } from '../../../cluster/streams/compactor.ts';
import { writeRange } from '../../../cluster/streams/copier.ts';
import { Segments } from '../../../cluster/streams/segments.ts';
import type { StreamReplica } from '../../../cluster/streams/stream-replica.ts';
import { unexpected } from '../../support/bulkhead.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';
import { createMemoryDisk } from '../../support/memory-disk.ts';
import { newMessage } from '../../support/new-message.ts';
import { create } from '../machine/shard/support.ts';

const [group, uid, other] = [30, 7, 8];
const tombstoneMilliseconds = 5_000;
const limits: CompactorContext['limits'] = {
  lookMilliseconds: 100,
  dirtyShare: 0.1,
  keyBytesMax: 1_000_000,
  rangeBytesMax: 1_000_000,
  partsMax: 2,
  copyMilliseconds: 1_000,
};

/** Bodies are `key=value`; without a value the key is deleted. */
const format: RecordFormat = {
  read({ offset, message: { payload, bodyStart, bodyEnd } }) {
    const [key = '', value] = payload.toString('latin1', bodyStart, bodyEnd).split('=');
    return [{ offset, key, isTombstone: value === '', content: null, bytes: bodyEnd - bodyStart }];
  },
  join() {
    throw new Error('there are no batches');
  },
  eachTime: ({ offset, time }, visit) => visit(offset, time),
};

class World {
  readonly clock = createMemoryClock();
  // Each entry with records closes its range.
  readonly machine = new StreamMachine(group, 255, { ...streamBounds, rangeBytesMax: 1 });
  readonly background = new Background(this.clock, defaultLimits.background);
  readonly compactor: Compactor;
  /** Called before a command of the compactor is applied. */
  meanwhile: (command: { readonly kind: string; readonly part?: unknown }) => void = () => {};
  onFailed: CompactorContext['failed'] = (_work, error) => unexpected(error);
  readonly segments = new Segments({
    disk: createMemoryDisk().mount(),
    clock: this.clock,
    readsMax: 2,
    damaged: (_, error) => expect(error).toBeNull(),
  });
  readonly #replica: StreamReplica;
  readonly #builder = new BatchBuilder(256);
  #index = 0;
  #sequence = 0;

  constructor() {
    const stamp = () => this.clock.now() + 1_000_000;
    this.#replica = { machine: this.machine, group: { id: group, leads: true, raft: { term: 1 }, stamp } } as never;
    this.compactor = new Compactor({
      limits,
      clock: this.clock,
      segments: this.segments,
      background: this.background,
      format,
      batches: {
        append: (_, add) => {
          const command = new BatchBuilder(256);
          const addCompaction = (json: string) => {
            this.meanwhile(JSON.parse(json));
            return command.addCompaction(json);
          };
          add({ addCompaction } as never);
          this.#apply(command.seal({ kind: OriginKind.group, id: group, incarnation: 1 }, this.#index, 0, 0));
          return true;
        },
      },
      areCopied: () => true,
      deadlineMilliseconds: () => Number.POSITIVE_INFINITY,
      isPackingFirst: async () => false,
      report() {},
      failed: (...failure) => this.onFailed(...failure),
      fatal: (error) => expect(error).toBeNull(),
    });
    const terms = { 'x-queue-type': 'stream', 'x-compact-after': 0, 'x-tombstone-age': tombstoneMilliseconds };
    this.change(1, [create(1, uid, false, terms), create(1, other, false, terms)]);
  }

  change(version: number, changes: readonly object[]): void {
    this.#builder.addChanges(version, JSON.stringify({ changes }));
    this.#apply(this.#builder.seal({ kind: OriginKind.group, id: group, incarnation: 1 }, version, 0, 0));
  }

  #apply(payload: Buffer): number {
    const stamp = this.#replica.group.stamp();
    this.machine.apply({ index: ++this.#index, term: 1, stamp, machineVersion: 11, payload });
    return this.#index;
  }

  send(add: (builder: BatchBuilder) => void): { readonly index: number; readonly payload: Buffer } {
    add(this.#builder);
    const origin = { kind: OriginKind.node, id: 1, incarnation: 1 };
    const payload = this.#builder.seal(origin, ++this.#sequence, 0, this.#sequence - 1);
    return { index: this.#apply(payload), payload };
  }

  publish(...texts: readonly string[]): Promise<void> {
    return this.publishTo(uid, texts);
  }

  async publishTo(stream: number, texts: readonly string[]): Promise<void> {
    for (const text of texts) {
      const message = newMessage(Buffer.from(text));
      const { index, payload } = this.send((builder) => void builder.addPublish([stream], message));
      const closed = this.machine.closed[0]!;
      await writeRange(this.segments, group, closed, new Map([[index, payload]]));
      this.machine.copied(closed.number);
    }
  }

  /** Lets the compactor work. */
  async run(milliseconds: number): Promise<void> {
    for (let left = milliseconds; left > 0; left -= 100) {
      this.compactor.drive([this.#replica]);
      await this.clock.run(100);
    }
  }

  async readAll(stream = uid): Promise<string[]> {
    const found: string[] = [];
    for (const { range, part } of this.machine.ranges.partsOf(this.machine.stream(stream)!))
      for (const { offset, message } of (await this.segments.read({ group, range }, stream, part.first, 0, 1_000_000))!)
        found.push(`${offset} ${message.payload.toString('latin1', message.bodyStart, message.bodyEnd)}`);
    return found;
  }
}

it.each([
  [[], [false, false, false]],
  [['c=1'], [false, true, false]],
])('yields to confirms only while it is faster than its stream grows (by %j)', async (added, expected) => {
  const world = new World();
  await world.publish('a=1', 'a=2', 'b=1');
  const urgent: boolean[] = [];
  world.background.begin = () => ({
    wake() {},
    async rest(piece) {
      if (urgent.push(piece?.isUrgent === true) === 1) await world.publish(...added);
    },
  });
  await world.run(100);
  expect([urgent[0], urgent[2], urgent[3]]).toEqual(expected);
});

it('does not bring back a deleted key when records before it go in the middle of a pass', async () => {
  const world = new World();
  await world.publish('a=1', 'b=1', 'k=old', 'l=old');
  await world.run(1_000);
  await world.publish('a=2', 'b=2', 'k=', 'l=');
  let isTrimmed = false;
  world.meanwhile = ({ kind, part }) => {
    if (kind !== 'offer' || part !== null || isTrimmed) return;
    isTrimmed = true;
    world.send((builder) => void builder.addTrim(uid, 2));
  };
  await world.run(4 * tombstoneMilliseconds);
  expect(isTrimmed).toBe(true);
  await world.publish('b=3', 'b=4');
  await world.run(4 * tombstoneMilliseconds);
  expect(await world.readAll()).toEqual(['4 a=2', '9 b=4']);
});

it('does not bring back a deleted key when a range is missing for a while in the middle of a pass', async () => {
  const world = new World();
  await world.publish('a=1', 'a=2', 'k=old', 'b=1', 'k=', 'c=1');
  const has = world.segments.has.bind(world.segments);
  let isMissing = false;
  world.segments.has = (id) => has(id) && !(isMissing && id.range === 3);
  world.meanwhile = () => {
    isMissing = true;
  };
  await world.run(1_000);
  expect(isMissing).toBe(true);
  world.meanwhile = () => {};
  isMissing = false;
  await world.run(2 * tombstoneMilliseconds);
  await world.publish('c=2', 'c=3');
  await world.run(4 * tombstoneMilliseconds);
  expect(await world.readAll()).toEqual(['1 a=2', '3 b=1', '7 c=3']);
});

it('compacts a stream whose oldest record is billions of offsets behind', async () => {
  const world = new World();
  await world.publish('a=1');
  world.machine.stream(uid)!.next = 2 ** 32;
  await world.publish('b=1', 'c=1', 'c=2');
  await world.run(30_000);
  expect(await world.readAll()).toEqual(['0 a=1', `${2 ** 32} b=1`, `${2 ** 32 + 2} c=2`]);
});

it('gives up the number of a clean range whose stream is deleted before the offer', async () => {
  const world = new World();
  await world.publish('a=1', 'a=2');
  const hadSegment: boolean[] = [];
  const hasSegment = () => world.segments.has({ group, range: world.machine.reserved.number });
  world.segments.remove = () => expect.unreachable('the keeper removes it, once nobody reads it');
  world.meanwhile = ({ kind }) => {
    if (kind !== 'offer') return;
    hadSegment.push(hasSegment());
    world.change(2, [{ kind: 'delete', version: 2, uid }]);
  };
  await world.run(1_000);
  expect([...hadSegment, hasSegment()]).toEqual([true, false]);
});

it('compacts other streams when one has lost records', async () => {
  const world = new World();
  await world.publish('a=1', 'long=1', 'long=2', 'long=3', 'long=4');
  await world.segments.remove({ group, range: 1 });
  await world.publishTo(other, ['b=1', 'b=2']);
  await world.run(2_000);
  expect(await world.readAll(other)).toEqual(['1 b=2']);
});

it('keeps the last record of a stream, so that readers reach its end', async () => {
  const world = new World();
  await world.publish('a=1', 'k=1', 'j=', 'k=');
  await world.run(4 * tombstoneMilliseconds);
  expect(await world.readAll()).toEqual(['0 a=1', '3 k=']);
  await world.publish('b=1');
  await world.run(4 * tombstoneMilliseconds);
  expect(await world.readAll()).toEqual(['0 a=1', '4 b=1']);
});

it('pauses the compaction of a stream whose records make it fail, and goes on with other streams', async () => {
  const world = new World();
  const failures: unknown[] = [];
  world.onFailed = (work, error, details) => failures.push([work, (error as Error).message, details]);
  const { read } = format;
  const reading = vi.spyOn(format, 'read').mockImplementation((record) => {
    if (record.message.payload.includes('odd')) throw new Error('an odd record');
    return read(record);
  });
  await world.publish('a=1', 'a=odd and so long that this stream always comes first', 'a=3');
  await world.publishTo(other, ['b=1', 'b=2']);
  await world.run(20_000);
  expect(await world.readAll(other)).toEqual(['1 b=2']);
  expect(await world.readAll()).toHaveLength(3);
  // After 0, 1, 3, 7 and 15 seconds.
  expect(failures).toEqual(Array(5).fill(['compaction', 'an odd record', { group, stream: uid }]));
  reading.mockRestore();
  await world.run(20_000);
  expect(await world.readAll()).toEqual(['2 a=3']);
});

type Records = NonNullable<Awaited<ReturnType<Segments['read']>>>;

it.each([
  ['finds no records in a part', (): Records => [], 'compaction has not read all records of a part'],
  ['gets a record twice', (records: Records) => [...records, ...records], 'an earlier record of a key would replace'],
])('deletes nothing if it %s', async (_, spoil, problem) => {
  const world = new World();
  const failures: string[] = [];
  world.onFailed = (_work, error) => failures.push((error as Error).message);
  await world.publish('a=1', 'b=1', 'a=2');
  const read = world.segments.read.bind(world.segments);
  world.segments.read = async (id, ...rest) => (id.range === 2 ? spoil((await read(id, ...rest))!) : read(id, ...rest));
  await world.run(500);
  expect(failures).toEqual([expect.stringContaining(problem)]);
  world.segments.read = read;
  expect(await world.readAll()).toEqual(['0 a=1', '1 b=1', '2 a=2']);
});

it('reports no failure for a part that is trimmed away, and left out of its segment, in the middle of a pass', async () => {
  const world = new World();
  await world.publish('a=1', 'b=1', 'b=2', 'c=1');
  const read = world.segments.read.bind(world.segments);
  world.segments.read = async (id, ...rest) => {
    if (id.range !== 1) return read(id, ...rest);
    world.send((builder) => void builder.addTrim(uid, 1));
    return [];
  };
  await world.run(2_000);
  expect(await world.readAll()).toEqual(['2 b=2', '3 c=1']);
});
