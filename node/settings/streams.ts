// Settings: streams, whose records are in a log and in segments of their own.

import type { ClusterLimits } from '../../cluster/index.ts';
import { bytes, GiB, integer, KiB, MiB, type Table, type Values } from './spec.ts';

export const streamSettings = {
  'streams.cache.bytes': bytes(
    64 * MiB,
    0,
    64 * GiB,
    'The size of the in-memory cache for recent stream records. The memory is used only if streams exist.',
  ),
  'streams.log.bytes': bytes(
    1 * GiB,
    16 * MiB,
    1024 * GiB,
    'When the Raft log for streams exceeds this size, records are moved from its oldest files into segment files, even if they do not fill a complete segment.',
  ),
  'streams.groups.per.node': integer(
    1,
    1,
    64,
    'The minimum number of Raft groups per process that accept new streams. The groups are created only once streams exist.',
  ),
  'streams.group.bytes.max': bytes(
    64 * GiB,
    1 * MiB,
    1024 * GiB,
    'A Raft group that stores this much stream data is assigned no new streams.',
  ),
  'streams.group.rate.max': bytes(
    16 * MiB,
    1 * KiB,
    16 * GiB,
    'A Raft group whose write rate reaches this many bytes per second, averaged over ten minutes, is assigned no new streams.',
  ),
  'streams.close.milliseconds': integer(
    600_000,
    1_000,
    86_400_000,
    'The minimum interval at which x-max-age deletes expired records from a stream that grows slowly.',
  ),
  'streams.close.bytes.min': bytes(
    8 * MiB,
    1 * KiB,
    64 * MiB,
    'The minimum size of a segment that is created early to free old log files. If a Raft group has less stream data than this, its records are rewritten to the log instead.',
  ),
  'streams.close.request.bytes': bytes(
    32 * MiB,
    1 * MiB,
    1 * GiB,
    'A Raft group moves its stream records into a segment early when they force the log to retain this much data from other requests, such as Redis consumer group reads.',
  ),
  'streams.links.bytes.min': bytes(
    1 * MiB,
    0,
    64 * MiB,
    'The minimum amount of data that a stream must have in a new segment for the segment to hard-link the Raft log files instead of copying the records. 0 disables hard links.',
  ),
  'streams.links.rate.min': bytes(
    16 * MiB,
    0,
    16 * GiB,
    'The minimum rate, in bytes per second, at which a process must be writing to streams for new segments to hard-link the Raft log files instead of copying the records.',
  ),
  'streams.links.waste.percent': integer(
    10,
    0,
    100,
    'The unused space allowed in log files that are hard-linked into stream segments, as a percentage of the used space. Above the limit, the remaining records are copied out so that the files can be deleted.',
  ),
  'streams.links.slack.bytes': bytes(
    256 * MiB,
    0,
    1024 * GiB,
    'The unused space allowed in hard-linked log files in addition to streams.links.waste.percent. It covers the space that stream retention continually leaves unused in the oldest files.',
  ),
  'streams.links.free.bytes.min': bytes(
    2 * GiB,
    0,
    1024 * GiB,
    'Stream segments do not hard-link log files when free disk space is below this value, because copying the records out of those files later needs space.',
  ),
  'streams.reads.max': integer(
    2,
    1,
    64,
    'The maximum number of concurrent reads from stream segments. Each read occupies one file I/O thread.',
  ),
  'streams.reads.spare.bytes': bytes(
    80 * MiB,
    0,
    1 * GiB,
    'The size of the buffer pool for Kafka fetch responses and for copying records into segments; 0 disables the pool. Buffers that are unused for ten seconds are freed.',
  ),
  'streams.scrub.rate': bytes(
    2 * MiB,
    0,
    1 * GiB,
    'The rate, in bytes per second, at which the node rereads stream segments to detect corruption early. 0 disables these checks.',
  ),
  'streams.left.milliseconds': integer(
    600_000,
    1_000,
    30 * 86_400_000,
    'If a node that is being removed from the cluster is unresponsive for this long, stream records that may exist only on that node are considered lost.',
  ),
  'streams.compaction.memory': bytes(
    32 * MiB,
    64 * KiB,
    4 * GiB,
    'The memory limit for record keys while a stream is being compacted. If the keys do not fit, compaction takes several passes.',
  ),
  'streams.compaction.milliseconds': integer(
    10_000,
    1_000,
    86_400_000,
    'The interval at which a node checks for streams that need compaction.',
  ),
  'streams.search.milliseconds': integer(
    20_000,
    100,
    3_600_000,
    'The timeout for looking up a stream offset by timestamp. A lookup that times out returns an error, and the client retries.',
  ),
  'streams.searches.max': integer(
    4,
    1,
    1_024,
    'The maximum number of partitions in which one connection can look up offsets by timestamp concurrently.',
  ),
  'streams.index.percent': integer(
    5,
    1,
    100,
    'The percentage of time that a process spends indexing stream segments for lookups by timestamp. It rises to at least 50 while a lookup needs an index that is not built yet.',
  ),
} as const satisfies Table;

/** `log`: the limits of the other log. */
export const streamLimits = (settings: Values<typeof streamSettings>, log: ClusterLimits['log']) =>
  ({
    groupsPerNode: settings['streams.groups.per.node'],
    groupBytesMax: settings['streams.group.bytes.max'],
    groupBytesPerSecondMax: settings['streams.group.rate.max'],
    readsMax: settings['streams.reads.max'],
    spareBytesMax: settings['streams.reads.spare.bytes'],
    closeMilliseconds: settings['streams.close.milliseconds'],
    earlyCloseBytesMin: settings['streams.close.bytes.min'],
    closeRequestBytes: settings['streams.close.request.bytes'],
    scrubBytesPerSecond: settings['streams.scrub.rate'],
    leftMilliseconds: settings['streams.left.milliseconds'],
    links: {
      bytesMin: settings['streams.links.bytes.min'],
      bytesPerSecondMin: settings['streams.links.rate.min'],
      seekShareMax: 0.25,
      fileShareMin: 0.1,
      wasteShareMax: settings['streams.links.waste.percent'] / 100,
      slackBytes: settings['streams.links.slack.bytes'],
      lookMilliseconds: 1_000,
      freeBytesMin: settings['streams.links.free.bytes.min'],
    },
    compaction: {
      lookMilliseconds: settings['streams.compaction.milliseconds'],
      dirtyShare: 0.5,
      keyBytesMax: settings['streams.compaction.memory'],
      rangeBytesMax: 64 * MiB,
      partsMax: 256,
      copyMilliseconds: 120_000,
    },
    search: {
      milliseconds: settings['streams.search.milliseconds'],
      searchesMax: settings['streams.searches.max'],
      turnMilliseconds: 5,
      indexShare: settings['streams.index.percent'] / 100,
    },
    log: {
      ...log,
      cacheBytesMax: settings['streams.cache.bytes'],
      pressureBytes: settings['streams.log.bytes'],
      scrubBytesPerSecond: Math.min(log.scrubBytesPerSecond, settings['streams.scrub.rate']),
    },
  }) satisfies ClusterLimits['streams'];
