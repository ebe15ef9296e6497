// Finds out what each queue and delayed exchange of the other broker still has. Stateless.
//
// AMQP counts only ready messages, and RabbitMQ answers 0 for a quorum queue that does not respond. The management API counts all messages, but some
// seconds late. Invariant: a queue is empty only if both say so.

import { type PolicyRow, withPolicies } from '../../migration/policies.ts';
import { hasExpiry, labelOf, obstacleOf, type QueueRow, queueColumns } from '../../migration/queue-rules.ts';
import { type Api, pathOf } from '../api.ts';
import { countOf } from '../format.ts';
import type { QueueMoves } from './queue-moves.ts';

export interface Survey {
  /** The queues whose messages can be moved now, with their numbers of ready messages. */
  readonly waiting: Map<QueueRow, number>;
  /** Queues that may be emptied later, each with its reason. Complete only if none is waiting. */
  readonly pending: string[];
  /** Queues that this run does not empty, each with its reason. */
  readonly left: string[];
  /** Streams that may have records. */
  readonly streams: string[];
  /** Queues without messages and without consumers. */
  readonly idle: QueueRow[];
  /** The ready messages of all counted queues, also of those that cannot be moved. */
  ready: number;
  /** Some queue, even an empty one, loses messages that wait too long. */
  hasUrgent: boolean;
  /** Queues without consumers and without ready messages. */
  readonly unused: QueueRow[];
  /** The listed queues, without streams and those that go with their consumers. */
  readonly lasting: QueueRow[];
}

/** `staleSince`: the list may still count ready messages that were moved after this time. Infinite: all that it counts must be gone. */
export async function surveyQueues(
  there: Api,
  moves: QueueMoves,
  vhost: string | undefined,
  staleSince: number,
): Promise<Survey> {
  const survey: Survey = {
    waiting: new Map(),
    pending: [],
    left: [],
    streams: [],
    idle: [],
    ready: 0,
    hasUrgent: false,
    unused: [],
    lasting: [],
  };
  const queues: QueueRow[] = [];
  for (const row of await listQueues(there, vhost)) {
    const { type, exclusive, messages } = row;
    if (type !== 'stream' && exclusive !== true) queues.push(row);
    else if (messages === 0) continue;
    else if (type === 'stream') {
      const records =
        messages === undefined
          ? 'an unknown number of records (the source broker reports no record count)'
          : countOf(messages, 'record');
      survey.streams.push(`stream ${labelOf(row)}: ${records}`);
    } else if (messages === undefined) survey.pending.push(`${labelOf(row)}: ${uncounted}`);
    else
      survey.pending.push(
        `${labelOf(row)}: the queue is exclusive, so only the client that declared it can read its messages`,
      );
  }
  survey.hasUrgent = queues.some(moves.isUrgent);
  for (const queue of queues) if (!queue.auto_delete) survey.lasting.push(queue);
  // With many queues it is faster to ask the others only when these have nothing to move.
  await countQueues(survey, moves, queues.filter(isAlwaysCounted), staleSince);
  const others = queues.filter((queue) => !isAlwaysCounted(queue));
  if (survey.waiting.size === 0) await countQueues(survey, moves, others, staleSince);
  if ([...survey.waiting.keys()].some(({ type }) => type !== 'quorum'))
    holdBack(survey, await listQueues(there, vhost));
  return survey;
}

/** A consumer may have taken a message and been cancelled between the list and the count. `later`: a list from after the count. */
function holdBack(survey: Survey, later: readonly QueueRow[]): void {
  const rows = new Map(later.map((row) => [labelOf(row), row]));
  for (const [queue, ready] of survey.waiting) {
    const obstacle = obstacleOf(rows.get(labelOf(queue)) ?? queue, 0);
    if (obstacle === null) continue;
    survey.waiting.delete(queue);
    survey.pending.push(`${labelOf(queue)}: ${countOf(ready, 'message')}: ${obstacle}`);
  }
}

interface Overview {
  /** The node that answered. */
  readonly node?: string;
  readonly queue_totals?: { readonly messages_delayed?: number };
}

type ExchangeRow = QueueRow & { readonly messages_delayed?: number };

/**
 * Returns a line for each exchange that may hold delayed messages. Warren counts those for the whole cluster. RabbitMQ's plugin counts them for each
 * exchange, but only on the node that answers, so `nodes` must have the management API of every node of a cluster.
 */
