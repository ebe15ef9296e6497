// Findings for messages that wait for a client which does not come: in a queue or MQTT session that expires soon, or in a large offline session. Pure.

import type { ExpiringQueue, QueueRecord } from '../../../cluster/index.ts';
import { clientIdOf } from '../../broker/mqtt-names.ts';
import type { Depth, Finding } from './counts.ts';
import { count } from './findings.ts';

const hour = 3_600_000;
/** Each process reports this many queues, those that expire first. */
const listedMax = 10;

/** A queue is listed in the last quarter of its time, for a week at most. Below one hour nobody could react. */
const warningOf = ({ expiresMilliseconds }: ExpiringQueue): number =>
  expiresMilliseconds < hour ? Number.NEGATIVE_INFINITY : Math.min(expiresMilliseconds / 4, 7 * 24 * hour);

export function findingsOfExpiring(
  groups: readonly Iterable<ExpiringQueue>[],
  now: number,
  queueOf: (uid: number) => QueueRecord | undefined,
): Finding[] {
  const soon: ExpiringQueue[] = [];
  for (const group of groups) for (const queue of group) if (queue.dueAt - now <= warningOf(queue)) soon.push(queue);
  const first = soon.sort((a, b) => a.dueAt - b.dueAt).slice(0, listedMax);
  return first.flatMap((expiring) => {
    const queue = queueOf(expiring.uid);
    return queue === undefined ? [] : findingOfExpiring(queue, expiring);
  });
}

function findingOfExpiring({ vhost, name }: QueueRecord, expiring: ExpiringQueue): Finding {
  const clientId = clientIdOf(name);
  const what = clientId === null ? `Queue "${name}"` : `MQTT session "${clientId}"`;
  return {
    severity: 'warning',
    kind: 'queue-expires-with-messages',
    object: { kind: 'queue', name, vhost },
    since: expiring.dueAt - warningOf(expiring),
    text: `${what} expires soon and will be deleted with ${count(expiring.messages, 'message')}`,
    cause: `no client is using the ${clientId === null ? 'queue' : 'session'}, so it expires at ${new Date(expiring.dueAt).toISOString()}`,
    hint: 'reconnect the client, or move the messages to another queue',
  };
}

/** Returns null unless the queue is a persistent MQTT session without a client, in which at least `messagesMin` messages wait. */
export function findingOfLargeSession(
  { vhost, name }: QueueRecord,
  { ready, consumers, waitsSince }: Depth,
  messagesMin: number,
): Finding | null {
  const clientId = clientIdOf(name);
  if (clientId === null || consumers > 0 || ready < messagesMin) return null;
  return {
    severity: 'warning',
    kind: 'mqtt-session-large',
    object: { kind: 'queue', name, vhost },
    since: waitsSince,
    text: `Offline MQTT client ${clientId} has ${count(ready, 'queued message')}`,
    cause: 'a persistent session accumulates messages until the client reconnects or the session expires',
    hint: 'reconnect the client, or delete the session. To limit all sessions, set max-length or message-ttl in a policy with the pattern ^mqtt-subscription-',
  };
}
