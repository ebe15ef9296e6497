// A policy that RabbitMQ ignores for one type of queues must not destroy the messages of those queues in Warren.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { differentDefinitions } from '../../../../../node/migration/definitions.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
beforeAll(async () => {
  world = await HttpWorld.start(1, 2);
  // The API changes policies only in a cluster that has a user.
  await world.addSqsUser('somebody', []);
});
afterAll(() => world.close());

const dead = { 'dead-letter-exchange': 'dead' };
const policyOf = (definition: object, target: string) => ({
  pattern: '^none$',
  priority: 0,
  definition,
  'apply-to': target,
});
const put = (policy: object) => world.ask('PUT', '../../policies/%2F/p', policy);
const storedTarget = async () => (await world.ask('GET', '../../policies/%2F/p')).body['apply-to'];
const fileOf = (exporter: object, policy: object) => ({
  ...exporter,
  policies: [{ vhost: '/', name: 'p', ...policy }],
});
const importFile = (file: object) => world.ask('POST', '../../definitions', file);
const rabbitMq = { rabbit_version: '4.2.5', rabbitmq_version: '4.2.5', product_name: 'RabbitMQ' };

test.each([
  [
    { 'delivery-limit': 5, ...dead, expires: 9 },
    'queues',
    "classic queues, because the policy contains 'delivery-limit'",
  ],
  [{ 'delivery-limit': 5, ...dead, 'message-ttl': 9 }, 'queues', 'classic queues'],
  [{ 'ha-mode': 'all', ...dead, 'max-length': 9 }, 'all', 'quorum queues'],
  [{ 'ha-mode': 'all', ...dead, overflow: 'drop-head', 'max-length-bytes': 9 }, 'all', 'quorum queues'],
  [{ 'queue-mode': 'lazy', ...dead, expires: 9 }, 'all', "quorum queues, because the policy contains 'queue-mode'"],
])('%j for %s is rejected unless it names a type of queues', async (definition, target, reason) => {
  const policy = policyOf(definition, target);
  for (const { status, body } of [await put(policy), await importFile(fileOf({}, policy))]) {
    expect([status, body.reason]).toEqual([400, expect.stringContaining(reason)]);
    expect(body.reason).toContain(`'${Object.keys(definition).at(-1)}' would remove messages`);
  }
  for (const type of ['classic_queues', 'quorum_queues']) {
    await put(policyOf(definition, type));
    expect(await storedTarget()).toBe(type);
  }
  await importFile(fileOf({ rabbitmq_version: '0.3.0', product_name: 'Warren' }, policy));
  expect(await storedTarget()).toBe(target);
});

test.each([
  { 'delivery-limit': 5 },
  { 'delivery-limit': 5, ...dead },
  { 'delivery-limit': 5, 'max-length': 9, overflow: 'reject-publish', ...dead },
  { 'delivery-limit': 5, 'max-length': 9, overflow: 'reject-publish' },
  { 'ha-mode': 'all', 'message-ttl': 9 },
])('%j is accepted for all queues', async (definition) => {
  expect((await put(policyOf(definition, 'queues'))).body.reason).toBeUndefined();
});

test.each([
  [{ 'delivery-limit': 5 }, 'all', 'all'],
  [{ 'delivery-limit': 5, ...dead }, 'queues', 'quorum_queues'],
  [{ 'ha-mode': 'all', 'message-ttl': 9, ...dead }, 'all', 'classic_queues'],
  [{ 'ha-mode': 'all', 'message-ttl': 9 }, 'all', 'all'],
  [{ 'message-ttl': 9, ...dead }, 'queues', 'queues'],
])("%j for %s in RabbitMQ's definitions is stored for %s", async (definition, target, stored) => {
  const file = fileOf(rabbitMq, policyOf(definition, target));
  const { body } = await importFile(file);
  expect(body.warnings ?? []).toEqual(
    stored === target ? [] : [expect.stringContaining(`apply-to was changed to ${stored}`)],
  );
  expect(await storedTarget()).toBe(stored);
  const exported = await world.ask('GET', '../../definitions');
  expect(differentDefinitions(file, exported.body, undefined, '')).toEqual([]);
});

test.each([
  [{ 'delivery-limit': 5, ...dead, 'alternate-exchange': 'other' }, 'all'],
  [{ 'delivery-limit': 5, 'message-ttl': 9 }, 'classic_queues'],
])(
  "%j for %s in RabbitMQ's definitions is rejected, because no apply-to has the same effect",
  async (definition, target) => {
    const { status, body } = await importFile(fileOf(rabbitMq, policyOf(definition, target)));
    expect([status, body.reason]).toEqual([400, expect.stringContaining('but Warren would apply it')]);
  },
);
