// What the sections of a message ask of the broker: priority, expiry, further keys, a delay, a group. Throws for a wrong one. PURE, without state.

import { invalidField, notImplemented } from '../../../amqp-wire/amqp10-composites.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Traits } from '../../../broker/api.ts';
import type { ReceivedMessage } from '../../../message/amqp10/received.ts';
import { StoredSections } from '../../../message/amqp10/stored.ts';
import { keysAnnotation } from '../../../message/amqp10/to-amqp091.ts';
import { entryOf, numberOf, propertyNames } from '../../../message/amqp10/values.ts';
import { delayMillisecondsMax, wishHeaders } from '../../../message/extras.ts';
import { asAmqp } from '../../../message/foreign.ts';
import { PropertyJudge } from '../../../message/traits.ts';
import type { SessionHost } from './hosts.ts';

const actingNames = new Set([keysAnnotation, ...wishHeaders]);
const delayNames = ['x-opt-delivery-time', 'x-opt-delivery-delay', '_AMQ_SCHED_DELIVERY'] as const;
const [deliveryTime, deliveryDelay, artemisTime] = delayNames;
const noWishes = { delay: 0, delayProblem: null, repeatId: null, repeatServed: 0, group: null, tellsPlace: false };

/** A delay counts from the creation-time of a message that is at most so old. */
const transitMillisecondsMax = 1_000;

/** `stored`: the message's properties, as the broker gets them. `heldSince`: the time now, if a transaction holds the message; else null. */
export function traitsOf(
  message: ReceivedMessage,
  stored: Buffer,
  host: SessionHost,
  heldSince: number | null,
): Traits | null {
  const { extensions, priority } = message;
  const traits = extensions.some((name) => actingNames.has(name)) ? judged(stored, host.user) : null;
  const delay = extensions.length === 0 ? 0 : delayOf(message, stored, () => heldSince ?? sentAt(message, host));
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

/** Returns the traits of a message that a transaction has held for this time, which counts for its delay and then for its life. */
export function aged(traits: Traits | null, milliseconds: number): Traits | null {
  const { delay = 0 } = traits?.wishes ?? {};
  if (traits === null || milliseconds <= 0 || (delay === 0 && traits.expiration < 0)) return traits;
  const expiration = traits.expiration < 0 ? -1 : Math.max(0, traits.expiration - Math.max(0, milliseconds - delay));
  return {
    ...traits,
    expiration,
    wishes: traits.wishes && { ...traits.wishes, delay: Math.max(0, delay - milliseconds) },
  };
}

/** By this node's clock alone, equal delays would differ by their time on the way, and the messages would change places. */
function sentAt({ properties }: ReceivedMessage, host: SessionHost): number {
  const now = host.wall();
  const created = numberOf(properties.value(propertyNames.indexOf('creation-time'))) ?? now;
  return Math.abs(now - created) < transitMillisecondsMax ? created : now;
}

function judged(stored: Buffer, user: string): Traits | null {
  const judge = new PropertyJudge(() => true);
  const problem = judge.judge(asAmqp(stored), user, '');
  if (problem !== null) throw problem;
  return judge.traits;
}

/** Returns the delay that an annotation or Artemis's property asks for. `start`: the time from which it counts. */
function delayOf(message: ReceivedMessage, stored: Buffer, start: () => number): number {
  const property = (name: string) => entryOf(new StoredSections(stored).applicationProperties, name);
  const scheduling = message.extensions.find((name) => name.startsWith('AMQ_SCHEDULED_'));
  // A message that ActiveMQ has delivered names its job, and is due.
  if (scheduling !== undefined && property('scheduledJobId') === undefined)
    throw notImplemented(
      `the ActiveMQ scheduler property ${scheduling} is not supported: use setDeliveryDelay or x-opt-delivery-delay`,
    );
  const name = delayNames.find((one) => message.extensions.includes(one));
  const value = name && (name === artemisTime ? property(name) : message.annotation(name));
  if (value == null) return 0;
  const number = numberOf(value);
  if (number === undefined || Number.isNaN(number)) throw invalidField(`${name} must be a number of milliseconds`);
  const delay = Math.ceil(name === deliveryDelay ? number : number - start());
  if (delay > delayMillisecondsMax)
    throw new BrokerError('precondition-failed', `${name} specifies a delay of more than one year`);
  return Math.max(0, delay);
}
