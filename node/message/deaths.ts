// Headers of a dead letter for its next queues: `x-death` with a new table or an increased count, and the place and reason of its first and last
// death. Its expiration moves into the table.
//
//   x-death = array, the latest first, of tables: count (l), reason, queue, time (T), exchange, routing-keys (A of S), original-expiration
//
// PURE. All other headers stay as received, byte for byte.

import type { Arguments, ArgumentValue, Death, Note } from '../../cluster/index.ts';
import { amend } from './amqp10/from-amqp091.ts';
import { withoutExpiryTime } from './amqp10/stored.ts';
import { encodedHeader, longField, readHeaders, withHeaders, withoutExpiration } from './properties.ts';
import { encodeShortString, encodeTable, isList, withLength } from './table.ts';

/** One table of `x-death`. */
interface Line {
  readonly count: number;
  readonly reason: string;
  readonly queue: string;
  readonly time: number;
  readonly exchange: string;
  readonly routingKeys: readonly string[];
  readonly expiration: string | null;
}

/** Clients of JMS would drop a dead letter whose expiry time has passed. */
export const withDeath = (stored: Buffer, death: Death): Buffer =>
  amend(withoutExpiryTime(stored), (properties) => addDeath(properties, death));

function addDeath(properties: Buffer, death: Death): Buffer {
  const { expiration, rest } = withoutExpiration(properties);
  const headers = readHeaders(rest);
  const lines = tablesOf(headers['x-death']).flatMap(readLine);
  const { queue, reason, exchange } = death;
  const known = lines.find((line) => line.queue === queue && line.reason === reason);
  const latest: Line = known === undefined ? { ...death, count: 1, expiration } : { ...known, count: known.count + 1 };
  const all = [latest, ...lines.filter((line) => line !== known)];
  const without = ['x-death', ...lastNames, ...(death.isRekeyed ? ['CC', 'BCC'] : [])];
  const added = [field('x-death', 'A', all.map(encodeLine)), ...where('last', queue, reason, exchange)];
  if (headers['x-first-death-queue'] === undefined) added.push(...where('first', queue, reason, exchange));
  return withNotes(rest, [death.noted, death.earlierKeys ?? []].flat(), without, added);
}

/** Returns the properties without the headers that tell of deaths, and with the header `kept` in place of BCC. `noted`: the name of that in `Death`. */
export const withoutDeaths = (stored: Buffer, noted: string, kept: Note): Buffer =>
  amend(stored, (properties) =>
    withNotes(
      withoutRetention(properties),
      [kept],
      ['x-death', ...firstNames, ...lastNames, ...doorNames, noted, 'BCC'],
    ),
  );

/** Returns the properties with these notes. `without`, `added`: further changes, as for `withHeaders`. */
export function withNotes(
  properties: Buffer,
  notes: readonly Note[],
  without: readonly string[],
  added: readonly Buffer[] = [],
): Buffer {
  const fields = notes.flatMap(({ header, texts }) =>
    texts.length === 0 ? [] : [encodeTable({ [header]: texts }).subarray(4)],
  );
  return withHeaders(properties, [...without, ...notes.map(({ header }) => header)], [...added, ...fields]);
}

/** Returns the properties with which a message moves. A dead letter of SQS expires by the retention of its dead-letter queue, which must not follow it. */
export const withoutRetention = (properties: Buffer): Buffer =>
  encodedHeader(properties, sourceHeader) === null ? properties : withoutExpiration(properties).rest;

/** Headers of dead letters that SQS made. */
export const sourceHeader = 'x-death-source';
const doorNames = ['x-death-message-id', sourceHeader, 'x-death-receives', 'x-death-first-receive'];
const firstNames = ['x-first-death-queue', 'x-first-death-reason', 'x-first-death-exchange'];
const lastNames = ['x-last-death-queue', 'x-last-death-reason', 'x-last-death-exchange'];

const where = (which: 'first' | 'last', queue: string, reason: string, exchange: string): Buffer[] => [
  textField(`x-${which}-death-queue`, queue),
  textField(`x-${which}-death-reason`, reason),
  textField(`x-${which}-death-exchange`, exchange),
];

/** Skips a table that has another form. */
function readLine(table: Arguments): Line[] {
  const { count, reason, queue, time, exchange } = table;
  const isCount = typeof count === 'number' && Number.isSafeInteger(count);
  if (!isCount || typeof reason !== 'string' || typeof queue !== 'string') return [];
  const seconds = typeof time === 'object' && time !== null && 'timestamp' in time ? time.timestamp : 0;
  const [keys, expiration] = [table['routing-keys'], table['original-expiration']];
  return [
    {
      count,
      reason,
      queue,
      time: seconds,
      exchange: typeof exchange === 'string' ? exchange : '',
      routingKeys: isList(keys) ? keys.filter((key) => typeof key === 'string') : [],
      expiration: typeof expiration === 'string' ? expiration : null,
    },
  ];
}

function encodeLine({ count, reason, queue, time, exchange, routingKeys, expiration }: Line): Buffer {
  const rest: Arguments = { time: { timestamp: time }, exchange, 'routing-keys': routingKeys };
  const original: Arguments = expiration === null ? {} : { 'original-expiration': expiration };
  const table = Buffer.concat([
    longField('count', count),
    textField('reason', reason),
    textField('queue', queue),
    encodeTable({ ...rest, ...original }).subarray(4),
  ]);
  return Buffer.concat([Buffer.from('F'), withLength([table])]);
}

const textField = (name: string, text: string): Buffer => field(name, 'S', [Buffer.from(text, 'utf8')]);

const field = (name: string, type: 'A' | 'S', pieces: readonly Buffer[]): Buffer =>
  Buffer.concat([encodeShortString(name), Buffer.from(type), withLength(pieces)]);

function tablesOf(value: ArgumentValue | undefined): Arguments[] {
  if (!isList(value)) return [];
  return value.flatMap((item) => (typeof item === 'object' && item !== null && 'table' in item ? [item.table] : []));
}
