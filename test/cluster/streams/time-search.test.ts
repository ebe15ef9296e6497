// Searches by the records' own times on whole nodes in one process. Each answer is compared with a walk through the list of all records.

import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import {
  defaultLimits,
  type StreamAnswer,
  type StreamStatus,
  type TimeAnswer,
  type TimeTarget,
} from '../../../cluster/index.ts';
import { groupKinds } from '../../../cluster/machine/kinds.ts';
import { streamBounds } from '../../../cluster/machine/streams/bounds.ts';
import { machineVersions } from '../../../cluster/machine/versions.ts';
import { Answerer } from '../../../cluster/questions/answerer.ts';
import { timesFolder } from '../../../cluster/streams/segment-times.ts';
import { segmentsFolder } from '../../../cluster/streams/segments.ts';
import { encodeProperties } from '../../../node/message/fields.ts';
import { packed, writeBatch } from '../../../node/message/kafka-batch/batch.ts';
import { createRecordFormat } from '../../../node/message/kafka-batch/keyed.ts';
import { testLimits } from '../../support/batches.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { newMessage } from '../../support/new-message.ts';

const format = createRecordFormat(testLimits);
const eachTime = vi.spyOn(format, 'eachTime');
const highestTimeAt = 35;

let cluster: MemoryCluster;
let group: number;
let uid: number;
/** The time of each record that is left, by its offset. */
let times: Map<number, number>;
let next: number;
afterEach(() => {
  for (const row of cluster.nodes) expect(row.fatal, `node ${row.node}`).toBeNull();
});

/** Runs the cluster until `start` has its answer. */
async function answerOf<T>(start: (done: (answer: T) => void) => unknown): Promise<T> {
  const answers: T[] = [];
  start((answer) => answers.push(answer));
  expect(await cluster.until(() => answers.length > 0, 60_000)).toBe(true);
  return answers[0]!;
}

async function start(nodes: number, rangeBytesMax: number, terms: object = {}): Promise<void> {
  const { streams } = defaultLimits;
  const compaction = { ...streams.compaction, lookMilliseconds: 500, dirtyShare: 0.01, rangeBytesMax: 20_000 };
  cluster = new MemoryCluster(nodes, nodes, { shards: 2, streams: { ...streams, compaction } });
  cluster.machineVersions = { ...machineVersions, streams: { ...streamBounds, rangeBytesMax } };
  cluster.groupKinds = groupKinds;
  cluster.properties = { recordFormat: format };
  await cluster.start();
  const { cluster: warren } = cluster.node(1);
  const queue = { vhost: '/', name: 's', durable: true, autoDelete: false, exclusive: null };
  const rest = {
    arguments: { 'x-queue-type': 'stream', ...terms },
    home: { node: 1, incarnation: warren.incarnation },
  };
  await answerOf((done) => warren.changeMetadata({ kind: 'declareQueue', ...queue, ...rest }, done));
  ({ shard: group, uid } = warren.metadata.queue('/', 's')!);
  [times, next] = [new Map(), 0];
}

async function publish(message: ReturnType<typeof newMessage>, given: readonly number[]): Promise<void> {
  const pipe = cluster.node(1).cluster.pipe(group);
  const isStored = await answerOf<boolean>((done) =>
    pipe.publish({}, [uid], message, { confirmed: (_first, _last, ok) => done(ok), unroutable() {} }, 1),
  );
  expect(isStored).toBe(true);
  for (const time of given) times.set(next++, time);
}

/** Every third batch is compressed, and the head of every second one has no highest time, or a wrong one. */
function publishBatch(given: readonly number[], bytes = 100, keyOf = (offset: number) => `${offset}`): Promise<void> {
  const records = given.map((time, at) => {
    return { time, key: Buffer.from(keyOf(next + at)), value: Buffer.alloc(bytes), headers: [] };
  });
  const plain = writeBatch(records, 0);
  if (next % 2 === 0) plain.writeBigInt64BE(BigInt([-1, given[0]!, 2 ** 50][next % 3]!), highestTimeAt);
  const batch = next % 3 === 0 && bytes < 1_000 ? packed(plain) : plain;
  return publish(newMessage(batch.subarray(61), { key: Buffer.from([2]), properties: batch.subarray(0, 61) }), given);
}

