// Reads the flags that limit a backup or a restore to a part of the cluster.

import type { Wish } from '../../backup/choice.ts';
import type { Call } from '../command.ts';
import { usageError } from '../errors.ts';

/** Null: the entire cluster. */
export function scopeOf({ given, vhost }: Call): Wish | null {
  const [topic, queue] = [given.text('topic'), given.text('queue')];
  if (topic !== undefined && queue !== undefined) throw usageError('--topic and --queue cannot be used together');
  if ([vhost, topic, queue].includes('')) throw usageError('a name is empty. Check for an unset shell variable');
  if (topic !== undefined) return { vhost, topic };
  if (queue !== undefined) return { vhost, queue };
  return given.has('vhost') ? { vhost } : null;
}
