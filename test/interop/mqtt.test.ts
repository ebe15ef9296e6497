// Real clients of MQTT on three nodes of two processes, of which one is killed, and one is stopped.

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connectAsync, type IClientOptions } from 'mqtt';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import { killWholeNode, missingProcesses } from '../e2e/whole-nodes.ts';
import { root } from '../support/root.ts';
import { cacheFolder, isMissing, source } from './programs.ts';

const run = promisify(execFile);
const python = join(cacheFolder, 'python', 'bin', 'python');
/** AMQP, HTTP and peers of three nodes. */
const portsCount = 9;
let cluster: LocalCluster;
let ports: number[];

beforeAll(async () => {
  const free = await freePorts(2 * portsCount + 3);
  ports = free.slice(-3);
  const settings = { 'node.processes': '2', 'process.port.step': `${portsCount}`, shards: '4', 'shards.per.node': '0' };
  const settingsOf = (node: number) => ({ 'mqtt.port': `${ports[node - 1]}` });
  cluster = await LocalCluster.start({ ports: free.slice(0, portsCount), settings, settingsOf });
  await vi.waitFor(async () => expect(await missingProcesses(cluster.nodes[0]!, 6)).toEqual([]), {
    timeout: 150_000,
    interval: 200,
  });
}, 240_000);
afterAll(() => cluster?.stop());

/** A client of mqtt.js that begins at this node, and tries the next one when it loses its connection. */
async function connect(node: number, options: IClientOptions = {}) {
  const servers = [0, 1, 2].map((step) => ({ host: '127.0.0.1', port: ports[(node - 1 + step) % 3]! }));
  const client = await connectAsync({ servers, reconnectPeriod: 100, reconnectOnConnackError: true, ...options });
  const heard: string[] = [];
  client.on('message', (topic, body) => heard.push(`${topic} ${body}`)).on('error', () => {});
  onTestFinished(() => client.endAsync(true));
  return { client, heard };
}

describe.skipIf(isMissing('mosquitto-clients', { command: 'sh', args: ['-c', 'command -v mosquitto_sub'] }))(
  'Mosquitto',
  () => {
    test("runs the manual's commands", async () => {
      const [, block] = /```sh\n([^`]+)```/.exec(readFileSync(join(root, 'node/docs/mqtt.md'), 'utf8'))!;
      const script = block!.replace(/-p (188\d)/g, (_, port) => `-p ${ports[Number(port) - 1883]}`);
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

  test('loses no acknowledged message of a lasting session, and none changes its place, when its node is killed', async () => {
    const reader = await connect(1, { clientId: 'lasting', clean: false, resubscribe: false });
    await reader.client.subscribeAsync('kill/#', { qos: 1 });
    const { client } = await connect(1, { clientId: 'writer', clean: false });
    const all = Array.from({ length: 300 }, (_, at) => `kill/t ${at}`);
    let killed: Promise<void> | undefined;
    for (const at of all.keys()) {
      if (at === 100) killed = killWholeNode(cluster.nodes[0]!);
      if (at === 200) await killed;
      await client.publishAsync('kill/t', `${at}`, { qos: 1, retain: true });
    }
    await expect.poll(() => [...new Set(reader.heard)]).toEqual(all);
    const late = await connect(3);
    await late.client.subscribeAsync('kill/+');
    await expect.poll(() => late.heard).toEqual(['kill/t 299']);
  });
});
