// The frames of AMQP 1.0 (sections 2.3, 2.7 and 5.3 of the specification), for clients that write their own bytes.

import { encodeValues } from '../../node/message/amqp10/encoder.ts';
import { described, symbol, type Value } from '../../node/message/amqp10/values.ts';

// biome-ignore format: a table
export const codes = {
  open: 0x10, begin: 0x11, attach: 0x12, flow: 0x13, transfer: 0x14, disposition: 0x15, detach: 0x16, end: 0x17, close: 0x18,
  error: 0x1d, received: 0x23, accepted: 0x24, rejected: 0x25, released: 0x26, modified: 0x27, source: 0x28, target: 0x29,
  coordinator: 0x30, declare: 0x31, discharge: 0x32, declared: 0x33, transactionalState: 0x34,
  saslMechanisms: 0x40, saslInit: 0x41, saslChallenge: 0x42, saslResponse: 0x43, saslOutcome: 0x44,
  header: 0x70, deliveryAnnotations: 0x71, messageAnnotations: 0x72, properties: 0x73, applicationProperties: 0x74,
  data: 0x75, sequence: 0x76, value: 0x77, footer: 0x78,
} as const;

export const headerBytes = 8;
export const saslHeader = Buffer.from('AMQP\x03\x01\0\0', 'latin1');
export const amqpHeader = Buffer.from('AMQP\0\x01\0\0', 'latin1');
/** What a protocol header has in the place of a frame's size. */
export const protocolMark = amqpHeader.readUInt32BE(0);

export function frameOf(code: number, fields: Value[], payload: Buffer = Buffer.alloc(0), channel = 0): Buffer {
  const head = Buffer.of(0, 0, 0, 0, 2, code >= codes.saslMechanisms ? 1 : 0, channel >> 8, channel);
  const frame = Buffer.concat([head, encodeValues([described(code, fields)]), payload]);
  frame.writeUInt32BE(frame.length);
  return frame;
}

/** Returns the fields of sasl-init. */
export const plainLogin = (user: string, password: string): Value[] => [
  symbol('PLAIN'),
  Buffer.from(`\0${user}\0${password}`),
];