const draw = (below: number): number => cluster.random.bytes(4).readUInt32LE(0) % below;

/** Batches, and messages with both kinds of times. Times rise slowly, and jump back and forth. */
async function publishMixed(count: number): Promise<void> {
  for (let number = 0; number < count; number++) {
    const timeOf = () => 1_000 * (next + draw(draw(10) === 0 ? 300 : 10));
    const time = timeOf();
    const properties = number % 10 === 0 ? { timestamp: time / 1_000 } : { headers: { timestamp_in_ms: time } };
    if (number % 5 === 0)
      await publish(newMessage(Buffer.alloc(100), { properties: encodeProperties(properties) }), [time]);
    else await publishBatch(Array.from({ length: 1 + draw(4) }, timeOf));
  }
}

const statusAt = async (node: number): Promise<StreamStatus> =>
  (await answerOf<StreamStatus | undefined>((done) => cluster.node(node).cluster.streamStatus(group, uid, done)))!;

async function search(node: number, target: TimeTarget, isWanted = () => true): Promise<TimeAnswer> {
  const question = { group, uid, first: (await statusAt(node)).first, next, target };
  return answerOf((done) => cluster.node(node).cluster.searchStream({}, question, isWanted).then(done));
}

function expected(target: TimeTarget): TimeAnswer {
  const sought = target === 'highest' ? Math.max(...times.values()) : target;
  for (const [offset, time] of times) if (time >= sought) return { offset, time };
  return 'none';
}

async function compare(nodes: readonly number[]): Promise<void> {
  const some = [...times.values()].filter((_, at) => at % 17 === 0);
  const targets = ['highest' as const, 0, 2 ** 49, ...some.flatMap((time) => [time, time + 1])];
  for (const node of nodes)
    for (const target of targets) expect(await search(node, target), `${target} at ${node}`).toEqual(expected(target));
}

async function trim(offset: number): Promise<void> {
  await answerOf((done) => cluster.node(1).cluster.pipe(group).trim({}, uid, offset, done));
  for (const known of times.keys()) if (known < offset) times.delete(known);
  await cluster.clock.run(500);
}

const filesOn = (node: number, folder: string): string[] =>
  cluster
    .node(node)
    .disk.paths()
    .flatMap(({ path }) => (path.startsWith(folder) ? [path] : []));

/** Each segment of a node has its file of times, and no other such file is left. */
async function untilIndexed(): Promise<void> {
  await cluster.clock.run(5_000);
  const namesOf = (paths: string[]) => paths.map((path) => /\d+-\d+/.exec(path)![0]).sort();
  for (const { node } of cluster.nodes)
    expect(namesOf(filesOn(node, timesFolder))).toEqual(
      namesOf(filesOn(node, segmentsFolder).filter((path) => !path.endsWith('.log'))),
    );
}

/** The messages and batches that `work` has looked into. */
async function looksOf(work: () => Promise<unknown>): Promise<number> {
  eachTime.mockClear();
  await work();
  return eachTime.mock.calls.length;
}

const withoutReplica = (): number =>
  cluster.nodes.find(({ node }) => !cluster.node(1).cluster.metadata.replicas(group).includes(node))!.node;

test('every node finds the first record of a time, and the highest time, whatever the order of the times', async () => {
  await start(4, 4_000);
  expect([await search(1, 0), await search(1, 'highest')]).toEqual(['none', 'none']);
  await publishMixed(200);
  await compare([1, withoutReplica()]);
  await untilIndexed();
  await compare([1, 2, 3, 4]);
  for (const target of ['highest', 2 ** 49, times.get(next - 50)!] as const)
    expect(await looksOf(() => search(withoutReplica(), target))).toBeLessThan(50);
});

