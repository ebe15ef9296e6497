// Receives messages of queues by HTTP. A message is leased for a time, and its handle settles or extends the lease, through any node and any connection.
//
// Stateless: the leases are state of their queues.

import { BrokerError } from '../../../base/errors.ts';
import type { LeasedMessage as Leased, LeaseName, LeaseOutcome, LeaseSettlement } from '../../../broker/api.ts';
import type { RequestClient } from '../../../broker/client.ts';
import { leaseMillisecondsMax, receivedMax } from '../../../broker/consume/timed-leases.ts';
import type { SharedClients } from '../../../broker/shared-clients.ts';
import { BatchProblem, type LeasedMessage, Received, Settled } from '../../../http-answers/index.ts';
import { bodyBytesOf, bodyOf } from '../../../message/stored.ts';
import * as f from '../../http-kit/fields.ts';
import { Rows } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { done, ok, type Route, route, type Unwritten } from '../../http-kit/routes.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from '../api/context.ts';
import { describeMessage } from '../api/message-rows.ts';
import { propertiesHeader } from './incoming.ts';
import { idOf } from './message-id.ts';
import { answerAll } from './outcomes.ts';
import { queueName } from './queue-name.ts';
import { rawHeaders } from './raw-headers.ts';

const leaseField = f.optional(f.seconds(1, leaseMillisecondsMax), 30);
const handlesField = f.list(f.text, 1, receivedMax, 'strings');
const receiveBody = f.object({
  count: f.optional(f.wholeNumber(1, receivedMax), 1),
  wait_seconds: f.optional(f.seconds(0, 30_000), 0),
  lease_seconds: leaseField,
  encoding: f.optional(
    f.about(
      f.oneOf('auto', 'base64', 'raw'),
      'The payload encoding. With `raw`, the response body is a single message, or the status is 204 if there is no message.',
    ),
    'auto',
  ),
});
const nackBody = f.object({
  handles: handlesField,
  delay_seconds: f.nullish(
    f.about(f.seconds(0, leaseMillisecondsMax), 'The number of seconds before the messages can be delivered again.'),
  ),
  requeue: f.optional(f.about(f.boolean, 'If false, the messages are dead-lettered instead of requeued.'), true),
  failed: f.optional(
    f.about(f.boolean, 'If false, rejecting the messages does not count as a failed delivery attempt.'),
    true,
  ),
});
const settled = { 200: Settled, default: BatchProblem };

/** Answers with longer bodies are written in turns. */
const writtenAtOnceMax = 64 * 1024;

type Lease = (client: RequestClient, lease: LeaseName) => Promise<LeaseOutcome>;

/** `propertiesBytesMax`: longest header with the properties of a raw message. */
export function receiveRoutes(context: Context, clients: SharedClients, propertiesBytesMax: number): Route[] {
  const settle = (request: ApiRequest, vhost: string, path: string, handles: readonly string[], run: Lease) => {
    const queue = queueName(context, vhost, path);
    return clients.use(request.principal, vhost, queue, (client) =>
      answerAll('leases', handles, async (handle) => {
        const outcome = await run(client, { queue, handle });
        if (outcome === 'done') return {};
        const why =
          outcome === 'gone'
            ? 'the message was already settled'
            : 'the message was requeued or delivered to another consumer';
        throw new BrokerError('lease-lost', `the lease '${handle}' has ended: ${why}`);
      }),
    );
  };
  return [
    route(
      'POST',
      'queues/:vhost/:queue/receive',
      {
        about:
          '[Receives](../protocols/http.md#receive) messages and leases them to the caller, which hides them from other consumers for `lease_seconds`.',
        body: receiveBody,
        answers: { 200: Received, 204: null },
        otherType: '*/*',
        answerHeaders: {
          'warren-handle': 'With the `raw` encoding: the handle that you use to acknowledge or reject the message.',
          'warren-delivery': "The message's `id`, `redelivered`, `failures` and `receives` fields, as JSON.",
          [propertiesHeader]: 'The message properties, as JSON.',
        },
      },
      (request, { vhost, queue }) => receive(context, clients, request, vhost, queue, propertiesBytesMax),
    ),
    route(
      'POST',
      'queues/:vhost/:queue/ack',
      {
        about: 'Acknowledges received messages, which deletes them from the queue.',
        body: f.object({ handles: handlesField }),
        answers: settled,
      },
      async (request, { vhost, queue }) => {
        const { handles } = await request.body();
        return settle(request, vhost, queue, handles, async (client, lease) => {
          const outcome = await client.settleLease(lease, 'accept');
          // An earlier request may have settled the message, and its answer was lost.
          return outcome === 'gone' ? 'done' : outcome;
        });
      },
    ),
    route(
      'POST',
      'queues/:vhost/:queue/nack',
      { about: 'Rejects received messages, which requeues or dead-letters them.', body: nackBody, answers: settled },
      async (request, { vhost, queue }) => {
        const { handles, delay_seconds: delay, requeue, failed } = await request.body();
        if (delay !== undefined && !(requeue && failed))
          throw badRequest(
            'delay_seconds cannot be used when "requeue" is false, or when "failed" is false: only the retry of a failed delivery can be delayed',
          );
        const milliseconds = delay ?? 0;
        const settlement: LeaseSettlement = requeue ? (failed ? 'reject' : 'requeue') : 'discard';
        return settle(request, vhost, queue, handles, (client, lease) =>
          milliseconds > 0 ? client.extendLease(lease, milliseconds) : client.settleLease(lease, settlement),
        );
      },
    ),
    route(
      'POST',
      'queues/:vhost/:queue/extend',
      {
        about: 'Extends the leases (visibility timeouts) on received messages to `lease_seconds` from now.',
        body: f.object({ handles: handlesField, lease_seconds: leaseField }),
        answers: settled,
      },
      async (request, { vhost, queue }) => {
        const { handles, lease_seconds: milliseconds } = await request.body();
        return settle(request, vhost, queue, handles, (client, name) => client.extendLease(name, milliseconds));
      },
    ),
  ];
}

