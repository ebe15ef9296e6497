// A connection that a disk alarm has stopped at its publish: what it has sent behind that waits too, so that no answer looks like success too early.

import { expect, test } from 'vitest';
import { BrokerClient, createBroker } from '../../../support/broker-client.ts';
import { cluster, declare as declareStream, publish, started } from '../../../support/stream-cluster.ts';
import { consume, declare, methodFrame, publishFrames, serve } from './harness.ts';

const mib = 1024 * 1024;
const reason = { replyCode: 200, replyText: '', classId: 0, methodId: 0 };
const ack = methodFrame(1, { kind: 'basic.ack', deliveryTag: 1, multiple: false });
const closeChannel = methodFrame(1, { kind: 'channel.close', ...reason });
const close = methodFrame(0, { kind: 'connection.close', ...reason });
const result = (queue = 'results') => publishFrames(1, '', queue, Buffer.from('result'));
/** Free bytes on the disk. */
const room = { ample: 20 * mib, forQueues: 3 * mib, none: mib };

async function start(noAck: boolean) {
  await started(1, 9, { disk: { freeBytesMin: 2 * mib, reserveBytes: mib / 4, checkMilliseconds: 100 } });
  const broker = createBroker(cluster.node(1), cluster);
  const server = await serve(broker);
  const admin = new BrokerClient(broker, cluster);
  for (const name of ['jobs', 'results']) await admin.declare(name);
  await declareStream(1, 'stream');
  const worker = server.connect().handshake().channels(1);
  worker.send(1, consume('jobs', 'worker', noAck));
  const { disk } = cluster.node(1);
  disk.put('filler', Buffer.alloc(20 * mib));
  /** Lets turns of 100 ms pass with this room. Returns what the worker has heard, but for the news of the alarm. */
  const run = async (free: number, turns = 10) => {
    disk.capacity = disk.usedBytes() + free;
    for (let turn = 0; turn < turns; turn++) {
      await cluster.clock.run(100);
      server.clock.advance(100);
      server.clock.turn();
    }
    const kinds = worker.take().flatMap((item) => ('method' in item ? [item.method.kind] : []));
    return kinds.filter((kind) => !kind.endsWith('blocked'));
  };
  await run(room.ample);
  const sizes = async () => [(await admin.state('jobs')).messages, (await admin.state('results')).messages];
  return { admin, worker, run, sizes };
}

test.each([
  [['channel.close-ok'], [closeChannel], 1],
  [['connection.close-ok'], [close], 1],
  [['queue.declare-ok', 'connection.close-ok'], [methodFrame(1, declare('further')), result(), close], 2],
])('%j come only when there is room, and nothing is lost or doubled', async (answers, later, results) => {
  const { admin, worker, run, sizes } = await start(false);
  admin.publish('jobs', 'job');
  expect(await run(room.none)).toEqual(['basic.deliver']);
  worker.bytes(result(), ack, ...later);
  expect(await run(room.none)).toEqual([]);
  expect(await run(room.ample)).toEqual(answers);
  expect(await sizes()).toEqual([0, results]);
});

test.each([
  ['with the publish', [close], [], ['connection.close-ok'], 1],
  ['later', [], [close], ['connection.close-ok'], 1],
  ['never', [], [], ['basic.deliver'], 0],
])(
  'in the alarm for streams its consumers get nothing, and its close comes %s',
  async (_, first, later, heard, left) => {
    const { admin, worker, run, sizes } = await start(true);
    await run(room.forQueues);
    worker.bytes(result('stream'), ...first);
    admin.publish('jobs', 'job');
    expect([...(await run(room.forQueues)), ...(await run(room.none))]).toEqual([]);
    const early = await run(room.ample, 5);
    if (later.length > 0) worker.bytes(...later);
    expect([...early, ...(await run(room.ample))]).toEqual(heard);
    expect(await sizes()).toEqual([left, 0]);
  },
);

test('a worker whose transactions only acknowledge is not stopped', async () => {
  const { admin, worker, run, sizes } = await start(false);
  for (let job = 0; job < 3; job++) admin.publish('jobs', 'job');
  worker.bytes(methodFrame(1, { kind: 'tx.select' }));
  await run(room.none);
  for (const deliveryTag of [1, 2, 3]) {
    worker.bytes(
      methodFrame(1, { kind: 'basic.ack', deliveryTag, multiple: false }),
      methodFrame(1, { kind: 'tx.commit' }),
    );
    expect(await run(room.none)).toEqual(['tx.commit-ok']);
  }
  expect(await sizes()).toEqual([0, 0]);
});

test('in the general alarm its consumers go on, because they may be the ones that end it', async () => {
  const { worker, run } = await start(true);
  await run(room.none);
  worker.bytes(result());
  const { shard, uid } = cluster.node(1).cluster.metadata.queue('/', 'jobs')!;
  await publish(1, { group: shard, uid }, 0, 1);
  expect(await run(room.none)).toEqual(['basic.deliver']);
});
