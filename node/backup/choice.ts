// What a restore takes of a backup: all of it, or one topic or queue, also under another name. PURE.

import { idleArgument } from '../../cluster/index.ts';
import { isBridgeComponent } from '../base/bridge-components.ts';
import { nearest } from '../base/nearest.ts';
import type { Definitions } from '../http-answers/index.ts';
import type { Contents, SavedQueue, SavedStream } from './manifest.ts';
import { type Binding, isOfPartition, joining, plainTopicOf, type Table } from './partition.ts';
import { BackupProblem, describe } from './site.ts';

export interface Wish {
  readonly kind: 'topic' | 'queue';
  readonly vhost: string;
  readonly name: string;
  /** The name that it gets. */
  readonly as: string;
}

/** Queues and streams have the names that they get. */
export interface Choice extends Pick<Contents, 'queues' | 'streams' | 'delayed'> {
  /** What must exist before the messages. */
  readonly definitions: Definitions;
  /** Follow the streams, because they look where those end. They stay paused until the restore has ended. */
  readonly bridges: Definitions;
  /** What would bring other messages, or refuse some, and so comes last. */
  readonly late: Definitions;
}

/** A copy under another name lacks these arguments: it must keep its messages, and not feed the queues of the original. */
const passingOn = /^x-(dead-letter-|delivery-limit$|message-ttl$|expires$)/;

/** `user`: who restores. That user stays as it is, because another password would shut the restore out. */
export function chooseAll({ definitions, queues, streams, delayed }: Contents, user: string): Choice {
  const { parameters = [], users = [] } = definitions;
  // A virtual host may have more queues than its limit allows by now.
  const stageOf = (component: unknown) =>
    isBridgeComponent(component) ? 'bridges' : component === 'vhost-limits' ? 'late' : 'first';
  const parametersOf = (stage: ReturnType<typeof stageOf>) =>
    parameters.filter(({ component }) => stageOf(component) === stage);
  return {
    queues,
    streams,
    delayed,
    definitions: {
      ...definitions,
      users: users.filter(({ name }) => name !== user),
      parameters: parametersOf('first'),
    },
    bridges: { parameters: parametersOf('bridges') },
    late: { parameters: parametersOf('late') },
  };
}

/** The topic that a binding of the backup makes the wished queue a partition of; undefined: there is none. */
export function topicToJoin({ definitions }: Contents, { kind, vhost, name, as }: Wish): string | undefined {
  const joins = (one: Binding) => one.vhost === vhost && one.destination === name && isOfPartition(one);
  return kind === 'queue' && as === name ? definitions.bindings?.find(joins)?.source : undefined;
}