export async function surveyExchanges(
  there: Api,
  nodes: readonly Api[],
  vhost: string | undefined,
): Promise<readonly string[]> {
  const { queue_totals: totals = {} } = await there.read<Overview>('/api/overview');
  if (totals.messages_delayed === 0) return [];
  // Warren's definitions lack the exchanges that are not durable.
  const path = vhost === undefined ? pathOf('exchanges') : pathOf('exchanges', vhost);
  const readDelaying = async (api: Api) => {
    const rows = await api.read<readonly ExchangeRow[]>(path, { columns: 'vhost,name,type,messages_delayed' });
    return rows.filter(({ type }) => type === 'x-delayed-message');
  };
  const exchanges = await readDelaying(there);
  const lineOf = (exchange: ExchangeRow, reason: string) =>
    `delayed messages in exchange ${labelOf(exchange)}. ${reason}`;
  if (totals.messages_delayed !== undefined)
    return exchanges.map((one) =>
      lineOf(one, `The source cluster has ${totals.messages_delayed} in total, and some may be in this exchange`),
    );
  if (exchanges.length === 0) return [];
  const rows = nodes.length === 0 ? exchanges : (await Promise.all(nodes.map(readDelaying))).flat();
  const missing = await nodesLeftOut(there, nodes);
  return exchanges.flatMap((one) => {
    const count = rows.reduce((sum, row) => sum + (labelOf(row) === labelOf(one) ? (row.messages_delayed ?? 0) : 0), 0);
    if (count > 0) return lineOf(one, `The exchange reports ${countOf(count, 'message')}`);
    if (missing.length === 0) return [];
    return lineOf(
      one,
      `There may be some on ${missing.join(', ')}, which this command did not check. Set --from-nodes to the ` +
        'management API addresses of all source nodes',
    );
  });
}

/** Returns the names of the cluster's nodes that are not among `nodes`. In a cluster `there` stands for none, because it may be a load balancer. */
export async function nodesLeftOut(there: Api, nodes: readonly Api[]): Promise<string[]> {
  const all = await there.read<readonly { readonly name: string }[]>('/api/nodes', { columns: 'name' });
  if (all.length === 1) return [];
  const reached = await Promise.all(nodes.map(async (api) => (await api.read<Overview>('/api/overview')).node));
  return all.map(({ name }) => name).filter((name) => !reached.includes(name));
}

const uncounted = 'the management API reports no message count: check that the queue is running';

/** A queue with `expires` would delete itself without that. */
const isAlwaysCounted = (queue: QueueRow): boolean => (queue.messages ?? 0) > 0 || hasExpiry(queue);

async function countQueues(survey: Survey, moves: QueueMoves, queues: readonly QueueRow[], staleSince: number) {
  const { counts, problems } = await moves.count(queues);
  for (const [queue, problem] of problems)
    survey.pending.push(`${labelOf(queue)}: cannot count the messages: ${problem}`);
  for (const [queue, count] of counts) {
    const label = labelOf(queue);
    const { messages, messages_ready: listedReady = 0 } = queue;
    survey.ready += count.ready;
    const blocked = moves.blocked.get(label);
    if (blocked === undefined && count.ready + count.consumers === 0) survey.unused.push(queue);
    if (blocked !== undefined) survey.pending.push(`${label}: ${blocked.reason}`);
    else if (count.ready > 0) {
      const left = moves.left.get(label);
      const obstacle = obstacleOf(queue, count.consumers);
      if (left !== undefined) survey.left.push(`${label}: ${countOf(count.ready, 'message')}: ${left}`);
      else if (obstacle !== null) survey.pending.push(`${label}: ${countOf(count.ready, 'message')}: ${obstacle}`);
      else survey.waiting.set(queue, count.ready);
    } else if (messages === undefined) survey.pending.push(`${label}: ${uncounted}`);
    else {
      const held = messages - ((moves.movedAt.get(label) ?? Number.NEGATIVE_INFINITY) > staleSince ? listedReady : 0);
      if (held > 0)
        survey.pending.push(
          `${label}: ${countOf(held, 'message')}: cannot be moved yet (unacknowledged, delayed or unavailable)`,
        );
      else if (count.consumers === 0) survey.idle.push(queue);
    }
  }
}

/** The type of a clean MQTT session's QoS 0 queue, in RabbitMQ 4 and 3. Such a queue stores nothing, and has no count. */
const storelessTypes: readonly unknown[] = ['MQTT QoS 0', 'rabbit_mqtt_qos0_queue'];

/** Asks the queues directly, which also works without statistics. Only the statistics have RabbitMQ's counts of streams. */
export async function listQueues(there: Api, vhost: string | undefined): Promise<readonly QueueRow[]> {
  const path = vhost === undefined ? '/api/queues' : pathOf('queues', vhost);
  const list = (query: object) => there.read<readonly QueueRow[]>(path, { columns: queueColumns, ...query });
  const all = await list({ disable_stats: 'true', enable_queue_totals: 'true' });
  const rows = all.filter(({ type }) => !storelessTypes.includes(type));
  const isUncountedStream = ({ type, messages }: QueueRow) => type === 'stream' && messages === undefined;
  const [policies, operatorPolicies, statistics] = await Promise.all([
    there.read<readonly PolicyRow[]>('/api/policies'),
    there.read<readonly PolicyRow[]>('/api/operator-policies'),
    rows.some(isUncountedStream) ? list({}) : [],
  ]);
  const known = new Map(statistics.map((row) => [labelOf(row), row]));
  return rows.map((row) =>
    isUncountedStream(row) ? (known.get(labelOf(row)) ?? row) : withPolicies(row, policies, operatorPolicies),
  );
}
