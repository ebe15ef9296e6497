// Converts a message that a door gives as fields into the broker's form. PURE.

import type { Note } from '../../cluster/index.ts';
import { BrokerError } from '../base/errors.ts';
import { amend } from './amqp10/from-amqp091.ts';
import { withNotes, withoutRetention } from './deaths.ts';
import { encodeProperties, type MessageProperties } from './fields.ts';
import { directReplyTo } from './properties.ts';
import { readStored } from './stored.ts';
import { encodeShortString } from './table.ts';
import { PropertyJudge } from './traits.ts';
import type { Publication, PublishRequest, StoredMessage, Traits } from './types.ts';

export interface OutgoingMessage {
  readonly exchange: string;
  readonly routingKey: string;
  /** Return the message to its publisher if no queue takes it. */
  readonly mandatory: boolean;
  /** The properties as fields, or encoded once for several messages; then the bytes must not change. */
  readonly properties: MessageProperties | Buffer;
  /** Must not change after the publish. */
  readonly body: Buffer;
  /** The publisher wants to know where the message is stored. */
  readonly tellsPlace?: boolean;
}

export function publicationOf(exchange: string, routingKey: string, mandatory: boolean): Publication {
  const key = Buffer.concat([encodeShortString(exchange), encodeShortString(routingKey)]);
  return { exchange, routingKey, key, mandatory, route: null };
}

/** `user`: the only user name that the message may carry, unless `mayImpersonate` allows others. `replyTo`: as for `PropertyJudge.judge`. */
export function composeMessage(
  message: OutgoingMessage,
  user: string,
  mayImpersonate?: () => boolean,
  replyTo: string | null = null,
): PublishRequest | BrokerError {
  const { exchange, routingKey, mandatory, properties: given, body } = message;
  const judge = new PropertyJudge(mayImpersonate);
  const problem = judge.judge(Buffer.isBuffer(given) ? given : encodeProperties(given), user, replyTo);
  if (problem !== null) return problem;
  const publication = publicationOf(exchange, routingKey, mandatory);
  const { properties } = judge;
  const traits = message.tellsPlace === true ? withPlace(judge.traits) : judge.traits;
  return { publication, properties, body: [body], bodyBytes: body.length, traits };
}

/**
 * Returns the publish that moves a stored message to this queue: to no other one that its headers name, and never as a repeat. `user`: who the message is
 * from if it does not say so. Its user id was checked when it was published. `hidden`: a header with keys for its next dead letter, in place of BCC.
 * `strip` removes the properties that must not follow it.
 */
export function composeMove(
  stored: StoredMessage,
  queue: string,
  user: string,
  hidden: Note,
  strip = withoutRetention,
): PublishRequest | BrokerError {
  const { properties, body } = readStored(stored);
  // As bytes, because fields round numbers of 64 bits, and forget the types of small ones.
  const bytes = strip(Buffer.from(stored.payload.subarray(stored.propertiesStart, stored.bodyStart)));
  const message = { exchange: '', routingKey: queue, mandatory: true, properties: bytes, body };
  const composed = composeMessage(message, properties.userId ?? user, undefined, directReplyTo);
  if (composed instanceof BrokerError) return composed;
  const traits = composed.traits ?? plain;
  const { wishes } = traits;
  const group = wishes === null ? null : { ...wishes, delay: 0, delayProblem: null, repeatId: null };
  const received = hidden.texts.length === 0 ? traits.received : withNotes(bytes, [hidden], ['BCC']);
  return { ...composed, traits: { ...traits, moreKeys: [], received, wishes: group } };
}

/** Returns the publish of a move in the format of the `original` properties. */
export function inFormatOf(original: Buffer, { properties, traits, ...rest }: PublishRequest): PublishRequest {
  const kept = (changed: Buffer) => amend(original, () => changed);
  return {
    ...rest,
    properties: kept(properties),
    traits: traits?.received ? { ...traits, received: kept(traits.received) } : traits,
  };
}

const plain: Traits = { moreKeys: [], received: null, priority: -1, expiration: -1, wishes: null };

function withPlace(traits: Traits | null): Traits {
  const wishes = traits?.wishes ?? { delay: 0, delayProblem: null, repeatId: null, repeatServed: 0, group: null };
  return { ...(traits ?? plain), wishes: { ...wishes, tellsPlace: true } };
}
