// What a process has failed to do, and has survived: internal errors, and changed files that it cannot use. PURE.

import type { InternalErrors } from '../../base/bulkhead.ts';
import type { Condition } from './conditions.ts';
import { count } from './findings.ts';

/** Returns one finding for the parts with an error after `since`, in milliseconds since 1970. `name`: of the process. */
export function errorConditions(name: string, errors: ReadonlyMap<string, InternalErrors>, since: number): Condition[] {
  const recent = [...errors].filter(([, { lastAt }]) => lastAt > since);
  if (recent.length === 0) return [];
  const causes = recent.map(
    ([part, { count: times, lastAt, lastKind }]) =>
      `${count(times, 'error')} in ${part}, the last one at ${new Date(lastAt).toISOString()} (${lastKind})`,
  );
  return [
    {
      severity: 'warning',
      kind: 'internal-errors',
      object: { kind: 'node', name },
      text: `Internal errors on ${name} have ended requests or connections, or paused background work`,
      cause: causes.join('; '),
      hint: `search the log of ${name} for "internal error". Unless the machine is the cause, as with too many open files, report the entry as a bug`,
    },
  ];
}

/** `settings`: those whose files have changed and were refused. */
export function fileConditions(name: string, settings: readonly string[]): Condition[] {
  if (settings.length === 0) return [];
  return [
    {
      severity: 'warning',
      kind: 'files-refused',
      object: { kind: 'node', name },
      text: `${name} cannot use the changed files of ${settings.join(', ')}, and keeps what it had`,
      cause: 'a file is invalid, or cannot be read',
      hint: `the log of ${name} names the problem; the node takes the files once they are right`,
    },
  ];
}
