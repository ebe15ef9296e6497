// Turns ordered groups on for a queue that a JMS or STOMP client sends a grouped message to. ActiveMQ has groups on every queue, and in Warren another
// client, such as a STOMP worker, may have created the queue first. Stateless.

import type { Reply } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { isSessionQueue } from '../mqtt-imports.ts';
import { metadataUnavailable } from '../unavailable.ts';

/** Returns the step that turns groups on, or null if the queue stays as it is. A queue with arguments behaves as its declaration says. */
export function groupsPreparation(session: SessionContext, name: string): ((reply: Reply<void>) => void) | null {
  const { cluster } = session.broker;
  const queue = cluster.metadata.queue(session.vhost, name);
  const own = queue && cluster.metadata.ownArguments(queue.uid);
  if (queue === undefined || own === undefined) return null;
  const isPlain = Object.entries(own).every(([key, value]) => key === 'x-queue-type' && value === 'classic');
  if (!isPlain || isSessionQueue(name) || !session.rights.has('configure', 'queue', name)) return null;
  return (reply) => {
    const answer = (result: unknown) =>
      reply(result === null ? { ok: false, error: metadataUnavailable() } : { ok: true, value: undefined });
    const table = { ...own, 'x-message-groups': true };
    cluster.changeMetadata({ kind: 'configureQueue', uid: queue.uid, arguments: table }, (result) =>
      result === null ? answer(null) : cluster.pipe(queue.shard).whenUpToDate(session, answer),
    );
  };
}
