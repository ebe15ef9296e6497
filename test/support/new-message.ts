// New messages and leases with plain values, of which a test names those that matter to it.

import type { NewMessage } from '../../cluster/machine/batch-builder.ts';
import { blankLease, type NewLease } from '../../cluster/machine/machine.ts';

/** Exchange '' and routing key 'q', as AMQP short strings. */
export const key = Buffer.from([0, 1, 0x71]);
/** No property. */
export const properties = Buffer.alloc(2);
export const noExpiration = 0xffff_ffff;

export function newMessage(body: Buffer | readonly Buffer[], given: Partial<NewMessage> = {}): NewMessage {
  const pieces = Buffer.isBuffer(body) ? [body] : body;
  const bodyBytes = pieces.reduce((sum, { length }) => sum + length, 0);
  const plain = { flags: 0, priority: 0, expiration: noExpiration, key, properties, extras: null };
  return { ...plain, body: pieces, bodyBytes, ...given };
}

export const newLease = (given: Partial<NewLease>): NewLease => ({ ...blankLease(), ...given });
