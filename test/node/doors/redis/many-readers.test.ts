// Many readers of streams in one process, also of Kafka's batches: what they share, and that they hold up no others.

import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { Topic } from '../../../../node/broker/topics/api.ts';
import { writeBatch } from '../../../../node/message/kafka-batch/batch.ts';
import { RecordScan } from '../../../../node/message/kafka-batch/record-scan.ts';
import { type RedisScript, RedisWorld } from '../../../support/redis-world.ts';
import type { Reply } from '../../../support/resp.ts';

type Entries = [id: string, fields: string[]][];

afterEach(() => void vi.restoreAllMocks());

async function begin(nodes: number, ...keys: string[]) {
  const world = await RedisWorld.start({ nodes });
  const client = world.connect();
  for (const key of keys) await client.ask(`XGROUP CREATE ${key} g $ MKSTREAM`);
  const { topics } = world.other().connection;
  /** Stores one batch with the values 0, 1, 2 …. */
  const produce = (key: string, count: number) => {
    const records = times(count, (at) => ({ time: 1, key: null, value: Buffer.from(`${at}`), headers: [] }));
    topics.append((topics.find(key, 'write') as Topic).partitions[0]!, writeBatch(records, 0), count, () => {});
  };
  /** Returns the ids of a stream with one batch, by the offset. */
  const idsIn = async (key: string) => {
    const [[id]] = (await client.ask(`XRANGE ${key} - + COUNT 1`)) as [[string]];
    return (offset: number) => `${id.split('-')[0]}-${offset}`;
  };
  const send = (command: string) => world.connect().send(command);
  return { world, client, produce, idsIn, send };
}

const times = <T>(count: number, make: (at: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at));
const entriesOf = (reply: Reply | undefined) => (reply as [string, Entries][])[0]![1];
const countServed = (readers: readonly RedisScript[]) => readers.filter(({ replies }) => replies.length > 0).length;

/** Lets each turn of the readers take this long. */
function slowTurns({ brokers }: RedisWorld, milliseconds: number): void {
  const { clock } = brokers[1]!;
  vi.spyOn(clock, 'nextTurn').mockImplementation((task) => void clock.after(milliseconds, task));
}

/** Lets the unpacking of each record take this long. Returns the spy that counts them. */
function slowUnpacking({ brokers }: RedisWorld, milliseconds: number) {
  const { clock } = brokers[1]!;
  const { content } = RecordScan.prototype;
  const now = clock.now.bind(clock);
  let late = 0;
  vi.spyOn(clock, 'now').mockImplementation(() => now() + late);
  return vi.spyOn(RecordScan.prototype, 'content').mockImplementation(function (this: RecordScan) {
    late += milliseconds;
    return content.call(this);
  });
}

describe('readers of the same entries', () => {
  /** Returns the bytes that 40 waiting readers get, and those of the different buffers among them. */
  async function fanOut(world: RedisWorld, store: () => unknown) {
    const written: Uint8Array[] = [];
    for (const { socket } of times(40, () => world.connect().send('XREAD BLOCK 0 STREAMS s $')))
      socket.write = (buffers) => written.push(...buffers) < 0;
    await world.run();
    await store();
    await world.run(1_000);
    const sum = (buffers: { byteLength: number }[]) => buffers.reduce((all, one) => all + one.byteLength, 0);
    return { sent: sum(written), held: sum([...new Set(written.map(({ buffer }) => buffer))]) };
  }

  it('share a large entry, and its read', async () => {
    const { world, client } = await begin(3, 's');
    const read = vi.spyOn(world.cluster.node(1).cluster, 'readStream');
    const bytes = 4 * 1024 * 1024;
    const { sent, held } = await fanOut(world, () => client.ask(['XADD', 's', '*', 'a', Buffer.alloc(bytes)]));
    expect(sent).toBeGreaterThan(40 * bytes);
    expect(held).toBeLessThan(4 * bytes);
    expect(read.mock.calls.length).toBeLessThan(3);
  });

  it('share the encoding of many small ones', async () => {
    const { world, produce } = await begin(1, 's');
    const { sent, held } = await fanOut(world, () => produce('s', 9_000));
    expect(sent).toBeGreaterThan(40 * 9_000 * 40);
    expect(held).toBeLessThan(sent / 4);
  });

  it('get them in the order that each has asked for', async () => {
    const { world, client, send } = await begin(1, 's');
    const ids = await client.all(...times(4, (at) => `XADD s * n ${at}`));
    const readers = times(6, (at) => send(at % 2 === 0 ? 'XRANGE s - +' : 'XREVRANGE s + -'));
    await world.run();
    const got = readers.map(({ replies }) => (replies[0] as Entries).map(([id]) => id));
    expect(got).toEqual(times(6, (at) => (at % 2 === 0 ? ids : ids.toReversed())));
  });
});

