// Finds an empty queue or topic that a cluster has already, with other settings than those of the backup. Its limits could drop what is restored. PURE.

import { isDeepStrictEqual } from 'node:util';
import { idleArgument } from '../../cluster/index.ts';
import type { Definitions } from '../http-answers/index.ts';
import type { Choice } from './choice.ts';
import { describe } from './site.ts';

interface Row {
  readonly vhost?: string | undefined;
  readonly name: string;
  readonly arguments?: object | undefined;
}

const keyOf = ({ vhost = '/', name }: Row): string => JSON.stringify([vhost, name]);

function byName<Of extends Row>(rows: readonly Of[] = []): Map<string, Of[]> {
  const found = new Map<string, Of[]>();
  for (const row of rows) found.set(keyOf(row), [...(found.get(keyOf(row)) ?? []), row]);
  return found;
}

/** Without what a declaration adds, or what only says where a list lives or that Redis created a stream. */
const termsOf = ({ arguments: table = {} }: Row): object =>
  Object.fromEntries(
    Object.entries(table).filter(([name, value]) =>
      name === 'x-queue-type'
        ? value === 'jms'
        : name !== 'x-redis-list' && name !== 'x-redis-stream' && name !== idleArgument,
    ),
  );

/** False for a plain topic without settings, which is no more than its stream. */
const saysMore = ({ name, settings = {}, streams }: NonNullable<Definitions['topics']>[number]): boolean =>
  streams?.[0]?.name !== name || Object.keys(settings).length > 0;

/** Names the first one; null: there is none. */
export function findDifferent({ definitions, queues, streams }: Choice, here: Definitions): string | null {
  const [topicsHere, topics] = [here, definitions].map(({ topics = [] }) => byName(topics.filter(saysMore)));
  const [queuesHere, saved] = [byName(here.queues), byName(streams)];
  for (const stream of streams) {
    const topic = { vhost: stream.vhost, name: stream.topic };
    const exists = topicsHere!.has(keyOf(topic)) || queuesHere.has(keyOf(stream));
    if (exists && !isDeepStrictEqual(topicsHere!.get(keyOf(topic)), topics!.get(keyOf(topic))))
      return describe('topic', topic);
  }
  const declared = byName<Row>(definitions.queues);
  // An import replaces later attributes of SQS, but removes none.
  const [changedHere, changed] = [here, definitions].map(({ parameters = [] }) =>
    byName(parameters.filter(({ component }) => component === 'sqs') as Row[]),
  );
  for (const queue of [...(definitions.queues ?? []), ...queues.filter((one) => !declared.has(keyOf(one)))]) {
    const [own] = queuesHere.get(keyOf(queue)) ?? [];
    const hasOthers = changedHere!.has(keyOf(queue)) && !changed!.has(keyOf(queue));
    // A partition that has not joined its topic yet lacks the settings.
    const isAlike = (row: Row) => isDeepStrictEqual(termsOf(own!), termsOf(row));
    if (own !== undefined && (hasOthers || ![queue, ...(saved.get(keyOf(queue)) ?? [])].some(isAlike)))
      return describe('queue', { vhost: queue.vhost ?? '/', name: queue.name });
  }
  return null;
}
