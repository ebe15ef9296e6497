// Real clients of Redis's channels on three nodes of two processes, of which one is killed and restarted. Each program gets its name and the URLs of
// three nodes: of its publisher, of the survivor and of the victim.
//
// A program subscribes on the survivor and on the victim in each way that its client has. Without end it publishes numbers, and prints
// `PLACE WAY NUMBER` for each that arrives. `survivor reply NUMBER` is an answered request. `unheard NUMBER` is a publish that counted no subscriber.

import type { ChildProcess } from 'node:child_process';
import { connectAsync } from 'mqtt';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { freePorts } from '../../chaos/free-ports.ts';
import type { LocalCluster, LocalNode } from '../../chaos/local-cluster.ts';
import { killWholeNode } from '../e2e/whole-nodes.ts';
import {
  buildGo,
  type Command,
  type Program,
  python,
  source,
  startProgram,
  untouchedNodes,
} from '../interop/programs.ts';
import {
  hasNoCli,
  hasNoGo,
  hasNoJedis,
  hasNoNode,
  hasNoPython,
  java,
  node,
  printed,
} from '../interop/redis-clients.ts';
import { startSixProcesses } from '../interop/six-processes.ts';

/** `confirmed`: the program publishes its first number only after its subscriptions are confirmed. */
function client(name: string, isAbsent: boolean, prepare: () => Command, ways: string, start?: 'confirmed') {
  const labelsOf = (place: string) => ways.split(' ').map((way) => `${place} ${way}`);
  const victims = labelsOf('victim').filter((label) => label !== 'victim reply');
  return { name, isAbsent, prepare, survivors: labelsOf('survivor'), victims, isConfirmed: start === 'confirmed' };
}
const inPython = () => python('-u', source('python/redis_channels.py'));
const inNode = (file: string) => () => node(source(file));
const inJava = () => java('jedis', 'Channels.java');
const allWays = 'name pattern shard';
const adapters = ['socket.io', 'socket.io-sharded'];
const clients = [
  client('go-redis', hasNoGo, () => buildGo('redis-channels'), allWays, 'confirmed'),
  client('jedis', hasNoJedis, inJava, allWays, 'confirmed'),
  client('redis-py', hasNoPython, inPython, allWays, 'confirmed'),
  client('ioredis', hasNoNode, inNode('redis/channels.mjs'), allWays, 'confirmed'),
  client('node-redis', hasNoNode, inNode('redis/channels.mjs'), allWays, 'confirmed'),
  client('redis-cli', hasNoCli, () => ({ command: 'bash', args: [source('redis/channels.sh')] }), allWays),
  client('taskiq', hasNoPython, inPython, 'name'),
  client('faststream', hasNoPython, inPython, 'name pattern'),
  client('nestjs', hasNoNode, inNode('nestjs/channels.mjs'), 'name pattern reply'),
  ...adapters.map((name) => client(name, hasNoNode, inNode('redis/socket-io.mjs'), 'room')),
];
const present = clients.filter(({ isAbsent }) => !isAbsent);

const ports = await freePorts(6);
const [redisPorts, mqttPorts] = [ports.slice(0, 3), ports.slice(3)];
const urls = redisPorts.map((port) => `redis://guest:guest@127.0.0.1:${port}`);
const children = new Set<ChildProcess>();
const start = (command: Command) => startProgram(command, untouchedNodes, children);
let cluster: LocalCluster;

beforeAll(async () => {
  const settingsOf = (node: number) => ({
    'redis.port': `${redisPorts[node - 1]}`,
    'mqtt.port': `${mqttPorts[node - 1]}`,
  });
  cluster = await startSixProcesses({}, settingsOf);
}, 240_000);

afterAll(async () => {
  for (const child of children) child.kill();
  await cluster?.stop();
});

