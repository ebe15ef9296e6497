// Stores messages that `warren migrate` brings from another broker, unchanged. Each request is one transaction: its batch is stored in order, and as a whole
// or not at all.
//
// State owned: the number of bytes that bodies of running requests take.

import type { SharedClients } from '../../broker/shared-clients.ts';
import { alarmed } from '../../broker/unavailable.ts';
import { BrokerError } from '../../errors.ts';
import { hasMoreBesideBodies, readMoved } from '../../message/moved.ts';
import { BodyMemory } from '../management/body.ts';
import type { Context } from '../management/context.ts';
import { ok, type Route, route } from '../management/routes.ts';
import { badRequest, shortText } from '../management/values.ts';
import type { PublishLimits } from './publish-routes.ts';

export function restoreRoutes(context: Context, clients: SharedClients, limits: PublishLimits): Route[] {
  const { messageBytesMax, restoredPropertiesBytesMax } = limits;
  const bytesMax = messageBytesMax + restoredPropertiesBytesMax;
  const memory = new BodyMemory(bytesMax);
  return [
    route(
      'POST',
      'queues/:vhost/:queue/restore',
      'stores messages of another broker as they were there, in order and all or none; `batch` names them, so that a repeated request stores nothing twice. For [`warren migrate`](rabbitmq.md)',
      async ({ principal, query, bytes }, { vhost, queue }) => {
        const batch = shortText(query.get('batch') ?? '', 'batch');
        if (batch === '') throw badRequest('batch is missing: a name for these messages');
        const { name, uid } = context.queue(vhost, queue);
        const { alarm } = context.cluster;
        if (alarm !== null) throw alarmed(alarm);
        const body = await bytes(memory, bytesMax);
        try {
          checkProperties(body, restoredPropertiesBytesMax);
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
            .use({ ...principal, uid: null, isImporting: true }, vhost, name, (client) =>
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

/** Throws if the parts of a batch other than bodies exceed `bytesMax`. They cost far more work than bodies, and each message has some. */
function checkProperties(batch: Buffer, bytesMax: number): void {
  if (hasMoreBesideBodies(batch, bytesMax))
    throw new BrokerError(
      'content-too-large',
      `the messages have more than ${bytesMax} bytes beside their bodies (http.restore.properties.bytes.max): send smaller batches`,
    );
}

/** Changes the error for a full queue to one that says to try again later. */
function later(error: unknown): never {
  if (error instanceof BrokerError && error.code === 'precondition-failed')
    throw new BrokerError('too-many-requests', error.detail);
  throw error;
}
