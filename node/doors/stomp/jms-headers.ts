// Shows the JMS fields of an AMQP 1.0 message to STOMP clients, with the headers that ActiveMQ uses. PURE, without state.

import { destinationTypes } from '../../message/addresses.ts';
import { Decoder } from '../../message/amqp10/decoder.ts';
import { BodyKind, readSectionCode, Section, type StoredSections } from '../../message/amqp10/stored.ts';
import { entryOf, numberOf, propertyNames, textOf } from '../../message/amqp10/values.ts';
import { defaultPriority } from '../../message/filters/evaluator.ts';
import { JmsAnnotation, jmsBodyTypes, jmsGroupHeader } from '../../message/jms.ts';
import { replyToText } from './destinations.ts';
import type { Headers } from './frames.ts';

const stringCodes = [0xa1, 0xb1];

export function hasTextBody({ bytes, framingAt, footerAt, bodyKind, annotations }: StoredSections): boolean {
  if (bodyKind !== BodyKind.plain || framingAt === footerAt) return false;
  const decoder = new Decoder(bytes, framingAt, footerAt);
  if (readSectionCode(decoder) === Section.value && stringCodes.includes(decoder.code())) return true;
  return numberOf(entryOf(annotations, JmsAnnotation.bodyType)) === jmsBodyTypes.text;
}

/** Adds the fields that the conversion to AMQP 0-9-1 leaves out. `headers`: the result of that conversion. */
export function addJmsHeaders(headers: Headers, { properties, annotations, priority }: StoredSections): void {
  const field = (name: (typeof propertyNames)[number]) => properties[propertyNames.indexOf(name)];
  const set = (name: string, value: string | number | undefined) => {
    if (value !== undefined && !headers.has(name)) headers.set(name, `${value}`);
  };
  set('type', textOf(field('subject')));
  set(jmsGroupHeader, textOf(field('group-id')));
  set('JMSXGroupSeq', numberOf(field('group-sequence')));
  set('expires', numberOf(field('absolute-expiry-time')) || undefined);
  // Qpid JMS does not send the default priority.
  if (priority < 0 && entryOf(annotations, JmsAnnotation.bodyType) !== undefined) set('priority', defaultPriority);
  const replyTo = textOf(field('reply-to'));
  const replyType = destinationTypes[numberOf(entryOf(annotations, JmsAnnotation.replyToType)) ?? -1];
  if (replyTo) headers.set('reply-to', replyToText(replyTo, replyType));
}
