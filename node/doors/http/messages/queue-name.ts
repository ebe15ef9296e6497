// Finds the name of a queue from a path.

import { withoutLineBreaks } from '../../../broker/names.ts';
import type { Context } from '../api/context.ts';

/** The queue need not exist. Throws if there is no such vhost. */
export function queueName(context: Context, vhost: string, path: string): string {
  const { metadata } = context.admin;
  // Line breaks are removed from declared names.
  return metadata.queue(context.admin.vhost(vhost), path) === undefined ? withoutLineBreaks(path) : path;
}
