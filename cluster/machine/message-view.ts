// Finds the fields of a message in the payload of its entry. PURE. Copies nothing.

import { commandOffset } from './batch.ts';
import { readU16, readU32 } from './bytes.ts';
import { publishLayout, publishOffset } from './commands.ts';

/** Offsets of a message's fields in `payload`. `key` is exchange and routing key, both as AMQP short strings. */
export interface MessageView {
  readonly payload: Buffer;
  readonly flags: number;
  readonly keyStart: number;
  readonly propertiesStart: number;
  readonly bodyStart: number;
  readonly bodyEnd: number;
  /** Earlier parts of the body, for a message that was sent in parts; otherwise empty. After a fan-out a short body can have them too. */
  readonly before: readonly Buffer[];
}
const whole: readonly Buffer[] = [];

/** A view of the message (entry payload, ordinal). The command must hold one. */
export function viewMessage(payload: Buffer, ordinal: number): MessageView {
  return viewPublish(payload, publishOffset(payload, commandOffset(payload, ordinal)));
}

/** A view of the message whose publish begins at `at`. */
export function viewPublish(payload: Buffer, at: number): MessageView {
  const keyStart = at + publishLayout.queues + 4 * readU16(payload, at + publishLayout.queueCount);
  const propertiesStart = keyStart + readU16(payload, at + publishLayout.keyBytes);
  const bodyStart = propertiesStart + readU32(payload, at + publishLayout.propertiesBytes);
  const bodyEnd = bodyStart + readU32(payload, at + publishLayout.bodyBytes);
  return { payload, flags: payload[at + 1]!, keyStart, propertiesStart, bodyStart, bodyEnd, before: whole };
}

/** The second of the two short strings in the message's key. */
export function routingKeyOf({ payload, keyStart, propertiesStart }: Omit<MessageView, 'flags'>): string {
  const at = keyStart + 1 + payload[keyStart]!;
  return payload.toString('utf8', at + 1, propertiesStart);
}

export function exchangeOf({ payload, keyStart }: MessageView): string {
  return payload.toString('utf8', keyStart + 1, keyStart + 1 + payload[keyStart]!);
}
