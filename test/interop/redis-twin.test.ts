// Random commands get the same bytes from Warren as from redis-server. The manual lists where they differ.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { fc } from '../support/fast-check.ts';
import { RedisWorld } from '../support/redis-world.ts';
import { encodeCommand, replyReader } from '../support/resp.ts';
import { cacheFolder, isMissing, python } from './programs.ts';
import { connectionsCount, createSteps, runStep, type Server } from './redis-twin-channels.ts';
import { createEpisodes, runEpisode } from './redis-twin-streams.ts';
import { mostly, of, some } from './redis-twin-words.ts';

const program = join(cacheFolder, 'redis-server');
const hasNoRedis = isMissing('redis-server', { command: program, args: ['--version'] });
const twinTest = test.skipIf(hasNoRedis);
const folder = mkdtempSync(join(tmpdir(), 'warren-twin-'));
const path = join(folder, 'socket');
let server: ChildProcess;

beforeAll(async () => {
  // With one entry in each node of a stream, `MAXLEN ~` trims exactly.
  const options = ['--save', '', '--hz', '500', '--stream-node-max-entries', '1'];
  server = spawn(program, ['--port', '0', '--unixsocket', path, '--dir', folder, ...options]);
  await new Promise((resolve, reject) => {
    server.on('error', reject).stdout!.on('data', (text) => /ready to accept/i.test(text) && resolve(null));
  });
});
afterAll(() => {
  server.kill('SIGKILL');
  rmSync(folder, { recursive: true });
});

/** The replies to these bytes, from an empty database. */
async function askRedis(bytes: Buffer): Promise<string[]> {
  const replies: string[] = [];
  const socket = connect(path).on(
    'data',
    replyReader((_, raw) => replies.push(raw)),
  );
  socket.write(Buffer.concat([encodeCommand('FLUSHALL'), bytes, encodeCommand('QUIT')]));
  await once(socket, 'close');
  return replies.slice(1);
}

async function askWarren(world: RedisWorld, bytes: Buffer, node = 1): Promise<string[]> {
  const client = world.connect(node).write(bytes, encodeCommand('QUIT'));
  await world.until(() => client.isClosed, 600_000);
  return client.raw;
}

const key = of('a a b b c ü');
const value = of('x x y z  xx \r\n');
const index = of('0 0 1 2 3 7 -1 -1 -2 -3 -9 9223372036854775807 -9223372036854775807');
const number = fc.oneof({ arbitrary: index, weight: 12 }, of('x 1.5  +1 01 -0 9223372036854775808'));
const end = mostly('LEFT right', 'up');
const timeout = mostly('0.002 2e-3', '-1 x ');
const conditions = some(mostly('NX xx XX GT LT', 'x'), 0, 2);
const keys = some(key, 1, 3);
const counted = fc
  .tuple(keys, end, some(fc.tuple(mostly('COUNT', 'x'), number), 0, 1))
  .map((words) => [`${words[0].length}`, words]);
const shapes: [weight: number, names: string, ...fc.Arbitrary<unknown>[]][] = [
  [16, 'LPUSH RPUSH lpush LPUSHX RPUSHX', key, some(value, 1, 6)],
  [4, 'LPOP RPOP', key, some(number, 0, 1)],
  [2, 'BLPOP BRPOP', keys, timeout],
  [1, 'LMPOP', counted],
  [1, 'BLMPOP', timeout, counted],
  [3, 'LMOVE', key, key, end, end],
  [1, 'BLMOVE', key, key, end, end, timeout],
  [1, 'RPOPLPUSH', key, key],
  [1, 'BRPOPLPUSH', key, key, timeout],
  [2, 'LLEN TYPE', key],
  [6, 'LRANGE LRANGE LTRIM', key, number, number],
  [2, 'LINDEX', key, index],
  [1, 'EXPIREAT', key, mostly('9000000000 9000000001', '0 -5 x'), conditions],
  [2, 'PEXPIREAT', key, mostly('9000000000000 9000000000499 9000000000500', '0 -5 x'), conditions],
  [1, 'EXPIRE PEXPIRE', key, of('0 -5 x 9223372036854775807'), conditions],
  [4, 'EXPIRETIME PEXPIRETIME PEXPIRETIME PERSIST', key],
  [3, 'LREM', key, number, value],
  [4, 'LPOS', key, value, some(fc.tuple(mostly('RANK count MAXLEN', 'x'), number), 0, 3)],
  [3, 'DEL UNLINK EXISTS EXISTS WATCH WATCH', keys],
  [8, 'MULTI MULTI MULTI EXEC EXEC EXEC EXEC DISCARD UNWATCH PING'],
  [1, 'EXEC ECHO PING LPOP LLEN LPUSH LMPOP', some(key, 0, 3)],
];
const command = fc
  .oneof(...shapes.map(([weight, names, ...words]) => ({ weight, arbitrary: fc.tuple(of(names), ...words) })))
  .map((words) => words.flat(5) as string[]);