test('a search finds no record that was stored after it began', async () => {
  await start(1, 4_000);
  await publishBatch([5, 7, 6]);
  const question = { group, uid, first: 0, next, target: 'highest' as const };
  const find = () =>
    answerOf((done) =>
      cluster
        .node(1)
        .cluster.searchStream({}, question, () => true)
        .then(done),
    );
  await publishBatch([8]);
  expect(await find(), 'in the log').toEqual({ offset: 1, time: 7 });
  await publishMixed(60);
  await untilIndexed();
  expect(await find(), 'in a segment').toEqual({ offset: 1, time: 7 });
});

test('a search finds no deleted record, also inside of a batch', async () => {
  await start(1, 4_000);
  await publishMixed(30);
  const peak = next + 1;
  await publishBatch([5, 9e9, 7, 8e9, 8e9]);
  await publishMixed(100);
  await publishBatch([8e9]);
  await untilIndexed();
  for (const offset of [peak, peak + 1, peak + 3, peak + 4, next - 1, next]) {
    await trim(offset);
    await compare([1]);
  }
  await untilIndexed();
});

test('a search reads only about a MiB of a large segment', async () => {
  await start(1, 8 * 1024 * 1024);
  for (let number = 0; number < 130; number++) await publishBatch([number === 77 ? 500 : number], 65_000);
  await untilIndexed();
  await compare([1]);
  for (const target of ['highest', 70, 200] as const) expect(await looksOf(() => search(1, target))).toBeLessThan(20);
});

test('records in the log are read once for all searches, also new ones and those that came in parts', async () => {
  await start(1, 64 * 1024 * 1024);
  await publishMixed(100);
  expect(await looksOf(() => search(1, 2 ** 49))).toBe(100);
  await publishMixed(10);
  expect(await looksOf(() => search(1, 2 ** 49))).toBe(10);
  for (const target of ['highest', times.get(next - 20)!] as const)
    expect(await looksOf(() => search(1, target))).toBe(1);
  await publishBatch([8e9, 9e9], 400_000);
  await publishMixed(10);
  await compare([1]);
  await trim(next - 15);
  await compare([1]);
});

test('a search reads the records in the log itself if the pass over them has failed', async () => {
  await start(1, 64 * 1024 * 1024);
  await publishMixed(50);
  const failures: string[] = [];
  cluster.onFailed = (work) => void failures.push(work);
  eachTime.mockImplementationOnce(() => {
    throw new Error('a bug');
  });
  await compare([1]);
  expect(failures).toEqual(['indexing']);
});

test('a search finds no record that compaction has removed', async () => {
  await start(3, 4_000, { 'x-compact-after': 0, 'x-tombstone-age': 1_000 });
  const keyOf = (offset: number) => `${offset % 5 === 0 ? offset : offset % 7}`;
  for (let number = 0; number < 100; number++)
    await publishBatch([draw(1_000), number === 20 ? 5_000 : draw(1_000), draw(1_000)], 100, keyOf);
  await cluster.clock.run(10_000);
  await untilIndexed();
  const left = new Set<number>();
  for (let from = 0; from < next;) {
    const piece = await answerOf<StreamAnswer>((done) =>
      cluster.node(1).cluster.readStream(group, uid, from, 10_000, () => true, done),
    );
    if (piece === null || piece.lostFrom !== undefined) throw new Error('records are missing');
    for (const record of piece.records) for (const { offset } of format.read(record)!) left.add(offset);
    from = piece.next;
  }
  for (const offset of times.keys()) if (!left.has(offset)) times.delete(offset);
  expect(Math.max(...times.values())).toBeLessThan(5_000);
  await compare([1, 2, 3]);
});

test('a search finds no record that retention has removed', async () => {
  await start(1, 4_000, { 'x-max-length-bytes': 12_000 });
  await publishBatch([9e9]);
  await publishMixed(150);
  await untilIndexed();
  const { first } = await statusAt(1);
  expect(first).toBeGreaterThan(0);
  for (let offset = 0; offset < first; offset++) times.delete(offset);
  await compare([1]);
});

