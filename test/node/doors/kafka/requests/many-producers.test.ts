// More idempotent producers than a partition can remember.

import { expect, onTestFinished, test } from 'vitest';
import { crc32c } from '../../../../../cluster/index.ts';
import { streamBounds } from '../../../../../cluster/machine/streams/bounds.ts';
import { machineVersions } from '../../../../../cluster/machine/versions.ts';
import { ErrorCode } from '../../../../../node/doors/kafka/errors.ts';
import { metadata } from '../../../../../node/doors/kafka/schemas/connecting.ts';
import { produce } from '../../../../../node/doors/kafka/schemas/records.ts';
import { writeBatch } from '../../../../../node/message/kafka-batch/batch.ts';
import { findingOfProducers } from '../../../../../node/observe/statistics/stream-findings.ts';
import { KafkaWorld } from '../../../../support/kafka-world.ts';

function batchOf(producer: number): Buffer {
  const batch = writeBatch([{ time: 1_000, key: null, value: Buffer.from('x'), headers: [] }], 0);
  batch.writeBigInt64BE(BigInt(producer), 43);
  batch.writeInt16BE(0, 51);
  batch.writeInt32BE(0, 53);
  batch.writeUInt32BE(crc32c(batch, 21), 17);
  return batch;
}

test('a new producer without a place gets an error that clients retry, and the others are still stored once', async () => {
  const streams = { ...streamBounds, producersMax: 1, borrowedProducersMax: 1 };
  const world = await KafkaWorld.start(1, 1, {}, undefined, undefined, { ...machineVersions, streams });
  onTestFinished(() => world.close());
  const client = world.connect();
  await client.ask(metadata, 1, { topics: [{ name: 'fleet' }] } as never);
  const outcomes: number[][] = [];
  for (const producer of [1, 2, 3, 1, 2]) {
    const topicData = [{ name: 'fleet', partitionData: [{ index: 0, records: batchOf(producer) }] }];
    const answer = await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 1_000, topicData });
    const { errorCode, baseOffset } = answer!.responses[0]!.partitionResponses[0]!;
    outcomes.push([errorCode, baseOffset]);
  }
  expect(outcomes).toEqual([
    [0, 0],
    [0, 1],
    [ErrorCode.notEnoughReplicas, -1],
    [0, 0],
    [0, 1],
  ]);
  const { cluster, tallies } = world.brokers[0]!;
  expect(findingOfProducers(cluster.metadata.queueByUid(tallies.refusedProducer!.uid))).toMatchObject({
    kind: 'producers-refused',
    object: { name: 'fleet-0' },
  });
});
