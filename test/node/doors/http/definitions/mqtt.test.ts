// Imports of RabbitMQ's MQTT sessions, and of the other definitions that concern MQTT clients.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { machineVersions, since } from '../../../../../cluster/machine/versions.ts';
import { withImportedSessions } from '../../../../../node/migration/definitions.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
beforeAll(async () => {
  world = await HttpWorld.start(1, 2);
  await world.addSqsUser('somebody', []);
});
afterAll(() => world.close());

const rabbitMq = { rabbit_version: '4.2.5', product_name: 'RabbitMQ' };
const importFile = (file: object) => world.ask('POST', '../../definitions', file);
const queueOf = (name: string, expires = 60_000) => ({
  vhost: '/',
  name,
  durable: true,
  arguments: { 'x-expires': expires },
});
const bindingOf = (destination: string, key: string, given = {}) => ({
  ...{ vhost: '/', source: 'amq.topic', destination, destination_type: 'queue', routing_key: key, arguments: given },
});
async function bindingsTo(queue: string) {
  const { bindings } = (await world.ask('GET', '../../definitions')).body as {
    bindings: ReturnType<typeof bindingOf>[];
  };
  return Object.fromEntries(
    bindings.filter((one) => one.destination === queue).map((one) => [one.routing_key, one.arguments]),
  );
}

test("RabbitMQ's two queues of a session become one, and a repeated import changes nothing", async () => {
  const [qos0, qos1, lone] = ['mqtt-subscription-aqos0', 'mqtt-subscription-aqos1', 'mqtt-subscription-bqos0'];
  const options = { 'x-binding-key': 'b.*', 'x-mqtt-subscription-opts': { id: 7, 'no-local': true, qos: 1 } };
  const file = {
    ...rabbitMq,
    queues: [queueOf(qos0, 50_000), queueOf(qos1), queueOf(lone)],
    bindings: [bindingOf(qos0, 'a'), bindingOf(qos1, 'b.*', options), bindingOf(lone, 'c')],
  };
  for (const one of [file, file, withImportedSessions(file)]) expect((await importFile(one)).status).toBe(200);
  expect((await importFile((await world.ask('GET', '../../definitions')).body)).status).toBe(200);
  const split = { 'x-mqtt-split-dots': true };
  expect(await bindingsTo(qos1)).toEqual({
    a: { ...split, 'x-mqtt-qos': 0 },
    'b.*': { ...split, 'x-mqtt-no-local': true, 'x-mqtt-subscription-id': 7 },
  });
  expect((await world.ask('GET', '../../mqtt-sessions')).body).toMatchObject([
    { name: 'a', subscription_count: 2, expiry_seconds: 60 },
    { name: 'b', subscription_count: 1 },
  ]);
  expect((await world.ask('GET', `../../queues/%2F/${qos0}`)).status).toBe(404);
});

test('sessions are rejected while a node of an earlier release would not route to them', async () => {
  const [shard, metadata] = [machineVersions.shard, machineVersions.metadata].map((all) =>
    all.slice(0, since.splitDots - 1),
  );
  const older = await HttpWorld.start(1, 3, {}, 5, { shard, metadata } as typeof machineVersions);
  const name = 'mqtt-subscription-aqos1';
  const file = { ...rabbitMq, queues: [queueOf(name)], bindings: [bindingOf(name, 'a.b')] };
  const early = { status: 400, body: { reason: expect.stringContaining('once every node runs this release') } };
  expect(await older.ask('POST', '../../definitions', file)).toMatchObject(early);
  expect((await older.ask('PUT', name, { durable: true })).status).toBe(201);
  const binding = { routing_key: 'a.b', arguments: { 'x-mqtt-split-dots': true } };
  expect(await older.ask('POST', `../../bindings/%2F/e/amq.topic/q/${name}`, binding)).toMatchObject(early);
  await older.close();
});

test('a Sparkplug binding keeps matching, and the import names the bindings that a dot in a topic would break', async () => {
  const keys = ['spBv1.0.#', 'spBv1___0.#', 'hosts.10.0.0.1.#', 'hosts.#', '#.json', '#', 'alarm'];
  const { body } = await importFile({
    ...rabbitMq,
    queues: [queueOf('scada')],
    bindings: keys.map((key) => bindingOf('scada', key)),
  });
  expect(Object.keys(await bindingsTo('scada')).sort()).toEqual([...keys, 'spBv1/0.#'].sort());
  expect(body.warnings).toEqual([
    expect.stringContaining("'spBv1___0.#' (bound to 'scada'"),
    expect.stringMatching(/'hosts.10.0.0.1.#' \(.*, 'hosts.#' \(.*, '#.json' \(bound to 'scada' in vhost '\/'\)$/),
  ]);
});

test.each(['mqtt_port_to_vhost_mapping', 'mqtt_default_vhosts'])(
  'the global parameter %s is rejected',
  async (name) => {
    const value = { 1883: 'shop' };
    const answers = [
      await importFile({ global_parameters: [{ name, value }] }),
      await world.ask('PUT', `../../global-parameters/${name}`, { value }),
    ];
    for (const { status, body } of answers)
      expect([status, body.reason]).toEqual([400, expect.stringContaining('VHOST:USER')]);
  },
);

test('an imported retained message can be replaced and deleted by an import, and must be valid', async () => {
  const send = (more: object) => world.ask('POST', '../../mqtt-retained/%2F/import', { topic: 'a.b/c', ...more });
  const stored = [];
  for (const payload of ['', 'AQ==', 'A'.repeat(400_000), '', '']) stored.push((await send({ payload })).body.stored);
  expect(stored).toEqual([0, 1, 1, 1, 0]);
  for (const wrong of [
    { topic: 'a/#' },
    { topic: '' },
    { payload: '*' },
    { qos: 3 },
    { content_type: '\0' },
    { response_topic: '+' },
  ])
    expect((await send({ payload: 'AQ==', ...wrong })).status, JSON.stringify(wrong)).toBe(400);
});
