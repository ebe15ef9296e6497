// Real clients of Redis's streams and locks on three nodes of two processes, of which one is killed. Each program gets the name of its stream and a URL:
//
//   the round   On `NAME:round` it takes one entry through the commands of groups, and prints what it sees. Frameworks have no round.
//   the count   Without end it adds `job-N` for each number once, and reads the entries in the group `workers` on another connection. It prints
//               `pushed N` and `stored N ID` after the answer, `got N`, and `failed TEXT` for an error. Before each read, a program with a round
//               claims the entries whose reply was lost.
//
// The clients' timeouts are raised, so that only the kill causes errors on a busy machine.

import type { ChildProcess } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import type { LocalCluster } from '../../chaos/local-cluster.ts';
import { killWholeNode } from '../e2e/whole-nodes.ts';
import { connectRedis } from '../support/resp-socket.ts';
import { useBalancer } from './balancer.ts';
import {
  buildGo,
  type Command,
  isMissing,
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
  jarsOf,
  java,
  type Lines,
  node,
  printed,
} from './redis-clients.ts';
import { startSixProcesses } from './six-processes.ts';

const hasNoSpring = isMissing('Spring Data Redis', {
  command: 'javap',
  args: [...jarsOf('spring-redis'), 'org.springframework.data.redis.stream.StreamMessageListenerContainer'],
});

const fullRound = [
  ...['read paid', 'pending 1 first', 'claimed paid', 'group workers 1', 'consumers first second', 'length 1'],
  ...['range paid', 'tail paid', 'acknowledged 1', 'timed out'],
];
/** `framework`: the program has no round, and claims nothing. `reader`: it also has no group. */
function client(name: string, isAbsent: boolean, prepare: () => Command, kind?: 'framework' | 'reader') {
  return { name, isAbsent, prepare, kind };
}
const inPython = () => python('-u', source('python/redis_streams.py'));
const inNode = () => node(source('redis/streams.mjs'));
const clients = [
  client('go-redis', hasNoGo, () => buildGo('redis-streams')),
  client('jedis', hasNoJedis, () => java('jedis', 'Streams.java')),
  client('spring', hasNoSpring, () => java('spring-redis', 'Streams.java'), 'framework'),
  client('taskiq', hasNoPython, inPython, 'framework'),
  client('faststream-group', hasNoPython, inPython, 'framework'),
  client('faststream', hasNoPython, inPython, 'reader'),
  client('redis-py', hasNoPython, inPython),
  client('ioredis', hasNoNode, inNode),
  client('node-redis', hasNoNode, inNode),
  client('redis-cli', hasNoCli, () => ({ command: 'bash', args: [source('redis/streams.sh')] })),
];

const ports = await freePorts(3);
const urls = ports.map((port) => `redis://guest:guest@127.0.0.1:${port}`);
const children = new Set<ChildProcess>();
const start = (command: Command) => startProgram(command, untouchedNodes, children);
const runLocks = (...args: string[]) => start(python(source('python/redis_locks.py'), ...args)).finished();
let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await startSixProcesses({}, (number) => ({ 'redis.port': `${ports[number - 1]}` }));
}, 240_000);

afterAll(async () => {
  for (const child of children) child.kill();
  await cluster?.stop();
});

describe.skipIf(hasNoPython)("redis-py's Lock", () => {
  test('is extended, renewed and released only by its owner, and ends with its time', async () => {
    expect(await runLocks('times', ...urls)).toEqual([
      ...['refused', 'the other cannot release', 'the other cannot extend', 'the other cannot reacquire', 'released'],
      ...['extended', 'reacquired', 'expired', 'the late owner cannot release'],
    ]);
  });

  test('admits one worker at a time, through whichever node', async () => {
    expect(await runLocks('exclusion', ...urls)).toEqual(['counted to 60']);
  });
});

