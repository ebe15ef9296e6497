// Settings: the disk, and the log files on it.

import type { ClusterLimits } from '../../cluster/index.ts';
import { bytes, common, GiB, integer, KiB, MiB, type Table, type Values } from './spec.ts';

export const storageSettings = {
  'disk.free.bytes.min': common(
    bytes(
      2 * GiB,
      1 * MiB,
      1024 * GiB,
      "Publishers are blocked when free disk space on any node falls below this value. Consumers continue to receive messages. On a small disk, the threshold is lowered to 10% of the disk's size.",
    ),
  ),
  'disk.reserve.bytes': bytes(
    256 * MiB,
    1 * MiB,
    1024 * GiB,
    "When free disk space falls below this value, the node stops writing messages to disk, even messages that it has already received. This is a last resort after disk.free.bytes.min has blocked publishers. On a small disk, the threshold is lowered to 2% of the disk's size.",
  ),
  'disk.alarm.memory.bytes': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'The memory limit per process for published messages that cannot be stored yet because of a disk alarm. Above the limit, further publishes fail with an error.',
  ),
  'disk.check.milliseconds': integer(1000, 50, 60_000, 'The interval at which the node checks its free disk space.'),
  'disk.stall.milliseconds': integer(
    2000,
    100,
    600_000,
    'If a disk write takes longer than this, the node transfers its Raft leadership to other nodes.',
  ),
  'background.percent': integer(
    20,
    1,
    100,
    'While the node is receiving messages, it pauses background work so that the work runs for at most this percentage of the time. Background work is copying data, compaction, repair and re-encryption. Copying and compaction may exceed the percentage when they fall behind.',
  ),
  'background.rest.milliseconds': integer(
    100,
    1,
    1000,
    'Background work, such as compaction, pauses after about each 1 MiB of data to stay within background.percent. This is the maximum length of one pause.',
  ),
  'log.file.bytes': bytes(
    32 * MiB,
    1 * MiB,
    1 * GiB,
    'The size at which the node closes a Raft log file and starts a new file.',
  ),
  'log.reused.files': integer(
    2,
    0,
    64,
    'The number of obsolete Raft log files that the node keeps for reuse, because overwriting a file is faster than writing a new one. 0 disables reuse.',
  ),
  'log.cache.bytes': bytes(64 * MiB, 0, 64 * GiB, 'The size of the in-memory cache for recent messages.'),
  'log.kept.bytes': bytes(
    16 * MiB,
    0,
    64 * GiB,
    'The amount of log that each Raft group retains after a snapshot, so that a lagging follower can catch up without the snapshot.',
  ),
  'log.pressure.bytes': bytes(
    256 * MiB,
    4 * MiB,
    1024 * GiB,
    'When the total size of the Raft log files exceeds this value, the Raft groups with the oldest entries take a snapshot so that old files can be freed.',
  ),
  'log.spare.bytes': bytes(
    16 * MiB,
    0,
    1 * GiB,
    'The node reserves this much disk space in a spare file. When the disk is full, the node releases that space so that it can still start, process acknowledgements and delete data. The file never uses more than 2% of the disk.',
  ),
  'log.volatile.waiting.bytes': bytes(
    16 * MiB,
    64 * KiB,
    1 * GiB,
    'The memory limit for messages that are waiting to be written to disk for exclusive and non-durable queues.',
  ),
  'log.compaction.rate': bytes(
    32 * MiB,
    256 * KiB,
    16 * GiB,
    'The maximum rate, in bytes per second, at which the node reads and writes to compact Raft log files that contain few live entries.',
  ),
  'log.scrub.rate': bytes(
    4 * MiB,
    0,
    16 * GiB,
    'The rate, in bytes per second, at which the node rereads its Raft log files to detect corruption early. 0 disables these checks.',
  ),
  'log.compaction.slack.bytes': bytes(
    64 * MiB,
    1 * MiB,
    1024 * GiB,
    'The amount of obsolete data that can accumulate in Raft log files before the node compacts them.',
  ),
  'audit.bytes.max': bytes(
    0,
    0,
    1024 * GiB,
    "The maximum disk space for this node's audit log; when it is full, the oldest entries are deleted. 0 disables the audit log, and any other value must be at least 8MiB.",
  ),
  'audit.days': integer(365, 1, 36_500, 'The number of days after which audit log entries are deleted.'),
} as const satisfies Table;

export const storageLimits = (settings: Values<typeof storageSettings>) =>
  ({
    background: {
      share: settings['background.percent'] / 100,
      restMillisecondsMax: settings['background.rest.milliseconds'],
    },
    disk: {
      freeBytesMin: settings['disk.free.bytes.min'],
      reserveBytes: settings['disk.reserve.bytes'],
      checkMilliseconds: settings['disk.check.milliseconds'],
    },
    diskStallMilliseconds: settings['disk.stall.milliseconds'],
    log: {
      fileBytesMax: settings['log.file.bytes'],
      reusedFilesMax: settings['log.reused.files'],
      cacheBytesMax: settings['log.cache.bytes'],
      keptBytesMax: settings['log.kept.bytes'],
      pressureBytes: settings['log.pressure.bytes'],
      spareBytes: settings['log.spare.bytes'],
      volatileWaitingBytesMax: settings['log.volatile.waiting.bytes'],
      compactionBytesPerSecond: settings['log.compaction.rate'],
      compactionSlackBytes: settings['log.compaction.slack.bytes'],
      scrubBytesPerSecond: settings['log.scrub.rate'],
    },
  }) satisfies Partial<ClusterLimits>;
