// Compacted streams on whole nodes in one process: what a reader finds of each key, at every node, while nodes die, restart with an older state, and lose segments.

import { afterEach, expect, test } from 'vitest';
import { defaultLimits, type StreamPiece } from '../../../cluster/index.ts';
import { groupKinds } from '../../../cluster/machine/kinds.ts';
import { streamBounds } from '../../../cluster/machine/streams/bounds.ts';
import { machineVersions } from '../../../cluster/machine/versions.ts';
import { segmentsFolder } from '../../../cluster/streams/segments.ts';
import { type KafkaRecord, packed, writeBatch } from '../../../node/message/kafka-batch/batch.ts';
import { createRecordFormat } from '../../../node/message/kafka-batch/keyed.ts';
import { testLimits } from '../../support/batches.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { newMessage } from '../../support/new-message.ts';

const versions = { ...machineVersions, streams: { ...streamBounds, rangeBytesMax: 6_000 } };
const format = createRecordFormat(testLimits);
const tombstoneMilliseconds = 4_000;

let cluster: MemoryCluster;
afterEach(() => {
  for (const row of cluster.nodes) expect(row.fatal, `node ${row.node}`).toBeNull();
});

interface Place {
  readonly group: number;
  readonly uid: number;
}

async function within(condition: () => boolean, what: string, milliseconds = 60_000): Promise<void> {
  if (!(await cluster.until(condition, milliseconds))) throw new Error(`not in time: ${what}`);
}

async function started(seed: number, keyBytesMax: number): Promise<Place> {
  const { streams } = defaultLimits;
  const compaction = {
    ...streams.compaction,
    lookMilliseconds: 500,
    dirtyShare: 0.2,
    keyBytesMax,
    rangeBytesMax: 20_000,
  };
  cluster = new MemoryCluster(3, seed, { shards: 2, streams: { ...streams, compaction } });
  cluster.machineVersions = versions;
  cluster.groupKinds = groupKinds;
  cluster.properties = { recordFormat: format };
  await cluster.start();
  const { cluster: warren } = cluster.node(1);
  let isDeclared = false;
  const terms = { 'x-queue-type': 'stream', 'x-compact-after': 0, 'x-tombstone-age': tombstoneMilliseconds };
  const home = { node: 1, incarnation: warren.incarnation };
  const declaration = {
    vhost: '/',
    name: 's',
    durable: true,
    autoDelete: false,
    exclusive: null,
    arguments: terms,
    home,
  };
  warren.changeMetadata({ kind: 'declareQueue', ...declaration }, () => {
    isDeclared = true;
  });
  await within(() => isDeclared, 'the declaration');
  const { shard, uid } = warren.metadata.queue('/', 's')!;
  return { group: shard, uid };
}

/** Everything that was ever stored, by offset. */
type Stored = { readonly key: string; readonly value: string | null }[];

async function publish(node: number, { group, uid }: Place, records: Stored): Promise<void> {
  const kafka = records.map(({ key, value }, number): KafkaRecord => {
    return { time: number, key: Buffer.from(key), value: value === null ? null : Buffer.from(value), headers: [] };
  });
  const plain = writeBatch(kafka, 0);
  const batch = records.length % 2 === 0 ? packed(plain) : plain;
  const message = newMessage(batch.subarray(61), { key: Buffer.from([2]), properties: batch.subarray(0, 61) });
  let isStored: boolean | null = null;
  const confirmed = (_first: number, _last: number, ok: boolean) => {
    isStored = ok;
  };
  cluster
    .node(node)
    .cluster.pipe(group)
    .publish({}, [uid], message, { confirmed, unroutable() {} }, 1);
  await within(() => isStored !== null, 'a confirm');
  expect(isStored).toBe(true);
}

/** Reads the whole stream through a node: offset, key and value of each record. */
async function readAll(node: number, { group, uid }: Place): Promise<[number, string, string | null][]> {
  const found: [number, string, string | null][] = [];
  for (let next = 0; ;) {
    let piece: StreamPiece | null | undefined;
    cluster.node(node).cluster.readStream(
      group,
      uid,
      next,
      2_000,
      () => true,
      (answer) => {
        if (answer === null || 'records' in answer) piece = answer;
      },
    );
    await within(() => piece !== undefined, `records from ${next} on at node ${node}`);
    if (piece!.records.length === 0) return found;
    for (const record of piece!.records)
      for (const { offset, key, content } of format.read(record)!) {
        const { value } = (content as { record: KafkaRecord }).record;
        if (offset >= next) found.push([offset, key!, value?.toString() ?? null]);
      }
    expect(piece!.next).toBeGreaterThan(next);
    next = piece!.next;
  }
}

