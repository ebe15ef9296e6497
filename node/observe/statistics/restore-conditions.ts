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
      `these lack messages and reject publishers: ${names.join(', ')}${held.length > namedMax ? ' and more' : ''}`,
    isFull && 'shovels, pushes and federation are paused',
  ];
  return [
    {
      severity: 'warning',
      kind: 'restore-unfinished',
      object: { kind: 'cluster', name: clusterName },
      text: `A restore has not ended: ${effects.filter(Boolean).join('; ')}`,
      cause: '`warren restore` is running, or was interrupted',
      hint: `after an interruption run the same command again. To give it up, delete the unfinished queues and streams${isFull ? `, and the global parameter ${runningRestoreParameter}` : ''}`,
    },
  ];
}
