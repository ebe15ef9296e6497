// Stalled readers of Kafka's batches: what they have unpacked counts for the limit, and a reader that loses its piece gets each record once.

import { gzipSync } from 'node:zlib';
import { expect, it, onTestFinished, vi } from 'vitest';
import { StreamReader } from '../../../../node/broker/streams/reader.ts';
import { metadata } from '../../../../node/doors/kafka/schemas/connecting.ts';
import { produce } from '../../../../node/doors/kafka/schemas/records.ts';
import { rawBatch, rawRecord } from '../../../support/batches.ts';
import { BrokerClient } from '../../../support/broker-client.ts';
import { KafkaWorld } from '../../../support/kafka-world.ts';

async function scene(...batches: string[][]) {
  const world = await KafkaWorld.start(1, 1);
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await world.close();
  });
  const producer = world.connect();
  const flags = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false };
  await producer.ask(metadata, 9, { topics: [{ name: 't' }], allowAutoTopicCreation: true, ...flags });
  for (const values of batches) {
    const packed = gzipSync(Buffer.concat(values.map((value, place) => rawRecord({ place, value }))));
    const partitionData = [{ index: 0, records: rawBatch(packed, values.length, { codec: 'gzip' }) }];
    await producer.ask(produce, 9, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 1000,
      topicData: [{ name: 't', partitionData }],
    });
  }
  const broker = world.brokers[0]!;
  const read = () => {
    const client = new BrokerClient(broker, world.cluster);
    const terms = { tag: 'reader', noAck: false, exclusive: false, prefetch: 1 };
    client.channel.consume({ ...terms, queue: 't-0', arguments: { 'x-stream-offset': 'first' } }, () => {});
    return client;
  };
  const until = async (condition: () => boolean) => {
    while (!condition()) await new Promise<void>((done) => world.cluster.clock.after(5, done));
  };
  return { broker, read, until };
}

it('a small batch counts with its unpacked records', async () => {
  const { read, until } = await scene(['a', 'x'.repeat(1_000_000)]);
  const drops = vi.spyOn(StreamReader.prototype, 'dropPiece');
  const readers = Array.from({ length: 140 }, read);
  await until(() => readers.every(({ delivered }) => delivered.length === 1));
  expect(drops).toHaveBeenCalledTimes(140 - 134);
});

it('a reader that loses each of its pieces gets every record once, and an unreadable batch once', async () => {
  const { broker, read, until } = await scene(
    ['a', 'b'],
    ['p', 'q', 'r'].map((text) => text.repeat(40_000)),
    ['last'],
  );
  const { batchLimits } = broker.options;
  const usual = { ...batchLimits };
  onTestFinished(() => void Object.assign(batchLimits, usual));
  Object.assign(batchLimits, { unpackedBytesMax: 65_536 });
  const { delivered, channel } = read();
  for (let at = 0; delivered.at(-1)?.leaseOrdinal !== 6; at++) {
    await until(() => delivered.length > at);
    broker.keptPieces.keep({ dropPiece() {} }, 2 ** 30);
    channel.settle('accept', delivered[at]!.consumer, delivered[at]!.leaseOrdinal, 1);
  }
  expect(delivered.map(({ leaseOrdinal }) => leaseOrdinal - 1)).toEqual([0, 1, 2, 5]);
});
