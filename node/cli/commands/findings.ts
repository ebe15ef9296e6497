// Formats the list of a cluster's problems, for several commands. Pure.

import { printable } from '../../base/text.ts';
import { durationText } from '../format.ts';

/** A row of GET /api/findings. */
export interface Finding {
  readonly severity: 'critical' | 'warning';
  readonly kind: string;
  /** Milliseconds since 1970. */
  readonly since: number;
  readonly text: string;
  readonly cause: string;
  readonly hint: string;
}

export function findingLines(findings: readonly Finding[], now = Date.now()): string[] {
  if (findings.length === 0) return ['nothing is wrong'];
  return findings.flatMap(({ severity, since, text, cause, hint }) =>
    [
      `${severity}: ${text} (for ${durationText((now - since) / 1000)})`,
      `  why: ${cause}`,
      `  what to do: ${hint}`,
    ].map(printable),
  );
}
