// The survey of a RabbitMQ whose lists lack numbers, or are older than the counts.

import { expect, it } from 'vitest';
import type { Api } from '../../../../node/cli/api.ts';
import type { QueueMoves } from '../../../../node/cli/migrate/queue-moves.ts';
import { surveyExchanges, surveyQueues } from '../../../../node/cli/migrate/queue-survey.ts';
import type { QueueRow } from '../../../../node/migration/queue-rules.ts';

it('a survey without statistics finds the policy of a queue, and names a stream as not counted', async () => {
  const lists: Readonly<Record<string, readonly object[]>> = {
    '/api/queues': [
      { vhost: '/', name: 'jobs', type: 'classic', policy: 'p', messages: 1 },
      { vhost: '/', name: 'log', type: 'stream' },
    ],
    '/api/policies': [{ vhost: '/', name: 'p', definition: { 'max-length': 5 } }],
    '/api/operator-policies': [],
  };
  const there = { read: async (path: string) => lists[path] };
  const count = async (queues: readonly QueueRow[]) => ({
    counts: new Map(queues.map((queue) => [queue, { ready: 1, consumers: 0 }])),
    problems: new Map(),
  });
  const moves = { count, left: new Map(), blocked: new Map(), isUrgent: () => false };
  const { waiting, pending, streams } = await surveyQueues(there as Api, moves as unknown as QueueMoves, undefined, 0);
  expect([...waiting.keys()]).toMatchObject([{ name: 'jobs', effective_policy_definition: { 'max-length': 5 } }]);
  expect([pending, streams]).toEqual([
    [],
    ["stream 'log' in '/': an unknown number of records (the source broker reports no record count)"],
  ]);
});

it("a survey names the exchanges in which RabbitMQ's plugin counts delayed messages", async () => {
  const exchanges = [2, 0].map((n) => ({
    vhost: '/',
    name: `later${n}`,
    type: 'x-delayed-message',
    messages_delayed: n,
  }));
  expect(await surveyExchanges(rabbitNode('a', ['a'], exchanges), [], undefined)).toEqual([
    "delayed messages in exchange 'later2' in '/'. The exchange reports 2 messages",
  ]);
});

it("a survey needs the count of RabbitMQ's plugin from every node of a cluster", async () => {
  const nodeWith = (name: string, count: number) =>
    rabbitNode(name, ['a', 'b'], [{ vhost: '/', name: 'later', type: 'x-delayed-message', messages_delayed: count }]);
  const survey = (...nodes: Api[]) => surveyExchanges(nodeWith('a', 0), nodes, undefined);
  expect(await survey()).toEqual([
    expect.stringMatching(/may be some on a, b, which this command did not check\. .*--from-nodes/),
  ]);
  expect(await survey(nodeWith('a', 0), nodeWith('a', 0))).toEqual([
    expect.stringContaining('may be some on b, which'),
  ]);
  expect(await survey(nodeWith('a', 0), nodeWith('b', 3))).toEqual([expect.stringContaining('The exchange reports 3')]);
  expect(await survey(nodeWith('a', 0), nodeWith('b', 0))).toEqual([]);
});

/** The management API of one node of a RabbitMQ cluster. */
function rabbitNode(node: string, nodes: readonly string[], exchanges: readonly object[]): Api {
  const answers: Record<string, unknown> = {
    '/api/overview': { node, queue_totals: { messages: 0 } },
    '/api/nodes': nodes.map((name) => ({ name })),
    '/api/exchanges': exchanges,
  };
  return { read: async (path: string) => answers[path] } as Api;
}

it('a queue waits if its consumer took a message and was cancelled between the list and the count', async () => {
  const row = { vhost: '/', name: 'jobs', type: 'classic', messages: 0, messages_unacknowledged: 0 };
  const there = { read: async (path: string) => (path === '/api/queues' ? [{ ...row }] : []) };
  const count = async (queues: readonly QueueRow[]) => {
    Object.assign(row, { messages: 6, messages_unacknowledged: 1 });
    return { counts: new Map(queues.map((queue) => [queue, { ready: 5, consumers: 0 }])), problems: new Map() };
  };
  const moves = { count, left: new Map(), blocked: new Map(), isUrgent: () => false };
  const { waiting, pending } = await surveyQueues(there as Api, moves as unknown as QueueMoves, undefined, 0);
  expect([waiting.size, pending]).toEqual([
    0,
    [expect.stringContaining('5 messages: not moved yet, because a client of the source broker has older')],
  ]);
});
