// A connection that a disk alarm has stopped at its publish: what it has sent behind that waits too, so that no answer looks like success too early.

import { expect, test } from 'vitest';
import { BrokerClient, createBroker } from '../../../support/broker-client.ts';
import { MemoryCluster } from '../../../support/memory-cluster.ts';
import { consume, methodFrame, publishFrames, serve } from './harness.ts';

const mib = 1024 * 1024;
const reason = { replyCode: 200, replyText: '', classId: 0, methodId: 0 };
const ack = methodFrame(1, { kind: 'basic.ack', deliveryTag: 1, multiple: false });
const closeChannel = methodFrame(1, { kind: 'channel.close', ...reason });
const close = methodFrame(0, { kind: 'connection.close', ...reason });

test.each([
  [['channel.close-ok'], [closeChannel]],
  [['connection.close-ok'], [close]],
])('%j comes only when there is room, and the job is done once', async (answers, closing) => {
  const disk = { freeBytesMin: mib, reserveBytes: mib / 4, checkMilliseconds: 100 };
  const cluster = new MemoryCluster(1, 9, { shards: 1, disk });
  await cluster.start();
  const broker = createBroker(cluster.node(1), cluster);
  const server = await serve(broker);
  const run = async () => {
    for (let turn = 0; turn < 10; turn++) {
      await cluster.clock.run(100);
      server.clock.turn();
    }
  };
  const admin = new BrokerClient(broker, cluster);
  for (const name of ['jobs', 'results']) await admin.declare(name);
  admin.publish('jobs', 'job');
  const worker = server.connect().handshake().channels(1);
  const heard = () => worker.take().flatMap((item) => ('method' in item ? [item.method.kind] : []));
  worker.send(1, consume('jobs', 'worker'));
  const { disk: files } = cluster.node(1);
  files.capacity = 20 * mib;
  files.put('filler', Buffer.alloc(files.capacity - files.usedBytes() - mib / 2));
  await run();
  expect(heard()).toContain('basic.deliver');
  worker.bytes(publishFrames(1, '', 'results', Buffer.from('result')), ack, ...closing);
  await run();
  expect(heard().filter((kind) => kind !== 'connection.blocked')).toEqual([]);
  files.put('filler', null);
  await run();
  expect(heard().filter((kind) => kind !== 'connection.unblocked')).toEqual(answers);
  expect([(await admin.state('jobs')).messages, (await admin.state('results')).messages]).toEqual([0, 1]);
});