/** Each record found was stored there, the latest one of each key is there, and a key whose tombstone is gone has no other record. */
function check(found: readonly [number, string, string | null][], stored: Stored): void {
  let last = -1;
  for (const [offset, key, value] of found) {
    expect({ key, value }).toEqual(stored[offset]);
    expect(offset).toBeGreaterThan(last);
    last = offset;
  }
  const latest = new Map(stored.map(({ key }, offset) => [key, offset]));
  const left = new Map(found.map(([offset, key]) => [key, offset]));
  for (const [key, offset] of latest)
    if (stored[offset]!.value !== null || left.has(key)) expect([key, left.get(key)]).toEqual([key, offset]);
}

const bytesOf = ({ group, uid }: Place): number => {
  let bytes = 0;
  cluster.nodes
    .find(({ alive }) => alive)!
    .cluster.streamStatus(group, uid, (status) => {
      bytes = status!.bytes;
    });
  return bytes;
};

test('a compacted stream keeps the latest record of each key, whatever happens to its nodes', async () => {
  const place = await started(3, 2_500);
  const stored: Stored = [];
  const add = async (node: number, count: number, keys: number) => {
    for (let batch = 0; batch < count; batch++) {
      const records = Array.from({ length: 1 + (batch % 4) }, (_, i) => {
        const number = stored.length + i;
        const value = number % 7 === 0 ? null : `${number}`.padEnd(100, '.');
        return { key: `k${(number * 5 + batch) % keys}`, value };
      });
      await publish(node, place, records);
      stored.push(...records);
    }
  };
  await add(1, 120, 30);
  const full = bytesOf(place);
  await within(() => bytesOf(place) < full / 2, 'the first pass');
  for (const node of [1, 2, 3]) check(await readAll(node, place), stored);

  // The leader dies in the middle of a later pass, and its state of then is older than its segments.
  await add(2, 60, 40);
  const leader = cluster.leaderOf(place.group)!.node;
  await cluster.clock.run(700);
  cluster.kill(leader);
  const other = (leader % 3) + 1;
  await within(() => cluster.leaderOf(place.group) !== undefined, 'another leader');
  await add(other, 60, 40);
  await cluster.restart(leader);
  // A node loses all its segments, and copies the compacted ones.
  cluster.crash(other);
  const { disk } = cluster.node(other);
  for (const { path } of disk.paths()) if (path.startsWith(segmentsFolder)) disk.put(path, null);
  await cluster.restart(other);
  await cluster.clock.run(4_000);
  for (const node of [1, 2, 3]) check(await readAll(node, place), stored);

  // Keys that were deleted are gone after a while, and do not come back.
  const deleted = stored.slice(-40).map(({ key }) => ({ key, value: null }));
  for (const record of deleted) {
    await publish(1, place, [record]);
    stored.push(record);
  }
  await add(1, 60, 3);
  const gone = new Set(deleted.map(({ key }) => key).filter((key) => !['k0', 'k1', 'k2'].includes(key)));
  expect(gone.size).toBeGreaterThan(20);
  for (let round = 0; ; round++) {
    await cluster.clock.run(tombstoneMilliseconds);
    const found = await readAll(1, place);
    check(found, stored);
    const left = found.filter(([, key]) => gone.has(key));
    if (left.length === 0) break;
    expect(round, `${left.length} records of deleted keys are left`).toBeLessThan(20);
  }
  for (const node of [2, 3]) check(await readAll(node, place), stored);
}, 120_000);

test('max.compaction.lag.ms compacts a quiet stream, however little of it is new', async () => {
  const place = await started(5, 1_000_000);
  const valuesOfSecret = async () =>
    (await readAll(2, place)).flatMap(([, key, value]) => (key === 'secret' ? [value] : []));
  const others = Array.from({ length: 50 }, (_, at) => ({ key: `key ${at}`, value: 'value' }));
  await publish(1, place, [{ key: 'secret', value: 'first' }, ...others]);
  await publish(1, place, [{ key: 'secret', value: 'second' }]);
  await cluster.clock.run(5_000);
  expect(await valuesOfSecret()).toEqual(['first', 'second']);
  const changes = { 'max.compaction.lag.ms': '4000' };
  cluster
    .node(1)
    .cluster.changeMetadata({ kind: 'configureTopic', id: place.uid, changes, replacesAll: false }, () => {});
  await cluster.clock.run(3_000);
  expect(await valuesOfSecret()).toEqual(['second']);
  await publish(1, place, [{ key: 'secret', value: 'third' }]);
  await cluster.clock.run(7_000);
  expect(await valuesOfSecret()).toEqual(['third']);
});
