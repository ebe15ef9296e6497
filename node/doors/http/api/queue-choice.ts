// Filters lists of queues by their state: `?only=growing`. Uses the reports that nodes exchange every second, so no queue has to be asked.

import { isStream, type QueueRecord } from '../../../../cluster/index.ts';
import { isHidden } from '../../../broker/hidden-queues.ts';
import { type Depth, messagesIn } from '../../../observe/statistics/counts.ts';
import { pushesByQueue } from '../../../observe/statistics/pushed-queues.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from './context.ts';

/** Selects queues by their depth. Undefined: no node reports the queue. */
const choices: Readonly<Record<string, (depth: Depth | undefined, isPushed: boolean) => boolean>> = {
  growing: (depth) => (depth?.growsSince ?? 0) > 0,
  'no-consumer': (depth, isPushed) => !isPushed && depth?.consumers === 0 && depth.ready > 0 && depth.isStream !== true,
  'not-empty': (depth) => depth !== undefined && messagesIn(depth) > 0 && depth.isStream !== true,
  unavailable: (depth) => depth === undefined,
};

/** `only`: one choice, or `queue,` and a choice. Null: all queues, without those that keep consumer groups. */
export async function choose(
  context: Context,
  all: Iterable<QueueRecord>,
  only: string | null,
): Promise<Iterable<QueueRecord>> {
  const { admin, statistics } = context;
  const { metadata } = admin;
  const [, choice] = /^queue,([a-z-]+)$/.exec(only ?? '') ?? [];
  if (choice !== undefined) return choose(context, await choose(context, all, 'queue'), choice);
  const queues = pick(all, (queue) => !isHidden(queue));
  if (only === null) return queues;
  if (only === 'stream' || only === 'queue')
    return pick(queues, ({ shard }) => isStream(metadata, shard) === (only === 'stream'));
  if (!Object.hasOwn(choices, only))
    throw badRequest(`query parameter 'only' must be one of ${Object.keys(choices).join(', ')}, stream, queue`);
  await statistics.objects();
  const fits = choices[only]!;
  const pushed = pushesByQueue(metadata);
  return pick(queues, (queue) => fits(statistics.depth(queue), pushed.has(queue.uid)));
}

function* pick(queues: Iterable<QueueRecord>, fits: (queue: QueueRecord) => boolean): Generator<QueueRecord> {
  for (const queue of queues) if (fits(queue)) yield queue;
}
