// What the sections of a message ask of the broker: priority, expiry, further keys, a delay, a group. Throws for a wrong one. PURE, without state.

import { BrokerError } from '../../../base/errors.ts';
import type { Traits } from '../../../broker/api.ts';
import type { ReceivedMessage } from '../../../message/amqp10/received.ts';
import { StoredSections } from '../../../message/amqp10/stored.ts';
import { keysAnnotation } from '../../../message/amqp10/to-amqp091.ts';
import { entryOf, numberOf } from '../../../message/amqp10/values.ts';
import { delayMillisecondsMax, wishHeaders } from '../../../message/extras.ts';
import { asAmqp } from '../../../message/foreign.ts';
import { PropertyJudge } from '../../../message/traits.ts';
import { invalidField, notImplemented } from './composites.ts';
import type { SessionHost } from './hosts.ts';

const actingNames = new Set([keysAnnotation, ...wishHeaders]);
const [deliveryTime, deliveryDelay] = ['x-opt-delivery-time', 'x-opt-delivery-delay'];
const noWishes = { delay: 0, delayProblem: null, repeatId: null, repeatServed: 0, group: null, tellsPlace: false };

/** `stored`: the message's properties, as the broker gets them. */
export function traitsOf(message: ReceivedMessage, stored: Buffer, host: SessionHost): Traits | null {
  const { extensions, priority } = message;
  const traits = extensions.some((name) => actingNames.has(name)) ? judged(stored, host.user) : null;
  const delay = extensions.length === 0 ? 0 : delayOf(extensions, stored, host);
  // A queue counts the time to live from the end of the delay, JMS from the send.
  const ttl = message.ttl > 0 && extensions.includes(deliveryTime) ? Math.max(0, message.ttl - delay) : message.ttl;
  const group = message.text('group-id') || null;
  const given = traits?.wishes ?? null;
  // The headers `x-delay` and `x-group-id` come first.
  const wishes =
    delay === 0 && group === null
      ? given
      : { ...(given ?? noWishes), delay: given?.delay || delay, group: given?.group ?? group };
  if (traits !== null) return { ...traits, expiration: ttl, wishes };
  return priority < 0 && ttl < 0 && wishes === null
    ? null
    : { moreKeys: [], received: null, priority, expiration: ttl, wishes };
}

function judged(stored: Buffer, user: string): Traits | null {
  const judge = new PropertyJudge(() => true);
  const problem = judge.judge(asAmqp(stored), user, '');
  if (problem !== null) throw problem;
  return judge.traits;
}

function delayOf(extensions: readonly string[], stored: Buffer, host: SessionHost): number {
  const scheduling = extensions.find((name) => !name.startsWith('x-'));
  // A message that ActiveMQ has delivered names its job, and is due.
  if (
    scheduling !== undefined &&
    entryOf(new StoredSections(stored).applicationProperties, 'scheduledJobId') === undefined
  )
    throw notImplemented(
      `the property ${scheduling} is for ActiveMQ's scheduler: use setDeliveryDelay, or x-opt-delivery-delay`,
    );
  const name = extensions.find((one) => one === deliveryTime) ?? extensions.find((one) => one === deliveryDelay);
  const value = name && entryOf(new StoredSections(stored).annotations, name);
  if (value == null) return 0;
  const number = numberOf(value);
  if (number === undefined || Number.isNaN(number))
    throw invalidField(`the annotation ${name} must be a number of milliseconds`);
  const delay = Math.ceil(name === deliveryTime ? number - host.wall() : number);
  if (delay > delayMillisecondsMax)
    throw new BrokerError('precondition-failed', `${name} asks for a delay of over a year`);
  return Math.max(0, delay);
}
