// Sends messages: what SQS allows in them, and how they are stored. Stateless.

import { createHash } from 'node:crypto';
import type { Arguments, ArgumentValue } from '../../../cluster/index.ts';
import type { Place, Principal } from '../../broker/api.ts';
import { delayHeader, groupHeader, repeatHeader } from '../../message/extras.ts';
import { encodeProperties, type MessageProperties } from '../../message/fields.ts';
import { asText, isObject } from '../http-kit/values.ts';
import type { Caller, SqsContext } from './context.ts';
import { invalid, missing, SqsError } from './errors.ts';
import {
  attributeBytes,
  attributesMd5,
  forbidden,
  type MessageAttributes,
  md5,
  readMessageAttributes,
  sentHeader,
  toHeaders,
} from './message-attributes.ts';
import { idOf, sequenceOf } from './message-ids.ts';
import type { Input, Output } from './protocol.ts';
import { attributeOf, secondsOf } from './queue-attributes.ts';
import type { SqsQueue } from './queues.ts';
import { numberIn, objectIn, textIn, textOrNone } from './values.ts';

/** Names of groups and deduplication ids. */
const printable = /^[!-~]{1,128}$/;

/** Headers that keep what other protocols do not know. */
export const senderHeader = 'x-sqs-sender';
export const traceHeader = 'x-sqs-trace';

/** What a request says about its message. */
export interface Sent {
  readonly body: string;
  readonly attributes: MessageAttributes;
  readonly trace: string | null;
  readonly delaySeconds: number;
  readonly group: string | null;
  readonly repeatId: string | null;
}

/** Throws unless a message of a FIFO queue has its group and deduplication id. */
export function requireGroup({ notes }: SqsQueue, input: Input): void {
  if (textOrNone(input, 'MessageGroupId') === null) throw missing('MessageGroupId');
  const isByContent = attributeOf(notes.attributes, 'ContentBasedDeduplication') === 'true';
  if (!isByContent && textOrNone(input, 'MessageDeduplicationId') === null)
    throw invalid(
      'The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly',
    );
}

/** Returns the size of an entry, for the limit of the whole batch. Later steps check whether the entry is valid. */
export function bytesOf({ MessageBody = '', MessageAttributes }: Input): number {
  const attributes = Object.entries(isObject(MessageAttributes) ? MessageAttributes : {});
  const texts = attributes.flatMap(([name, attribute]) => {
    const { DataType = '', StringValue = '' } = Object(attribute) as { readonly [field: string]: unknown };
    return [name, asText(DataType), asText(StringValue)];
  });
  const binary = attributes.map(([, attribute]) => asText(Object(attribute).BinaryValue ?? ''));
  return (
    [asText(MessageBody), ...texts].reduce((sum, text) => sum + Buffer.byteLength(text), 0) +
    binary.reduce((sum, text) => sum + Buffer.byteLength(text, 'base64'), 0)
  );
}

export function readMessage(queue: SqsQueue, input: Input): Sent {
  const { attributes: settings } = queue.notes;
  const body = textIn(input, 'MessageBody');
  if (body === '') throw missing('MessageBody');
  if (forbidden.test(body))
    throw new SqsError('InvalidMessageContents', 'The message contains characters outside the allowed set.');
  const attributes = readMessageAttributes(objectIn(input, 'MessageAttributes'));
  const bytesMax = secondsOf(settings, 'MaximumMessageSize');
  if (Buffer.byteLength(body) + attributeBytes(attributes) > bytesMax)
    throw invalid(`One or more parameters are invalid. Reason: Message must be shorter than ${bytesMax} bytes.`);
  const delay = numberIn(input, 'DelaySeconds', 0, 900);
  const [group, repeatId] = [printableIn(input, 'MessageGroupId'), printableIn(input, 'MessageDeduplicationId')];
  const system = objectIn(input, 'MessageSystemAttributes');
  const trace = textOrNone(objectIn(system, 'AWSTraceHeader'), 'StringValue');
  // Only the queue sets the delay of FIFO messages. A 0 is allowed there, and has no effect.
  const delaySeconds = (queue.isFifo ? null : delay) ?? secondsOf(settings, 'DelaySeconds');
  const sent = { body, attributes, trace, group, delaySeconds };
  if (!queue.isFifo) {
    if (repeatId !== null)
      throw invalid('The request includes a parameter that is not valid for this queue type: MessageDeduplicationId');
    return { ...sent, repeatId: null };
  }
  requireGroup(queue, input);
  if (delay !== null && delay > 0)
    throw invalid(
      `Value ${delay} for parameter DelaySeconds is invalid. Reason: The request include parameter that is not valid for this queue type.`,
    );
  const isOfGroup = attributeOf(settings, 'DeduplicationScope') === 'messageGroup';
  const id = repeatId ?? sha256(body);
  return { ...sent, repeatId: isOfGroup ? `${group}\n${id}` : id };
}

