// Turns ordered groups on for a queue that a JMS or STOMP client sends a grouped message to. ActiveMQ has groups on every queue, and in Warren another
// client, such as a STOMP worker, may have created the queue first. Stateless.
//
// A queue that cannot have groups rejects the message. A queue is either a Redis list or has groups, so the client that comes second gets an error.

import { type Arguments, type QueueRecord, withoutHold } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Reply } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { isSessionQueue } from '../mqtt-imports.ts';
import { listArgument } from './list-queues.ts';
import { notesArgument } from './redrive-policy.ts';
import { unavailable } from './topology.ts';

/** False for a stream, an MQTT session and a queue with a single active consumer: none of them can split a group. */
const sharesMessages = ({ name, arguments: declared }: QueueRecord): boolean =>
  declared['x-queue-type'] !== 'stream' && declared['x-single-active-consumer'] !== true && !isSessionQueue(name);

const listConflict = 'is in use as a Redis list, which has no message groups: use another queue';

/** Returns why a queue with these arguments cannot have groups, and the alternative; null if it can. */
function conflictOf(table: Arguments): string | null {
  if (Number(table['x-max-priority']) > 0)
    return "has 'x-max-priority', which cannot be combined with message groups: to get both, use a queue with 'x-queue-type: jms' and without 'x-max-priority'";
  if (notesArgument in table) return 'is a standard SQS queue, which has no message groups: use a FIFO queue';
  return table[listArgument] === true ? listConflict : null;
}

/** Returns the step that turns groups on or rejects the message, or null if the queue needs no change. */
export function groupsPreparation(session: SessionContext, name: string): ((reply: Reply<void>) => void) | null {
  const { cluster } = session.broker;
  const queue = cluster.metadata.queue(session.vhost, name);
  const own = queue && cluster.metadata.ownArguments(queue.uid);
  if (queue === undefined || own === undefined || 'x-message-groups' in own || !sharesMessages(queue)) return null;
  const conflict = conflictOf(own);
  if (own['x-queue-type'] === 'jms' && conflict === null) return null;
  // Without that permission the publish itself is rejected.
  if (!session.rights.has('write', 'exchange', '')) return null;
  const { shard, uid } = queue;
  return (reply) => {
    const reject = (reason: string) => {
      const text = `queue '${name}' in vhost '${session.vhost}' ${reason}, or send the message without JMSXGroupID`;
      reply({ ok: false, error: new BrokerError('precondition-failed', text) });
    };
    if (conflict !== null) return reject(conflict);
    const answer = (result: unknown) =>
      reply(result === null ? { ok: false, error: unavailable(queue) } : { ok: true, value: undefined });
    const configure = () =>
      cluster.changeMetadata(
        { kind: 'configureQueue', uid, arguments: { ...withoutHold(queue, own), 'x-message-groups': true } },
        (result) => (result === null ? answer(null) : cluster.pipe(shard).whenUpToDate(session, answer)),
      );
    cluster.latestQueueStatus(session, shard, uid, (status) => {
      if (status === undefined) answer(null);
      else if (status.isList) reject(listConflict);
      else configure();
    });
  };
}
