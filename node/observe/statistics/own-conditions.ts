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
      `${count(times, 'error')} in ${part}, most recently at ${new Date(lastAt).toISOString()} (${lastKind})`,
  );
  return [
    {
      severity: 'warning',
      kind: 'internal-errors',
      object: { kind: 'node', name },
      text: `Internal errors on ${name} have aborted requests, closed connections or paused background work`,
      cause: causes.join('; '),
      hint: `search the log of ${name} for "internal error". Report the log entry as a bug, unless it points to a system problem such as too many open files`,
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
      text: `Node ${name} cannot load the changed files configured in ${settings.join(', ')}, and is still using the previous contents`,
      cause: 'a file is invalid or cannot be read',
      hint: `check the log of ${name} for the error. The node loads the files automatically once you have corrected them`,
    },
  ];
}
