// Headers that only brokers see, removed before a client gets the message: the BCC keys, the keys before a move, and the history of a dead letter.

import { hiddenHeaders, KeyHistory, type MessageView, type Note, PublishFlag } from '../../cluster/index.ts';
import { readHeaders, withHeaders } from '../message/properties.ts';

/** Flag of a message with headers that are hidden from clients. */
export const hasHiddenHeaders = PublishFlag.hiddenKeys | PublishFlag.notedDeaths;

/** Returns the message as clients see it. Copies its last piece only if it has something to hide. */
export function shownMessage(message: MessageView): MessageView {
  const { payload, flags, keyStart, propertiesStart, bodyStart, bodyEnd, before } = message;
  const names = hiddenHeaders(flags);
  if (names.length === 0) return message;
  const properties = payload.subarray(propertiesStart, bodyStart);
  // Most dead letters have no such headers.
  if (!names.some((name) => properties.includes(name))) return message;
  const shown = withHeaders(properties, names, []);
  const key = payload.subarray(keyStart, propertiesStart);
  const whole = Buffer.concat([key, shown, payload.subarray(bodyStart, bodyEnd)]);
  const [newPropertiesStart, newBodyStart] = [key.length, key.length + shown.length];
  return {
    payload: whole,
    flags,
    keyStart: 0,
    propertiesStart: newPropertiesStart,
    bodyStart: newBodyStart,
    bodyEnd: whole.length,
    before,
  };
}

/** Returns the hidden header with which a message moves between these queues. */
export function hiddenAfterMove(message: MessageView, from: string, target: string): Note {
  const headers = readHeaders(message.payload.subarray(message.propertiesStart, message.bodyStart));
  return new KeyHistory(message, headers).afterMove(from, target);
}
