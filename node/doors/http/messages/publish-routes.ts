// Publishes to queues by HTTP. A request is answered when its messages are on the disks of a majority.
//
// State owned: the number of bytes that bodies of running requests take.

import { isInForce, type MetadataView, notYetInForce } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { SharedClients } from '../../../broker/shared-clients.ts';
import { BatchProblem, Published, PublishedBatch } from '../../../http-answers/index.ts';
import { anyOf } from '../../../http-answers/parts.ts';
import { wishesIn } from '../../../message/extras.ts';
import type { MessageProperties } from '../../../message/fields.ts';
import { BodyMemory, parseItems } from '../../http-kit/body.ts';
import * as f from '../../http-kit/fields.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { ok, type Route, route } from '../../http-kit/routes.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from '../api/context.ts';
import { checkHeaders } from '../api/properties.ts';
import { traceHeaders, tracing } from '../api/trace-context.ts';
import { batchBody, type Incoming, propertiesIn, publishHeaders, readIncoming } from './incoming.ts';
import { idOf } from './message-id.ts';
import { answerAll } from './outcomes.ts';
import { queueName } from './queue-name.ts';

export interface PublishLimits {
  /** The most bytes that the bodies of all running requests may take. */
  readonly publishBytesMax: number;
  /** The most messages in one request. */
  readonly batchMessagesMax: number;
  /** Largest body of a message that `warren migrate` brings from another broker. */
  readonly messageBytesMax: number;
  /** The most bytes that one batch of such messages has beside their bodies. */
  readonly restoredPropertiesBytesMax: number;
  /** Longest header with the properties of a message that is received raw. */
  readonly rawPropertiesBytesMax: number;
}

type Names = { readonly vhost: string; readonly queue: string };
type Send = (message: Incoming) => Promise<Published>;

export function publishRoutes(context: Context, clients: SharedClients, limits: PublishLimits): Route[] {
  const memory = new BodyMemory(limits.publishBytesMax);
  /** Calls `answer` with the body, and a function that publishes a message. */
  async function withBody<Answer>(
    request: ApiRequest,
    { vhost, queue }: Names,
    answer: (body: Buffer, send: Send) => Promise<Answer>,
  ): Promise<Answer> {
    const body = await request.bytes(memory);
    try {
      const traced = tracing(request);
      return await answer(body, (message) =>
        publish(context, clients, request, vhost, queue, { ...message, properties: traced(message.properties) }),
      );
    } finally {
      memory.free(body.length);
    }
  }
  const publishBatch = (request: ApiRequest, names: Names) =>
    withBody(request, names, async (body, send) => {
      const ignored = Object.keys(publishHeaders).find((name) => request.header(name));
      if (ignored !== undefined)
        throw badRequest(
          `the header ${ignored} applies only to a single message: give each item of the batch its own idempotency_key and properties`,
        );
      return answerAll('messages', await readBatch(context, body, limits), send, context.turns);
    });
  return [
    route(
      'POST',
      'queues/:vhost/:queue/messages',
      {
        about:
          '[Publishes](../protocols/http.md#publish) the request body as a message. With `?batch=true`, it behaves like the `batch` route.',
        query: { batch: f.queryFlag },
        headers: { ...publishHeaders, ...traceHeaders },
        content: { 'application/octet-stream': null },
        answers: { 200: anyOf(Published, PublishedBatch), default: BatchProblem },
        otherForms: { parameters: ['batch'], plain: Published },
      },
      (request, names) =>
        request.query.batch
          ? publishBatch(request, names)
          : withBody(request, names, async (body, send) =>
              ok(await send({ properties: propertiesIn(request.header), body })),
            ),
    ),
    route(
      'POST',
      'queues/:vhost/:queue/batch',
      {
        about: 'Publishes several messages in order, each with its own properties and idempotency key.',
        headers: traceHeaders,
        content: { 'application/json': batchBody },
        answers: { 200: PublishedBatch, default: BatchProblem },
      },
      publishBatch,
    ),
  ];
}

async function readBatch(context: Context, body: Buffer, { batchMessagesMax }: PublishLimits): Promise<Incoming[]> {
  const { options, turns } = context;
  const checkCount = (count: number) => {
    if (count > batchMessagesMax)
      throw new BrokerError(
        'content-too-large',
        `messages has more than ${batchMessagesMax} items (http.batch.messages.max): send several requests`,
      );
  };
  const items = await parseItems(body, 'messages', checkCount, options, turns);
  if (items.length === 0) throw badRequest('messages is empty');
  const messages: Incoming[] = [];
  for (const [i, item] of items.entries()) {
    if (turns.isOver) await turns.next();
    const message = readIncoming(item, `messages[${i}]`);
    checkHeaders(message.properties, options.headerValuesMax);
    messages.push(message);
  }
  return messages;
}

/** Resolves when the message is on the disks of a majority. Returns its id; a repeated publish gets the id of the first one. */
async function publish(
  context: Context,
  clients: SharedClients,
  { principal }: ApiRequest,
  vhost: string,
  path: string,
  { properties, body }: Incoming,
): Promise<Published> {
  const queue = queueName(context, vhost, path);
  const refusal = delayRefusal(context.admin.metadata, properties);
  if (refusal !== null) throw refusal;
  const message = { routingKey: queue, properties, body };
  const { isRouted, place } = await clients.publish(principal, vhost, message);
  if (!isRouted) throw new BrokerError('not-found', `no queue '${queue}' in vhost '${vhost}'`);
  return place === null ? { id: null, repeat: false } : { id: idOf(place), repeat: place.isRepeat };
}

/** Returns the error for a delay that the queue would not keep, or null. */
function delayRefusal(metadata: MetadataView, { headers }: MessageProperties): BrokerError | null {
  const wishes = headers === undefined ? null : wishesIn(headers);
  if (wishes === null || wishes instanceof BrokerError) return wishes;
  if (wishes.delay === 0 || isInForce('workFeatures', metadata.machineVersion)) return wishes.delayProblem;
  return new BrokerError('precondition-failed', notYetInForce('workFeatures', 'a delay', metadata));
}
