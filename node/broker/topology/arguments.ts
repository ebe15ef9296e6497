// Arguments of declarations: which are refused, and what a queue that is declared again must repeat. `queue-arguments.ts` has the arguments of queues.
//
// Unknown arguments are kept and have no effect.

import {
  type Arguments,
  type ArgumentValue,
  comparedQueueArguments,
  type Difference,
  isInForce,
  type MetadataView,
  notYetInForce,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { isList } from '../../message/table.ts';
import type { QueueDeclaration } from '../api.ts';
import { textOf, typeOf } from './argument-values.ts';
import { type QueueArgument, queueArgumentRows } from './queue-arguments.ts';

/** Cost of a value beside its text: every replica reads, checks, hashes and stores it. */
const valueBytes = 16;

/** Returns the size of a value, or a larger number than `most` if it exceeds that. */
function sizeOf(value: ArgumentValue, most: number): number {
  if (typeof value === 'string') return valueBytes + value.length;
  if (typeof value !== 'object' || value === null) return valueBytes;
  let size = valueBytes;
  if (isList(value)) {
    for (const item of value) if ((size += sizeOf(item, most - size)) > most) break;
  } else if ('table' in value) return sizeOfTable(value.table, most);
  else if ('bytes' in value) size += value.bytes.length;
  return size;
}

function sizeOfTable(table: Arguments, most: number): number {
  let size = valueBytes;
  for (const name of Object.keys(table)) if ((size += name.length + sizeOf(table[name]!, most - size)) > most) break;
  return size;
}

/** Returns the error for arguments so large that they would keep all nodes busy, or null. */
export function tooLarge(table: Arguments, most: number, what: string): BrokerError | null {
  if (sizeOfTable(table, most) <= most) return null;
  const text = `arguments of ${what} are too large: the limit is ${most} bytes (arguments.bytes.max), and each value counts as its size plus ${valueBytes} bytes`;
  return new BrokerError('precondition-failed', text);
}

const knownArguments: ReadonlyMap<string, QueueArgument> = new Map(queueArgumentRows);

/** Returns the error for an argument of a queue's declaration that is invalid, or that not all nodes know yet, or null. */
export function invalidArgument(
  vhost: string,
  name: string,
  table: Arguments,
  metadata: MetadataView,
): BrokerError | null {
  const what = `queue '${name}' in vhost '${vhost}'`;
  const misnamed = notExchange(table, 'x-dead-letter-exchange', what);
  if (misnamed !== null) return misnamed;
  const isStream = table['x-queue-type'] === 'stream';
  const early = isStream ? earlyStream(what, metadata) : null;
  if (early !== null) return early;
  if (table['x-queue-type'] === 'jms' && !isInForce('jms', metadata.machineVersion))
    return new BrokerError('precondition-failed', notYetInForce('jms', `'x-queue-type: jms' for ${what}`, metadata));
  for (const argument of Object.keys(table)) {
    const [known, value] = [knownArguments.get(argument), table[argument]];
    if (known === undefined || value === undefined) continue;
    if (isMisplaced(known, isStream)) return misplacedArgument(argument, what, table);
    const { value: rule, beside, since } = known;
    const problem = rule.check(value) ?? beside?.(value, table) ?? null;
    if (problem !== null)
      return new BrokerError('precondition-failed', `invalid arg '${argument}' for ${what}: ${problem}`);
    if (since !== undefined && value !== false && !isInForce(since, metadata.machineVersion))
      return new BrokerError('precondition-failed', notYetInForce(since, `'${argument}' for ${what}`, metadata));
  }
  return null;
}

const isMisplaced = ({ of }: QueueArgument, isStream: boolean): boolean =>
  of !== 'queues and streams' && (of === 'streams') !== isStream;

/** Returns the error for a stream that not all nodes know yet, or null. */
function earlyStream(what: string, metadata: MetadataView): BrokerError | null {
  if (isInForce('streams', metadata.machineVersion)) return null;
  const isComing = Array.from(metadata.nodes()).some(({ machineVersion }) => isInForce('streams', machineVersion));
  const text = isComing
    ? notYetInForce('streams', `'x-queue-type: stream' for ${what}`, metadata)
    : `invalid arg 'x-queue-type' for ${what}: "unsupported queue type 'stream'"`;
  return new BrokerError('precondition-failed', text);
}

/** Returns the error for an argument that this type of queue does not have. `declared`: the queue's arguments. */
export function misplacedArgument(argument: string, what: string, declared: Arguments): BrokerError {
  const type = declared['x-queue-type'] ?? 'classic';
  return new BrokerError(
    'precondition-failed',
    `invalid arg '${argument}' for ${what} of queue type rabbit_${type}_queue`,
  );
}

/** The metadata machine compares the arguments that its first version knew. A redeclaration must repeat the others too. */
const comparedHere: ReadonlySet<string> = new Set(
  queueArgumentRows.map(([name]) => name).filter((name) => !comparedQueueArguments.includes(name)),
);

/** Returns the difference between a declaration and the existing queue in arguments that the metadata machine does not compare, or null. */
export function differenceHere(existing: Arguments, wanted: Arguments): Difference | null {
  for (const name of Object.keys({ ...existing, ...wanted })) {
    if (!knownArguments.has(name)) continue;
    const [is, asked] = [existing[name], wanted[name]];
    // A whole double is not an integer, as in RabbitMQ; stored queues have integers only.
    const isDouble = typeof asked === 'object' && asked !== null && 'double' in asked;
    const isOther = comparedHere.has(name) && JSON.stringify(is) !== JSON.stringify(asked);
    if (isDouble || isOther) return { name, existing: is, wanted: asked };
  }
  return null;
}

/** Returns the table in its replicated form: whole doubles become integers. */
export function plain(table: Arguments): Arguments {
  const entries = Object.entries(table).map(([name, value]) => [name, plainValue(value)] as const);
  return Object.setPrototypeOf(Object.fromEntries(entries), null);
}

function plainValue(value: ArgumentValue): ArgumentValue {
  if (typeof value !== 'object' || value === null) return value;
  if (isList(value)) return value.map(plainValue);
  if ('double' in value) return value.double;
  return 'table' in value ? { table: plain(value.table) } : value;
}

/** Returns the error for an argument that must name an exchange and does not, or null. */
export function notExchange(table: Arguments, argument: string, what: string): BrokerError | null {
  const value = table[argument];
  if (value === undefined || typeof value === 'string') return null;
  return new BrokerError('precondition-failed', `invalid type '${typeOf(value)}' for arg '${argument}' in ${what}`);
}

/** Returns the error for an invalid `x-match` of a binding to a headers exchange, or null. */
export function invalidMatch({ 'x-match': match }: Arguments): BrokerError | null {
  if (match === undefined) return null;
  const text =
    typeof match === 'string'
      ? `Invalid x-match field value <<${match && `"${match}"`}>>; expected all, any, all-with-x, or any-with-x`
      : `Invalid x-match field type ${typeOf(match)} (value ${textOf(match)}); expected longstr`;
  return new BrokerError('precondition-failed', text);
}

/** Quorum queues and streams must be durable and not exclusive, and streams have a name of their own. */
export function invalidProperty(vhost: string, name: string, wanted: QueueDeclaration): BrokerError | null {
  const type = wanted.arguments['x-queue-type'];
  if (type !== 'quorum' && type !== 'stream') return null;
  if (type === 'stream' && wanted.name === '')
    return new BrokerError('precondition-failed', 'Cannot declare a server-named queue for type rabbit_stream_queue');
  let property: string | null = null;
  if (wanted.autoDelete) property = 'auto-delete';
  else if (wanted.exclusive) property = 'exclusive-owner';
  else if (!wanted.durable) property = 'non-durable';
  return property === null
    ? null
    : new BrokerError('precondition-failed', `invalid property '${property}' for queue '${name}' in vhost '${vhost}'`);
}
