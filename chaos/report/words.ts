// The wording of reports: numbers with units, outcomes and violations, and escaped text for HTML and XML. Pure.

import type { Violation } from '../../test/history.ts';
import type {
  Ability,
  ChaosReport,
  MachinesPart,
  Outcome,
  PushCounts,
  RemoteCounts,
  ScenarioReport,
  SnsCounts,
} from '../types.ts';

const dangerous: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
};

/** Escapes text and quoted attributes for HTML and XML. Replaces characters that XML does not allow. */
export function escaped(text: string): string {
  return text
    .replace(/[^\t\n\r\x20-\uD7FF\uE000-\uFFFD\u{10000}-\u{10FFFF}]/gu, '\uFFFD')
    .replace(/[&<>"']/g, (character) => dangerous[character]!);
}

const grouped = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });

export function count(value: number): string {
  return grouped.format(value);
}

/** `1 fault`, `2 faults`. */
export function counted(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
}

/** `0.42 ms`, `184 ms`, `1.84 s`, `12.3 s`, `4 min 5 s`. */
export function duration(milliseconds: number): string {
  if (milliseconds < 1) return `${milliseconds === 0 ? '0' : milliseconds.toFixed(2)} ms`;
  if (milliseconds < 10) return `${milliseconds.toFixed(1)} ms`;
  if (milliseconds < 999.5) return `${Math.round(milliseconds)} ms`;
  const seconds = milliseconds / 1000;
  if (seconds < 9.995) return `${seconds.toFixed(2).replace(/\.?0+$/, '')} s`;
  if (seconds < 59.95) return `${seconds.toFixed(1).replace(/\.0$/, '')} s`;
  const whole = Math.round(seconds);
  return `${Math.floor(whole / 60)} min${whole % 60 === 0 ? '' : ` ${whole % 60} s`}`;
}

/** Shorter times are not mentioned. */
const waitMillisecondsMin = 10;

/** Describes the machine's part of a stall; '' if it is tiny or unknown. */
export function machinesPartOf(part: MachinesPart): string {
  const {
    processorWaitMilliseconds: wait,
    stolenMilliseconds: stolen,
    pauseMilliseconds: pause,
    syncMilliseconds: sync,
  } = part;
  const isNotable = (time: number | null): time is number => time !== null && time >= waitMillisecondsMin;
  const delays = [
    ...(isNotable(wait) ? [`a node or client waited ${duration(wait)} for a CPU`] : []),
    ...(isNotable(stolen) ? [`CPU steal time was ${duration(stolen)}`] : []),
    ...(isNotable(pause) ? [`the whole machine froze for ${duration(pause)}`] : []),
    ...(isNotable(sync) ? [`a separate 512-byte test write waited ${duration(sync)} for the disk`] : []),
  ];
  return delays.length === 0 ? '' : `during that stall ${delays.join(' and ')}`;
}

export const pushWords = ({ confirmed, taken, dead, repeats }: PushCounts): string =>
  `${count(confirmed)} confirmed to the publisher, ${count(taken)} delivered, ${counted(dead, 'dead letter')}, ${counted(repeats, 'duplicate')}`;

export const snsWords = ({ answered, unanswered, unansweredStored, copies, address }: SnsCounts): string =>
  `${count(answered)} publishes confirmed, ${count(unanswered)} unconfirmed (${count(unansweredStored)} of those stored anyway); ` +
  `subscribed queues: ${counted(copies, 'message')}; ` +
  `HTTP subscriber: ${counted(address.taken, 'distinct message')}, ${counted(address.repeats, 'duplicate')}, ${counted(address.dead, 'dead letter')}`;

/** Each text completes the sentence "The target allows the test to …". */
export const abilityWords: Readonly<Record<Ability, string>> = {
  processes: 'kill or restart nodes',
  pause: 'pause nodes',
  links: 'inject network faults between nodes',
  clientLinks: 'inject network faults between clients and nodes',
  disk: 'inject disk faults',
  clock: "change a node's clock",
  membership: 'add or remove nodes',
  zones: 'place nodes in zones',
};

export const outcomeWords: Readonly<Record<Outcome, string>> = {
  pass: 'passed',
  violation: 'violation',
  inconclusive: 'inconclusive',
  skipped: 'skipped',
};

/** The names that readers see. The field `kind` in report.json and the attribute `type` in junit.xml contain the keys. */
export const violationLabels: Readonly<Record<Violation['kind'], string>> = {
  lost: 'lost message',
  phantom: 'unexpected message',
  corrupt: 'corrupt message',
  duplicate: 'duplicate message',
  uncommitted: 'transaction isolation violation',
  torn: 'atomicity violation',
  flag: 'missing redelivered flag',
  'two holders': 'message held by two consumers',
  back: 'unexpected redelivery',
  early: 'early delivery',
  order: 'message out of order',
  unroutable: 'message wrongly returned',
  unreturned: 'message not returned',
  'late return': 'message returned too late',
  existence: 'missing or unexpected queue',
  hidden: 'queue wrongly reported as empty',
  purge: 'wrong purge count',
  overcounted: "broker's delivery count too high",
  unanswered: 'missing response',
  leftover: 'queue not empty after draining',
  divergent: 'inconsistent reads',
  nonsense: 'unexpected broker response',
};

export const violationLine = ({ kind, subject, text }: Violation): string =>
  `${violationLabels[kind]}: ${subject} ${text}`;

