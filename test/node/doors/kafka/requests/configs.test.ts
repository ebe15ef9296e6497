// Settings that several clients change at the same time, and the settings of nodes.

import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { ErrorCode } from '../../../../../node/doors/kafka/errors.ts';
import {
  createTopics,
  describeConfigs,
  incrementalAlterConfigs,
} from '../../../../../node/doors/kafka/schemas/topics.ts';
import { type KafkaSpeaker, KafkaWorld } from '../../../../support/kafka-world.ts';

const [append, subtract] = [2, 3];
const replicas = 'leader.replication.throttled.replicas';
let world: KafkaWorld;
/** Two for each node. */
let clients: KafkaSpeaker[];

beforeAll(async () => {
  world = await KafkaWorld.start(3, 1);
  clients = [1, 2, 3, 1, 2, 3].map((node) => world.connect(node));
}, 60_000);
afterAll(() => world.close());

async function create(name: string, policy: string): Promise<void> {
  const settings = [{ name: 'cleanup.policy', value: policy }];
  const request = {
    topics: [{ name, numPartitions: 1, replicationFactor: -1, assignments: [], configs: settings }],
    timeoutMs: 0,
    validateOnly: false,
  };
  await vi.waitUntil(
    async () => (await clients[0]!.ask(createTopics, 7, request))!.topics[0]!.errorCode === ErrorCode.none,
    20_000,
  );
  for (const client of clients)
    await expect.poll(async () => (await describe(client, 2, name)).errorCode).toBe(ErrorCode.none);
}
async function describe(client: KafkaSpeaker, kind: number, name: string, keys: string[] | null = null) {
  const request = {
    resources: [{ resourceType: kind, resourceName: name, configurationKeys: keys }],
    includeSynonyms: false,
    includeDocumentation: false,
  };
  return (await client.ask(describeConfigs, 4, request))!.results[0]!;
}
const shown = async (topic: string, name: string) => (await describe(clients[0]!, 2, topic, [name])).configs[0]!.value!;
async function edit(client: number, topic: string, name: string, operation: number, value: string) {
  const resources = [{ resourceType: 2, resourceName: topic, configs: [{ name, configOperation: operation, value }] }];
  return (await clients[client]!.ask(incrementalAlterConfigs, 1, { resources, validateOnly: false }))!.responses[0]!
    .errorCode;
}

test('items that are appended to one list at the same time all count', async () => {
  await create('appended', 'delete');
  const items = clients.map((_, at) => `${at}:1`);
  const errors = await Promise.all(items.map((item, at) => edit(at, 'appended', replicas, append, item)));
  expect(errors).toEqual(items.map(() => ErrorCode.none));
  await expect.poll(async () => (await shown('appended', replicas)).split(',').sort()).toEqual(items);
});

test.each([0, 1, 2])('an append does not bring back an item that client %i subtracts at the same time', async (one) => {
  const topic = `subtracted${one}`;
  await create(topic, 'compact,delete');
  const errors = await Promise.all([
    edit(one, topic, 'cleanup.policy', subtract, 'delete'),
    edit(one + 1, topic, 'cleanup.policy', append, 'compact'),
  ]);
  expect(errors).toEqual([ErrorCode.none, ErrorCode.none]);
  await expect.poll(() => shown(topic, 'cleanup.policy')).toBe('compact');
});

test('of two subtractions that together would leave no cleanup policy, one is refused', async () => {
  await create('emptied', 'compact,delete');
  const policies = ['compact', 'delete'];
  const errors = await Promise.all(policies.map((item, at) => edit(at, 'emptied', 'cleanup.policy', subtract, item)));
  expect([...errors].sort()).toEqual([ErrorCode.none, ErrorCode.invalidConfig]);
  await expect.poll(() => shown('emptied', 'cleanup.policy')).toBe(policies[errors.indexOf(ErrorCode.invalidConfig)]);
});

test('the audit log has what was appended or subtracted', async () => {
  await create('noted', 'delete');
  await edit(0, 'noted', 'cleanup.policy', append, 'compact');
  expect(JSON.stringify(world.audit.at(-1))).toContain('"cleanup.policy":"append compact"');
});

test.each(['2', '99', 'abc'])("node 1 refuses to describe the settings of node '%s'", async (name) => {
  expect(await describe(clients[0]!, 4, name)).toMatchObject({
    errorCode: ErrorCode.invalidRequest,
    errorMessage: expect.stringContaining('this is node 1'),
  });
});
