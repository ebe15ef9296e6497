// `warren migrate` with the MQTT devices of a real RabbitMQ: 4.2 from `.ci/toolchains`, or the one that RABBITMQ_SERVER names.

import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import mqtt, { type IClientOptions, type IPublishPacket, type MqttClient } from 'mqtt';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { listCommand } from '../../node/migration/retained-topics.ts';
import { useCluster } from '../e2e/support.ts';
import { until } from '../interop/brokers.ts';
import { askApi, startMigrate } from '../interop/migration.ts';
import { cacheFolder } from '../interop/programs.ts';
import { isRabbitMissing } from '../interop/rabbitmq.ts';
import { RabbitCluster, rabbitServer, startMillisecondsMax } from '../interop/rabbitmq-nodes.ts';
import { root } from '../support/root.ts';

const newer = join(cacheFolder, 'rabbitmq', 'bin', 'rabbitmq-server');
const server = process.env.RABBITMQ_SERVER ?? (existsSync(newer) ? newer : rabbitServer);
const deviceCount = 40;

describe.skipIf(isRabbitMissing())('a RabbitMQ with MQTT devices', () => {
  let ports: readonly number[];
  beforeAll(async () => {
    ports = await freePorts(3);
  });
  const cluster = useCluster({ settingsOf: (node) => ({ 'mqtt.port': `${ports[node - 1]}` }) });
  const rabbit = new RabbitCluster(server);
  const folder = mkdtempSync(join(tmpdir(), 'warren-migrate-mqtt-'));
  const clients: MqttClient[] = [];
  const there = () => rabbit.nodes[0]!.mqtt;
  const here = (node = 0) => `mqtt://127.0.0.1:${ports[node % 3]}`;
  const migrate = (...flags: string[]) => startMigrate(rabbit.nodes[0]!.http, cluster().nodes[0]!.http, flags);

  beforeAll(
    () => rabbit.start(1, ['rabbitmq_mqtt'], '-rabbit collect_statistics_interval 500'),
    startMillisecondsMax + 5_000,
  );
  afterAll(async () => {
    for (const client of clients) client.end(true);
    await rabbit.stop();
    rmSync(folder, { recursive: true });
  });

  /** The client never subscribes by itself. */
  async function connect(url: string, options: IClientOptions = {}, got: IPublishPacket[] = []) {
    const client = mqtt.connect(url, { reconnectPeriod: 0, resubscribe: false, protocolVersion: 5, ...options });
    clients.push(client);
    client.on('message', (_topic, _payload, packet) => got.push(packet));
    const { sessionPresent } = await new Promise<mqtt.IConnackPacket>((resolve, reject) =>
      client.on('connect', resolve).on('error', reject),
    );
    return { client, got, sessionPresent };
  }

  async function retainedHere(): Promise<Record<string, IPublishPacket>> {
    const { client, got } = await connect(here(1));
    await client.subscribeAsync('#', { qos: 1 });
    await client.unsubscribeAsync('#');
    await sleep(500);
    await client.endAsync();
    return Object.fromEntries(got.map((packet) => [packet.topic, packet]));
  }

  test('loses no acknowledged message while devices and publishers move', async () => {
    const devices = Array.from({ length: deviceCount }, (_, at) => ({
      at,
      options: {
        ...{ clientId: `device.${at}`, clean: false },
        ...(at % 2 === 0 ? { protocolVersion: 4 } : { properties: { sessionExpiryInterval: 3_600 } }),
      } as IClientOptions,
      filters: {
        [`spBv1.0/plant/DCMD/${at}/#`]: { qos: 1 },
        [`hosts/10.0.0.${at}/+`]: { qos: 1 },
        [`news/${at}`]: { qos: 0 },
      } as const,
      topics: [`spBv1.0/plant/DCMD/${at}/valve`, `hosts/10.0.0.${at}/set`, `news/${at}`],
      got: [] as IPublishPacket[],
      client: null as MqttClient | null,
    }));
    for (const device of devices) {
      device.client = (await connect(there(), device.options, device.got)).client;
      await device.client.subscribeAsync(device.filters);
      // A quarter of the devices is offline until the migration has ended.
      if (device.at % 4 === 3) await device.client.endAsync();
    }
    // RabbitMQ may drop what it is delivering with QoS 0 when a device disconnects, so those topics pause while their device moves.
    let moving = -1;
    const acknowledged = devices.map(() => [] as string[]);
    let [publisher, isPublishing, count] = [(await connect(there())).client, true, 0];
    const publishing = (async () => {
      while (isPublishing) {
        const sending = devices.map(async ({ at, topics }) => {
          const body = `${count++}`;
          await publisher.publishAsync(topics[Math.floor(count / deviceCount) % (at === moving ? 2 : 3)]!, body, {
            qos: 1,
          });
          acknowledged[at]!.push(body);
        });
        await Promise.all([...sending, sleep(50)]);
      }
    })();

    const command = migrate('--leave-retained');
    await until(() => command.out().includes('ready: '), 60_000);
    for (const device of devices.filter(({ at }) => at % 4 !== 3)) {
      moving = device.at;
      await sleep(300);
      await device.client!.endAsync();
      const { client, sessionPresent } = await connect(here(device.at), device.options, device.got);
      expect(sessionPresent).toBe(true);
      if (device.at % 3 === 0) await client.subscribeAsync(device.filters);
    }
    moving = -1;
    const old = publisher;
    publisher = (await connect(here(2))).client;
    await sleep(1_000);
    await old.endAsync();
    const { code, out, errors } = await command.ended;
    isPublishing = false;
    await publishing;
    expect(code, out + errors).toBe(0);

    for (const { at, options, got } of devices) if (at % 4 === 3) await connect(here(at), options, got);
    const missing = () =>
      devices.flatMap(({ at, got }) => [
        ...new Set(acknowledged[at]).difference(new Set(got.map(({ payload }) => `${payload}`))),
      ]);
    await expect.poll(missing, { timeout: 30_000 }).toEqual([]);
    const received = devices.reduce((sum, { got }) => sum + got.length, 0);
    console.log(`${count} acknowledged, none lost, ${received - count} duplicates`);
    for (const { at, got } of devices) {
      expect(got.length).toBeLessThanOrEqual(acknowledged[at]!.length + 10);
      expect(new Set(got.map(({ topic, qos }) => `${topic.slice(0, 4)} ${qos}`))).toEqual(
        new Set(['spBv 1', 'host 1', 'news 0']),
      );
    }
    for (const client of clients.splice(0)) await client.endAsync();
  }, 240_000);

  test('copies retained messages, and never replaces one that a client has retained here', async () => {
    const properties = {
      ...{ userProperties: { unit: ['°C', 'K'] }, contentType: 'text/plain', payloadFormatIndicator: true },
      ...{ responseTopic: 'reply/1', correlationData: Buffer.of(0, 255) },
    };
    const { client: old } = await connect(there());
    const retain = (client: MqttClient, topic: string, payload: string | Buffer, more = {}) =>
      client.publishAsync(topic, payload, { qos: 1, retain: true, ...more });
    await retain(old, 'news/1', 'subscribed');
    await retain(old, 'küche/v1.2/temp', '21', { properties: { ...properties, messageExpiryInterval: 1_000 } });
    await old.subscribeAsync('dev/10.0.0.1', { qos: 1 });
    await retain(old, 'dev/10.0.0.1', 'dotted');
    await retain(old, 'large', Buffer.alloc(1_000_000, 7));
    for (const topic of ['changes', 'is/deleted', 'newer/here']) await retain(old, topic, 'first');
    await retain(old, 'qos0', 'x', { qos: 0 });
    const { client: listener, got } = await connect(here());
    await retain(listener, 'newer/here', 'newer');
    await listener.subscribeAsync('#', { qos: 1 });

    const unlisted = await migrate('--once').ended;
    expect([unlisted.code, unlisted.out]).toEqual([1, expect.stringContaining(listCommand)]);
    expect(Object.keys(await retainedHere()).sort()).toEqual(['dev/10/0/0/1', 'newer/here', 'news/1']);

    const file = join(folder, 'topics.txt');
    writeFileSync(file, await rabbit.shell(listCommand));
    const command = migrate('--retained-topics', file);
    await until(() => command.errors().includes('retained MQTT messages copied'), 60_000);
    await retain(old, 'changes', 'second');
    await retain(old, 'is/deleted', '');
    await retain(old, 'is/new', 'late');
    await retain(old, 'alarm', 'fire');
    await retain(listener, 'alarm', '');
    await until(() => command.out().includes('still connected'), 60_000);
    await old.endAsync();
    await until(() => command.errors().includes(`waiting for an updated ${file}`), 60_000);
    writeFileSync(file, await rabbit.shell(listCommand));
    const { code, out, errors } = await command.ended;
    expect(code, out + errors).toBe(0);

    const found = await retainedHere();
    expect(
      Object.fromEntries(
        Object.entries(found).map(([topic, { payload, qos }]) => [
          topic,
          `${payload.length > 99 ? payload.length : payload} q${qos}`,
        ]),
      ),
    ).toEqual({
      ...{ 'news/1': 'subscribed q1', 'küche/v1.2/temp': '21 q1', large: '1000000 q1' },
      ...{
        'dev/10.0.0.1': 'dotted q1',
        changes: 'second q1',
        'is/new': 'late q1',
        'newer/here': 'newer q1',
        qos0: 'x q0',
      },
    });
    expect(found['küche/v1.2/temp']!.properties).toMatchObject(properties);
    expect(found['küche/v1.2/temp']!.properties!.messageExpiryInterval).toBeLessThan(1_000);
    // The listener subscribed before the first copy, and has ended up with the same values.
    const latest = new Map(got.map(({ topic, payload }) => [topic, payload]));
    for (const [topic, { payload }] of Object.entries(found)) expect(latest.get(topic), topic).toEqual(payload);
    for (const topic of ['alarm', 'is/deleted', 'dev/10/0/0/1']) expect(latest.get(topic), topic).toHaveLength(0);
    expect(got.filter(({ retain }) => !retain).map(({ topic }) => topic)).toEqual(['alarm']);

    await retain(listener, 'changes', '');
    const { client: late } = await connect(there());
    await retain(late, 'küche/v1.2/temp', '21', { properties: { ...properties, messageExpiryInterval: 5_000 } });
    await late.endAsync();
    expect((await migrate('--once', '--retained-topics', file).ended).code).toBe(0);
    const renewed = await retainedHere();
    expect(Object.keys(renewed)).not.toContain('changes');
    expect(renewed['küche/v1.2/temp']!.properties!.messageExpiryInterval).toBeGreaterThan(4_000);
    await askApi(cluster().nodes[0]!.http, 'DELETE', 'queues/%2F/amq.retained/contents');
    expect((await migrate('--once', '--retained-topics', file).ended).code).toBe(0);
    expect(Object.keys(await retainedHere())).toContain('changes');
  }, 240_000);

  test('follows the subscriptions of a device until it has moved, also over several runs', async () => {
    const change = async (url: string, clientId: string, added: string[], removed: string[] = []) => {
      const { client } = await connect(url, { clientId, clean: false, protocolVersion: 4 });
      if (added.length > 0) await client.subscribeAsync(added, { qos: 1 });
      if (removed.length > 0) await client.unsubscribeAsync(removed);
      await client.endAsync();
    };
    const filtersOf = async (clientId: string) => {
      const { value } = await askApi(cluster().nodes[0]!.http, 'GET', `mqtt-sessions/%2F/${clientId}`);
      return (value.subscriptions as { filter: string }[]).map(({ filter }) => filter).sort();
    };
    for (const clientId of ['moved', 'stays', 'tidy']) await change(there(), clientId, ['a/#', 'b/#']);
    expect((await migrate('--once', '--leave-retained').ended).code).toBe(0);
    await change(here(), 'moved', ['c/#'], ['a/#']);
    await change(there(), 'stays', ['c/#'], ['a/#']);
    await change(there(), 'tidy', [], ['a/#', 'b/#']);
    await change(here(), 'tidy', ['b/#', 'c/#']);
    expect((await migrate('--once', '--leave-retained').ended).code).toBe(0);
    for (const clientId of ['moved', 'stays', 'tidy']) expect(await filtersOf(clientId)).toEqual(['b/#', 'c/#']);
  }, 240_000);

  test('follows a new subscription long before the next round of statistics', async () => {
    const { client } = await connect(there(), { clientId: 'late', clean: false, protocolVersion: 4 });
    await client.subscribeAsync('early', { qos: 1 });
    const command = migrate('--leave-retained', '--statistics-age', '15');
    await until(() => command.out().includes('ready: '), 60_000);
    await client.subscribeAsync('late', { qos: 1 });
    const session = () => askApi(cluster().nodes[0]!.http, 'GET', 'mqtt-sessions/%2F/late');
    await expect.poll(async () => (await session()).value.subscriptions, { timeout: 5_000 }).toHaveLength(2);
    await client.endAsync();
    expect((await command.ended).code).toBe(0);
  }, 240_000);

  test('is checked without a Warren cluster, and stays unchanged', async () => {
    const { http } = rabbit.nodes[0]!;
    await askApi(http, 'PUT', 'vhosts/closed');
    await askApi(http, 'DELETE', 'permissions/closed/guest');
    const before = await askApi(http, 'GET', 'definitions');
    const run = promisify(execFile)(process.execPath, [
      join(root, 'dist/node/main.js'),
      'migrate',
      '--check',
      http,
      '--json',
    ]);
    const { code, stdout } = await run.then(
      (done) => ({ ...done, code: 0 }),
      (error) => error,
    );
    const { moves, differences, blocked } = JSON.parse(stdout);
    expect([code, blocked]).toMatchObject([1, [{ what: expect.stringContaining("vhost 'closed' cannot be read") }]]);
    expect(moves).toContain(`persistent MQTT sessions: ${deviceCount + 4}`);
    expect(JSON.stringify(differences)).toMatch(/Set mqtt.port.*--retained-topics/);
    expect(await askApi(http, 'GET', 'definitions')).toEqual(before);
  }, 120_000);
});
