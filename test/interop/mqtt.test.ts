// Real clients of MQTT on three nodes of two processes, of which one is killed, and one is stopped.

import { type ChildProcess, execFile } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { connectAsync, type IClientOptions, type MqttClient } from 'mqtt';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { freePorts } from '../../chaos/free-ports.ts';
import type { LocalCluster } from '../../chaos/local-cluster.ts';
import { killWholeNode, missingProcesses } from '../e2e/whole-nodes.ts';
import { createSigner, cluster as resource, TokenProvider } from '../support/token-provider.ts';
import { useBalancer } from './balancer.ts';
import { type Device, devices } from './mqtt-devices.ts';
import {
  cacheFolder,
  isMissing,
  manualExample,
  type Program,
  source,
  startProgram,
  untouchedNodes,
} from './programs.ts';
import { startSixProcesses } from './six-processes.ts';

const run = promisify(execFile);
const python = join(cacheFolder, 'python', 'bin', 'python');
const provider = new TokenProvider(createSigner('one'));
let cluster: LocalCluster;
let ports: number[];

beforeAll(async () => {
  ports = await freePorts(3);
  await provider.start();
  const settings = {
    'auth.backends': 'internal,oauth2',
    'oauth.resource.server.id': resource,
    'oauth.issuer': provider.issuer,
  };
  const settingsOf = (node: number) => ({ 'mqtt.port': `${ports[node - 1]}` });
  cluster = await startSixProcesses(settings, settingsOf);
}, 240_000);
afterAll(async () => {
  await cluster?.stop();
  await provider.stop();
});

const endWithTest = (client: MqttClient) => onTestFinished(() => client.endAsync(true));

/** A client of mqtt.js that begins at this node, and tries the next one when it loses its connection. */
async function connect(node: number, options: IClientOptions = {}, keep = endWithTest) {
  const servers = [0, 1, 2].map((step) => ({ host: '127.0.0.1', port: ports[(node - 1 + step) % 3]! }));
  const client = await connectAsync({ servers, reconnectPeriod: 100, reconnectOnConnackError: true, ...options });
  const heard: string[] = [];
  client.on('message', (topic, body) => heard.push(`${topic} ${body}`)).on('error', () => {});
  keep(client);
  return { client, heard };
}

describe.skipIf(isMissing('mosquitto-clients', { command: 'sh', args: ['-c', 'command -v mosquitto_sub'] }))(
  'Mosquitto',
  () => {
    test("runs the manual's commands", async () => {
      const script = manualExample('protocols/mqtt.md', 'sh').replace(
        /-p (188\d)/g,
        (_, port) => `-p ${ports[Number(port) - 1883]}`,
      );
      const { stdout } = await run('sh', ['-ec', script], { timeout: 60_000 });
      expect(stdout).toBe('home/kitchen/temperature 21.5\norders/7 paid\n');
    });
  },
);

describe.skipIf(isMissing('paho-mqtt', { command: python, args: ['-c', 'import paho.mqtt'] }))('Paho', () => {
  test('retains, resumes its session at another node, and has its will published', async () => {
    const { stdout } = await run(python, [source('python/paho_round.py')], { env: { PORTS: ports.join() } });
    expect(stdout.trim().split('\n')).toEqual([
      'sender: Success, present False',
      'reader: Success, present False',
      'reader: Granted QoS 1',
      'reader: paho/a.b kept, retain True',
      'reader: gone',
      'reader: Success, present True',
      'reader: paho/missed waits, retain False',
      'reader: paho/will offline, retain False',
      'sender: Success, present False',
      'sender: gone',
    ]);
  });
});