describe('when the node of all clients, which leads the locks, is killed', () => {
  let reachable = urls;
  const balancer = useBalancer(() => reachable);
  const programs = new Map<string, Program>();
  /** The lines of each program before the kill, and until all had recovered from it. */
  let before: Lines;
  let recovered: Lines;

  async function ask(command: string) {
    const redis = await connectRedis(`redis://${balancer()}`);
    return redis.ask(command).finally(redis.close);
  }

  /** The number of each entry, by its id. */
  async function readStream(name: string): Promise<Map<string, string>> {
    const entries = (await ask(`XRANGE ${name} - +`)) as [string, string[]][];
    return new Map(entries.map(([id, fields]) => [id, /job-(\d+)/.exec(`${fields}`)![1]!]));
  }

  /** Whether a number was neither pushed nor read around the kill. */
  function isCalm(name: string, number: string): boolean {
    // The last read before the kill may not be acknowledged, and can have any number of entries.
    const first = Number(printed(before.get(name)!, 'got').at(-1));
    return Number(number) < first || Number(number) > Number(printed(recovered.get(name)!, 'pushed').at(-1));
  }

  beforeAll(async () => {
    // The locks are in the shard of the lists.
    await ask('LPUSH list x');
    const victim = await findLeader(cluster, 'list');
    reachable = [urls[victim]!];
    for (const { name, prepare } of clients.filter(({ isAbsent }) => !isAbsent)) {
      const command = prepare();
      programs.set(name, start({ ...command, args: [...command.args, name, `redis://guest:guest@${balancer()}`] }));
    }
    if (!hasNoPython) await runLocks('take', ...reachable);
    await Promise.all([...programs.values()].map((program) => program.wrote('got ')));
    before = await countOn(programs);
    reachable = urls.filter((_, at) => at !== victim);
    await killWholeNode(cluster.nodes[victim]!);
    recovered = await countOn(programs);
    await countOn(programs);
  }, 240_000);

  test.skipIf(hasNoPython)('a lock stays with its owner', async () => {
    expect(await runLocks('release', ...reachable)).toEqual(['refused', 'released', 'acquired']);
  });

  describe.for(clients)('$name', ({ name, isAbsent, kind }) => {
    test.skipIf(isAbsent)('has got every number once and in order until then', () => {
      const lines = before.get(name)!;
      expect(lines.filter((line) => !/^(pushed|stored|got) /.test(line))).toEqual(kind === undefined ? fullRound : []);
      const got = printed(lines, 'got');
      expect(got).toEqual(got.map((_, at) => `${at}`));
    });

    test.skipIf(isAbsent)('finds each answered XADD under its id, and twice only one that was in flight', async () => {
      const lines = [...programs.get(name)!.lines];
      const stream = await readStream(name);
      const numbers = [...stream.values()];
      expect(numbers).toEqual(expect.arrayContaining(printed(lines, 'pushed')));
      expect(numbers).toEqual(numbers.toSorted((one, other) => Number(one) - Number(other)));
      // A client may send an unanswered XADD again.
      const twice = numbers.filter((number, at) => number === numbers[at - 1]);
      expect(twice.filter((number) => isCalm(name, number))).toEqual([]);
      expect([...stream].map(([id, number]) => `${number} ${id}`)).toEqual(
        expect.arrayContaining(printed(lines, 'stored')),
      );
    });

    test.skipIf(isAbsent)('gets each entry, and acknowledges it', async () => {
      const { lines } = programs.get(name)!;
      const stream = await readStream(name);
      // A framework leaves an entry pending whose reply or XACK was lost.
      const mayStay = (id: string) => kind === 'framework' && !isCalm(name, stream.get(id)!);
      const findFaults = async () => {
        const rows = kind === 'reader' ? [] : ((await ask(`XPENDING ${name} workers - + 1000`)) as [string][]);
        const pending = new Set(rows.map(([id]) => id));
        return [...stream].filter(([id, number]) =>
          pending.has(id) ? !mayStay(id) : !lines.includes(`got ${number}`),
        );
      };
      await expect.poll(findFaults).toEqual([]);
      const late = lines.slice(recovered.get(name)!.length);
      expect(printed(late, 'failed')).toEqual([]);
      expect(printed(late, 'got')).toEqual([...new Set(printed(late, 'got'))]);
    });
  });
});
