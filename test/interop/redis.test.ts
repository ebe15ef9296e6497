// Real clients of Redis's lists on three nodes of two processes, of which one is killed. Each program gets the name of its list and a URL:
//
//   the round   It pushes and pops a binary value in one transaction, and lets a wait time out. Frameworks have no round.
//   the count   Without end it pushes numbers, each once, and takes them on another connection. It prints `pushed N` after the answer, `got N`, and
//               `failed TEXT` for an error. The reliable queue moves a number to `NAME:busy`, and removes it from there.
//
// The clients' timeouts are raised, so that only the kill causes errors on a busy machine. The tutorial has the defaults.

import type { ChildProcess } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { freePorts } from '../../chaos/free-ports.ts';
import type { LocalCluster } from '../../chaos/local-cluster.ts';
import { killWholeNode } from '../e2e/whole-nodes.ts';
import { connectRedis } from '../support/resp-socket.ts';
import { useBalancer } from './balancer.ts';
import {
  buildGo,
  type Command,
  manualExample,
  type Program,
  python,
  source,
  startProgram,
  untouchedNodes,
} from './programs.ts';
import {
  countOn,
  findLeader,
  hasNoCli,
  hasNoGo,
  hasNoJedis,
  hasNoNode,
  hasNoPython,
  java,
  type Lines,
  linesSoFar,
  node,
  printed,
} from './redis-clients.ts';
import { startSixProcesses } from './six-processes.ts';

const fullRound = ['committed 00ff0d0a', 'timed out'];
const client = (name: string, isAbsent: boolean, prepare: () => Command, round = fullRound) => ({
  name,
  isAbsent,
  prepare,
  round,
});
const inPython = () => python('-u', source('python/redis_lists.py'));
const inNode = () => node(source('redis/lists.mjs'));
const clients = [
  client('go-redis', hasNoGo, () => buildGo('redis')),
  client('jedis', hasNoJedis, () => java('jedis', 'Lists.java')),
  client('taskiq', hasNoPython, inPython, []),
  client('faststream', hasNoPython, inPython, []),
  client('redis-py', hasNoPython, inPython),
  client('ioredis', hasNoNode, inNode),
  client('node-redis', hasNoNode, inNode),
  client('redis-cli', hasNoCli, () => ({ command: 'bash', args: [source('redis/lists.sh')] })),
];

const ports = await freePorts(3);
const children = new Set<ChildProcess>();
const start = (command: Command) => startProgram(command, untouchedNodes, children);
let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await startSixProcesses({}, (number) => ({ 'redis.port': `${ports[number - 1]}` }));
}, 240_000);

afterAll(async () => {
  for (const child of children) child.kill();
  await cluster?.stop();
});

test.skipIf(hasNoPython).for([
  ['lists', '# Redis', 'resize 1.jpg'],
  ['streams', '## Streams', "{'order': '17', 'state': 'paid'}"],
  ['locks', '## Locks', 'only one worker is here'],
])("the manual's example of %s runs", async ([, heading, output]) => {
  const example = manualExample('protocols/redis.md', 'python', heading);
  const script = example.replace(/63[78]\d/g, (port) => `${ports[Number(port) - 6_379]}`);
  expect(await start(python('-c', script)).finished()).toEqual([output]);
});

