// Settings of what a node keeps for `warren backup`.

import type { ClusterLimits } from '../../cluster/index.ts';
import { integer, type Table, type Values } from './spec.ts';

export const backupSettings = {
  'backup.idle.seconds': integer(
    60,
    20,
    3600,
    'a node frees the log files that it keeps for a backup once the command is silent for this long',
  ),
  'backup.cuts.max': integer(
    4096,
    16,
    1_000_000,
    'copies of Raft groups that a node keeps for running backups; a backup takes one of each group',
  ),
} as const satisfies Table;

export const backupLimits = (settings: Values<typeof backupSettings>): ClusterLimits['backup'] => ({
  idleMilliseconds: settings['backup.idle.seconds'] * 1000,
  cutsMax: settings['backup.cuts.max'],
});