describe('mqtt.js', () => {
  test('talks with clients of AMQP, and its queues are in no list', async () => {
    const { client, heard } = await connect(1, { clientId: 'talker' });
    await client.subscribeAsync('to/mqtt/#');
    const connection = await openConnection(cluster.nodes[1]!.url, 10);
    onTestFinished(() => connection.close());
    const channel = await connection.createConfirmChannel();
    await channel.assertQueue('from-mqtt', { durable: true });
    await channel.bindQueue('from-mqtt', 'amq.topic', 'to.amqp.*');
    channel.publish('amq.topic', 'to.mqtt.a/b', Buffer.from('hello'));
    await client.publishAsync('to/amqp/a.b', 'back', { qos: 1, retain: true });
    expect(await channel.get('from-mqtt')).toMatchObject({
      fields: { routingKey: 'to.amqp.a/b' },
      properties: { deliveryMode: 2 },
    });
    await expect.poll(() => heard).toEqual(['to/mqtt/a.b hello']);
    const headers = { authorization: `Basic ${btoa('guest:guest')}` };
    const ask = async (path: string) => (await fetch(`${cluster.nodes[2]!.http}/api/${path}`, { headers })).text();
    for (const path of ['queues', 'bindings', 'definitions']) {
      expect(await ask(path)).toContain('from-mqtt');
      expect(await ask(path)).not.toMatch(/amq\.(retained|broadcast)/);
    }
    expect(JSON.parse(await ask('connections'))).toContainEqual(
      expect.objectContaining({
        protocol: 'MQTT 3.1.1',
        client_properties: { client_id: 'talker' },
        user_provided_name: 'talker',
      }),
    );
  });

  test('has its will retained when its node stops', async () => {
    const will = { topic: 'stopped/will', payload: Buffer.from('offline'), qos: 1, retain: true } as const;
    await connect(3, { will, reconnectPeriod: 0 });
    const node = cluster.nodes[2]!;
    await node.kill('SIGTERM');
    const { client, heard } = await connect(1);
    await client.subscribeAsync(will.topic);
    await expect.poll(() => heard).toEqual(['stopped/will offline']);
    node.start();
    await cluster.waitHealthy([node]);
    await expect.poll(() => missingProcesses(node, 6)).toEqual([]);
  });
});

