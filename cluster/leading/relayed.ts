// The messages that a shard's leader routes and sends besides dead letters: relayed and moved ones of transactions (`machine/shard/commits.ts`) as they
// were published, postponed ones (`machine/messages/postponed.ts`) without their delay, redriven ones (`machine/queue/redrive.ts`) without the traces of
// their deaths, and those of sessions (`machine/shard/sessions.ts`). PURE.

import { commandOffset } from '../machine/batch.ts';
import { PublishFlag, publishLayout, publishOffset } from '../machine/commands.ts';
import { noExtras, readExtras } from '../machine/extras.ts';
import { exchangeOf, routingKeyOf } from '../machine/message-view.ts';
import { type DeadLetter, type DeadMessage, keyOf, noExpiration, type PropertyFormat } from './dead-letter.ts';
import { furtherKeys, hiddenKeys, lastDeathOf, notedDeathsHeader } from './deaths.ts';
import { KeyHistory } from './earlier-keys.ts';

const nowhere: ReadonlySet<string> = new Set();
const redrivenFlags = PublishFlag.persistent | PublishFlag.prioritised;

function relayedMessage({ view, ordinal }: DeadMessage, format: PropertyFormat): DeadLetter {
  const { payload, flags, keyStart, propertiesStart, bodyStart, bodyEnd, before } = view;
  const at = publishOffset(payload, commandOffset(payload, ordinal));
  const properties = payload.subarray(propertiesStart, bodyStart);
  const headers = format.readHeaders(properties);
  const extraFlags = payload[at + publishLayout.extras]!;
  return {
    exchange: exchangeOf(view),
    routingKeys: [routingKeyOf(view), ...furtherKeys(headers), ...hiddenKeys(view, headers)],
    headers,
    forbidden: nowhere,
    message: {
      // A client or a move has published it, so its old deaths are no cycle.
      flags: (flags & ~PublishFlag.mandatory) | (headers['x-death'] === undefined ? 0 : PublishFlag.notedDeaths),
      priority: payload[at + publishLayout.priority]!,
      expiration: payload.readUInt32LE(at + publishLayout.expiration),
      key: payload.subarray(keyStart, propertiesStart),
      properties,
      body: [...before, payload.subarray(bodyStart, bodyEnd)],
      extras: extraFlags === 0 ? null : readExtras(payload, bodyEnd, extraFlags),
    },
  };
}

/** Returns the message of a transaction. Its header `x-delay` is stored negated, and routes as it was published. */
export function committedMessage(dead: DeadMessage, format: PropertyFormat): DeadLetter {
  const relayed = relayedMessage(dead, format);
  const delay = relayed.message.extras?.delay ?? 0;
  return delay === 0 ? relayed : { ...relayed, headers: { ...relayed.headers, 'x-delay': delay } };
}

/** Returns the message for the queue that it was moved to. Other queues that its headers name do not get it. */
export function movedMessage(dead: DeadMessage, format: PropertyFormat): DeadLetter {
  const relayed = relayedMessage(dead, format);
  return { ...relayed, routingKeys: relayed.routingKeys.slice(0, 1) };
}

/** Returns the message to send when its delay is over. */
export function postponedMessage(dead: DeadMessage, format: PropertyFormat): DeadLetter {
  const relayed = relayedMessage(dead, format);
  const { extras } = relayed.message;
  const left = extras === null ? null : { ...extras, delay: 0, tellsPlace: false, keptIn: 0 };
  return { ...relayed, message: { ...relayed.message, extras: left } };
}

/** Returns the message of a session, without what it asked of its shard. */
export function awaitedMessage(dead: DeadMessage, format: PropertyFormat): DeadLetter {
  const relayed = relayedMessage(dead, format);
  const { exchange, message } = relayed;
  return {
    exchange,
    routingKeys: [routingKeyOf(dead.view)],
    headers: relayed.headers,
    forbidden: nowhere,
    message: { ...message, extras: null },
  };
}

/** Returns a redriven message. It counts as new in its queue: without a delay, with only the queue's time to live, and never dropped as a repeat. */
export function redrivenMessage({ view, ordinal, policy }: DeadMessage, format: PropertyFormat): DeadLetter {
  const { message, headers } = relayedMessage({ view, ordinal, policy, reason: 'rejected' }, format);
  const to = policy.routingKey ?? lastDeathOf(headers);
  const kept = new KeyHistory(view, headers).afterMove(policy.queueName, to ?? '');
  const group = message.extras?.group ?? 0;
  return {
    exchange: '',
    routingKeys: to === null ? [] : [to],
    headers: {},
    forbidden: nowhere,
    message: {
      ...message,
      flags: (message.flags & redrivenFlags) | (kept.texts.length > 0 ? PublishFlag.hiddenKeys : 0),
      expiration: noExpiration,
      key: keyOf('', to ?? ''),
      properties: format.withoutDeaths(message.properties, notedDeathsHeader, kept),
      extras: group === 0 ? null : { ...noExtras, group },
    },
  };
}
