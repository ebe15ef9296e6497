// Receives messages, and describes them as SQS does. Stateless.

import type { Arguments, ArgumentValue } from '../../../cluster/index.ts';
import type { LeasedMessage, ReceiveRequest, RenewedLease } from '../../broker/api.ts';
import type { RequestClient } from '../../broker/client.ts';
import { sourceHeader } from '../../message/deaths.ts';
import { groupHeader, repeatHeader } from '../../message/extras.ts';
import { readStored } from '../../message/stored.ts';
import type { Attempt } from './attempts.ts';
import type { Caller, SqsContext } from './context.ts';
import { firstReceiveIn, receivesIn, withoutDead } from './dead-letters.ts';
import { invalid } from './errors.ts';
import { attributesMd5, fromHeaders, sentHeader, wantedOf } from './message-attributes.ts';
import { longBytes, readBody, readLongBody } from './message-bodies.ts';
import { messageIdOf, sequenceOf } from './message-ids.ts';
import type { Input, Output } from './protocol.ts';
import { secondsOf } from './queue-attributes.ts';
import type { SqsQueue } from './queues.ts';
import { printableIn, senderHeader, traceHeader } from './sending.ts';
import { numberIn, textsIn } from './values.ts';

const receivedMax = 10;
/** Ten messages of SQS's largest size. One message of an AMQP client may be larger. */
const answerBytesMax = 10 * 1_048_576;
/** What the client wants to know of each message. */
interface Wanted {
  readonly isXml: boolean;
  readonly attributes: readonly string[];
  readonly system: readonly string[];
}

/** The messages of one request, described. */
export async function receive(
  context: SqsContext,
  caller: Caller,
  queue: SqsQueue,
  input: Input,
  visibilityMax: number,
): Promise<readonly Output[]> {
  const { attributes } = queue.notes;
  const wait = numberIn(input, 'WaitTimeSeconds', 0, 20) ?? secondsOf(attributes, 'ReceiveMessageWaitTimeSeconds');
  const visibility =
    numberIn(input, 'VisibilityTimeout', 0, visibilityMax) ?? secondsOf(attributes, 'VisibilityTimeout');
  const request = {
    queue: queue.record.name,
    count: numberIn(input, 'MaxNumberOfMessages', 1, receivedMax) ?? 1,
    bytesMax: answerBytesMax,
    waitMilliseconds: wait * 1000,
    leaseMilliseconds: Math.max(1, visibility * 1000),
  };
  const wanted = {
    isXml: caller.isXml,
    attributes: textsIn(input, 'MessageAttributeNames'),
    system: [...textsIn(input, 'MessageSystemAttributeNames'), ...textsIn(input, 'AttributeNames')],
  };
  const attemptId = queue.isFifo ? printableIn(input, 'ReceiveRequestAttemptId') : null;
  return context.clients.use(caller.principal, queue.record.vhost, queue.record.name, async (client) => {
    const attempt = attemptId === null ? null : attemptOf(queue, attemptId, request);
    const again = attempt === null ? null : await receiveAgain(context, client, queue, attempt);
    if (again !== null) return describeAll(context, queue, again, wanted);
    const kept = await receiveNew(context, caller, queue, client, request);
    if (attempt !== null && kept.length > 0)
      await context.attempts.tell({ ...attempt, handles: kept.map(({ handle }) => handle) });
    const described = await describeAll(context, queue, kept, wanted);
    // The client was promised that its messages are visible at once: for a move task that it starts next, too.
    if (visibility === 0)
      await Promise.all(kept.map(({ handle }) => client.extendLease({ queue: queue.record.name, handle }, 0)));
    return described;
  });
}

/** Receives messages. Moves those that were received too often to the dead-letter queue, and then waits for others. */
async function receiveNew(
  context: SqsContext,
  caller: Caller,
  queue: SqsQueue,
  client: RequestClient,
  request: ReceiveRequest,
): Promise<readonly LeasedMessage[]> {
  const tried = new Set<string>();
  const { version } = context.admin.metadata.access;
  for (let until = context.wall() + request.waitMilliseconds; ;) {
    const left = Math.max(0, until - context.wall());
    const received = await client.receive({ ...request, waitMilliseconds: left }, caller.signal);
    if (context.admin.metadata.access.version !== version) await checkAccess(context, caller, queue, client, received);
    const kept = await withoutDead(context, caller, queue, client, received);
    if (kept.length > 0) return kept;
    // A message that the dead-letter queue refuses comes again when its lease ends.
    const { size } = tried;
    for (const { place } of received) tried.add(sequenceOf(place));
    if (received.length === 0 || (tried.size === size && left === 0)) return [];
  }
}

