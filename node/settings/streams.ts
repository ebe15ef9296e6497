// Settings: streams, whose records are in a log and in segments of their own.

import type { ClusterLimits } from '../../cluster/index.ts';
import { bytes, common, GiB, integer, KiB, MiB, type Table, type Values } from './spec.ts';

export const streamSettings = {
  'streams.cache.bytes': common(
    bytes(64 * MiB, 0, 64 * GiB, 'memory for recent records of streams, once there are streams'),
  ),
  'streams.log.bytes': bytes(
    1 * GiB,
    16 * MiB,
    1024 * GiB,
    'log of streams above which records are moved from its oldest files to segments, before there are enough for a whole segment',
  ),
  'streams.groups.per.node': integer(
    1,
    1,
    64,
    'Raft groups that take new streams, for each process of the nodes, once there are streams',
  ),
  'streams.group.bytes.max': bytes(64 * GiB, 1 * MiB, 1024 * GiB, 'a group with this many bytes takes no new streams'),
  'streams.group.rate.max': bytes(
    16 * MiB,
    1 * KiB,
    16 * GiB,
    'bytes a second, as a mean over ten minutes, at which a group takes no new streams',
  ),
  'streams.close.milliseconds': integer(
    600_000,
    1_000,
    86_400_000,
    'x-max-age removes records at most this often from a stream that grows slowly',
  ),
  'streams.close.bytes.min': bytes(
    8 * MiB,
    1 * KiB,
    64 * MiB,
    'fewer records of a group are written again in the log instead of becoming a segment early',
  ),
  'streams.close.request.bytes': bytes(
    32 * MiB,
    1 * MiB,
    1 * GiB,
    "records of a group become a segment early once the log keeps this much of other requests behind them, such as those of Redis's readers",
  ),
  'streams.links.bytes.min': bytes(
    1 * MiB,
    0,
    64 * MiB,
    "a stream with this many bytes in a segment may stay in the log's files, by hard links, instead of being written again; 0: none does",
  ),
  'streams.links.rate.min': bytes(
    16 * MiB,
    0,
    16 * GiB,
    'bytes a second that the streams of a process must take for that',
  ),
  'streams.links.waste.percent': integer(
    10,
    0,
    100,
    'room in such files that no record needs, beside the needed room; above it records are copied out of them',
  ),
  'streams.links.slack.bytes': bytes(
    256 * MiB,
    0,
    1024 * GiB,
    'further such room, which retention leaves in the oldest files all the time',
  ),
  'streams.links.free.bytes.min': bytes(
    2 * GiB,
    0,
    1024 * GiB,
    'with less free room on the disk no hard links are made, because copying records out of their files takes room',
  ),
  'streams.reads.max': integer(2, 1, 64, 'reads of segments at a time; each takes one of the threads for files'),
  'streams.reads.spare.bytes': bytes(
    80 * MiB,
    0,
    1 * GiB,
    "memory that is used again for answers to Kafka's consumers and for copying records into segments. What is not needed for ten seconds is freed; 0: none",
  ),
  'streams.scrub.rate': bytes(
    2 * MiB,
    0,
    1 * GiB,
    'bytes per second of segments that are read to find damage early; 0: none',
  ),
  'streams.left.milliseconds': integer(
    600_000,
    1_000,
    30 * 86_400_000,
    'records that only a leaving node may have count as lost once it has been silent for so long',
  ),
  'streams.compaction.memory': bytes(
    32 * MiB,
    64 * KiB,
    4 * GiB,
    'memory for the keys of a compacted stream while it is cleaned; with more keys that takes several passes',
  ),
  'streams.compaction.milliseconds': integer(
    10_000,
    1_000,
    86_400_000,
    'how often a node looks for a compacted stream to clean',
  ),
  'streams.search.milliseconds': integer(
    20_000,
    100,
    3_600_000,
    'a search by time that takes longer gets an error, after which clients retry',
  ),
  'streams.searches.max': integer(4, 1, 1_024, 'partitions that one connection searches by time at once'),
  'streams.index.percent': integer(
    5,
    1,
    100,
    'share of the time in which a process indexes segments for searches by time; at least 50 while a search lacks the index',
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
