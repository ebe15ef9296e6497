// Reads a message for a topic, by the rules of SNS. PURE.

import { type Attributes, attributesIn } from '../../../broker/notifications/subscription-terms.ts';
import { parseJson } from '../../../broker/topology/redrive-policy.ts';
import { SqsError } from '../errors.ts';
import { attributeBytes, type MessageAttribute, type MessageAttributes, readAttribute } from '../message-attributes.ts';
import type { Input } from '../protocol.ts';
import { printableIn, sha256 } from '../sending.ts';
import { objectIn, textOrNone } from '../values.ts';
import { invalidParameter } from './protocol.ts';
import type { Topic } from './topics.ts';

export interface Notification {
  /** The text for each protocol, and `default` for the others. */
  readonly texts: Attributes;
  readonly subject: string | null;
  readonly attributes: MessageAttributes;
  readonly bytes: number;
  readonly group: string | null;
  /** The last line is the id that the publisher knows. The lines before it are its scope. */
  readonly repeatId: string | null;
}

export const textFor = ({ texts }: Notification, protocol: string): string => texts[protocol] ?? texts.default!;

export function readNotification(topic: Topic, input: Input): Notification {
  const message = textOrNone(input, 'Message') ?? '';
  if (message === '') throw invalidParameter('Empty message');
  const subject = textOrNone(input, 'Subject');
  if (subject !== null && !/^\P{Cc}{1,100}$/u.test(subject))
    throw invalidParameter('Subject Reason: the subject must be one line of 1 to 100 characters');
  const attributes = readAttributes(objectIn(input, 'MessageAttributes'));
  const group = printableIn(input, 'MessageGroupId');
  return {
    ...{ subject, attributes, group, bytes: Buffer.byteLength(message) + attributeBytes(attributes) },
    texts: textOrNone(input, 'MessageStructure') === 'json' ? readStructure(message) : { default: message },
    repeatId: repeatIdOf(topic, message, group, printableIn(input, 'MessageDeduplicationId')),
  };
}

function readAttributes(given: Input): MessageAttributes {
  // These are settings for SMS and mobile subscriptions.
  const own = Object.entries(given).filter(([name]) => !/^AWS\.(SNS|MM)\./.test(name));
  try {
    return Object.fromEntries(own.map(([name, value]) => [name, readSnsAttribute(name, value)]));
  } catch (error) {
    throw error instanceof SqsError ? new SqsError('InvalidAttributeValue', error.message) : error;
  }
}

function readSnsAttribute(name: string, given: unknown): MessageAttribute {
  const attribute = readAttribute(name, given);
  if (/^\.|\.\.|\.$/.test(name))
    throw invalidParameter(
      `The message attribute name '${name}' must not begin or end with a period, or contain consecutive periods.`,
    );
  if (/^\w+\.$/.test(attribute.DataType))
    throw invalidParameter(
      `The message attribute '${name}' has the type '${attribute.DataType}': add a label after the period, or remove the period.`,
    );
  return attribute;
}

function readStructure(message: string): Attributes {
  const parsed = parseJson(message);
  if (parsed === null) throw invalidParameter('Message Structure - JSON message body failed to parse');
  const { default: usual, sqs, http, https } = Object(parsed);
  if (typeof usual !== 'string') throw invalidParameter('Message Structure - No default entry in JSON message body');
  return attributesIn({ default: usual, sqs, http, https });
}

function repeatIdOf(
  { name, isFifo, notes }: Topic,
  message: string,
  group: string | null,
  given: string | null,
): string | null {
  if (!isFifo) {
    if (given === null) return null;
    throw invalidParameter(
      'MessageDeduplicationId Reason: The request includes MessageDeduplicationId parameter that is not valid for this topic type',
    );
  }
  if (group === null) throw invalidParameter('The MessageGroupId parameter is required for FIFO topics');
  if (given === null && notes.attributes.ContentBasedDeduplication !== 'true')
    throw invalidParameter(
      'The topic should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly',
    );
  return `${name}\n${notes.attributes.FifoThroughputScope === 'MessageGroup' ? group : ''}\n${given ?? sha256(message)}`;
}
