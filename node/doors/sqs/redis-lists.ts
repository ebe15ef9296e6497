// A queue that a Redis push has created is deleted when it is idle. Once SQS or SNS relies on that queue, it must stay. Stateless.

import type { Author } from '../../access/changes.ts';
import { isPassing } from '../../broker/topology/list-queues.ts';
import { deadLetterArnIn, type QueueName, queueInArn } from '../../broker/topology/redrive-policy.ts';
import type { SqsContext } from './context.ts';

type Context = Pick<SqsContext, 'admin'>;

/** Declares the queue again if it is such a list, which makes it permanent. */
export async function keepList({ admin }: Context, by: Author, { vhost, name }: QueueName): Promise<void> {
  const queue = admin.metadata.queue(vhost, name);
  if (queue === undefined || !isPassing(admin.metadata, queue)) return;
  await admin.as(by, vhost, (client) =>
    client.ask((channel, reply) => channel.declareQueue({ ...queue, exclusive: false }, reply)),
  );
}

/** Keeps the target of the `RedrivePolicy` among these attributes. The caller has checked the write permission for that queue, which is enough. */
export async function keepDeadLetterList(context: Context, by: Author, attributes: object): Promise<void> {
  const target = queueInArn(context.admin.metadata, deadLetterArnIn({ attributes }) ?? '');
  if (target !== null) await keepList(context, { ...by, principal: { ...by.principal, uid: null } }, target);
}