twinTest.each([2, 3])(
  'random commands get the replies of redis-server in RESP%i',
  { timeout: 300_000 },
  async (version) => {
    const commands = [
      ['HELLO', `${version}`],
      ...(await fc.sample<string[]>(command, { seed: version, numRuns: 5_000, plugins: [fc.unbiased()] })),
    ];
    const bytes = Buffer.concat(commands.map(encodeCommand));
    const [theirs, ours] = [await askRedis(bytes), await askWarren(await RedisWorld.start(), bytes, version)];
    expect(theirs).toHaveLength(commands.length + 1);
    for (let at = 1; at < theirs.length; at++)
      expect(ours[at], JSON.stringify(commands.slice(Math.max(0, at - 8), at + 1))).toBe(theirs[at]);
  },
);

twinTest('inline commands, broken frames and patterns get the replies of redis-server', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  const patterns = String.raw`* h?llo h*o h*x [g-i]* [i-g]* [^h]* h[ae]llo \hello hell[o *l*l* hello\ hello* ?hello []* h[\e]llo`;
  const texts = [
    '\r\n\nping\n  ECHO\t a \r\n*0\r\n*-1\r\n',
    ...String.raw`"a b\x41\n\"\q"|'it\'s\n'|a"b c"|""|"open|"a"b|'a`.split('|').map((word) => `ECHO ${word}\r\n`),
    ...['*x\r\n', '*1\r\n:1\r\n', '*1\r\n$-1\r\n', '*1\r\n$x\r\n', '*99999999999\r\n'].map((text) => `PING\r\n${text}`),
    'HELLO 4\nHELLO x\nHELLO 3 x\nSELECT x\nSELECT -1\nSELECT 0\nCLIENT GETNAME\nCLIENT SETNAME "a b"\nCLIENT SETNAME a\nCLIENT GETNAME\nRESET\nCLIENT GETNAME\n',
    'RPUSH a 1\nXGROUP CREATE s g 0 MKSTREAM\nSET k t NX\nFLUSHDB x\nFLUSHDB SYNC x\nFLUSHDB ""\nEXISTS a s k\nFLUSHDB async\nEXISTS a s k\nFLUSHDB\n',
    `DBSIZE\nLPUSH hello 1\nDBSIZE\nSCAN 0\nSCAN x\nSCAN 0 COUNT 0\nSCAN 0 TYPE set\n${patterns.replace(/(\S+) ?/g, 'KEYS $1\n')}`,
  ];
  for (const text of texts)
    expect(await askWarren(world, Buffer.from(text)), text).toEqual(await askRedis(Buffer.from(text)));
});

function connectToRedis(): Server {
  const texts = Array<string>(connectionsCount).fill('');
  const sockets = texts.map((_, at) => connect(path).on('data', (bytes) => (texts[at] += bytes.toString('latin1'))));
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
  });
  return {
    write: (at, bytes) => sockets[at]!.write(bytes),
    async read(at, ending) {
      while (!texts[at]!.endsWith(ending)) await once(sockets[at]!, 'data');
      return texts.splice(at, 1, '')[0]!;
    },
  };
}

function connectToWarren(world: RedisWorld): Server {
  const clients = Array.from({ length: connectionsCount }, (_, at) => world.connect(1 + (at % 3)));
  return {
    write: (at, bytes) => clients[at]!.write(bytes),
    async read(at, ending) {
      const { raw } = clients[at]!;
      await world.until(() => raw.some((reply) => reply.endsWith(ending)));
      return raw.splice(0).join('');
    },
  };
}

