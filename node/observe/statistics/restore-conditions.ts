// The finding for a whole restore that has not ended. Pure.

import { isRestoreRunning, type MetadataView, runningRestoreParameter } from '../../../cluster/index.ts';
import type { Condition } from './conditions.ts';

export function restoreConditions(clusterName: string, metadata: Pick<MetadataView, 'parameters'>): Condition[] {
  if (!isRestoreRunning(metadata)) return [];
  return [
    {
      severity: 'warning',
      kind: 'restore-unfinished',
      object: { kind: 'cluster', name: clusterName },
      text: 'A restore has not ended: messages are missing, and shovels, pushes and federation are paused',
      cause: '`warren restore` is running, or was interrupted',
      hint: `keep clients away until it ends; after an interruption run the same command again. To give it up, delete the global parameter ${runningRestoreParameter}`,
    },
  ];
}
