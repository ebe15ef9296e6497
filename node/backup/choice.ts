// What a restore takes of a backup: all of it, one virtual host, or one topic or queue, also under another name. PURE.

import { isDeepStrictEqual } from 'node:util';
import type { Arguments, Scope } from '../../cluster/index.ts';
import type { MetadataRow, QueueRow } from '../base/saved-metadata.ts';
import type { Contents, SavedQueue } from './contents.ts';
import { describeScope, guess, isVhost, rowsIn, rowsOf } from './scopes.ts';
import { BackupProblem, describeQueue } from './site.ts';

export interface Wish extends Scope {
  /** Another name for the topic or queue. */
  readonly as?: string | undefined;
}

/** Queues and streams have the names that they get. */
export interface Choice extends Pick<Contents, 'queues' | 'streams' | 'delayed'> {
  /** What must exist before the messages. */
  readonly early: readonly MetadataRow[];
  /** What follows the messages: bridges would move them, and a virtual host may have more queues than its limit allows by now. */
  readonly late: readonly MetadataRow[];
  /** The bindings from other exchanges to a single topic or queue. Their publishers would be rejected until its restore has ended. */
  readonly last: readonly MetadataRow[];
}

/** A copy under another name lacks these arguments: it must keep its messages, and not feed the queues of the original. */
const passingOn = /^x-(dead-letter-|delivery-limit$|message-ttl$|expires$|max-length(-bytes)?$|sqs$)/;

const withoutPassingOn = (table: Arguments): Arguments =>
  Object.fromEntries(Object.entries(table).filter(([name]) => !passingOn.test(name)));

const isLate = ({ kind }: MetadataRow): boolean => kind === 'bridge' || kind === 'limits';

/** `here`: what the cluster has now. */
export function choose(contents: Contents, wish: Wish | null, here: readonly MetadataRow[]): Choice {
  const rows = wish === null ? contents.metadata : rowsIn(contents.metadata, wish);
  if (wish !== null && rows.length === 0) {
    const hint = guess(contents.metadata, wish) ?? 'select an earlier backup with --backup';
    throw new BackupProblem(`backup ${contents.id} does not contain ${describeScope(wish)}: ${hint}`);
  }
  if (wish !== null && !isVhost(wish)) return chooseOne(contents, rows, wish, here);
  const isWanted = ({ vhost }: { readonly vhost: string }) => vhost === (wish?.vhost ?? vhost);
  return {
    queues: contents.queues.filter(isWanted),
    streams: contents.streams.filter(isWanted),
    delayed: contents.delayed.filter(isWanted),
    early: rows.filter((row) => !isLate(row)),
    late: rows.filter(isLate),
    last: [],
  };
}

export const emptyQueue = ({ uid, vhost, name, topic }: QueueRow): SavedQueue => ({
  uid,
  vhost,
  name,
  topic,
  messages: [],
  publishers: [],
});

function chooseOne(contents: Contents, rows: readonly MetadataRow[], wish: Wish, here: readonly MetadataRow[]): Choice {
  const name = (wish.topic ?? wish.queue)!;
  const { as = name } = wish;
  const isCopy = as !== name;
  const isPartitioned = rowsOf(rows, 'exchange').length > 0;
  const renamed = (old: string) => (old === name || old.startsWith(`${name}-`) ? as + old.slice(name.length) : old);
  const topicOf = (row: { readonly topic?: string | undefined }) => row.topic && (isCopy ? as : row.topic);
  const keptArguments = (table: Arguments) => (isCopy ? withoutPassingOn(table) : table);
  const isInner = (row: MetadataRow) =>
    row.kind !== 'binding' ||
    (isPartitioned && row.source === name && row.destination.kind === 'queue' && names.has(row.destination.name));
  const names = new Set(rowsOf(rows, 'queue').map((row) => row.name));
  // The only parameter has the later attributes of an SQS queue, with its retention and its redrive policy.
  const early = rows
    .filter((row) => isInner(row) && row.kind !== 'policy' && !(isCopy && row.kind === 'parameter'))
    .map((row): MetadataRow => {
      switch (row.kind) {
        case 'queue': {
          const table =
            (isCopy || isPartitioned ? null : joiningArguments(contents.metadata, row, here)) ?? row.arguments;
          const tables = {
            arguments: keptArguments(table),
            configured: row.configured && keptArguments(row.configured),
          };
          return {
            ...row,
            name: renamed(row.name),
            topic: topicOf(row),
            autoDelete: row.autoDelete && !isCopy,
            ...tables,
          };
        }
        case 'topic':
          return {
            ...row,
            stream: renamed(row.stream),
            name: isCopy ? as : row.name,
            partition: isCopy && !isPartitioned ? null : row.partition,
          };
        case 'binding':
          return { ...row, source: as, destination: { kind: 'queue', name: renamed(row.destination.name) } };
        default:
          return { ...row, name: as } as MetadataRow;
      }
    });
  // A producer starts a new sequence for another topic. The copy would drop its records as duplicates.
  const chosen = <Saved extends SavedQueue>(all: readonly Saved[]) =>
    all
      .filter((one) => one.vhost === wish.vhost && names.has(one.name))
      .map(
        (one) =>
          ({ ...one, name: renamed(one.name), topic: topicOf(one), publishers: isCopy ? [] : one.publishers }) as Saved,
      );
  // A copy under another name must get no new messages.
  const last = isCopy ? [] : rows.filter((row) => !isInner(row));
  return { queues: chosen(contents.queues), streams: chosen(contents.streams), delayed: [], early, late: [], last };
}

/** A partition that was declared like the others is so again: its topic may have been recreated with other limits. Null: it keeps its arguments. */
function joiningArguments(
  saved: readonly MetadataRow[],
  row: QueueRow,
  here: readonly MetadataRow[],
): Arguments | null {
  const isSibling = (other: QueueRow) =>
    other.vhost === row.vhost && other.topic === row.topic && other.name !== row.topic;
  if (row.topic === undefined || row.topic === row.name) return null;
  // Beside a topic's defaults, declared limits have no effect.
  const hasDefaults = rowsOf(saved, 'topic').some(
    (one) => one.vhost === row.vhost && one.stream === row.name && one.defaults !== null,
  );
  const differs = rowsOf(saved, 'queue').some(
    (other) => isSibling(other) && !isDeepStrictEqual(other.arguments, row.arguments),
  );
  return differs && !hasDefaults ? null : (rowsOf(here, 'queue').find(isSibling)?.arguments ?? null);
}

/** Each thing that has messages, with its name for people. */
export const thingsOf = ({ queues, streams, delayed }: Pick<Choice, 'queues' | 'streams' | 'delayed'>) => [
  ...[...streams, ...queues].map((saved) => [describeQueue(saved), saved] as const),
  ...delayed.map((kept) => [`the delayed messages of vhost '${kept.vhost}'`, kept] as const),
];
