// Formats the list of a cluster's problems, for several commands. Pure.

import { printable } from '../../base/text.ts';
import type { Finding } from '../../http-answers/index.ts';
import { durationText } from '../format.ts';

export function findingLines(findings: readonly Finding[], now = Date.now()): string[] {
  if (findings.length === 0) return ['no problems found'];
  return findings.flatMap(({ severity, since, text, cause, hint }) =>
    [
      `${severity}: ${text} (first seen ${durationText((now - since) / 1000)} ago)`,
      `  cause: ${cause}`,
      `  what to do: ${hint}`,
    ].map(printable),
  );
}
