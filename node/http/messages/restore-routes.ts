// Stores messages that `warren migrate` brings from another broker, unchanged. Each request is one transaction: its batch is stored in order, and as a whole
// or not at all.
//
// State owned: the number of bytes that bodies of running requests take.

import type { SharedClients } from '../../broker/shared-clients.ts';
import { alarmed } from '../../broker/unavailable.ts';
import { BrokerError } from '../../errors.ts';
import { readMoved } from '../../message/moved.ts';
import { BodyMemory } from '../management/body.ts';
import type { Context } from '../management/context.ts';
import { ok, type Route, route } from '../management/routes.ts';
import { badRequest } from '../management/values.ts';

/** Bytes that a request may have besides one message of the largest size. */
const overheadBytes = 1024 * 1024;

/** `messageBytesMax`: largest body of a message. */
export function restoreRoutes(context: Context, clients: SharedClients, messageBytesMax: number): Route[] {
  const bytesMax = messageBytesMax + overheadBytes;
  const memory = new BodyMemory(bytesMax);
  return [
    route(
      'POST',
      'queues/:vhost/:queue/restore',
      'stores messages of another broker as they were there, in order and all or none; `batch` names them, so that a repeated request stores nothing twice. For [`warren migrate`](rabbitmq.md)',
      async ({ principal, query, bytes }, { vhost, queue }) => {
        const batch = query.get('batch') ?? '';
        if (batch === '') throw badRequest('batch is missing: a name for these messages');
        const { name, uid } = context.queue(vhost, queue);
        const { alarm } = context.cluster;
        if (alarm !== null) throw alarmed(alarm);
        const body = await bytes(memory, bytesMax);
        try {
          const messages = readMoved(body, batch);
          if (messages === null) throw badRequest('the body is no batch of messages');
          const publishes = messages.map(({ key, properties, body: content, traits }) => ({
            publication: { exchange: '', routingKey: name, key, mandatory: false, route: null },
            properties,
            body: [content],
            bodyBytes: content.length,
            traits,
          }));
          // The other broker checked permissions when the messages were published, so they are not checked again.
          await clients
            .use({ ...principal, uid: null }, vhost, name, (client) =>
              client.ask<void>((channel, reply) => channel.commit(publishes, [], reply)),
            )
            .catch(later);
          // A commit drops messages that have no queue, and the caller would then delete their only copies.
          if (context.queue(vhost, name).uid !== uid)
            throw new BrokerError('not-found', `queue '${name}' in vhost '${vhost}' was deleted meanwhile`);
          return ok({ stored: messages.length });
        } finally {
          memory.free(body.length);
        }
      },
    ),
  ];
}

/** Changes the error for a full queue to one that says to try again later. */
function later(error: unknown): never {
  if (error instanceof BrokerError && error.code === 'precondition-failed')
    throw new BrokerError('too-many-requests', error.detail);
  throw error;
}
