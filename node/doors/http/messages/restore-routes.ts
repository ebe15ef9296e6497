// Stores messages that `warren migrate` brings from another broker, unchanged. Each request is one transaction: its batch is stored in order, and as a whole
// or not at all. But a large batch, or one for a queue that is not durable, is offered message by message, and a full queue can refuse any of them.
//
// State owned: the number of bytes that bodies of running requests take.

import type { QueueRecord } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import type { PublishRequest } from '../../../broker/api.ts';
import { isSessionQueue, sparkplugKeyOf } from '../../../broker/mqtt-imports.ts';
import type { SharedClients } from '../../../broker/shared-clients.ts';
import { alarmed, shardUnavailable } from '../../../broker/unavailable.ts';
import { Restored } from '../../../http-answers/index.ts';
import { hasMoreBesideBodies, readMoved } from '../../../message/moved.ts';
import { encodeShortString } from '../../../message/table.ts';
import { BodyMemory } from '../../http-kit/body.ts';
import * as f from '../../http-kit/fields.ts';
import { ok, type Route, route } from '../../http-kit/routes.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from '../api/context.ts';
import type { PublishLimits } from './publish-routes.ts';

export function restoreRoutes(context: Context, clients: SharedClients, limits: PublishLimits): Route[] {
  const { messageBytesMax, restoredPropertiesBytesMax } = limits;
  const bytesMax = messageBytesMax + restoredPropertiesBytesMax;
  const memory = new BodyMemory(bytesMax);
  return [
    route(
      'POST',
      'queues/:vhost/:queue/restore',
      {
        about:
          'Stores messages from another broker, unchanged and in order. Used by [`warren migrate`](../protocols/migrate-rabbitmq.md).',
        query: {
          batch: f.about(f.shortText, 'A name for this batch. Use the same name in a retry, to avoid duplicates.'),
          series: f.optional(
            f.about(
              f.shortText,
              'A name shared by several restore requests, so that Warren detects duplicates across them. A message is a duplicate if its series and sequence number match a stored message. In each request, set `first` to continue the numbering of the previous request.',
            ),
          ),
          first: f.optional(f.about(f.digits(15), 'The sequence number of the first message.'), 0),
          whole: f.about(
            f.queryFlag,
            'If true, Warren first checks whether a queue limit could reject part of the batch. If so, the request fails with 413 and stores nothing.',
          ),
        },
        content: { 'application/octet-stream': null },
        answers: { 200: Restored },
      },
      async ({ principal, query, bytes }, { vhost, queue }) => {
        const { batch, series = batch, first } = query;
        if (batch === '') throw badRequest('batch is missing: specify a name for this batch of messages');
        const record = context.queue(vhost, queue);
        const { name, uid } = record;
        const { alarm } = context.admin;
        if (alarm !== null) throw alarmed(alarm);
        const body = await bytes(memory, bytesMax);
        try {
          checkProperties(body, restoredPropertiesBytesMax);
          const messages = readMoved(body, series, first);
          if (messages === null) throw badRequest('the request body is not a valid batch of messages');
          const isSession = isSessionQueue(name);
          const publishes = messages.map(({ key, properties, body: content, traits }) => ({
            publication: {
              exchange: '',
              routingKey: name,
              key: isSession ? withSparkplugTopic(key) : key,
              mandatory: false,
              route: null,
            },
            properties,
            body: [content],
            bodyBytes: content.length,
            traits,
          }));
          if (query.whole) await checkWhole(context.admin, record, publishes);
          // The other broker checked permissions when the messages were published, so they are not checked again.
          await clients
            .use({ ...principal, uid: null, isImporting: true }, vhost, name, (client) =>
              client.ask<void>((channel, reply) => channel.commit(publishes, [], reply)),
            )
            .catch((error: unknown) => later(error, context.admin, record));
          // A commit drops messages that have no queue, and the caller would then delete their only copies.
          if (context.queue(vhost, name).uid !== uid)
            throw new BrokerError('not-found', `queue '${name}' in vhost '${vhost}' was deleted during the request`);
          return ok({ stored: messages.length });
        } finally {
          memory.free(body.length);
        }
      },
    ),
  ];
}

/** `key`: the exchange and the routing key as two short strings. */
function withSparkplugTopic(key: Buffer): Buffer {
  const exchangeEnd = 1 + key[0]!;
  const routingKey = key.toString('utf8', exchangeEnd + 1);
  const own = sparkplugKeyOf(routingKey);
  return own === routingKey ? key : Buffer.concat([key.subarray(0, exchangeEnd), encodeShortString(own)]);
}

/** Throws if the parts of a batch other than bodies exceed `bytesMax`. They cost far more work than bodies, and each message has some. */
function checkProperties(batch: Buffer, bytesMax: number): void {
  if (hasMoreBesideBodies(batch, bytesMax))
    throw new BrokerError(
      'content-too-large',
      `the messages total more than ${bytesMax} bytes, not counting their bodies (http.restore.properties.bytes.max): send smaller batches`,
    );
}

/** Throws if the queue could refuse only some of these messages, or would refuse one and make it a dead letter. */
async function checkWhole(
  admin: Administration,
  queue: QueueRecord,
  publishes: readonly PublishRequest[],
): Promise<void> {
  const [first, second] = publishes;
  if (first === undefined || admin.takesWhole(queue, publishes)) return;
  const terms = admin.metadata.effectiveArguments(queue.uid) ?? queue.arguments;
  const { 'x-overflow': overflow = 'drop-head', 'x-max-length': lengthMax, 'x-max-length-bytes': bytesMax } = terms;
  const isLimited = overflow !== 'drop-head' && (lengthMax ?? bytesMax) !== undefined;
  if (second !== undefined) {
    const status = isLimited ? undefined : await admin.queueStatus(queue);
    if (status === undefined || status.isShortOfIds)
      throw new BrokerError(
        'content-too-large',
        'a queue limit could reject part of this batch, so nothing was stored: send smaller batches',
      );
  } else if (isLimited && overflow === 'reject-publish-dlx') {
    const status = await admin.queueStatus(queue);
    if (status === undefined) throw shardUnavailable(queue.shard);
    // Unacknowledged messages count, because they may return meanwhile.
    const messages = status.ready + status.unsettled + (status.delayed ?? 0);
    if (messages >= Number(lengthMax ?? Infinity) || status.bytes + first.bodyBytes > Number(bytesMax ?? Infinity))
      throw noRoom(queue, false);
  }
}

/** Changes the error for a refused message to one that says to try again later. */
async function later(error: unknown, admin: Administration, queue: QueueRecord): Promise<never> {
  if (!(error instanceof BrokerError) || error.code !== 'precondition-failed') throw error;
  throw noRoom(queue, (await admin.queueStatus(queue))?.isShortOfIds === true);
}

const noRoom = ({ name }: QueueRecord, isShortOfIds: boolean) =>
  new BrokerError(
    'too-many-requests',
    isShortOfIds
      ? `queue '${name}' cannot track any more message IDs for deduplication: try again when older IDs have expired from the deduplication window`
      : `queue '${name}' is full, or the next message would exceed its size limit: consume messages from the queue, or raise its limit`,
  );