/** `present`: what the partitions of `topicToJoin` are declared with in the cluster; null: it lacks that topic. */
export function chooseOne(contents: Contents, wish: Wish, present: Table | null): Choice {
  const { kind, vhost, name, as } = wish;
  const { definitions } = contents;
  const inVhost = <Row extends { readonly vhost?: string | undefined }>(rows: readonly Row[] = []) =>
    rows.filter((row) => row.vhost === vhost);
  const nameOf = (stream: SavedStream) => (kind === 'topic' ? stream.topic : stream.name);
  const named = inVhost(contents.streams).filter((stream) => nameOf(stream) === name);
  // A topic in partitions hides a plain one of its name.
  const partitions = named.filter((stream) => stream.name !== name);
  const streams =
    partitions.length > 0 ? partitions : named.map((one) => (present ? joining(contents, one, present) : one));
  const queues = kind === 'queue' ? inVhost(contents.queues).filter((queue) => queue.name === name) : [];
  const names = new Set(kind === 'queue' ? [name] : streams.map((stream) => stream.name));
  const declared = inVhost(definitions.queues).filter((row) => names.has(row.name));
  if (streams.length + queues.length + declared.length === 0) {
    const known =
      kind === 'topic'
        ? inVhost(contents.streams).map(nameOf)
        : inVhost([...(definitions.queues ?? []), ...contents.queues]).map((row) => row.name);
    const near = nearest(name, known);
    const isQueue = inVhost(definitions.queues).some((row) => row.name === name);
    const guess = near === null ? '--backup chooses an earlier one' : `did you mean '${near}'?`;
    throw new BackupProblem(
      `backup ${contents.id} has no ${describe(kind, wish)}: ${isQueue ? '--queue restores a queue or a partition' : guess}`,
    );
  }
  const renamed = (old: string) =>
    as === name ? old : old === name || old.startsWith(`${name}-`) ? as + old.slice(name.length) : `${as}-${old}`;
  const rename = <Row extends { readonly name: string }>(row: Row): Row => ({ ...row, name: renamed(row.name) });
  const copied = <Row extends { readonly name: string; readonly arguments?: Table | undefined }>(row: Row): Row => {
    const lasting = Object.entries(row.arguments ?? {}).filter(([key]) => as === name || !passingOn.test(key));
    return { ...rename(row), ...(as !== name && { auto_delete: false }), arguments: Object.fromEntries(lasting) };
  };
  const leadsToIt = (one: Binding) =>
    one.destination_type === 'queue' ? names.has(one.destination) : partitions.length > 0 && one.destination === name;
  const isOfTopic = (one: Binding) => partitions.length > 0 && one.source === name;
  const isInner = (one: Binding) => isOfTopic(one) && leadsToIt(one) && one.destination_type === 'queue';
  const bindings = inVhost(definitions.bindings);
  const isPlainTopic = streams.length === 1 && streams[0]!.topic === name;
  const isPartition = streams.length === 1 && !isPlainTopic;
  const topics = isPartition
    ? plainTopicOf(definitions, streams[0]!, present !== null)
    : inVhost(definitions.topics).filter(
        (row) => row.name === name && streams.length > 0 && partitions.length > 0 !== (row.streams?.[0]?.name === name),
      );
  return {
    queues: queues.map(copied),
    streams: streams.map((stream) => ({ ...rename(stream), topic: partitions.length > 0 ? as : renamed(stream.name) })),
    delayed: [],
    bridges: {},
    definitions: {
      topics: topics.map((row) => ({ ...rename(row), ...(row.streams && { streams: row.streams.map(rename) }) })),
      exchanges: inVhost(definitions.exchanges)
        .filter((row) => partitions.length > 0 && row.name === name)
        .map(rename),
      queues: (declared.length > 0
        ? declared
        : [...queues.filter((queue) => !isList(queue)), ...streams].map(declarationOf)
      ).map(copied),
      // What SQS has changed since it made the queue.
      parameters: inVhost(definitions.parameters)
        .filter((row) => kind === 'queue' && row.component === 'sqs' && row.name === name)
        .map((row) => ({ ...row, name: as })),
      bindings: bindings.filter(isInner).map((one) => ({ ...one, source: as, destination: renamed(one.destination) })),
    },
    // A copy under another name must get no new messages.
    late: {
      bindings: as === name ? bindings.filter((one) => (leadsToIt(one) || isOfTopic(one)) && !isInner(one)) : [],
    },
  };
}

/** True if a push has made the queue. No definitions have such a one. */
export const isList = (queue: SavedQueue): boolean => idleArgument in queue.arguments;

/** For a queue that the definitions lack, or one that has expired meanwhile. */
export const declarationOf = ({ vhost, name, auto_delete, arguments: declared }: SavedQueue) => ({
  vhost,
  name,
  durable: true,
  auto_delete,
  arguments: declared,
});

/** Each thing that has messages, with its name for people. */
export const thingsOf = ({ queues, streams, delayed }: Pick<Choice, 'queues' | 'streams' | 'delayed'>) => [
  ...streams.map((stream) => [describe('stream', stream), stream] as const),
  ...queues.map((queue) => [describe('queue', queue), queue] as const),
  ...delayed.map((kept) => [`the delayed messages of vhost '${kept.vhost}'`, kept] as const),
];
