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
    'The number of Raft groups that Warren keeps available for new streams, per process (by default, a node runs one process). Each group stores many streams. When a group reaches streams.group.bytes.max or streams.group.rate.max, Warren makes another group available.',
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
    'Before the node deletes old Raft log files, it must move the stream records out of them. If a Raft group has at least this many bytes of records in the log, the node moves them into a segment file. Otherwise, the node rewrites them at the end of the log.',
  ),
  'streams.close.request.bytes': bytes(
    32 * MiB,
    1 * MiB,
    1 * GiB,
    'Limits how much the Raft log of a stream can grow from requests other than publishes, such as Redis consumer group updates. When these requests reach this size in one Raft group, the node closes the current stream segment early so that the log can be truncated.',
  ),
  'streams.links.bytes.min': bytes(
    1 * MiB,
    0,
    64 * MiB,
    'To avoid writing stream records twice, the node can hard-link Raft log files into a stream segment instead of copying the records. If a stream has fewer bytes than this to move out of the log, its records are copied. 0 disables hard links.',
  ),
  'streams.links.rate.min': bytes(
    16 * MiB,
    0,
    16 * GiB,
    'To avoid writing stream records twice, the node can hard-link Raft log files into a stream segment instead of copying the records. If a Warren process writes fewer bytes per second than this to its streams, the records are copied.',
  ),
  'streams.links.waste.percent': integer(
    10,
    0,
    100,
    'Limits the disk space that deleted records can occupy in hard-linked stream files (see streams.links.bytes.min). The limit is this percentage of the live data, plus streams.links.slack.bytes. Above the limit, the node rewrites files to free the space.',
  ),
  'streams.links.slack.bytes': bytes(
    256 * MiB,
    0,
    1024 * GiB,
    'Extra disk space that deleted records can occupy in hard-linked stream files (see streams.links.bytes.min). This amount is added to the limit that streams.links.waste.percent sets. Above the combined limit, the node rewrites files to free the space.',
  ),
  'streams.links.free.bytes.min': bytes(
    2 * GiB,
    0,
    1024 * GiB,
    'Below this much free disk space, the node stops creating hard-linked stream files (see streams.links.bytes.min) and copies the records instead. Hard-linked files can retain deleted records, and cleaning them up later needs free space.',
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