/** What each kind of violation means for the broker's users. */
export const violationWords: Readonly<Record<Violation['kind'], string>> = {
  lost: 'A message was confirmed to its publisher but never delivered.',
  phantom: 'A consumer received a message that no client had sent, or that was not in the queue.',
  corrupt: 'A delivered message had a different body than the published message.',
  duplicate:
    'A message was delivered more times than it was published, and the extra deliveries were not flagged as redelivered.',
  uncommitted: 'A message was delivered although its transaction was rolled back, rejected or never committed.',
  torn: 'A transaction was only partially applied.',
  flag: 'A message was delivered again without the redelivered flag.',
  'two holders': 'A message was delivered to a consumer while it was still unacknowledged at another consumer.',
  back: 'A message was delivered after it had been settled, purged or deleted.',
  early: 'A message was delivered before its scheduled delivery time.',
  order: 'Messages left their queue in a different order than they entered it.',
  unroutable:
    'A message was returned as unroutable by mistake: either its destination queue existed, or a consumer received it.',
  unreturned: 'A mandatory message matched no queue, but was confirmed without being returned.',
  'late return': 'A message was returned after it had been confirmed.',
  existence: 'The broker reported an existing queue as missing, or a missing queue as existing.',
  hidden: 'The broker reported a queue as empty while a message was in it.',
  purge: 'A purge removed more messages than it reported.',
  overcounted: 'The broker counted more failed deliveries than the consumers could have caused.',
  unanswered: 'A request got no response although its connection stayed open.',
  leftover: 'The broker still counted messages in a queue after every message had been consumed.',
  divergent: 'Two nodes reported different message counts for a queue, or different records at one stream offset.',
  nonsense: 'The broker violated the protocol or returned an unexpected error.',
};

/** The first sentence of a report. */
export function headline({ outcome, scenarios }: ChaosReport): string {
  if (outcome === 'pass') return 'Passed: no confirmed message was lost';
  if (outcome === 'violation') {
    const broken = scenarios.reduce((sum, { violations }) => sum + violations, 0);
    return `Failed: ${counted(broken, 'violation')} of the broker's guarantees`;
  }
  if (outcome === 'inconclusive') return 'Inconclusive: some scenarios could not be checked';
  return 'No scenario was run';
}

export interface Sums {
  readonly confirmed: number;
  readonly delivered: number;
  readonly redelivered: number;
  readonly faults: number;
  readonly seconds: number;
  readonly violations: number;
  readonly longestStallMilliseconds: number;
  /** Names the messages that were confirmed and never delivered. A scenario with very many violations lists only the first. */
  readonly lost: string;
  /** Confirmed messages beyond the received ones, in scenarios that ended before their queues were emptied. */
  readonly unchecked: number;
  /** Number of conclusive scenarios that met their goal. */
  readonly goalsMet: number;
  /** Number of conclusive scenarios with a goal. */
  readonly goals: number;
}

export function sumsOf(scenarios: readonly ScenarioReport[]): Sums {
  const sum = (of: (scenario: ScenarioReport) => number) => scenarios.reduce((total, one) => total + of(one), 0);
  const promised = scenarios.filter(
    ({ stallMillisecondsMax, outcome }) =>
      stallMillisecondsMax !== null && (outcome === 'pass' || outcome === 'violation'),
  );
  const isListedWhole = scenarios.every(({ faults, violations }) => faults.length >= violations);
  const lost = sum(({ faults }) => faults.filter(({ kind }) => kind === 'lost').length);
  return {
    confirmed: sum(({ counts }) => counts?.confirmed ?? 0),
    delivered: sum(({ counts }) => counts?.delivered ?? 0),
    redelivered: sum(({ counts }) => counts?.redelivered ?? 0),
    faults: sum(({ spans }) => spans.length),
    seconds: sum(({ seconds }) => seconds),
    violations: sum(({ violations }) => violations),
    longestStallMilliseconds: Math.max(0, ...scenarios.map(({ longestStallMilliseconds }) => longestStallMilliseconds)),
    lost: isListedWhole ? count(lost) : `${count(lost)} or more`,
    unchecked: sum(({ outcome, counts }) =>
      outcome === 'inconclusive' && counts !== null ? Math.max(0, counts.confirmed - counts.delivered) : 0,
    ),
    goalsMet: promised.filter(meetsGoal).length,
    goals: promised.length,
  };
}

/** True if no stall was longer than the scenario's goal, or if there is no goal. */
export function meetsGoal({ stallMillisecondsMax, longestStallMilliseconds }: ScenarioReport): boolean {
  return stallMillisecondsMax === null || longestStallMilliseconds <= stallMillisecondsMax;
}

/** Formats `kill` of `1, 2` as `kill n1 n2`, unless the name already contains the nodes. */
export function faultLabel(name: string, nodes: readonly number[]): string {
  const names = nodes.map((node) => `n${node}`);
  const hasNodes = nodes.every((node) => new RegExp(`(?<!\\d)${node}(?!\\d)`).test(name));
  return hasNodes ? name : `${name} ${names.join(' ')}`;
}

export const remoteWords = ({ arrived, repeats, kills }: RemoteCounts): string =>
  `${count(arrived)} arrived, ${counted(repeats, 'duplicate')}, ${counted(kills, 'kill')}`;
