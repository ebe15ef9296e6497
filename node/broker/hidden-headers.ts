// What is changed before a client gets a message. Headers that only brokers see are removed: the BCC keys, the keys before a move, and the history of a
// dead letter. Properties of another protocol are converted.

import {
  furtherKeys,
  hiddenHeaders,
  KeyHistory,
  type MessageView,
  type Note,
  PublishFlag,
} from '../../cluster/index.ts';
import { amend } from '../message/amqp10/from-amqp091.ts';
import { keysAnnotation } from '../message/amqp10/to-amqp091.ts';
import { asAmqp, isForeign } from '../message/foreign.ts';
import { readHeaders, withHeaders } from '../message/properties.ts';

const noKeys: readonly string[] = [];
const hasHiddenHeaders = PublishFlag.hiddenKeys | PublishFlag.notedDeaths;

/** Returns the message as clients see it. Copies its last piece only if something changes. `takesForeign`: as in `ChannelEvents`. */
export function shownMessage(message: MessageView, takesForeign = false): MessageView {
  const converts = !takesForeign && isForeign(message);
  return converts || (message.flags & hasHiddenHeaders) !== 0 ? changed(message, converts) : message;
}

function changed(message: MessageView, converts: boolean): MessageView {
  const { payload, flags, keyStart, propertiesStart, bodyStart, bodyEnd, before } = message;
  const properties = payload.subarray(propertiesStart, bodyStart);
  // Most dead letters have no such headers.
  const names = hiddenHeaders(flags).filter((name) => properties.includes(name));
  if (names.length === 0 && !converts) return message;
  const readable = converts ? asAmqp(properties) : properties;
  const shown = names.length === 0 ? readable : amend(readable, (all) => withHeaders(all, names, []));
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

/** Returns the keys of CC and BCC, by which a stored message is routed in addition to its routing key. */
export function moreKeysOf(message: MessageView): readonly string[] {
  const { payload, flags, propertiesStart, bodyStart } = message;
  // Few messages have such keys, and parsing the headers would cost more than the rest of a broadcast.
  const text = payload.toString('latin1', propertiesStart, bodyStart);
  if ((flags & PublishFlag.hiddenKeys) === 0 && !text.includes('CC') && !text.includes(keysAnnotation)) return noKeys;
  const headers = readHeaders(payload.subarray(propertiesStart, bodyStart));
  return [...furtherKeys(headers), ...new KeyHistory(message, headers).hiddenKeys];
}

/** Returns the hidden header with which a message moves between these queues. */
export function hiddenAfterMove(message: MessageView, from: string, target: string): Note {
  const headers = readHeaders(message.payload.subarray(message.propertiesStart, message.bodyStart));
  return new KeyHistory(message, headers).afterMove(from, target);
}