describe('a batch of Kafka', () => {
  it('is unpacked only as far as it is read, and once for all readers', async () => {
    const { world, client, produce, idsIn, send } = await begin(3, 's');
    produce('s', 3_000);
    await world.run();
    const unpacking = vi.spyOn(RecordScan.prototype, 'content');
    const id = await idsIn('s');
    expect(await client.ask(`XRANGE s ${id(1_500)} + COUNT 2`)).toEqual([
      [id(1_500), ['body', '1500']],
      [id(1_501), ['body', '1501']],
    ]);
    for (const reader of times(20, () => send(`XRANGE s ${id(9)} + COUNT 1`)))
      expect(await reader.take()).toEqual([[[id(9), ['body', '9']]]]);
    expect(unpacking.mock.calls.length).toBeLessThan(10);
    const all = entriesOf(await client.ask('XREADGROUP GROUP g c STREAMS s >'));
    expect(all).toEqual(times(3_000, (at) => [id(at), ['body', `${at}`]]));
  });

  it('is unpacked for one stream after the other, and for no client that has gone', async () => {
    const { world, client, produce, idsIn, send } = await begin(1, 's', 't');
    for (const key of 'st') produce(key, 100);
    const id = await idsIn('s');
    slowTurns(world, 100);
    const unpacking = slowUnpacking(world, 6);
    const busy = times(50, (at) => send(`XRANGE s ${id(at + 1)} + COUNT 1`));
    await world.run(200);
    for (const other of times(30, () => send('XRANGE t - + COUNT 1'))) expect((await other.take())[0]).toHaveLength(1);
    for (const reader of busy) reader.close();
    await world.run(6_000);
    expect(unpacking.mock.calls.length).toBeLessThan(12);
    unpacking.mockClear();
    const reads = times(20, (at) => `XRANGE s ${id(at + 60)} + COUNT 1`);
    const leaving = world.connect().send('XLEN s', ...reads, 'LPUSH k x');
    leaving.close();
    await world.run(1_000);
    expect([unpacking.mock.calls.length, await client.ask('LLEN k')]).toEqual([0, 1]);
  });
});

describe('a small read is answered at once', () => {
  it('beside long unpackings of its own stream and of many others, and after their readers have left', async () => {
    const keys = times(30, (at) => `s${at}`);
    const { world, client, produce, send } = await begin(1, ...keys);
    for (const key of keys) produce(key, 40_000 / keys.length);
    await world.run();
    slowUnpacking(world, 0.1);
    const readers = keys.map((key) => send(`XRANGE ${key} - + COUNT 1000`).send(`XRANGE ${key} - +`));
    await world.until(() => countServed(readers) === keys.length);
    const readLatest = async () => {
      const began = world.cluster.clock.now();
      const id = await client.ask(`XADD ${keys.at(-1)} * a 1`);
      expect(await client.ask(`XRANGE ${keys.at(-1)} ${id} +`)).toHaveLength(1);
      return world.cluster.clock.now() - began;
    };
    expect(await readLatest()).toBeLessThan(50);
    for (const reader of readers) reader.close();
    expect(await readLatest()).toBeLessThan(50);
  });

  it('beside many readers of another stream, of which a turn serves few', async () => {
    const { world, client, produce, send } = await begin(1, 's');
    await client.ask('XADD t * a 1');
    const readers = times(40, (at) => send(`XREAD COUNT ${6_000 + at} BLOCK 0 STREAMS s $`));
    await world.run();
    slowTurns(world, 10);
    produce('s', 9_000);
    await world.until(() => countServed(readers) > 0);
    expect(await client.ask('XRANGE t - +')).toHaveLength(1);
    expect(countServed(readers)).toBeLessThan(8);
    for (const [at, reader] of readers.entries()) expect(entriesOf((await reader.take())[0])).toHaveLength(6_000 + at);
  });

  it('beside large reads of many streams', async () => {
    const keys = times(24, (at) => `s${at}`);
    const { world, client, produce, send } = await begin(1, ...keys);
    await client.ask('XADD t * a 1');
    for (const key of keys) produce(key, 6_000);
    await world.run();
    slowTurns(world, 10);
    const readers = keys.map((key) => send(`XRANGE ${key} - +`));
    await world.until(() => countServed(readers) > 0);
    expect(await client.ask('XRANGE t - +')).toHaveLength(1);
    expect(countServed(readers)).toBeLessThan(8);
  });
});

