// The finding for a restore that has not ended. Pure.

import { isRestoreRunning, type MetadataView, runningRestoreParameter } from '../../../cluster/index.ts';
import type { Condition } from './conditions.ts';

const namedMax = 5;

export function restoreConditions(
  clusterName: string,
  metadata: Pick<MetadataView, 'parameters' | 'heldQueues'>,
): Condition[] {
  const held = [...Iterator.from(metadata.heldQueues()).take(namedMax + 1)];
  const isFull = isRestoreRunning(metadata);
  if (!isFull && held.length === 0) return [];
  const names = held.slice(0, namedMax).map(({ vhost, name }) => `'${name}' in vhost '${vhost}'`);
  const effects = [
    held.length > 0 &&
      `these queues and streams are incomplete and reject publishes: ${names.join(', ')}${held.length > namedMax ? ' and more' : ''}`,
    isFull && 'shovels, pushes and federation are paused',
  ];
  return [
    {
      severity: 'warning',
      kind: 'restore-unfinished',
      object: { kind: 'cluster', name: clusterName },
      text: `A restore has not finished: ${effects.filter(Boolean).join('; ')}`,
      cause: '`warren restore` is still running or was interrupted',
      hint: `if the restore was interrupted, run the same command again. To abandon the restore, delete the unfinished queues and streams${isFull ? `, and delete the global parameter ${runningRestoreParameter}` : ''}`,
    },
  ];
}
