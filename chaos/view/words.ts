// Lines that both views share: how a scenario ended.

import {
  count,
  counted,
  duration,
  machinesPartOf,
  meetsGoal,
  outcomeWords,
  pushWords,
  remoteWords,
  snsWords,
  sumsOf,
  violationLine,
} from '../report/words.ts';
import type { ScenarioReport } from '../types.ts';

const violationsShownMax = 5;

/** Returns one line for a finished scenario; `detailsOf` has the rest. */
export function resultOf(report: ScenarioReport): string {
  const { name, outcome, counts, spans, longestStallMilliseconds, stallMillisecondsMax } = report;
  if (counts === null) return `${name}: ${outcomeWords[outcome]}: ${report.reason}`;
  const notes = [
    ...(stallMillisecondsMax === null ? [] : [`goal ${duration(stallMillisecondsMax)}`]),
    ...(meetsGoal(report) ? [] : ['missed']),
    ...(machinesPartOf(report) === '' ? [] : [machinesPartOf(report)]),
  ];
  const { lost, unchecked } = sumsOf([report]);
  const parts = [
    `${count(counts.confirmed)} confirmed`,
    `${count(counts.delivered)} received`,
    ...(report.shovelled === undefined ? [] : [`${count(report.shovelled)} shovelled`]),
    `lost ${lost}`,
    ...(unchecked === 0 ? [] : [`${count(unchecked)} not checked`]),
    counted(spans.length, 'fault'),
    `longest stall ${duration(longestStallMilliseconds)}${notes.length === 0 ? '' : ` (${notes.join(', ')})`}`,
  ];
  const remote = report.remote === undefined ? '' : `; second broker: ${remoteWords(report.remote)}`;
  const sns = report.sns === undefined ? '' : `; SNS: ${snsWords(report.sns)}`;
  const pushes = report.pushes === undefined ? '' : `; pushes: ${pushWords(report.pushes)}`;
  return `${name}: ${outcomeWords[outcome]}: ${parts.join(', ')}${pushes}${remote}${sns}`;
}

/** Returns why the scenario did not pass, and the first violations. */
export function detailsOf({ outcome, reason, counts, faults, violations }: ScenarioReport): string[] {
  if (outcome === 'pass' || counts === null) return [];
  const shown = faults.slice(0, violationsShownMax);
  const lines = [reason, ...shown.map(violationLine)];
  if (violations > shown.length) lines.push(`and ${count(violations - shown.length)} more`);
  return lines.filter((line) => line !== '').map((line) => `    ${line}`);
}
