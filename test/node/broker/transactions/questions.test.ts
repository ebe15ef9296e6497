// The list of unfinished transactions and the abort, on five nodes: their bounds, and what they say while nodes are down or older.

import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { since } from '../../../../cluster/machine/versions.ts';
import { slotOfName } from '../../../../node/broker/consumer-groups/store.ts';
import { answerTransactions, TransactionQuestions } from '../../../../node/broker/transactions/questions.ts';
import { ownTransactions } from '../../../../node/broker/transactions/unfinished.ts';
import { createTopics } from '../../../../node/doors/kafka/schemas/topics.ts';
import { findingsOfTransactions } from '../../../../node/observe/statistics/transaction-findings.ts';
import { KafkaWorld } from '../../../support/kafka-world.ts';
import { TransactionalClient } from '../../../support/transactional-client.ts';

let world: KafkaWorld;
const ids = Array.from({ length: 16 }, (_, at) => `id-${at}`);
const clients: TransactionalClient[] = [];
const all = { limit: 100 };
const patient = { timeout: 30_000 };
const clusterAt = (node: number) => world.cluster.node(node).cluster;
const at = (node: number) => new TransactionQuestions(clusterAt(node), 1_000);
/** Waits until the replicas are spread over all nodes, and each group has its planned leader. */
const awaitPlacements = () =>
  vi.waitUntil(() => {
    const { placements } = clusterAt(1).status();
    const areLed = placements.every(
      ({ group, target, leader }) => target === null && leader > 0 && clusterAt(leader).ledTerm(group) > 0,
    );
    return areLed && new Set(placements.flatMap(({ voters }) => voters)).size === 5;
  }, patient);

beforeAll(async () => {
  world = await KafkaWorld.start(5, 3);
  // An answer has room for three rows.
  for (const broker of world.brokers) answerTransactions(broker.cluster, 2_000);
  const topics = [{ name: 'wide', numPartitions: 101, replicationFactor: -1, assignments: [], configs: [] }];
  const speaker = world.connect();
  const create = () => speaker.ask(createTopics, 7, { topics, timeoutMs: 0, validateOnly: false });
  await vi.waitUntil(async () => (await create())!.topics[0]!.errorCode === 0, patient);
  for (const id of ids) {
    const client = new TransactionalClient((node) => world.connect(node), id, 1);
    expect([await client.init(), await client.add('wide', ...Array(101).keys())]).toEqual([0, 0]);
    clients.push(client);
  }
  await awaitPlacements();
  await vi.waitUntil(async () => (await at(1).list(all)).isComplete, patient);
}, 60_000);
afterAll(() => world.close());

test('every node lists the oldest transactions, and counts all', async () => {
  for (const node of [1, 2, 3, 4, 5])
    await expect
      .poll(() => at(node).list({ limit: 3 }), patient)
      .toMatchObject({
        items: ids.slice(0, 3).map((id) => ({ id, partitions: 101, topics: [{ partitions: [...Array(100).keys()] }] })),
        ...{ count: 16, isComplete: true },
      });
});

test('a node leaves out the rows that do not fit into its answer', async () => {
  const { items, count: total } = await at(1).list(all);
  expect(total).toBe(16);
  expect(items.length).toBeLessThan(16);
});

test('an id that is too long for a question is refused', () =>
  expect(at(1).list({ ...all, id: 'x'.repeat(70_000) })).rejects.toMatchObject({ code: 'precondition-failed' }));

test('no node is asked before all nodes know transactions', async () => {
  const older = new TransactionQuestions({ metadata: { machineVersion: since.transactions - 1 } } as never, 1_000);
  expect(await older.list(all)).toEqual({ items: [], count: 0, isComplete: true });
  expect(await older.abort('/', 'id-0', 1)).toMatchObject({ code: 'not-found' });
});

test('a transaction is a finding once it has kept its state for the set time, and ten are reported', () => {
  const open = world.brokers.flatMap(({ cluster }) => ownTransactions(cluster));
  const first = Math.min(...open.map((one) => one.since));
  const after = (time: number) => findingsOfTransactions(open, first + time, 60_000);
  expect(after(59_999)).toEqual([]);
  expect(after(60_000)).toMatchObject([{ object: { name: 'id-0' }, cause: expect.stringContaining('in 540 seconds') }]);
  expect(after(500_000)).toHaveLength(10);
});

test('without the majority of a shard the list is incomplete, and a commit that waits for it cannot be aborted', async () => {
  const replicasOf = (id: string) => clusterAt(1).metadata.replicas(slotOfName(clusterAt(1), '/', id)!.group);
  const lossOf = (id: string, down: number[]) => replicasOf(id).filter((node) => down.includes(node)).length;
  // Two nodes that are the majority of one slot, and not of another. Clients ask node 1.
  const pairs = [2, 3, 4].flatMap((a) => [3, 4, 5].filter((b) => b > a).map((b) => [a, b]));
  const down = pairs.find((pair) => new Set(ids.map((id) => lossOf(id, pair) === 2)).size === 2)!;
  const [lost, client] = [ids.find((id) => lossOf(id, down) === 2)!, clients.find(({ id }) => lossOf(id, down) < 2)!];
  for (const node of down) world.cluster.kill(node);
  const own = () => at(1).list({ ...all, id: client.id });
  await vi.waitUntil(async () => (await own()).isComplete, patient);
  expect(await client.end(true)).toBe(0);
  const { number } = (await own()).items[0]!;
  expect((await at(1).abort('/', client.id, number))?.detail).toContain('is already committing');
  const unfinished = ownTransactions(clusterAt(await client.coordinator()));
  expect(
    findingsOfTransactions(unfinished, Number.MAX_SAFE_INTEGER, 0).filter(
      ({ kind }) => kind === 'transaction-not-ending',
    ),
  ).toMatchObject([{ object: { name: client.id } }]);
  await expect.poll(() => at(1).list(all), patient).toMatchObject({ isComplete: false });
  expect(await at(1).abort('/', lost, 1)).toMatchObject({ code: 'unavailable' });
});
