// Receives messages of queues by HTTP. A message is leased for a time, and its handle settles or extends the lease, through any node and any connection.
//
// Stateless: the leases are state of their queues.

import { BrokerError } from '../../../base/errors.ts';
import type { LeasedMessage, LeaseName, LeaseOutcome, LeaseSettlement } from '../../../broker/api.ts';
import type { RequestClient } from '../../../broker/client.ts';
import { leaseMillisecondsMax, receivedMax } from '../../../broker/consume/timed-leases.ts';
import type { SharedClients } from '../../../broker/shared-clients.ts';
import { bodyBytesOf, readStored } from '../../../message/stored.ts';
import { Rows } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { type Answer, done, ok, type Route, route } from '../../http-kit/routes.ts';
import { badRequest, type Description, propertiesAsJson } from '../../http-kit/values.ts';
import type { Context } from '../api/context.ts';
import { describeMessage } from '../api/message-rows.ts';
import { propertiesHeader } from './incoming.ts';
import { idOf } from './message-id.ts';
import { answerAll } from './outcomes.ts';
import { queueName } from './queue-name.ts';

const waitSecondsMax = 30;
const leaseSeconds = 30;
/** Answers with longer bodies are written in turns. */
const writtenAtOnceMax = 64 * 1024;

type Lease = (client: RequestClient, lease: LeaseName) => Promise<LeaseOutcome>;

/** `propertiesBytesMax`: longest header with the properties of a raw message. */
export function receiveRoutes(context: Context, clients: SharedClients, propertiesBytesMax: number): Route[] {
  const settle = (request: ApiRequest, vhost: string, path: string, handles: unknown, run: Lease) => {
    const queue = queueName(context, vhost, path);
    return clients.use(request.principal, vhost, queue, (client) =>
      answerAll('leases', readHandles(handles), async (handle) => {
        const outcome = await run(client, { queue, handle });
        if (outcome === 'done') return {};
        const why =
          outcome === 'gone' ? 'the message was settled before' : 'another consumer has the message, or may get it';
        throw new BrokerError('lease-lost', `the lease '${handle}' has ended: ${why}`);
      }),
    );
  };
  return [
    route(
      'POST',
      'queues/:vhost/:queue/receive',
      'leases messages: `count`, `wait_seconds`, `lease_seconds`, `encoding`. [More](http-messages.md)',
      (request, { vhost, queue }) => receive(context, clients, request, vhost, queue, propertiesBytesMax),
    ),
    route(
      'POST',
      'queues/:vhost/:queue/ack',
      'deletes received messages: `handles`',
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
      'returns received messages: `handles`, `delay_seconds`, `requeue`, `failed`',
      async (request, { vhost, queue }) => {
        const { handles, delay_seconds: delay, requeue = true, failed = true } = await request.body();
        if (typeof requeue !== 'boolean' || typeof failed !== 'boolean')
          throw badRequest('requeue and failed must be true or false');
        if (delay !== undefined && !(requeue && failed))
          throw badRequest('delay_seconds goes with neither requeue nor failed');
        const milliseconds = readSeconds(delay ?? 0, 'delay_seconds', 0, leaseMillisecondsMax);
        const settlement: LeaseSettlement = requeue ? (failed ? 'reject' : 'requeue') : 'discard';
        return settle(request, vhost, queue, handles, (client, lease) =>
          milliseconds > 0 ? client.extendLease(lease, milliseconds) : client.settleLease(lease, settlement),
        );
      },
    ),
    route(
      'POST',
      'queues/:vhost/:queue/extend',
      'keeps received messages for `lease_seconds` from now: `handles`',
      async (request, { vhost, queue }) => {
        const { handles, lease_seconds: lease = leaseSeconds } = await request.body();
        const milliseconds = readSeconds(lease, 'lease_seconds', 1, leaseMillisecondsMax);
        return settle(request, vhost, queue, handles, (client, name) => client.extendLease(name, milliseconds));
      },
    ),
  ];
}