/** Checks the caller's key and permission again after a long poll. If either is gone, returns the messages as if they had never been received. */
async function checkAccess(
  { rights }: SqsContext,
  caller: Caller,
  { record }: SqsQueue,
  client: RequestClient,
  received: readonly LeasedMessage[],
): Promise<void> {
  try {
    await caller.reauthenticate();
    rights.check(caller.principal, 'read', record);
  } catch (error) {
    await Promise.allSettled(
      received.map(({ handle }) => client.settleLease({ queue: record.name, handle }, 'release')),
    );
    throw error;
  }
}

const attemptOf = (
  { record }: SqsQueue,
  id: string,
  { count, leaseMilliseconds }: Pick<ReceiveRequest, 'count' | 'leaseMilliseconds'>,
): Attempt => ({ key: `${record.uid} ${id}`, handles: [], count, leaseMilliseconds });

/** The messages that an earlier request with the same attempt id got, hidden for the whole time again. Null: there was none, or their time is over. */
async function receiveAgain(
  { attempts }: SqsContext,
  client: RequestClient,
  { record }: SqsQueue,
  { key, count, leaseMilliseconds }: Attempt,
): Promise<readonly RenewedLease[] | null> {
  const earlier = attempts.find(key);
  if (earlier === null) return null;
  const refuse = (reason: string) =>
    invalid(`Value for parameter ReceiveRequestAttemptId is invalid. Reason: ${reason}.`);
  if (earlier.count !== count || earlier.leaseMilliseconds !== leaseMilliseconds)
    throw refuse('An earlier request used the same id with different parameters');
  const renewed = await Promise.all(
    earlier.handles.map((handle) => client.renewLease({ queue: record.name, handle }, leaseMilliseconds)),
  );
  if (renewed.includes('gone'))
    throw refuse('A message returned by an earlier request with the same id has been deleted');
  const messages = renewed.filter((each) => typeof each === 'object');
  if (messages.length === renewed.length) return messages;
  attempts.forget(key);
  return null;
}

async function describeAll(
  context: SqsContext,
  queue: SqsQueue,
  messages: readonly RenewedLease[],
  wanted: Wanted,
): Promise<readonly Output[]> {
  const isWanted = ['All', 'ApproximateFirstReceiveTimestamp'].some((name) => wanted.system.includes(name));
  if (!isWanted) context.firstReceives.note(messages);
  const times = isWanted ? await context.firstReceives.of(messages) : [];
  const described: Output[] = [];
  for (const [i, message] of messages.entries())
    described.push(await describe(context, queue, message, times[i] ?? null, wanted));
  return described;
}

/** Describes a message. `firstReceive`: when it was received first from this queue; null: unknown. */
async function describe(
  { turns }: SqsContext,
  queue: SqsQueue,
  leased: RenewedLease,
  firstReceive: number | null,
  wanted: Wanted,
): Promise<Output> {
  const { properties, body } = readStored(leased.message);
  const headers = properties.headers ?? {};
  const attributes = wantedOf(fromHeaders(headers), wanted.attributes);
  const Attributes = systemAttributes(queue, leased, firstReceive, headers, wanted.system, properties);
  const { text, sum } = body.length > longBytes ? await readLongBody(body, turns) : readBody(body, wanted.isXml);
  return {
    MessageId: messageIdOf(queue, leased.place, headers),
    ReceiptHandle: leased.handle,
    MD5OfBody: sum,
    Body: text,
    ...(Object.keys(Attributes).length === 0 ? {} : { Attributes }),
    ...(Object.keys(attributes).length === 0
      ? {}
      : { MD5OfMessageAttributes: attributesMd5(attributes), MessageAttributes: attributes }),
  };
}

export function systemAttributes(
  queue: SqsQueue,
  leased: RenewedLease,
  firstReceive: number | null,
  headers: Arguments,
  names: readonly string[],
  { timestamp = 0, userId = '' }: { readonly timestamp?: number; readonly userId?: string },
): Output {
  if (names.length === 0) return {};
  const sent = typeof headers[sentHeader] === 'number' ? headers[sentHeader] : timestamp * 1000;
  const text = (value: ArgumentValue | undefined) => (typeof value === 'string' ? value : null);
  const all: { readonly [name: string]: string | null } = {
    SenderId: text(headers[senderHeader]) ?? userId,
    SentTimestamp: `${sent}`,
    ApproximateFirstReceiveTimestamp: `${Math.max(sent, firstReceiveIn(headers) ?? firstReceive ?? sent)}`,
    ApproximateReceiveCount: `${receivesIn(headers) + leased.receives}`,
    MessageGroupId: text(headers[groupHeader]),
    MessageDeduplicationId: queue.isFifo ? (text(headers[repeatHeader])?.split('\n').at(-1) ?? null) : null,
    SequenceNumber: queue.isFifo ? sequenceOf(leased.place) : null,
    AWSTraceHeader: text(headers[traceHeader]),
    DeadLetterQueueSourceArn: text(headers[sourceHeader]),
  };
  const isWanted = (name: string) => names.includes(name) || names.includes('All');
  return Object.fromEntries(Object.entries(all).filter(([name, value]) => value !== null && isWanted(name)));
}
