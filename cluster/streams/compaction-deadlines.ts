// Applies a topic's `max.compaction.lag.ms`: the longest time for which a record may wait for compaction. No state.
//
// Compaction reads only closed ranges, and a closed range knows only the time of its last record. So each of the two steps gets half of the time: the
// leader closes the open range when the stream's first record there is that old, and compacts the range when its last record is.
//
// Only leaders read the setting, so it is no part of the state machine's version.

import type { MetadataView } from '../machine/metadata-types.ts';
import type { StreamMachine } from '../machine/streams/stream-machine.ts';

/** Returns the milliseconds that each step may take for a stream; infinite if its topic sets no deadline. */
export function compactionStepMilliseconds(metadata: Pick<MetadataView, 'topics' | 'queueByUid'>, uid: number): number {
  const { topics } = metadata;
  const [stream, partition] = [metadata.queueByUid(uid), topics.partitionOf(uid)];
  const topic = stream && partition ? topics.inPartitions(stream.vhost, partition.topic) : topics.withId(uid);
  const lag = Number(topic?.settings['max.compaction.lag.ms']);
  return lag > 0 ? lag / 2 : Number.POSITIVE_INFINITY;
}

/**
 * True if the open range must be closed for a deadline. A range with records of uncompacted streams stays for as long as those records do, so it must
 * be at least `sharedMilliseconds` old: otherwise a short deadline would leave thousands of tiny segments per day.
 */
export function isCloseDue(
  machine: StreamMachine,
  now: number,
  stepOf: (uid: number) => number,
  sharedMilliseconds: number,
): boolean {
  let [isDue, isShared] = [false, false];
  for (const { uid, open, limits } of machine.streams()) {
    if (open === null) continue;
    if (limits.compaction === null) isShared = true;
    else isDue ||= open.firstTime + stepOf(uid) <= now;
  }
  return isDue && (!isShared || machine.openSince!.time + sharedMilliseconds <= now);
}