/** Returns milliseconds. */
function readSeconds(value: unknown, what: string, min: number, max: number): number {
  const milliseconds = typeof value === 'number' ? Math.round(value * 1000) : Number.NaN;
  if (!(milliseconds >= min && milliseconds <= max))
    throw badRequest(`${what} must be a number of seconds up to ${max / 1000}`);
  return milliseconds;
}

function readHandles(given: unknown): readonly string[] {
  const fits = Array.isArray(given) && given.length > 0 && given.length <= receivedMax;
  if (!fits || given.some((handle) => typeof handle !== 'string'))
    throw badRequest(`handles must be a list of 1 to ${receivedMax} texts`);
  return given;
}

async function receive(
  context: Context,
  clients: SharedClients,
  request: ApiRequest,
  vhost: string,
  path: string,
  propertiesBytesMax: number,
): Promise<Answer> {
  const { count = 1, wait_seconds: wait = 0, lease_seconds: lease = leaseSeconds, ...more } = await request.body();
  const { encoding = 'auto' } = more;
  if (!Number.isInteger(count) || (count as number) < 1 || (count as number) > receivedMax)
    throw badRequest(`count must be a whole number from 1 to ${receivedMax}`);
  if (encoding !== 'auto' && encoding !== 'base64' && encoding !== 'raw')
    throw badRequest('encoding must be auto, base64 or raw');
  if (encoding === 'raw' && count !== 1) throw badRequest('encoding raw goes with one message, so count must be 1');
  const wanted = {
    queue: queueName(context, vhost, path),
    count: count as number,
    bytesMax: context.options.bodyBytesMax,
    waitMilliseconds: readSeconds(wait, 'wait_seconds', 0, waitSecondsMax * 1000),
    leaseMilliseconds: readSeconds(lease, 'lease_seconds', 1, leaseMillisecondsMax),
  };
  return clients.use(request.principal, vhost, wanted.queue, async (client) => {
    const lost = new AbortController();
    let messages: readonly LeasedMessage[] = [];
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
    await client.settleLease({ queue: wanted.queue, handle: first.handle }, 'release');
    throw badRequest(
      `the properties of the next message have ${length} bytes as a header, more than ${propertiesBytesMax} (http.raw.properties.bytes.max). It stays in the queue: receive it with the encoding auto or base64`,
    );
  });
}

function describeAll(messages: readonly LeasedMessage[], mayBeText: boolean): readonly Description[] | Rows {
  const describe = (message: LeasedMessage): Description => {
    const { handle, place, failures, receives } = message;
    return {
      handle,
      id: idOf(place),
      ...describeMessage(message, mayBeText, Number.POSITIVE_INFINITY),
      failures,
      receives,
    };
  };
  const bytes = messages.reduce((sum, { message }) => sum + bodyBytesOf(message), 0);
  if (bytes <= writtenAtOnceMax) return messages.map(describe);
  return new Rows(async function* () {
    for (const message of messages) yield [describe(message)];
  });
}

/** The message as the body of the answer. */
function rawAnswer({ handle, place, message, redelivered, failures, receives }: LeasedMessage) {
  const { properties, body } = readStored(message);
  const { contentType = '' } = properties;
  return {
    status: 200,
    body,
    headers: {
      'content-type': /^[\x20-\x7e]+$/.test(contentType) ? contentType : 'application/octet-stream',
      // Browsers must not run scripts in a message.
      'content-security-policy': 'sandbox',
      'x-content-type-options': 'nosniff',
      'warren-handle': handle,
      'warren-delivery': JSON.stringify({ id: idOf(place), redelivered, failures, receives }),
      [propertiesHeader]: asciiJson(propertiesAsJson(properties)),
    },
  } satisfies Answer;
}

const asciiJson = (value: Description): string =>
  JSON.stringify(value).replace(/[^\x20-\x7e]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`);
