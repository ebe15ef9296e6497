// Moves or deletes a named AMQP reader. The streams store its offsets, so no Kafka group coordinator knows them. Stateless.

import { setTimeout as sleep } from 'node:timers/promises';
import { type Cluster, isInForce, notYetInForce, PlaceFlag } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { readerSums } from '../reader-sums.ts';
import type { TopicPartition } from '../topics/api.ts';

/** Nodes store places once a second. After this time the last place of a reader that has just left is stored too. */
const settleMilliseconds = 1_250;
const triesMax = 4;

export interface ReaderMove {
  readonly place: TopicPartition;
  /** Null deletes the reader's offset. */
  readonly offset: number | null;
}

/** Returns the offset at which a reader continues in a partition; null: it has no place there. */
export function placeOfReader(cluster: Cluster, name: string, partition: TopicPartition): Promise<number | null> {
  return new Promise((resolve, reject) =>
    cluster.streamStatus(partition.group, partition.uid, (status) => {
      if (status !== undefined) resolve(Object.hasOwn(status.places, name) ? status.places[name]! : null);
      else reject(new BrokerError('unavailable', `stream '${partition.stream}' is not responding: try again`));
    }),
  );
}

/** Resolves once the streams have the new places. Throws if the reader is connected, because it would replace them. */
export async function moveReader(cluster: Cluster, name: string, moves: readonly ReaderMove[]): Promise<void> {
  const { metadata } = cluster;
  if (moves.some(({ offset }) => offset === null) && !isInForce('keptReaders', metadata.machineVersion))
    throw new BrokerError(
      'precondition-failed',
      notYetInForce('keptReaders', 'deleting the stored offset of a stream consumer', metadata),
    );
  const streams = moves.map(({ place }) => place.uid);
  for (let tries = 0; tries < triesMax; tries++) {
    if ([...(await readerSums(cluster, streams)).values()].some(({ names }) => names.includes(name)))
      throw new BrokerError('precondition-failed', `stream consumer '${name}' is connected: stop it first`);
    for (const { place, offset } of moves)
      cluster.storeStreamPlace(place.group, place.uid, name, offset ?? 0, offset === null ? PlaceFlag.remove : 0);
    await sleep(settleMilliseconds);
    const stored = await Promise.all(moves.map(({ place }) => placeOfReader(cluster, name, place)));
    if (moves.every(({ offset }, at) => stored[at] === offset)) return;
  }
  throw new BrokerError(
    'unavailable',
    `timed out saving the offsets of stream consumer '${name}'. Some offsets may not have changed: try again`,
  );
}
