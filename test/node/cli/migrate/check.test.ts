// `warren migrate --check` with files, against a cluster in memory. `test/long/migrate-mqtt.test.ts` has a running RabbitMQ and the temporary node.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { migrateCommand } from '../../../../node/cli/migrate-command.ts';
import { runCommand } from '../../../../node/cli/run.ts';
import { HttpWorld } from '../../../support/http-world.ts';

const folder = mkdtempSync(join(tmpdir(), 'warren-check-'));
let world: HttpWorld;
beforeAll(async () => {
  world = await HttpWorld.start(1, 2);
  await world.addSqsUser('somebody', []);
});
afterAll(async () => {
  await world.close();
  rmSync(folder, { recursive: true });
});

async function check(files: Record<string, string | object>, ...flags: string[]) {
  const paths = Object.entries(files).map(([name, content]) => {
    writeFileSync(join(folder, name), typeof content === 'string' ? content : JSON.stringify(content));
    return join(folder, name);
  });
  const [out, errors] = [new PassThrough(), new PassThrough()];
  const surroundings = { out, errors, input: new PassThrough(), environment: {}, local: () => [] };
  const code = await runCommand(
    'migrate',
    migrateCommand,
    ['--check', ...paths, '--http', world.urls[0]!, ...flags],
    surroundings,
  );
  return { code, out: await text(out.end()), errors: await text(errors.end()) };
}

const queueOf = (name: string, given = {}) => ({ vhost: '/', name, durable: true, arguments: given });
const quorum = { 'x-queue-type': 'quorum' };

test('names what moves, what differs and what cannot move, and changes nothing', async () => {
  const before = (await world.ask('GET', '../../definitions')).body;
  const definitions = {
    rabbit_version: '4.2.5',
    policies: [{ vhost: '/', name: 'limit', pattern: '^limited$', definition: { 'delivery-limit': 5 } }],
    queues: [
      queueOf('orders', quorum),
      queueOf('limited', quorum),
      queueOf('log', { 'x-queue-type': 'stream' }),
      queueOf('mqtt-subscription-aqos0', { 'x-expires': 60_000 }),
      queueOf('mqtt-subscription-aqos1', { 'x-expires': 60_000 }),
    ],
    exchanges: [
      { vhost: '/', name: 'rpc', type: 'x-local-random' },
      { vhost: '/', name: 'spread', type: 'x-consistent-hash' },
    ],
  };
  const { code, out } = await check(
    {
      'definitions.json': definitions,
      'rabbitmq.conf': 'heartbeat = 30\nmqtt.exchange = own\n',
      enabled_plugins: '[rabbitmq_mqtt,rabbitmq_sharding].',
    },
    '--json',
  );
  const { moves, differences, blocked } = JSON.parse(out);
  expect(code).toBe(1);
  expect(moves).toEqual(['policies: 1', 'exchanges: 1', 'queues: 3', 'persistent MQTT sessions: 1']);
  expect(blocked.map(({ what }: { what: string }) => what)).toEqual([
    expect.stringMatching(/^exchanges\[0\] \('rpc' in vhost '\/'\): .*x-local-random.*share one queue/),
    expect.stringMatching(/^mqtt.exchange .*line 2\): must be amq.topic/),
  ]);
  expect(differences.map(({ what }: { what: string }) => what)).toEqual(
    [
      /^exchange 'spread'/,
      /have no delivery limit.*: 'orders' in '\/'$/,
      /^Streams .*: 'log'/,
      /plugin rabbitmq_sharding$/,
      /^RabbitMQ listens for mqtt,/,
      /^MQTT clients with a clean session/,
      /^Retained MQTT/,
      /30 minutes/,
    ].map((text) => expect.stringMatching(text)),
  );
  for (const { step } of [...differences, ...blocked]) expect(step).toMatch(/^[A-Z].{10}/);
  expect((await world.ask('GET', '../../definitions')).body).toEqual(before);
});

test('ends with 0 if everything can move, also for a file that Windows has saved', async () => {
  const file = `\ufeff${JSON.stringify({ queues: [queueOf('plain')] }, null, 1).replaceAll('\n', '\r\n')}`;
  const { code, out } = await check({
    export: file,
    'rabbitmq.conf': 'consumer_timeout = 60000\r\nhipe_compile = true\r\n',
  });
  expect([code, out]).toEqual([
    0,
    expect.stringMatching(
      /^Will move:\n {2}- queues: 1\n.*Warren ignores hipe_compile.*Cannot move:\n {2}- nothing\n/s,
    ),
  ]);
  expect(out).not.toContain('30 minutes');
});

test('names a shovel whose address the cluster does not allow', async () => {
  const value = { 'src-uri': 'amqp://refused.test', 'src-queue': 'a', 'dest-uri': 'amqp://', 'dest-queue': 'b' };
  const { out } = await check({
    'shovel.json': { parameters: [{ vhost: '/', component: 'shovel', name: 's', value }] },
  });
  expect(out).toContain("shovel 's' in vhost '/' cannot run because of its src-uri: it is not allowed");
  expect(out).toMatch(/so the copy is paused\n +→ If a URI points to the old broker/);
});

test('names the ports of plugins that the configuration does not open', async () => {
  const { code, out } = await check({
    'enabled_plugins.txt': '% ours\n[rabbitmq_web_mqtt,\n rabbitmq_stomp].\n',
    'rabbitmq.conf': 'stomp.listeners.tcp.1 = 61613\n',
  });
  expect([code, out]).toEqual([0, expect.stringContaining('Set mqtt.port, websocket.port on each node.')]);
});

test('says what to do with an advanced.config and with a conf.d folder', async () => {
  const advanced = await check({ 'advanced.config': '[{rabbit, [{heartbeat, 30}]}].' });
  expect([advanced.code, advanced.out]).toEqual([1, expect.stringContaining('Write the settings that you need into')]);
  const { code, errors } = await check({}, folder);
  expect([code, errors]).toEqual([2, expect.stringContaining('is a directory')]);
});

test.each([
  ['{"queues": [', /is not valid JSON/],
  ['{"queues": [null, 7, {"name": []}], "policies": "none"}', /queues\[0\]: must be an object/],
  ['{"error": "not_authorized"}', /no definitions were found/],
  ['[]', /object/],
])('%s is rejected with its cause', async (text, cause) => {
  const { code, out, errors } = await check({ 'bad.json': text });
  expect([code === 0, out + errors]).toEqual([false, expect.stringMatching(cause)]);
});
