// Argument tables: when two values are equal for clients, and a canonical text for each table.
//
// Two values are equal if they have the same type and meaning: the width of an integer on the wire and the order of a table's fields do not matter.
// Equal values have the same canonical text, different values have different texts.
//
// PURE. `parse.ts` has checked all values. But clients choose the names of fields, even `__proto__`: so read a table only by its own keys, and never
// rebuild one by assignment.

import type { Arguments, ArgumentValue, ExchangeRecord, MetadataCommand, QueueRecord } from '../metadata-types.ts';

/** One object for all records without arguments. */
export const noArguments: Arguments = Object.freeze({});

export const shareEmpty = (table: Arguments): Arguments => (Object.keys(table).length === 0 ? noArguments : table);

/** The value of a field, or undefined. Never one inherited from `Object.prototype`. */
export function argumentOf(table: Arguments, name: string): ArgumentValue | undefined {
  return Object.hasOwn(table, name) ? table[name] : undefined;
}

/** Returns the same text for two values if, and only if, they are equal. */
export function canonicalValue(value: ArgumentValue): string {
  if (value === null) return 'n';
  if (typeof value === 'boolean') return value ? 't' : 'f';
  // Adding zero turns -0, which JSON cannot carry back, into 0.
  if (typeof value === 'number') return `#${value + 0}`;
  if (typeof value === 'string') return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonicalValue).join()}]`;
  if ('int64' in value) return `#${BigInt(value.int64)}`;
  // Only headers of messages have doubles. They are compared with the plain numbers of bindings.
  if ('double' in value) return `#${value.double + 0}`;
  if ('bytes' in value) return `b${JSON.stringify(value.bytes)}`;
  if ('timestamp' in value) return `T${value.timestamp}`;
  if ('decimal' in value) return `D${value.decimal[0]}:${value.decimal[1]}`;
  if ('table' in value) return `{${canonicalArguments(value.table)}}`;
  throw new Error('argument value of no known shape passed the parser');
}

/** Returns a table's canonical text; '' for an empty table. */
export function canonicalArguments(table: Arguments): string {
  const names = Object.keys(table);
  if (names.length === 0) return '';
  names.sort();
  return names.map((name) => `${JSON.stringify(name)}=${canonicalValue(table[name]!)}`).join();
}

/** Returns the value of a numeric argument, which may have 64 bits. Null if the argument is missing or has another type. */
export function numberOf(value: ArgumentValue | undefined): number | null {
  if (typeof value === 'number') return value;
  return typeof value === 'object' && value !== null && 'int64' in value ? Number(value.int64) : null;
}

export function sameValue(left: ArgumentValue, right: ArgumentValue): boolean {
  if (left === right) return true;
  // Two different primitives are never equal. But a number may equal an int64, which is an object.
  if (typeof left !== 'object' && typeof right !== 'object') return false;
  return canonicalValue(left) === canonicalValue(right);
}

/** Queue arguments that have to be the same when a queue is declared again. Others are kept, but never compared, as in RabbitMQ. */
export const comparedQueueArguments: readonly string[] = [
  'x-queue-type',
  'x-message-ttl',
  'x-expires',
  'x-max-length',
  'x-max-length-bytes',
  'x-max-in-memory-length',
  'x-max-in-memory-bytes',
  'x-overflow',
  'x-dead-letter-exchange',
  'x-dead-letter-routing-key',
  'x-dead-letter-strategy',
  'x-max-priority',
  'x-single-active-consumer',
  'x-delivery-limit',
  'x-quorum-initial-group-size',
  'x-initial-cluster-size',
  'x-queue-leader-locator',
  'x-queue-mode',
  'x-queue-version',
  'x-max-age',
  'x-stream-max-segment-size-bytes',
];
export const comparedExchangeArguments: readonly string[] = ['alternate-exchange'];

/** Values that absent arguments are compared as: a queue declared without a type equals a `classic` one, as in RabbitMQ 4. */
const defaultArguments: { readonly [name: string]: ArgumentValue } = { 'x-queue-type': 'classic' };

/** A difference between an existing queue or exchange and its new declaration, for the error message. Undefined: the argument is absent. */
export interface Difference {
  readonly name: string;
  readonly existing: ArgumentValue | undefined;
  readonly wanted: ArgumentValue | undefined;
}

function differentArgument(existing: Arguments, wanted: Arguments, names: readonly string[]): Difference | null {
  // Most declarations have no arguments, and share `noArguments`.
  if (existing === wanted) return null;
  for (const name of names) {
    const left = argumentOf(existing, name) ?? defaultArguments[name];
    const right = argumentOf(wanted, name) ?? defaultArguments[name];
    const same = left === undefined || right === undefined ? left === right : sameValue(left, right);
    if (!same) return { name, existing: argumentOf(existing, name), wanted: argumentOf(wanted, name) };
  }
  return null;
}

type QueueProperties = Pick<QueueRecord, 'durable' | 'autoDelete' | 'arguments'>;
/** Returns what makes a queue's redeclaration inequivalent, or null. Does not compare owners: a wrong owner gets `locked` instead. */
export function queueDifference(existing: QueueProperties, wanted: QueueProperties): Difference | null {
  if (existing.durable !== wanted.durable)
    return { name: 'durable', existing: existing.durable, wanted: wanted.durable };
  if (existing.autoDelete !== wanted.autoDelete)
    return { name: 'auto_delete', existing: existing.autoDelete, wanted: wanted.autoDelete };
  return differentArgument(existing.arguments, wanted.arguments, comparedQueueArguments);
}

type ExchangeProperties = Pick<ExchangeRecord, 'type' | 'durable' | 'autoDelete' | 'internal' | 'arguments'>;
/** Returns what makes an exchange's redeclaration inequivalent, or null. */
export function exchangeDifference(existing: ExchangeProperties, wanted: ExchangeProperties): Difference | null {
  if (existing.type !== wanted.type) return { name: 'type', existing: existing.type, wanted: wanted.type };
  if (existing.durable !== wanted.durable)
    return { name: 'durable', existing: existing.durable, wanted: wanted.durable };
  if (existing.autoDelete !== wanted.autoDelete)
    return { name: 'auto_delete', existing: existing.autoDelete, wanted: wanted.autoDelete };
  if (existing.internal !== wanted.internal)
    return { name: 'internal', existing: existing.internal, wanted: wanted.internal };
  return differentArgument(existing.arguments, wanted.arguments, comparedExchangeArguments);
}

type CommandOf<K extends MetadataCommand['kind']> = Extract<MetadataCommand, { readonly kind: K }>;
export type DeclareQueue = CommandOf<'declareQueue'>;
export type DeclareExchange = CommandOf<'declareExchange'>;
export type DeleteExchange = CommandOf<'deleteExchange'>;
export type BindCommand = CommandOf<'bind' | 'unbind'>;
