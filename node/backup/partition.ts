// Decides the arguments and settings of a partition that is restored without the rest of its topic. PURE.

import { isDeepStrictEqual } from 'node:util';
import { ofKafkaArgument, orderArgument } from '../../cluster/index.ts';
import type { Definitions } from '../http-answers/index.ts';
import type { Contents, SavedStream } from './manifest.ts';

export type Table = Readonly<Record<string, unknown>>;
export type Binding = NonNullable<Definitions['bindings']>[number];
type Topic = NonNullable<Definitions['topics']>[number];

const isNamed = (vhost: string, name: string | undefined) => (row: { vhost?: string | undefined; name: string }) =>
  row.vhost === vhost && row.name === name;

/** The rows of a topic with partitions. A plain stream of that name has a row too. */
const rowsOf = (topics: readonly Topic[], vhost: string, topic: string | undefined): Topic[] =>
  topics.filter(isNamed(vhost, topic)).filter((row) => row.streams?.[0]?.name !== topic);

export const isOfPartition = (one: Binding): boolean => orderArgument in (one.arguments ?? {}) && !one.routes_only;

/** What the first partition of a topic is declared with; null: there is none. */
export function declaredIn(
  { topics = [], bindings = [], queues = [] }: Definitions,
  vhost: string,
  topic: string,
): Table | null {
  const [row] = rowsOf(topics, vhost, topic);
  const bound = bindings.find((one) => one.vhost === vhost && one.source === topic && isOfPartition(one));
  if (row === undefined && bound === undefined) return null;
  const stream = queues.find(isNamed(vhost, bound?.destination));
  return (row?.streams?.[0] ?? row ?? stream)?.arguments ?? {};
}

/** A partition that was declared like the others is so again: its topic may have been made anew, with other limits. */
export function joining({ streams, definitions }: Contents, partition: SavedStream, present: Table): SavedStream {
  const { vhost, topic, arguments: declared } = partition;
  const differs = (one: SavedStream) =>
    one.vhost === vhost && one.topic === topic && one.name !== topic && !isDeepStrictEqual(one.arguments, declared);
  return !hasDefaults(definitions, partition) && streams.some(differs)
    ? partition
    : { ...partition, arguments: present };
}

/** Beside a topic's defaults, declared limits have no effect. */
function hasDefaults({ topics = [], exchanges = [] }: Definitions, { vhost, topic }: SavedStream): boolean {
  return (
    topics.filter(isNamed(vhost, topic)).some((row) => row.defaults !== undefined) ||
    exchanges.find(isNamed(vhost, topic))?.arguments?.[ofKafkaArgument] === true
  );
}

/** Describes a partition as a plain topic, so that it is declared as it was, and not with its topic's settings as arguments. */
export function plainTopicOf(definitions: Definitions, partition: SavedStream, hasTopic: boolean): Topic[] {
  const { vhost, name, topic } = partition;
  const rows = rowsOf(definitions.topics ?? [], vhost, topic);
  if (hasTopic) return [{ vhost, name, settings: {}, streams: [{ name, arguments: partition.arguments }] }];
  if (rows[0] === undefined) return [];
  const listed = rows.flatMap(({ streams = [] }) => streams).find((one) => one.name === name);
  // Arguments take the place of defaults, which no plain topic gets.
  const declared =
    (hasDefaults(definitions, partition) ? definitions.queues?.find(isNamed(vhost, name)) : listed) ?? partition;
  return [{ vhost, name, settings: rows[0].settings ?? {}, streams: [{ name, arguments: declared.arguments ?? {} }] }];
}
