// The composite types of AMQP 1.0 that this door knows, and its errors. PURE.

import { BrokerError, type ErrorCode } from '../base/errors.ts';
import { DecodeError } from '../message/amqp10/decoder.ts';
import { Fields } from '../message/amqp10/fields.ts';
import { described, isTyped, numberOf, symbol, symbolMap, textOf, type Value } from '../message/amqp10/values.ts';
import { cutText } from '../message/table.ts';

// biome-ignore format: a table
export const codes = {
  open: 0x10, begin: 0x11, attach: 0x12, flow: 0x13, transfer: 0x14, disposition: 0x15, detach: 0x16, end: 0x17, close: 0x18,
  error: 0x1d, received: 0x23, accepted: 0x24, rejected: 0x25, released: 0x26, modified: 0x27, source: 0x28, target: 0x29,
  coordinator: 0x30, declare: 0x31, discharge: 0x32, declared: 0x33, 'transactional-state': 0x34,
  'sasl-mechanisms': 0x40, 'sasl-init': 0x41, 'sasl-challenge': 0x42, 'sasl-response': 0x43, 'sasl-outcome': 0x44,
} as const;
export type Kind = keyof typeof codes;

const kinds = new Map<number | string | undefined, string>();
for (const [kind, code] of Object.entries(codes)) kinds.set(code, kind).set(`amqp:${kind}:list`, kind);

export const composite = (kind: Kind, ...fields: Value[]): Value => described(codes[kind], fields);

export const accepted = composite('accepted');
export const released = composite('released');
export const rejected = (fault: Fault): Value => composite('rejected', errorOf(fault));

/** `what`: the value's name in an error. */
export function readComposite(value: Value, what: string): Fields {
  if (isTyped(value) && value.type === 'described') {
    const kind = kinds.get(numberOf(value.descriptor) ?? textOf(value.descriptor));
    if (kind !== undefined) return new Fields(kind, value.value);
  }
  throw new DecodeError(`${what} does not have an AMQP 1.0 descriptor`);
}

/** An error for which the specification has a condition of its own. */
export class ProtocolError extends BrokerError {
  /** Without `amqp:`. */
  readonly condition: string;
  readonly info: Value;

  constructor(condition: string, detail: string, info?: Readonly<Record<string, Value>>) {
    super('command-invalid', detail);
    this.condition = condition;
    this.info = info === undefined ? null : symbolMap(info);
  }
}

/** What a client has done wrong, or the broker refuses. It ends a message, a link or the connection, by where it is caught. */
export type Fault = BrokerError;

/** Throws any other exception again. */
export function faultOf(error: unknown): Fault {
  if (error instanceof BrokerError) return error;
  if (error instanceof DecodeError) return new ProtocolError('decode-error', error.message);
  throw error;
}

export const invalidField = (detail: string): Fault => new ProtocolError('invalid-field', detail);
export const notImplemented = (detail: string): Fault => new BrokerError('not-implemented', detail);
export const limitExceeded = (detail: string): Fault => new BrokerError('resource-error', detail);

const conditions: { readonly [Code in ErrorCode]?: string } = {
  'connection-forced': 'connection:forced',
  'frame-error': 'connection:framing-error',
  'access-refused': 'unauthorized-access',
  'login-refused': 'unauthorized-access',
  'not-allowed': 'not-allowed',
  'not-found': 'not-found',
  'records-lost': 'not-found',
  'resource-locked': 'resource-locked',
  'resource-error': 'resource-limit-exceeded',
  'not-implemented': 'not-implemented',
  'internal-error': 'internal-error',
  unavailable: 'internal-error',
};
/** So that an error fits into the smallest frame, of 512 bytes. */
const descriptionBytesMax = 380;

export function errorOf(fault: Fault | null): Value {
  if (fault === null) return null;
  const { condition, info } =
    fault instanceof ProtocolError ? fault : { condition: conditions[fault.code] ?? 'precondition-failed', info: null };
  return composite('error', symbol(`amqp:${condition}`), `${cutText(fault.detail, descriptionBytesMax)}`, info);
}