describe('a long reply', () => {
  const add = (bytes: number) => ['XADD', 's', '*', 'a', Buffer.alloc(bytes)];

  it('reads entries of very different sizes backwards about once', async () => {
    const { world, client } = await begin(1, 's');
    const ids = await client.all(...times(500, (at) => add(at < 150 ? 300_000 : 10)));
    const slice = vi.spyOn(world.brokers[1]!.reads, 'slice');
    expect(((await client.ask('XREVRANGE s + -')) as Entries).map(([id]) => id)).toEqual(ids.toReversed());
    expect(slice.mock.calls.length).toBeLessThan(200);
  });

  it('is not read on for a client that has left, though its further commands count', async () => {
    const { world, client, send } = await begin(1, 's');
    await client.all(...times(50, () => add(300_000)));
    const slice = vi.spyOn(world.brokers[1]!.reads, 'slice');
    const reader = send('XRANGE s - +').send('LPUSH k x');
    reader.stopReading();
    await world.run();
    const { length } = slice.mock.calls;
    reader.close();
    await world.run(1_000);
    expect([slice.mock.calls.length - length, await client.ask('LLEN k')]).toEqual([0, 1]);
  });

  it('keeps no records while it waits for its client', async () => {
    const { world, client, send } = await begin(1, 's');
    await client.all(...times(20, () => add(300_000)));
    const { reads } = world.brokers[1]!;
    const slice = reads.slice.bind(reads);
    const seen: WeakRef<object>[] = [];
    // A spy would keep them.
    reads.slice = async (request) => {
      const made = await slice(request);
      seen.push(new WeakRef(request.piece), new WeakRef(made!.entries));
      return made;
    };
    for (const command of ['XRANGE s - +', 'XREVRANGE s + -']) send(command).stopReading();
    await world.run(5_000);
    await setImmediate();
    setFlagsFromString('--expose-gc');
    runInNewContext('gc')();
    expect(seen.length).toBeGreaterThan(8);
    expect(seen.filter((one) => one.deref() !== undefined)).toHaveLength(0);
  });

  it('reads few large batches ahead of their unpacking', async () => {
    const { world, client, send } = await begin(1, 's');
    const { topics } = world.other().connection;
    const records = times(2, () => ({ time: 1, key: null, value: Buffer.alloc(2_000_000), headers: [] }));
    const [batch, count] = [writeBatch(records, 0), 24];
    for (let at = 0; at < count; at++)
      topics.append((topics.find('s', 'write') as Topic).partitions[0]!, batch, 2, () => {});
    await world.run(1_000);
    const ids = ((await client.ask('XRANGE s - +')) as Entries).map(([id]) => id);
    await world.run(5_000);
    const unpacking = slowUnpacking(world, 500);
    const slice = vi.spyOn(world.brokers[1]!.reads, 'slice');
    const readers = times(count, (at) => send(`XREAD COUNT 1 STREAMS s ${ids[2 * at]}`));
    let ahead = 0;
    await world.until(() => {
      const held =
        slice.mock.calls.length - slice.mock.settledResults.filter(({ type }) => type === 'fulfilled').length;
      ahead = Math.max(ahead, held);
      return countServed(readers) === count;
    }, 120_000);
    expect(unpacking).toHaveBeenCalled();
    expect(ahead).toBeLessThan(count * 0.6);
  });

  it('begins after a small piece while very many clients read, so that they hold little memory', async () => {
    const { world, client, send } = await begin(1, 's');
    const ids = await client.all(...times(3_000, () => add(1_024)));
    slowTurns(world, 10);
    const slice = vi.spyOn(world.brokers[1]!.reads, 'slice');
    const readers = times(400, (at) => send(`XRANGE s ${ids[5 * at]} + COUNT 1000`));
    for (const reader of readers) reader.stopReading();
    await world.until(() => readers.filter(({ socket }) => socket.bufferedBytes > 0).length >= 100, 60_000);
    expect(slice.mock.calls.length).toBeLessThan(2 * readers.length);
  });
});

describe('a reader that waits behind many others', () => {
  it('gets the entries that its group has given out, however long that takes', async () => {
    const { world, client, send } = await begin(1, 's');
    const [bytes, count] = [300_000, 120];
    const ids = await client.all(...times(count, () => ['XADD', 's', '*', 'a', Buffer.alloc(bytes)]));
    slowTurns(world, 5_000);
    const workers = times(count, (at) => send(`XREADGROUP GROUP g c${at} NOACK COUNT 1 STREAMS s >`));
    await world.until(() => countServed(workers) === count, 600_000);
    const got = workers.map(({ replies: [reply] }) => (Array.isArray(reply) ? entriesOf(reply)[0]![0] : reply));
    expect(new Set(got)).toEqual(new Set(ids));
  });

  it('gets LOADING with them if no node has the records', async () => {
    const { world, client, send } = await begin(1, 's');
    await client.ask('XADD s * a 1');
    vi.spyOn(world.cluster.node(1).cluster, 'readStream').mockImplementation(() => {});
    const readers = times(20, () => send('XRANGE s - +'));
    await world.run(2 * world.brokers[1]!.options.lists.deadlineMilliseconds + 1_000);
    for (const { replies } of readers) expect(replies).toEqual([expect.stringMatching(/^-LOADING/)]);
  });
});
