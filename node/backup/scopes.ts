// Selects the metadata of one virtual host, topic or queue, for a backup or a restore of that part alone. PURE.

import type { Scope } from '../../cluster/index.ts';
import { nearest } from '../base/nearest.ts';
import type { MetadataRow, RowOf } from '../base/saved-metadata.ts';
import { describe } from './site.ts';

/** Null or undefined: the entire cluster. */
type AnyScope = Scope | null | undefined;

export const rowsOf = <Kind extends MetadataRow['kind']>(rows: readonly MetadataRow[], kind: Kind): RowOf<Kind>[] =>
  rows.filter((row): row is RowOf<Kind> => row.kind === kind);

export const isVhost = ({ topic, queue }: Scope): boolean => topic === undefined && queue === undefined;

export function describeScope(scope: AnyScope): string {
  if (!scope) return 'the entire cluster';
  const { vhost, topic, queue } = scope;
  return isVhost(scope)
    ? `vhost '${vhost}'`
    : describe(topic === undefined ? 'queue' : 'topic', { vhost, name: (topic ?? queue)! });
}

/** True if a backup of `outer` has all of `inner`. */
export function covers(outer: AnyScope, inner: AnyScope): boolean {
  if (!outer || !inner) return !outer;
  return (
    outer.vhost === inner.vhost && (isVhost(outer) || (outer.topic === inner.topic && outer.queue === inner.queue))
  );
}

/** The streams of the topic with this name. A topic in partitions hides a plain one. */
export function streamsOfTopic(rows: readonly MetadataRow[], vhost: string, name: string): RowOf<'topic'>[] {
  const named = rowsOf(rows, 'topic').filter((row) => row.vhost === vhost && row.name === name);
  const partitions = named.filter(({ partition }) => partition !== null);
  return partitions.length > 0 ? partitions : named;
}

/** Returns no rows if the metadata has no such thing. A topic or queue comes with the bindings that lead to it, and with the policies of its virtual host. */
export function rowsIn(all: readonly MetadataRow[], scope: Scope): MetadataRow[] {
  const { vhost, topic, queue } = scope;
  const rows = all.filter((row) => (row.kind === 'vhost' ? row.name : 'vhost' in row && row.vhost) === vhost);
  if (isVhost(scope)) return rows;
  const streams = topic === undefined ? [] : streamsOfTopic(rows, vhost, topic);
  const names = new Set(topic === undefined ? [queue] : streams.map(({ stream }) => stream));
  const exchange = streams[0]?.partition ? topic : undefined;
  if (!rowsOf(rows, 'queue').some(({ name }) => names.has(name))) return [];
  return rows.filter((row) => {
    switch (row.kind) {
      case 'policy':
        return true;
      case 'exchange':
        return row.name === exchange;
      case 'queue':
        return names.has(row.name);
      case 'topic':
        return names.has(row.stream);
      case 'binding': {
        const { kind, name } = row.destination;
        return row.source === exchange || (kind === 'queue' ? names.has(name) : name === exchange);
      }
      case 'parameter':
        return row.component === 'sqs' && row.name === queue;
      default:
        return false;
    }
  });
}

/** Returns a hint for a user who has named something that the metadata lacks, or null. */
export function guess(all: readonly MetadataRow[], { vhost, topic, queue }: Scope): string | null {
  const namesOf = (kind: 'queue' | 'topic') =>
    rowsOf(all, kind).flatMap((row) => (row.vhost === vhost ? row.name : []));
  if (topic !== undefined && namesOf('queue').includes(topic)) return 'use --queue for a queue or a partition';
  if (queue !== undefined && namesOf('topic').includes(queue)) return 'use --topic for a topic';
  const name = topic ?? queue;
  const known =
    name === undefined ? rowsOf(all, 'vhost').map((row) => row.name) : namesOf(topic === undefined ? 'queue' : 'topic');
  const near = nearest(name ?? vhost, known);
  return near === null ? null : `did you mean '${near}'?`;
}
