// Turns ordered groups on for a queue that a JMS or STOMP client sends a grouped message to. ActiveMQ has groups on every queue, and in Warren another
// client, such as a STOMP worker, may have created the queue first. Stateless.
//
// Redis commands cannot use a queue with groups. The first of the two uses keeps the queue, and the other one gets an error.

import { BrokerError } from '../../base/errors.ts';
import type { Reply } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { isSessionQueue } from '../mqtt-imports.ts';
import { unavailable } from './topology.ts';

/** Returns the step that turns groups on, or null if the queue stays as it is. A queue with arguments behaves as its declaration says. */
export function groupsPreparation(session: SessionContext, name: string): ((reply: Reply<void>) => void) | null {
  const { cluster } = session.broker;
  const queue = cluster.metadata.queue(session.vhost, name);
  const own = queue && cluster.metadata.ownArguments(queue.uid);
  if (queue === undefined || own === undefined) return null;
  const isPlain = Object.entries(own).every(([key, value]) => key === 'x-queue-type' && value === 'classic');
  // Without that permission the publish itself is rejected.
  if (!isPlain || isSessionQueue(name) || !session.rights.has('write', 'exchange', '')) return null;
  const { shard, uid } = queue;
  return (reply) => {
    const answer = (result: unknown) =>
      reply(result === null ? { ok: false, error: unavailable(queue) } : { ok: true, value: undefined });
    const configure = () =>
      cluster.changeMetadata(
        { kind: 'configureQueue', uid, arguments: { ...own, 'x-message-groups': true } },
        (result) => (result === null ? answer(null) : cluster.pipe(shard).whenUpToDate(session, answer)),
      );
    cluster.latestQueueStatus(session, shard, uid, (status) => {
      if (status === undefined) return answer(null);
      if (status.isList !== true) return configure();
      const text = `queue '${name}' in vhost '${session.vhost}' is in use as a Redis list, which has no message groups: send the message without JMSXGroupID, or to another queue`;
      reply({ ok: false, error: new BrokerError('precondition-failed', text) });
    });
  };
}