describe('when the node of all clients, which leads their lists, is killed', () => {
  let reachable = ports;
  const balancer = useBalancer(() => reachable.map((port) => `redis://127.0.0.1:${port}`));
  const programs = new Map<string, Program>();
  /** The lines of each program before the kill, and until all had recovered from it. */
  let before: Lines;
  let recovered: Lines;
  let worker: Program;

  const tutorial = (role: string) =>
    start(python('-u', source('python/redis_tutorial.py'), role, balancer().split(':')[1]!));

  async function ask(command: string) {
    const redis = await connectRedis(`redis://${balancer()}`);
    return redis.ask(command).finally(redis.close);
  }

  beforeAll(async () => {
    expect(await ask('LPUSH shared first second')).toBe(2);
    const victim = await findLeader(cluster, 'shared');
    reachable = [ports[victim]!];
    for (const { name, prepare } of clients.filter(({ isAbsent }) => !isAbsent)) {
      const command = prepare();
      programs.set(name, start({ ...command, args: [...command.args, name, `redis://guest:guest@${balancer()}`] }));
    }
    await Promise.all([...programs.values()].map((program) => program.wrote('got ')));
    await countOn(programs);
    if (!hasNoPython) {
      worker = tutorial('work');
      await worker.wrote('waiting');
    }
    before = linesSoFar(programs);
    reachable = ports.filter((_, at) => at !== victim);
    await killWholeNode(cluster.nodes[victim]!);
    // With its default timeouts redis-py gives up an endless BRPOP after a minute, so the jobs come as soon as there is a leader.
    await vi.waitFor(() => ask('LLEN jobs'), { timeout: 60_000 });
    if (!hasNoPython) await tutorial('produce').finished();
    recovered = await countOn(programs);
    await countOn(programs);
  }, 240_000);

  test.skipIf(hasNoPython)("the tutorial's worker, without a login, retries jobs and buries one", async () => {
    const outcomes = ['dead hopeless 3', 'done easy 0', 'done shaky 2'];
    for (const outcome of outcomes) await worker.wrote(outcome);
    expect(worker.lines.slice(1).sort()).toEqual(outcomes);
    expect(await ask('LRANGE jobs:dead 0 -1')).toEqual([expect.stringContaining('hopeless')]);
    expect(await ask('EXISTS jobs')).toBe(0);
  });

  describe.for(clients)('$name', ({ name, isAbsent, round }) => {
    test.skipIf(isAbsent)('has got every number once and in order until then', () => {
      const lines = before.get(name)!;
      expect(lines.filter((line) => !/^(pushed|got) /.test(line))).toEqual(round);
      const got = printed(lines, 'got');
      expect(got).toEqual(got.map((_, at) => `${at}`));
    });

    test.skipIf(isAbsent)('finds each answered push, and twice only what was under way', async () => {
      const { lines } = programs.get(name)!;
      const pushed = printed(lines, 'pushed');
      // A move whose answer was lost leaves its number there.
      const busy = async () => (await ask(`LRANGE ${name}:busy 0 -1`)) as string[];
      const missing = (kept: string[]) => pushed.filter((one) => !kept.includes(one) && !lines.includes(`got ${one}`));
      await expect.poll(() => busy().then(missing), { timeout: 60_000 }).toEqual([]);

      // The last pop before the kill may not be settled, and a client may send an unanswered push again.
      const first = Number(printed(before.get(name)!, 'got').at(-1));
      const last = Number(printed(recovered.get(name)!, 'pushed').at(-1));
      const isCalm = (number: string) => Number(number) < first || Number(number) > last;
      const calm = printed(lines, 'got').filter(isCalm);
      expect(calm).toEqual([...new Set(calm)]);
      await expect.poll(async () => (await busy()).filter((one) => pushed.includes(one) && isCalm(one))).toEqual([]);
      expect(printed(lines.slice(recovered.get(name)!.length), 'failed')).toEqual([]);
    });
  });

  test('a list has kept its elements, and clients of AMQP share it', async () => {
    const connection = await openConnection(cluster.nodes.find(({ isRunning }) => isRunning)!.url, 10);
    onTestFinished(() => connection.close());
    const channel = await connection.createConfirmChannel();
    channel.publish('', 'shared', Buffer.from('third'));
    await channel.waitForConfirms();
    expect(await channel.get('shared', { noAck: true })).toMatchObject({ content: Buffer.from('first') });
    expect(await ask('RPOP shared 9')).toEqual(['second', 'third']);
    const waiting = ask('BRPOP shared 0');
    channel.publish('', 'shared', Buffer.from('fourth'));
    expect(await waiting).toEqual(['shared', 'fourth']);
  });
});