async function receive(
  context: Context,
  clients: SharedClients,
  request: ApiRequest<unknown, f.Output<typeof receiveBody>>,
  vhost: string,
  path: string,
  propertiesBytesMax: number,
) {
  const { count, wait_seconds: waitMilliseconds, lease_seconds: leaseMilliseconds, encoding } = await request.body();
  if (encoding === 'raw' && count !== 1) throw badRequest('encoding raw returns a single message, so count must be 1');
  const wanted = {
    queue: queueName(context, vhost, path),
    count,
    bytesMax: context.options.bodyBytesMax,
    waitMilliseconds,
    leaseMilliseconds,
  };
  return clients.use(request.principal, vhost, wanted.queue, async (client) => {
    const lost = new AbortController();
    let messages: readonly Leased[] = [];
    request.onLost(() => {
      lost.abort();
      for (const { handle } of messages) client.settleLease({ queue: wanted.queue, handle }, 'release').catch(() => {});
    });
    messages = await client.receive(wanted, lost.signal);
    if (encoding !== 'raw') return ok({ messages: describeAll(messages, encoding === 'auto') });
    const [first] = messages;
    if (first === undefined) return done;
    const answer = rawAnswer(first);
    const { length } = answer.headers[propertiesHeader];
    if (length <= propertiesBytesMax) return answer;
    // The message keeps its lease. Released, it would be first again, and stop every raw receiver of the queue.
    throw badRequest(
      `the next message cannot be returned with the encoding raw: its properties need a header of ${length} bytes, but the limit is ${propertiesBytesMax} (http.raw.properties.bytes.max). The message is now leased to you. To read it, wait until the lease expires, then receive it with the encoding auto or base64. You can also acknowledge or reject it with the handle '${first.handle}'`,
    );
  });
}

function describeAll(messages: readonly Leased[], mayBeText: boolean) {
  const extent = { mayBeText, shownBytes: Number.POSITIVE_INFINITY };
  const describe = (message: Leased): Unwritten<LeasedMessage> => {
    const { handle, place, failures, receives } = message;
    return {
      handle,
      id: idOf(place),
      ...describeMessage(message, extent),
      failures,
      receives,
    };
  };
  const bytes = messages.reduce((sum, { message }) => sum + bodyBytesOf(message), 0);
  return bytes <= writtenAtOnceMax ? messages.map(describe) : Rows.of(messages, describe);
}

/** The message as the body of the answer. */
function rawAnswer(leased: Leased) {
  // Browsers must not run scripts in a message.
  const guards = { 'content-security-policy': 'sandbox', 'x-content-type-options': 'nosniff' };
  return { ...ok(bodyOf(leased.message)), headers: { ...rawHeaders(leased), ...guards } };
}
