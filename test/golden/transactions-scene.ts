// The features of machine version 25 in a golden store, written and checked by clients of Kafka: a committed, an aborted and an open
// transaction with offsets.

import { deepStrictEqual } from 'node:assert';
import { offsetFetch } from '../../node/doors/kafka/schemas/groups.ts';
import { describeTransactions } from '../../node/doors/kafka/schemas/transactions.ts';
import type { KafkaDoors } from '../support/kafka-doors.ts';
import { fetchOnce } from '../support/transactional-client.ts';
import { snapshotEveryEntries } from './feature-world.ts';
import { openedAfter } from './scene.ts';
import type { Place } from './sessions.ts';

const versions = { snapshot: 2, log: 1 } as const;

export async function writeTransactions(kafka: KafkaDoors, place: Place): Promise<void> {
  const name = `${place}-payments`;
  await kafka.makeTopic(name);
  const client = kafka.producer(name, versions[place]);
  deepStrictEqual(await client.init(2 * openedAfter), 0);
  for (const [offset, fate] of ['committed', 'aborted', 'open'].entries()) {
    deepStrictEqual([await client.send(name, 0, fate), await client.sendOffset(name, name, offset)], [0, 0]);
    if (fate !== 'open') deepStrictEqual(await client.end(fate === 'committed'), 0);
  }
  if (place === 'snapshot') for (let left = snapshotEveryEntries / 2; left > 0; left--) await client.add(name, 0);
}

export async function checkTransactions(kafka: KafkaDoors, place: Place): Promise<void> {
  const name = `${place}-payments`;
  const client = kafka.producer(name, versions[place]);
  const speaker = client.at(await client.coordinator());
  const look = async () => {
    await kafka.world.run();
    const request = { groupId: name, topics: [{ name, partitionIndexes: [0] }], groups: [], requireStable: false };
    const { committedOffset } = (await speaker.ask(offsetFetch, 7, request))!.topics[0]!.partitions[0]!;
    return [...(await fetchOnce(speaker, name)).values, committedOffset];
  };
  deepStrictEqual(await look(), ['committed', 0]);
  const { producerId, producerEpoch } = (await speaker.ask(describeTransactions, 0, { transactionalIds: [name] }))!
    .transactionStates[0]!;
  client.reconnect();
  deepStrictEqual(await Object.assign(client, { producerId, producerEpoch }).end(true), 0);
  deepStrictEqual(await look(), ['committed', 'open', 2]);
}
