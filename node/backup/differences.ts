// Finds what a cluster has already, and what would make a restored object differ from the one in the backup. PURE.

import { isDeepStrictEqual } from 'node:util';
import { type Arguments, idleArgument } from '../../cluster/index.ts';
import type { MetadataRow, QueueRow, RowOf } from '../base/saved-metadata.ts';
import { rowsOf } from './scopes.ts';
import { describe } from './site.ts';

interface Named {
  readonly vhost: string | null;
  readonly name: string;
}

const keyOf = ({ vhost, name }: Named): string => JSON.stringify([vhost, name]);
const byName = <Row extends Named>(rows: readonly Row[]) => new Map(rows.map((row) => [keyOf(row), row]));

/** What a declaration adds, or what only says where a list lives or that Redis created a stream. */
const isIncidental = (name: string, value: unknown): boolean =>
  name === 'x-queue-type'
    ? value === 'classic' || value === 'quorum'
    : ['x-redis-list', 'x-redis-stream', 'x-redis-owned', idleArgument].includes(name);

/** The notes of equal SQS queues differ in their times, and in the accounts of their ARNs. */
const incidentalNotes = /:\d{12}:|"(created|changed)At":\d+/g;

const termsOf = (table: Arguments): object =>
  Object.fromEntries(
    Object.entries(table)
      .filter(([name, value]) => !isIncidental(name, value))
      .map(([name, value]) => [name, name === 'x-sqs' ? `${value}`.replace(incidentalNotes, '') : value]),
  );

const isSameQueue = (left: QueueRow, right: QueueRow): boolean =>
  isDeepStrictEqual(termsOf(left.configured ?? left.arguments), termsOf(right.configured ?? right.arguments));

const shapeOf = (rows: readonly RowOf<'topic'>[]) =>
  new Set(
    rows.map(({ stream, partition, settings, defaults }) => ({
      stream,
      number: partition?.number,
      settings,
      defaults,
    })),
  );

const exchangeTerms = ({ type, durable, autoDelete, internal, arguments: table }: RowOf<'exchange'>) => [
  ...[type, durable, autoDelete, internal],
  ...[table['alternate-exchange'], table['x-delayed-type'], table['x-super-stream']],
];

/**
 * Names the first queue, topic or exchange that exists with other settings; null: there is none. `joinsTopic`: the rows are those of one partition,
 * which follows the topic that the cluster has.
 */
export function findDifferent(
  wanted: readonly MetadataRow[],
  here: readonly MetadataRow[],
  joinsTopic: boolean,
): string | null {
  const [topics, topicsHere] = [wanted, here].map((rows) =>
    Map.groupBy(rowsOf(rows, 'topic'), (row) => `${row.partition !== null} ${keyOf(row)}`),
  );
  const streamsHere = byName(rowsOf(here, 'topic').map((row) => ({ ...row, name: row.stream, topic: row.name })));
  for (const [key, rows] of joinsTopic ? [] : topics!) {
    const [own, first] = [topicsHere!.get(key), rows[0]!];
    const isElsewhere = ({ vhost, stream }: RowOf<'topic'>) => {
      const found = streamsHere.get(keyOf({ vhost, name: stream }));
      return Boolean(found?.partition) && found!.topic !== first.name;
    };
    // A plain stream would hide a topic in partitions, or be hidden by it.
    const isHidden =
      topicsHere!.has(`${first.partition === null} ${keyOf(first)}`) &&
      !topics!.has(`${first.partition === null} ${keyOf(first)}`);
    if (own === undefined ? isHidden || rows.some(isElsewhere) : !isDeepStrictEqual(shapeOf(own), shapeOf(rows)))
      return describe('topic', first);
  }
  const exchangesHere = byName(rowsOf(here, 'exchange'));
  for (const row of rowsOf(wanted, 'exchange')) {
    const own = exchangesHere.get(keyOf(row));
    if (own !== undefined && !isDeepStrictEqual(exchangeTerms(own), exchangeTerms(row)))
      return describe('exchange', row);
  }
  const queuesHere = byName(rowsOf(here, 'queue'));
  const [changed, changedHere] = [wanted, here].map((rows) =>
    byName(rowsOf(rows, 'parameter').filter(({ accounts }) => accounts)),
  );
  const notesOf = (row?: RowOf<'parameter'>) => termsOf({ 'x-sqs': JSON.stringify(Object(row?.value).notes) });
  for (const row of rowsOf(wanted, 'queue')) {
    const [own, notes] = [queuesHere.get(keyOf(row)), changedHere!.get(keyOf(row))];
    const hasOtherNotes = notes !== undefined && !isDeepStrictEqual(notesOf(notes), notesOf(changed!.get(keyOf(row))));
    if (own !== undefined && (hasOtherNotes || !isSameQueue(own, row))) return describe('queue', row);
  }
  return null;
}

/** A virtual host's uid is its account in the URLs and ARNs of SQS. Names one that would take the account of another; null: there is none. */
export function findMisnumbered(wanted: readonly MetadataRow[], here: readonly MetadataRow[]): string | null {
  const vhosts = rowsOf(wanted, 'vhost');
  const [{ lastVhostUid = 0 } = {}] = rowsOf(wanted, 'uids');
  const isMisnumbered = ({ name, uid }: RowOf<'vhost'>) => {
    // The account of '/' is always 0.
    if (name === '/') return vhosts.some((saved) => saved.uid === uid && saved.name !== name);
    const saved = vhosts.find((one) => one.name === name);
    return saved === undefined ? uid <= lastVhostUid : saved.uid !== uid;
  };
  return rowsOf(here, 'vhost').find(isMisnumbered)?.name ?? null;
}