test('a node without a replica reads all records if the replicas do not know its question', async () => {
  await start(4, 4_000);
  await publishMixed(100);
  await untilIndexed();
  const answer = vi.spyOn(Answerer.prototype, 'answer');
  answer.mockResolvedValue({ outcome: 'unknown', bytes: Buffer.alloc(0) });
  onTestFinished(() => answer.mockRestore());
  await compare([withoutReplica()]);
  expect(await looksOf(() => search(withoutReplica(), 2 ** 49))).toBe(100);
});

test('a start reads the files of times, and makes again those that are missing, torn, damaged or of another segment', async () => {
  await start(1, 4_000);
  await publishMixed(200);
  await untilIndexed();
  const { disk } = cluster.node(1);
  const paths = filesOn(1, timesFolder);
  const contents = () => paths.map((path) => Buffer.from(disk.contents(path)));
  const sound = contents();
  const restart = async (meanwhile: () => void) => {
    cluster.kill(1);
    meanwhile();
    await cluster.restart(1);
    await untilIndexed();
  };
  expect(await looksOf(() => restart(() => {}))).toBe(0);
  await restart(() => {
    disk.put(paths[0]!, null);
    disk.put(paths[1]!, sound[1]!.subarray(0, 20));
    disk.corrupt(paths[2]!, 34);
    disk.put(paths[3]!, sound[4]!);
    disk.put(paths[4]!, Buffer.alloc(0));
    disk.makeUnreadable(paths[5]!, 0, 1);
    disk.put(`${timesFolder}/${group}-9999.times`, sound[0]!);
  });
  expect(contents()).toEqual(sound);
  await compare([1]);
});

test('a search stays short if the disk has no room for the files of times', async () => {
  await start(1, 4_000);
  const noRoom = Object.assign(new Error('no room'), { code: 'ENOSPC' });
  cluster.node(1).disk.fault = (operation, path) =>
    operation === 'write' && path.startsWith(timesFolder) ? noRoom : null;
  await publishMixed(200);
  await cluster.clock.run(5_000);
  await compare([1]);
  expect(await looksOf(() => search(1, 2 ** 49))).toBeLessThan(25);
});

test('a search ends at lost records, which may have had the time', async () => {
  await start(1, 4_000);
  for (let number = 0; number < 100; number++) await publishBatch([number]);
  await untilIndexed();
  const second = filesOn(1, segmentsFolder)[1]!;
  cluster.node(1).disk.corrupt(second, 200);
  const answers = new Set<string>();
  for (let time = 0; time < 100; time++) answers.add(JSON.stringify(await search(1, time)));
  const lost = (await search(1, 99)) as { lostFrom: number };
  expect(lost.lostFrom).toBeGreaterThan(0);
  expect(answers.size).toBe(lost.lostFrom + 1);
  expect(await search(1, 'highest')).toEqual(lost);
});

test('a search that gets no records ends without an answer, at its deadline or once it is not wanted', async () => {
  await start(4, 4_000);
  await publishMixed(50);
  const asking = withoutReplica();
  for (const { node } of cluster.nodes) if (node !== asking) cluster.kill(node);
  const { clock } = cluster;
  const [owner, question] = [{}, { group, uid, first: 0, next, target: 0 }];
  const millisecondsOf = async (count: number, isWanted: () => boolean) => {
    const began = clock.now();
    const find = () => cluster.node(asking).cluster.searchStream(owner, question, isWanted);
    const answers = await answerOf((done) => Promise.all(Array.from({ length: count }, find)).then(done));
    expect(answers).toEqual(new Array(count).fill(null));
    return Math.floor((clock.now() - began) / 1_000) * 1_000;
  };
  expect(await millisecondsOf(100, () => true)).toBe(defaultLimits.streams.search.milliseconds);
  const until = clock.now() + 1_000;
  expect(await millisecondsOf(1, () => clock.now() < until)).toBe(1_000);
});
