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
    'Stream records are written to the Raft log first and moved into segment files later. When the log exceeds this size, the node moves the records from the oldest log files without waiting until there are enough to fill a segment.',
  ),
  'streams.groups.per.node': integer(
    1,
    1,
    64,
    'New streams are distributed over a set of Raft groups. This is the minimum number of those groups per process. The groups are created only after the first stream is declared.',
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
    'Retention by age (x-max-age) deletes only closed segments, so the node closes the segment of a slowly growing stream early. This is the minimum interval between early closes.',
  ),
  'streams.close.bytes.min': bytes(
    8 * MiB,
    1 * KiB,
    64 * MiB,
    'Before old Raft log files can be freed, the stream records in them must be moved. If the records of a Raft group total at least this size, they are moved into a segment file. Otherwise they are rewritten to the end of the log.',
  ),
  'streams.close.request.bytes': bytes(
    32 * MiB,
    1 * MiB,
    1 * GiB,
    'Stream records stay in the Raft log until they are moved into a segment file. Until then, the log must also keep the other entries written after those records, such as updates to Redis consumer groups. When these other entries reach this total size, the node moves the records early so that the log can shrink.',
  ),
  'streams.links.bytes.min': bytes(
    1 * MiB,
    0,
    64 * MiB,
    'To create a stream segment, the node can hard-link Raft log files instead of copying the records out of them. A stream needs at least this much data in the new segment to use hard links. 0 disables hard links.',
  ),
  'streams.links.rate.min': bytes(
    16 * MiB,
    0,
    16 * GiB,
    'To create a stream segment, the node can hard-link Raft log files instead of copying the records out of them. Hard links are used only while the process writes at least this many bytes per second to streams.',
  ),
  'streams.links.waste.percent': integer(
    10,
    0,
    100,
    'Raft log files that stream segments reuse through hard links can contain obsolete data. This is the amount of obsolete data allowed, as a percentage of the live data. Above the limit, the live records are copied out so that the files can be deleted.',
  ),
  'streams.links.slack.bytes': bytes(
    256 * MiB,
    0,
    1024 * GiB,
    'Raft log files that stream segments reuse through hard links can contain obsolete data, such as records that retention has deleted. This many bytes of obsolete data are allowed in addition to streams.links.waste.percent.',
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
    'The percentage of time that a process spends indexing stream segments for lookups by timestamp. While a lookup is waiting for a missing index, the process spends at least 50% of its time on indexing.',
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
