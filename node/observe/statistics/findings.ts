// What is wrong, since when, why, and what to do about it: one list for people, the web UI, health checks and alerts.
//
//   every node: its own conditions, and the growing queues of its shards ──► the node that is asked: one list, the worst first
//
// Conditions of nodes and shards are in `conditions.ts`, those of streams in `stream-findings.ts`, those of queues here. Pure.

import type { QueueRecord } from '../../../cluster/index.ts';
import { queueCounts } from '../../broker/tallies.ts';
import type { Counted, Depth, Finding, Severity } from './counts.ts';

export interface FindingLimits {
  /** How long a queue must grow, or stand still, to be a finding. */
  readonly queueMilliseconds: number;
  /** Queues with fewer ready messages are ignored. */
  readonly queueMessages: number;
}

/** `1 node`, `2 nodes`. */
export const count = (number: number, thing: string): string => `${number} ${thing}${number === 1 ? '' : 's'}`;

/** Findings with the same key are about the same problem. */
export const keyOf = ({ kind, object }: Omit<Finding, 'since'>): string =>
  [kind, object.kind, object.vhost, object.name, object.node].join('\0');

/** True if this queue may be a finding. `findingOfQueue` decides, because that also needs the counts of its consumers. */
export function isSuspicious({ ready, consumers, ...depth }: Depth, now: number, limits: FindingLimits): boolean {
  if (ready < limits.queueMessages) return false;
  const since = depth.growsSince > 0 ? depth.growsSince : consumers > 0 ? depth.waitsSince : 0;
  return since > 0 && now - since >= limits.queueMilliseconds;
}

/** True if messages have left the queue and arrive nowhere. */
export const isStuck = ({ stuckSince = 0 }: Pick<Depth, 'stuckSince'>, now: number, limits: FindingLimits): boolean =>
  stuckSince > 0 && now - stuckSince >= limits.queueMilliseconds;

/** Returns the finding for a queue whose messages leave and do not arrive (`isStuck`). */
export const findingOfStuck = ({ vhost, name }: QueueRecord, { departing = 0, stuckSince = 0 }: Depth): Finding => ({
  severity: 'warning',
  kind: 'queue-with-stuck-dead-letters',
  object: { kind: 'queue', name, vhost },
  since: stuckSince,
  text: `${count(departing, 'dead-lettered or moved message')} from queue ${name} cannot be delivered to the target queue`,
  cause: 'the target queue is full, does not exist, or is not bound yet. Warren keeps the messages and retries',
  hint: `free up space in the target queue, or declare and bind it. To discard the messages, purge queue ${name}`,
});

/** Returns the problem of a queue; null: its consumers make progress. `clients`: counts of its clients on all nodes. */
export function findingOfQueue({ vhost, name }: QueueRecord, depth: Depth, clients: Counted): Finding | null {
  const { ready, unacknowledged, consumers, growsSince, waitsSince, growth = depth.readyRate } = depth;
  const rateOf = (count: (typeof queueCounts)[number]) => clients.rates[queueCounts.indexOf(count)]!;
  const acknowledged = rateOf('ack') + rateOf('deliver_no_ack') + rateOf('get_no_ack');
  const object = { kind: 'queue', name, vhost } as const;
  const isGrowing = growsSince > 0;
  if (!isGrowing && acknowledged > 0) return null;
  const grows = `Queue ${name} is growing by ${count(Math.max(1, Math.round(growth)), 'message')} per second`;
  const since = isGrowing ? growsSince : waitsSince;
  if (consumers === 0)
    return {
      severity: 'warning',
      kind: 'queue-without-consumers',
      object,
      since,
      text: `${grows}: it has no consumers`,
      cause: `the queue has ${count(ready, 'ready message')}, and no client is consuming from it`,
      hint: 'start a consumer. If the messages are not needed, delete the binding that routes them to this queue',
    };
  if (depth.hasOnlySelecting && (acknowledged > 0 || unacknowledged === 0))
    return {
      severity: 'warning',
      kind: 'queue-with-unselected-messages',
      object,
      since,
      text: `${isGrowing ? grows : `Queue ${name} has a backlog of ${count(ready, 'message')}`}: all its consumers have selectors`,
      cause: `messages that match no selector remain in the queue. The consumers process only matching messages, currently ${count(rounded(acknowledged), 'message')} per second`,
      hint: 'compare the selectors with the waiting messages. Start a consumer for the unmatched messages, or set message-ttl on the queue',
    };
  if (acknowledged === 0)
    return {
      severity: 'warning',
      kind: 'queue-prefetch-used-up',
      object,
      since,
      text: `Queue ${name} is stalled: its consumers are not acknowledging messages`,
      cause: `the prefetch limit is reached, with ${count(unacknowledged, 'unacked message')} held by ${count(consumers, 'consumer')}. The queue has ${count(ready, 'ready message')}`,
      hint: 'find out why the consumers are stuck. Closing their connections requeues the unacked messages',
    };
  return {
    severity: 'warning',
    kind: 'queue-with-slow-consumers',
    object,
    since,
    text: `${grows}: its consumers are too slow`,
    cause: `the queue receives ${count(rounded(rateOf('publish')), 'message')} per second, and its ${count(consumers, 'consumer')} can process only ${rounded(acknowledged)} per second`,
    hint: `run about ${consumersNeeded(rateOf('publish'), acknowledged, consumers)} consumers in total, or make the consumers faster`,
  };
}

export const rounded = (rate: number): number => (rate < 10 ? Math.round(rate * 10) / 10 : Math.round(rate));

const consumersNeeded = (published: number, taken: number, consumers: number): number =>
  Math.max(consumers + 1, Math.ceil((published / taken) * consumers));

const severities: readonly Severity[] = ['critical', 'warning'];

/** A dead node often causes the other findings of its severity. */
const rankOf = ({ severity, kind }: Finding): number =>
  2 * severities.indexOf(severity) + (kind === 'node-down' ? 0 : 1);

/** Merges the findings of several nodes. Of equal findings the earliest stays. The most severe come first, and among them dead nodes, then the oldest. */
export function mergeFindings(findings: readonly Finding[]): Finding[] {
  const merged = new Map<string, Finding>();
  for (const finding of findings) {
    const known = merged.get(keyOf(finding));
    if (known === undefined || finding.since < known.since) merged.set(keyOf(finding), finding);
  }
  return [...merged.values()].sort((a, b) => rankOf(a) - rankOf(b) || a.since - b.since);
}
