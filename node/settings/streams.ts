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
    'Stream records are first written to the Raft log. Normally, the node moves them into a segment file once there are enough records to fill a segment. When the log exceeds this size, the node moves the oldest records early.',
  ),
  'streams.groups.per.node': integer(
    1,
    1,
    64,
    'The minimum number of Raft groups that are available for new streams, per Warren process. A node runs one process unless you set node.processes. Each of these groups stores many streams, and no ordinary queues. The groups are created when the first stream is declared.',
  ),
  'streams.group.bytes.max': bytes(
    64 * GiB,
    1 * MiB,
    1024 * GiB,
    'New streams are not placed in a Raft group that already stores this much stream data.',
  ),
  'streams.group.rate.max': bytes(
    16 * MiB,
    1 * KiB,
    16 * GiB,
    'New streams are not placed in a Raft group that already receives this many bytes per second, averaged over ten minutes.',
  ),
  'streams.close.milliseconds': integer(
    600_000,
    1_000,
    86_400_000,
    'Retention by age (x-max-age) can delete records only after their segment is closed. The node therefore closes the segment of a slowly growing stream before the segment is full. This is the minimum time that such a segment stays open.',
  ),
  'streams.close.bytes.min': bytes(
    8 * MiB,
    1 * KiB,
    64 * MiB,
    'The minimum amount of stream data for which the node creates a segment file when it needs to free old Raft log files. Stream records are first written to the Raft log, and normally stay there until they fill a segment. If a Raft group has at least this much stream data in the log, the node moves the data into a smaller segment. With less data, the node copies the data to the end of the log instead.',
  ),
  'streams.close.request.bytes': bytes(
    32 * MiB,
    1 * MiB,
    1 * GiB,
    'The amount of bookkeeping data, such as updates to Redis consumer groups, that a Raft group for streams can accumulate in its log. The log cannot be truncated past the oldest stream record that is not yet in a segment file. When the bookkeeping data after that record reaches this size, the node moves the records into a segment without waiting for a full segment, so that the log can shrink.',
  ),
  'streams.links.bytes.min': bytes(
    1 * MiB,
    0,
    64 * MiB,
    'The minimum amount of data that one stream must have in a new segment for the node to use hard links. Stream records are first written to Raft log files, and later copied into a segment. With hard links, the segment reuses the log files instead, so the records are not written twice. 0 disables hard links.',
  ),
  'streams.links.rate.min': bytes(
    16 * MiB,
    0,
    16 * GiB,
    'The minimum stream write rate, in bytes per second and per Warren process, at which stream segments use hard links. With hard links, a segment reuses the Raft log files that already contain its records. Below this rate, the records are copied into the segment.',
  ),
  'streams.links.waste.percent': integer(
    10,
    0,
    100,
    'The amount of obsolete data, such as deleted records, that stream segments can keep on disk, as a percentage of their live data. Applies to segments that reuse Raft log files through hard links. The allowance is this percentage plus streams.links.slack.bytes: for example, 10% of 10 GiB plus 256 MiB is 1.25 GiB. Above the allowance, the node copies the live records to new files and deletes the old files.',
  ),
  'streams.links.slack.bytes': bytes(
    256 * MiB,
    0,
    1024 * GiB,
    'The amount of obsolete data, such as deleted records, that stream segments can keep on disk in addition to streams.links.waste.percent of their live data. Applies to segments that reuse Raft log files through hard links. When the obsolete data exceeds the sum of both amounts, the node copies the live records to new files and deletes the old files.',
  ),
  'streams.links.free.bytes.min': bytes(
    2 * GiB,
    0,
    1024 * GiB,
    'The minimum free disk space at which new stream segments can reuse Raft log files through hard links. With less free space, the node copies the records into the segment instead. A reused log file also contains obsolete data. To reclaim that space later, the node must first copy the live records out of the file, which needs free space.',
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
    "How long the cluster waits for an unresponsive node that is being removed. After this time, the cluster assumes that the node's disk is gone, and treats any stream records that only this node had as lost.",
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
    'The percentage of time that a Warren process spends building timestamp indexes for stream segments. The indexes are needed to look up a stream offset by timestamp. While a lookup is waiting for an index, the percentage is raised to at least 50.',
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
