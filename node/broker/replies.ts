// Direct reply-to: a client consumes from a name that stands for a queue of its channel, and sends that name as reply-to. The receiver of the request
// sees the queue's real name and answers through the default exchange of any node.
//
// The queue is an ordinary exclusive one in this node's memory, deleted with its only consumer. So replies are routed, held and delivered like other
// messages, and a reply without a consumer is unroutable.

import { ResultCode } from '../../cluster/index.ts';
import { BrokerError } from '../base/errors.ts';
import { directReplyTo, directReplyToPrefix } from '../message/properties.ts';
import type { QueueState, Reply } from './api.ts';
import type { SessionContext } from './context.ts';
import { mayBeApplied, metadataUnavailable } from './unavailable.ts';

export const isReplyName = (name: string): boolean => name === directReplyTo || name.startsWith(directReplyToPrefix);

/** Replies with the queue's name. */
export function declareReplyQueue(session: SessionContext, reply: Reply<string>): void {
  const { cluster, random } = session.broker;
  const name = directReplyToPrefix + random.bytes(16).toString('base64url');
  session.ownsQueues = true;
  const declaration = { durable: false, autoDelete: true, exclusive: session.id, arguments: {}, near: [] };
  const home = { node: cluster.node, incarnation: cluster.incarnation };
  cluster.changeMetadata({ kind: 'declareQueue', vhost: session.vhost, name, home, ...declaration }, (result) => {
    if (result?.code === ResultCode.ok) reply({ ok: true, value: name });
    else reply({ ok: false, error: metadataUnavailable(mayBeApplied) });
  });
}

/** Deletes a reply queue that has got no consumer. */
export function deleteReplyQueue({ broker: { cluster }, vhost }: SessionContext, name: string): void {
  const queue = cluster.metadata.queue(vhost, name);
  if (queue !== undefined) cluster.changeMetadata({ kind: 'deleteQueue', uid: queue.uid }, () => {});
}

/** Declaring such a name, passively or not, checks whether the client still waits for replies. */
export function checkReplyName({ broker, vhost }: SessionContext, name: string, reply: Reply<QueueState>): void {
  if (name === directReplyTo || broker.cluster.metadata.queue(vhost, name) !== undefined)
    reply({ ok: true, value: { name, messages: 0, consumers: 1 } });
  else reply({ ok: false, error: new BrokerError('not-found', `no queue '${name}' in vhost '${vhost}'`) });
}
