// Settings: the disk, and the log files on it.

import type { ClusterLimits } from '../../cluster/index.ts';
import { bytes, common, GiB, integer, KiB, MiB, type Table, type Values } from './spec.ts';

export const storageSettings = {
  'disk.free.bytes.min': common(
    bytes(
      2 * GiB,
      1 * MiB,
      1024 * GiB,
      'with less free disk on any node (or less than a tenth of it, if that is smaller) publishers wait; consumers continue',
    ),
  ),
  'disk.reserve.bytes': bytes(
    256 * MiB,
    1 * MiB,
    1024 * GiB,
    'with less free disk (or less than a fiftieth of it, if that is smaller) the node takes no message at all',
  ),
  'disk.alarm.memory.bytes': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'memory of a process for the messages of blocked publishers; further ones get an error',
  ),
  'disk.check.milliseconds': integer(1000, 50, 60_000, 'time between two looks at the free disk'),
  'disk.stall.milliseconds': integer(
    2000,
    100,
    600_000,
    'a node whose disk write takes longer hands its leaderships to other nodes',
  ),
  'background.percent': integer(
    20,
    1,
    100,
    'share of the time that copying, compaction, repair and encrypting anew take together while the node takes messages; copying and compaction take more when they fall behind',
  ),
  'background.rest.milliseconds': integer(100, 1, 1000, 'longest pause in which that work yields, after about a MiB'),
  'log.file.bytes': bytes(32 * MiB, 1 * MiB, 1 * GiB, 'size at which a log file is closed and the next one begins'),
  'log.reused.files': integer(
    2,
    0,
    64,
    'obsolete log files whose room the node keeps for the next ones, which are faster to write then; 0: none',
  ),
  'log.cache.bytes': common(bytes(64 * MiB, 0, 64 * GiB, 'memory for recent messages')),
  'log.kept.bytes': bytes(16 * MiB, 0, 64 * GiB, 'log kept behind a snapshot for followers that lag, per Raft group'),
  'log.pressure.bytes': bytes(
    256 * MiB,
    4 * MiB,
    1024 * GiB,
    'beyond this size of all log files, the groups with the oldest entries take a snapshot',
  ),
  'log.spare.bytes': bytes(
    16 * MiB,
    0,
    1 * GiB,
    'a file that is emptied when the disk is full, so that the node can start, take acknowledgements and clean up; a fiftieth of the disk at most',
  ),
  'log.volatile.waiting.bytes': bytes(
    16 * MiB,
    64 * KiB,
    1 * GiB,
    'memory for messages of volatile queues that wait for the disk',
  ),
  'log.compaction.rate': bytes(
    32 * MiB,
    256 * KiB,
    16 * GiB,
    'bytes per second that the node may read and write to shrink log files with few live entries',
  ),
  'log.scrub.rate': bytes(
    4 * MiB,
    0,
    16 * GiB,
    'bytes per second that the node reads again to find damage early; 0: none',
  ),
  'log.compaction.slack.bytes': bytes(
    64 * MiB,
    1 * MiB,
    1024 * GiB,
    'dead entries that may stay in log files before the node shrinks them',
  ),
  'audit.bytes.max': common(
    bytes(
      0,
      0,
      1024 * GiB,
      'disk space for the audit log of this node, at least 8MiB; 0: none is kept. The oldest entries go first',
    ),
  ),
  'audit.days': integer(365, 1, 36_500, 'entries of the audit log that are older go'),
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
