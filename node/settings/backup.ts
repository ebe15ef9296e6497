// Settings of what a node keeps for `warren backup`.

import type { ClusterLimits } from '../../cluster/index.ts';
import { integer, type Table, type Values } from './spec.ts';

export const backupSettings = {
  'backup.idle.seconds': integer(
    60,
    20,
    3600,
    'If the warren backup command sends no request for this long, the node releases the log files that it was retaining for the backup.',
  ),
  'backup.cuts.max': integer(
    4096,
    16,
    1_000_000,
    'A running backup holds one point-in-time copy of each Raft group that it saves. This is the maximum total number of such copies on one node. A backup that would exceed the limit is rejected.',
  ),
} as const satisfies Table;

export const backupLimits = (settings: Values<typeof backupSettings>): ClusterLimits['backup'] => ({
  idleMilliseconds: settings['backup.idle.seconds'] * 1000,
  cutsMax: settings['backup.cuts.max'],
});