twinTest('random commands of channels on three nodes get the replies and messages of redis-server', async () => {
  // The lists of the other tests are deleted.
  await askRedis(Buffer.alloc(0));
  const [redis, warren] = [connectToRedis(), connectToWarren(await RedisWorld.start())];
  const steps = await createSteps(800);
  const seen = new Set<string>();
  for (const [at, step] of steps.entries()) {
    const theirs = await runStep(redis, step);
    expect(await runStep(warren, step), JSON.stringify(steps.slice(Math.max(0, at - 8), at + 1))).toEqual(theirs);
    for (const text of theirs.flatMap(({ messages }) => messages)) seen.add(text[0]! + text.split('\r\n')[2]);
  }
  expect([...seen].sort()).toEqual(['*message', '*pmessage', '*smessage', '>message', '>pmessage', '>smessage']);
});

const printScripts = python(
  '-c',
  'import json; from redis.lock import Lock as L; print(json.dumps([L.LUA_RELEASE_SCRIPT, L.LUA_EXTEND_SCRIPT, L.LUA_REACQUIRE_SCRIPT]))',
);

test.skipIf(hasNoRedis || isMissing('redis-py', printScripts)).each([2, 3])(
  'random commands on streams and locks through three nodes get the replies of redis-server in RESP%i',
  { timeout: 300_000 },
  async (version) => {
    await askRedis(Buffer.alloc(0));
    const scripts: string[] = JSON.parse(`${execFileSync(printScripts.command, printScripts.args)}`);
    const [redis, warren] = [connectToRedis(), connectToWarren(await RedisWorld.start())];
    for (const server of [redis, warren])
      for (let connection = 0; connection < connectionsCount; connection++)
        await runStep(server, { connection, commands: [['HELLO', `${version}`]] });
    const errors = new Set<string | undefined>();
    for (const steps of await createEpisodes(version, 15, scripts)) {
      const outcomes = await runEpisode(warren, redis, steps);
      for (const [at, { ours, theirs }] of outcomes.entries()) {
        const history = () => outcomes.slice(0, at + 1).map(({ command, ours }) => JSON.stringify([...command, ours]));
        if (ours !== theirs) expect(ours, history().join('\n')).toBe(theirs);
        errors.add(/^-(\w+)/.exec(theirs)?.[1]);
      }
    }
    expect([...errors]).toEqual(expect.arrayContaining(['BUSYGROUP', 'EXECABORT', 'NOGROUP', 'NOSCRIPT', 'WRONGTYPE']));
  },
);

twinTest.each([
  ['XREAD BLOCK 0 STREAMS s $', 'XADD s * f new'],
  ['XREAD BLOCK 0 STREAMS s t $ $', 'XADD t * f first'],
  ['XREAD BLOCK 0 STREAMS s $', 'MULTI, XADD s * f 1, XADD s * f 2, EXEC'],
  ['XREAD BLOCK 0 COUNT 1 STREAMS s $', 'MULTI, XADD s * f 1, XADD s * f 2, EXEC'],
  ['XREAD BLOCK 0 STREAMS s $', 'DEL s, XADD s * f again'],
  ['XREADGROUP GROUP g a BLOCK 0 STREAMS s >', 'XADD s * f new'],
  ['XREADGROUP GROUP g a BLOCK 0 NOACK STREAMS s >', 'XADD s * f new'],
  ['XREADGROUP GROUP g a BLOCK 0 COUNT 2 STREAMS s >', 'MULTI, XADD s * f 1, XADD s * f 2, XADD s * f 3, EXEC'],
])('%s is woken through another node by %s as in redis-server', async (waiting, waking) => {
  await askRedis(Buffer.alloc(0));
  const [redis, warren] = [connectToRedis(), connectToWarren(await RedisWorld.start())];
  const run = async (...texts: string[]) => {
    const steps = texts.map((text) => ({ connection: 0, commands: text.split(', ').map((one) => one.split(' ')) }));
    for (const { command, ours, theirs } of await runEpisode(warren, redis, steps))
      expect(ours, `${command}`).toBe(theirs);
  };
  await run('XADD s * f old, XGROUP CREATE s g $');
  for (const server of [redis, warren]) server.write(1, Buffer.from(`${waiting}\nPING woken\n`));
  // These round trips give the reader the time to begin its wait.
  await run(...Array<string>(20).fill('XLEN s'), waking);
  expect(await warren.read(1, 'woken\r\n')).toBe(await redis.read(1, 'woken\r\n'));
  if (!waking.includes('DEL')) await run('XPENDING s g - + 9, XINFO GROUPS s');
});
