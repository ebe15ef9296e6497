// Finds the streams that will soon reject new named readers.
//
// State owned: the findings of the last sample.

import { type Cluster, type QueueRecord, streamBounds } from '../../../cluster/index.ts';
import type { Turns } from '../../base/turns.ts';
import type { Condition } from './conditions.ts';

const readersMin = 0.8 * streamBounds.placesMax;
const findingsMax = 10;
/** Streams that a sample visits before it checks whether its turn is over. */
const streamsPerCheck = 1_024;

export class ReaderFindings {
  conditions: readonly Condition[] = [];

  /** Counts the named readers of the streams that this process leads. */
  async sample(cluster: Cluster, turns: Turns): Promise<void> {
    const found: Condition[] = [];
    let visited = 0;
    for (const { areStreams, queues } of cluster.ownQueues())
      for (const { uid, namedReaders = 0 } of areStreams ? queues : []) {
        if (++visited % streamsPerCheck === 0 && turns.isOver) await turns.next();
        const stream = namedReaders >= readersMin ? cluster.metadata.queueByUid(uid) : undefined;
        if (stream !== undefined && found.length < findingsMax) found.push(findingOfReaders(stream, namedReaders));
      }
    this.conditions = found;
  }
}

export const findingOfReaders = ({ vhost, name }: QueueRecord, readers: number): Condition => ({
  severity: 'warning',
  kind: 'named-readers-near-limit',
  object: { kind: 'queue', name, vhost },
  text: `Stream ${name} has ${readers} named readers (consumers with a saved offset) and will reject new named readers once it reaches the limit of ${streamBounds.placesMax}`,
  cause:
    'each named reader counts toward the limit until it is deleted, even if it is no longer in use. Pushes and shovels that read the stream also count',
  hint: 'list the readers with "warren streams show", and delete unused readers with "warren groups delete NAME --protocol amqp"',
});