export const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

export function printableIn(input: Input, name: string): string | null {
  const text = textOrNone(input, name);
  if (text !== null && !printable.test(text))
    throw invalid(
      `Value ${text} for parameter ${name} is invalid. Reason: ${name} can only include alphanumeric and punctuation characters. 1 to 128 in length.`,
    );
  return text;
}

/** Returns a function that sends the messages of one request. */
export function senderFor(context: SqsContext, caller: Caller, queue: SqsQueue): (sent: Sent) => Promise<Output> {
  const common = { [sentHeader]: context.wall(), [senderHeader]: caller.principal.user };
  // Most messages have no headers of their own, and share the encoded ones.
  let shared: Buffer | null = null;
  return async (sent) => {
    const { body, attributes, trace } = sent;
    const own = ownHeaders(sent);
    const encode = () => encodeStored(queue, { headers: { ...own, ...common } });
    const properties = Object.keys(own).length > 0 ? encode() : (shared ??= encode());
    const place = await store(context, caller.principal, queue, properties, Buffer.from(body, 'utf8'));
    return {
      MessageId: idOf(queue, place),
      MD5OfMessageBody: md5(body),
      ...(Object.keys(attributes).length === 0 ? {} : { MD5OfMessageAttributes: attributesMd5(attributes) }),
      ...(trace === null ? {} : { MD5OfMessageSystemAttributes: attributesMd5(traceAttribute(trace)) }),
      ...(queue.isFifo ? { SequenceNumber: sequenceOf(place) } : {}),
    };
  };
}

export function ownHeaders({ attributes, trace, delaySeconds, group, repeatId }: Omit<Sent, 'body'>): Arguments {
  const headers: Record<string, ArgumentValue> = { ...toHeaders(attributes) };
  if (trace !== null) headers[traceHeader] = trace;
  if (delaySeconds > 0) headers[delayHeader] = delaySeconds * 1000;
  if (group !== null) headers[groupHeader] = group;
  if (repeatId !== null) headers[repeatHeader] = repeatId;
  return headers;
}

const traceAttribute = (StringValue: string): MessageAttributes => ({
  AWSTraceHeader: { DataType: 'String', StringValue },
});

/** Encodes the properties of a persistent message. The queue's retention period replaces any earlier expiration. */
export function encodeStored({ expiration }: SqsQueue, { expiration: _, ...properties }: MessageProperties): Buffer {
  return encodeProperties({ ...properties, deliveryMode: 2, ...(expiration !== undefined && { expiration }) });
}

/** Stores a message. `properties`: encoded by `encodeStored`. */
export async function store(
  { clients }: Pick<SqsContext, 'clients'>,
  principal: Principal,
  { record }: SqsQueue,
  properties: Buffer,
  body: Buffer,
): Promise<Place> {
  const message = { routingKey: record.name, properties, body };
  const { isRouted, place } = await clients.publish(principal, record.vhost, message);
  if (!isRouted) throw new SqsError('QueueDoesNotExist', 'The specified queue does not exist.');
  if (place === null)
    throw new SqsError(
      'ServiceUnavailable',
      'SQS is not available until every node has been upgraded to this release.',
    );
  return place;
}
