// Records that no node has: each door tells its readers which ones, and where to read on. None passes over them.

import { afterEach, expect, test } from 'vitest';
import { streamBounds } from '../../../../cluster/machine/streams/bounds.ts';
import { machineVersions } from '../../../../cluster/machine/versions.ts';
import { segmentsFolder } from '../../../../cluster/streams/segments.ts';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import type { Arguments } from '../../../../node/broker/api.ts';
import { AmqpWorld, declareQueue, headersOf, type Speaker } from '../../../support/amqp-world.ts';

let world: AmqpWorld;
afterEach(() => {
  for (const row of world.cluster.nodes) expect(row.fatal, `node ${row.node}`).toBeNull();
});

const qos: Method = { kind: 'basic.qos', prefetchSize: 0, prefetchCount: 1_000, global: false };
const consume = (args: Arguments): Method => ({
  kind: 'basic.consume',
  ticket: 0,
  queue: 's',
  consumerTag: 'reader',
  noLocal: false,
  noAck: false,
  exclusive: false,
  nowait: false,
  arguments: args,
});

/** Declares the stream `s` in ranges of a few records, and loses the second one. Returns the offset of its first record and that after its last. */
async function loseRange(speaker: Speaker): Promise<readonly [number, number]> {
  await speaker.send(declareQueue('s', { 'x-queue-type': 'stream' }));
  await world.run(3_000);
  for (let number = 0; number < 60; number++) await speaker.publish('', 's', 'x'.repeat(100));
  await world.run(1_000);
  const { cluster, disk } = world.cluster.node(1);
  const [, second] = disk.paths().filter(({ path }) => path.startsWith(segmentsFolder));
  disk.corrupt(second!.path, 500);
  const { shard, uid } = cluster.metadata.queue('/', 's')!;
  let gap: readonly [number, number] | undefined;
  const read = (from: number) =>
    cluster.readStream(
      shard,
      uid,
      from,
      1_000,
      () => true,
      (answer) => {
        if (answer?.lostFrom === undefined) read(answer!.next);
        else gap = [answer.lostFrom, answer.next];
      },
    );
  read(0);
  expect(await world.cluster.until(() => gap !== undefined, 10_000)).toBe(true);
  return gap!;
}

async function read(args: Arguments): Promise<{ readonly offsets: readonly unknown[]; readonly end: string }> {
  const reader = world.connect();
  const methods = [...(await reader.send(qos, consume(args)))];
  await world.run(500);
  const offsets = reader.messages().map((heard) => headersOf(heard)['x-stream-offset']);
  await reader.send({ kind: 'basic.ack', deliveryTag: 0, multiple: true });
  await world.run(2_000);
  methods.push(...reader.methods());
  const close = methods.find(({ kind }) => kind === 'channel.close');
  return { offsets, end: close?.kind === 'channel.close' ? `${close.replyCode} ${close.replyText}` : '' };
}

const offsets = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => from + at);

test('AMQP closes the channel of a reader that comes to them, and says where to read on', async () => {
  const versions = { ...machineVersions, streams: { ...streamBounds, rangeBytesMax: 2_000 } };
  world = await AmqpWorld.start(1, 1, versions);
  const [first, next] = await loseRange(world.connect());
  const text =
    `404 NOT_FOUND - records ${first} to ${next - 1} are lost on all nodes; to skip the gap, start reading at offset ${next} of ` +
    "stream 's' in vhost '/'";
  expect(await read({ 'x-stream-offset': 'first' })).toEqual({ offsets: offsets(0, first), end: text });
  expect(await read({ 'x-stream-offset': next })).toEqual({ offsets: offsets(next, 60), end: '' });
  // A reader whose place the stream keeps skips the gap once it names the offset behind it.
  const tracked = { 'x-stream-automatic-offset-tracking': true };
  expect((await read({ ...tracked, 'x-stream-offset': first - 1 })).end).toBe(text);
  expect((await read({ ...tracked, 'x-stream-offset': 'first' })).end).toBe(text);
  const { offsets: skipped, end } = await read({ ...tracked, 'x-stream-offset': next });
  expect([skipped.filter((offset) => Number(offset) >= first), end]).toEqual([offsets(next, 60), '']);
}, 60_000);