test.skipIf(hasNoCli)('clients of Redis, AMQP and MQTT on three nodes get the messages of each other', async () => {
  const cli = (...args: string[]) => start({ command: 'redis-cli', args: ['--csv', '-u', urls[0]!, ...args] });
  const redis = cli('SUBSCRIBE', 'doors.news');
  const connection = await openConnection(cluster.nodes[1]!.url, 10);
  const mqtt = await connectAsync(`mqtt://127.0.0.1:${mqttPorts[2]}`);
  onTestFinished(async () => void (await Promise.all([redis.kill(), connection.close(), mqtt.endAsync(true)])));
  const heard: string[] = [];
  const channel = await connection.createChannel();
  const { queue } = await channel.assertQueue('', { exclusive: true });
  await channel.bindQueue(queue, 'amq.topic', 'doors.*');
  await channel.consume(queue, (message) => heard.push(`${message?.fields.routingKey} ${message?.content}`));
  await mqtt.on('message', (topic, body) => heard.push(`${topic} ${body}`)).subscribeAsync('doors/+');
  await redis.wrote('"subscribe"');

  await cli('PUBLISH', 'doors.news', 'redis').finished();
  channel.publish('amq.topic', 'doors.news', Buffer.from('amqp'));
  await mqtt.publishAsync('doors/news', 'mqtt');
  const bodies = ['amqp', 'mqtt', 'redis'];
  const messages = () => redis.lines.filter((line) => line.startsWith('"message"')).sort();
  await expect.poll(messages).toEqual(bodies.map((body) => `"message","doors.news","${body}"`));
  const expected = ['doors.news', 'doors/news'].flatMap((key) => bodies.map((body) => `${key} ${body}`));
  await expect.poll(() => heard.sort()).toEqual(expected);
});

test.skipIf(hasNoPython)('a service of FastStream on another node answers each request', async () => {
  const replies = Array.from({ length: 50 }, (_, number) => `${2 * number}`);
  const program = start(python('-u', source('python/redis_requests.py'), urls[0]!, urls[1]!, `${replies.length}`));
  expect(await program.finished()).toEqual(replies);
});

// The tests of this group run in order, and share the programs.
describe('while all clients publish', () => {
  const programs = new Map<string, Program>();
  let victim: LocalNode;

  const numbersOf = (name: string, label: string) => printed(programs.get(name)!.lines, label).map(Number);
  /** The differences between neighbours that are not 1. */
  const jumpsOf = (numbers: number[]) =>
    numbers.flatMap((number, at) => (at === 0 || number === numbers[at - 1]! + 1 ? [] : number - numbers[at - 1]!));

  /** Waits until each subscriber on a running node has got three further numbers, and the servers of these nodes have answered socket.io. */
  async function countOn(): Promise<void> {
    const places = victim.isRunning ? 'survivor,victim' : 'survivor';
    const waits = present.map(async ({ name, survivors, victims }) => {
      const program = programs.get(name)!;
      const { length } = program.lines;
      const check = () => {
        const lines = program.lines.slice(length);
        for (const label of victim.isRunning ? [...survivors, ...victims] : survivors)
          expect(printed(lines, label).length, `${name}, ${label}: ${lines.slice(-20)}`).toBeGreaterThanOrEqual(3);
        if (adapters.includes(name))
          expect(lines, name).toEqual(expect.arrayContaining([`sockets publisher,${places}`, `servers ${places}`]));
      };
      await vi.waitFor(() => program.isRunning && check(), { timeout: 60_000, interval: 200 });
      if (!program.isRunning) expect.fail(`${name} has ended: ${await program.finished()}`);
    });
    await Promise.all(waits);
  }

  test('subscribers on other nodes get the numbers, and all servers answer socket.io', async () => {
    victim = await cluster.leader();
    const places = [1, 2, 3].map((step) => urls[(cluster.nodes.indexOf(victim) + step) % 3]!);
    for (const { name, prepare } of present) {
      const command = prepare();
      programs.set(name, start({ ...command, args: [...command.args, name, ...places] }));
    }
    await countOn();
    for (const { name, victims } of present)
      for (const label of victims) expect(jumpsOf(numbersOf(name, label)), `${name}, ${label}`).toEqual([]);
  });

  test('the other nodes deliver when the node that leads most groups is killed, and only their servers answer socket.io', async () => {
    await killWholeNode(victim);
    await countOn();
  });

  test('the clients of the killed node subscribe again after its restart', async () => {
    victim.start();
    await countOn();
  });

  describe.for(clients)('$name', ({ name, isAbsent, survivors, victims, isConfirmed }) => {
    test.skipIf(isAbsent)('has got each number once and in order, but for those to the dead node', () => {
      const labels = [...survivors, ...victims];
      const known = new RegExp(`^(${labels.join('|')}|sockets|servers) `);
      expect(programs.get(name)!.lines.filter((line) => !known.test(line))).toEqual([]);
      for (const label of labels) {
        const numbers = numbersOf(name, label);
        if (isConfirmed) expect(numbers[0], label).toBe(0);
        const signs = jumpsOf(numbers).map(Math.sign);
        expect(signs, `${label}: ${numbers}`).toEqual(victims.includes(label) ? [1] : []);
      }
    });
  });
});