describe('when the node of all clients is killed', () => {
  const present = devices.filter(({ isAbsent }) => !isAbsent);
  const properties = {
    ...{ contentType: 'text/plain', responseTopic: 'answers/7', correlationData: Buffer.from('order-7') },
    userProperties: { unit: 'pieces' },
  };
  const numbers = Array.from({ length: 150 }, (_, at) => `${at}`);
  const jobs = Array.from({ length: 60 }, (_, at) => `${1000 + at}`);
  const programs = new Map<string, Program>();
  const children = new Set<ChildProcess>();
  const clients: MqttClient[] = [];
  const keep = (client: MqttClient) => void clients.push(client);
  const lasting = (clientId: string) => ({ clientId, clean: false, resubscribe: false });
  const lasting5 = (id: string) =>
    ({ ...lasting(id), protocolVersion: 5, properties: { sessionExpiryInterval: 600 } }) as const;
  let reachable = [1];
  const balancer = useBalancer(() => reachable.map((node) => `mqtt://127.0.0.1:${ports[node - 1]}`));
  let writer: MqttClient;
  /** What a subscriber with QoS 1 has got. */
  let atLeastOnce: string[];
  /** What a subscriber at another node has got from the devices. */
  let watched: string[];
  const lastProperties = new Map<string, unknown>();

  const bodiesOn = (topic: string, lines: readonly string[]) =>
    lines.filter((line) => line.startsWith(`${topic} `)).map((line) => line.slice(topic.length + 1));
  const printed = (name: string, topic: string) => bodiesOn(topic, programs.get(name)!.lines);

  function start({ name, level, prepare }: Device): void {
    const tokens = ['read', 'write'].map((right) => provider.token(`${resource}.${right}:*/*/*`));
    const environment = {
      ...{ NAME: name, LEVEL: `${level}`, PORT: balancer().split(':')[1]!, MORTAL_PORT: `${ports[0]}` },
      ...{ FILTERS: `numbers ${level === 5 ? '$share/workers/jobs ' : ''}hello`, TOKENS: tokens.join(' ') },
    };
    programs.set(name, startProgram({ ...prepare(), environment }, untouchedNodes, children));
  }

  beforeAll(async () => {
    const watcher = await connect(2, lasting5('watcher'), keep);
    watched = watcher.heard;
    watcher.client.on('message', (topic, body, packet) => lastProperties.set(`${topic} ${body}`, packet.properties));
    await watcher.client.subscribeAsync(['echo/+', 'wills/+'], { qos: 2 });
    const reader = await connect(1, lasting('reader'), keep);
    atLeastOnce = reader.heard;
    await reader.client.subscribeAsync('kill/#', { qos: 1 });
    writer = (await connect(1, lasting5('writer'), keep)).client;
    await writer.publishAsync('hello', '-1', { qos: 2, retain: true, properties });
    for (const device of present) start(device);
    await Promise.all([...programs.values()].map((program) => program.wrote('hello -1')));

    // The node dies while messages are in every step of their delivery.
    const sent: Promise<unknown>[] = [];
    let killed: Promise<void> | undefined;
    for (const [at, body] of numbers.entries()) {
      if (at === 50) {
        await sent[40];
        reachable = [2, 3];
        killed = killWholeNode(cluster.nodes[0]!);
      }
      if (at === 120) await killed;
      sent.push(writer.publishAsync('numbers', body, { qos: 2, properties }));
      sent.push(reader.client.publishAsync('kill/t', body, { qos: 1, retain: true }));
      await sleep(5);
    }
    await Promise.all(sent);
  }, 240_000);

  afterAll(async () => {
    for (const child of children) child.kill();
    await Promise.all(clients.map((client) => client.endAsync(true)));
  });

  describe.for(devices)('$name', ({ name, level, isAbsent, mayRepeat }) => {
    const counted = (bodies: string[]) => (mayRepeat ? [...new Set(bodies)] : bodies);

    test.skipIf(isAbsent)('gets every message once and in order, at another node', async () => {
      await expect.poll(() => printed(name, 'numbers')).toContain(numbers.at(-1));
      expect(counted(printed(name, 'numbers'))).toEqual(numbers);
    });

    test.skipIf(isAbsent)('has every publish arrive once and in order', async () => {
      const echoes = () => bodiesOn(`echo/${name}`, watched).filter((body) => body !== '-1');
      await expect.poll(echoes).toContain(numbers.at(-1));
      expect(counted(echoes())).toEqual(counted(printed(name, 'numbers')));
    });

    if (level < 5) return;
    test.skipIf(isAbsent)('gets and sends properties', () => {
      expect(lastProperties.get(`echo/${name} ${numbers.at(-1)}`)).toEqual(properties);
    });
  });

  test.skipIf(!present.some(({ name }) => name === 'hivemq-5'))('HiveMQ has got new rights by AUTH', () => {
    expect(printed('hivemq-5', 'token')).toEqual(['first: NOT_AUTHORIZED', 'second: published']);
  });

  test('a subscriber with QoS 1 misses nothing, and the last message is retained', async () => {
    await expect.poll(() => [...new Set(bodiesOn('kill/t', atLeastOnce))]).toEqual(numbers);
    const late = await connect(3);
    await late.client.subscribeAsync('kill/+');
    await expect.poll(() => late.heard).toEqual([`kill/t ${numbers.at(-1)}`]);
  });

  test('the clients of MQTT 5 still share their subscription', async () => {
    await Promise.all(jobs.map((job) => writer.publishAsync('jobs', job, { qos: 1, properties })));
    const members = present.filter(({ level }) => level === 5).map(({ name }) => name);
    await expect.poll(() => members.flatMap((name) => printed(name, 'jobs')).sort()).toEqual(jobs);
    expect(members.filter((name) => printed(name, 'jobs').length === 0)).toEqual([]);
  });

  test('the will of each client that died with the node is published once', async () => {
    const wills = () => watched.filter((line) => line.startsWith('wills/')).sort();
    const expected = present.map(({ name }) => `wills/${name} gone`).sort();
    await expect.poll(wills).toEqual(expected);
    // The node must not publish them again when it returns.
    const node = cluster.nodes[0]!;
    node.start();
    await cluster.waitHealthy([node]);
    await expect.poll(() => missingProcesses(node, 6)).toEqual([]);
    await writer.publishAsync('echo/writer', 'last', { qos: 2 });
    await expect.poll(() => watched).toContain('echo/writer last');
    expect(wills()).toEqual(expected);
  });
});
