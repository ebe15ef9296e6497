// Connections of Redis's clients that end while replies are unread. Only real sockets show it: a write to a closed one resets the connection,
// and the system then drops what it has not delivered.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import { encodeCommand, type Reply, replyReader } from '../support/resp.ts';
import { connectRedis, type RedisSocket } from '../support/resp-socket.ts';

const closeMilliseconds = 6_000;
let cluster: LocalCluster;
let port: number;
let other: RedisSocket;

beforeAll(async () => {
  [port] = (await freePorts(1)) as [number];
  const settings = { 'redis.port': `${port}`, 'amqp.close.milliseconds': `${closeMilliseconds}` };
  cluster = await LocalCluster.start({ nodes: 1, settings });
  other = await connectRedis(`redis://127.0.0.1:${port}`);
});
afterAll(async () => {
  other?.close();
  await cluster?.stop();
});

const jobs = [...'0123456789'];

/** Stores the jobs, and asks for them without reading. */
async function askForJobs(key: string, store: string, bytes: number, ...commands: string[]) {
  for (const job of jobs) await other.ask([...store.split(' '), `job ${job}`.padEnd(bytes)]);
  const socket = connect({ host: '127.0.0.1', port, allowHalfOpen: true }).on('error', () => {});
  socket.write(encodeCommand(`CLIENT SETNAME ${key}`));
  await once(socket, 'data');
  socket.pause().write(Buffer.concat(commands.map(encodeCommand)));
  await vi.waitUntil(() => socket.readableLength > 0, 30_000);
  return socket;
}

const jobsIn = (reply: Reply): string[] => `${reply}`.match(/(?<=job )\d/g) ?? [];

async function readJobs(socket: Socket): Promise<string[]> {
  const replies: Reply[] = [];
  const read = replyReader((reply) => replies.push(reply));
  const ended = new Promise((resolve) => socket.once('end', resolve).once('close', resolve));
  await sleep(100);
  socket.on('data', read).resume();
  await ended;
  socket.destroy();
  return jobsIn(replies);
}

/** `finish` writes first, and then returns the jobs that arrive. */
async function beginWorker(...terms: Parameters<typeof askForJobs>) {
  const socket = await askForJobs(...terms);
  return function finish() {
    socket.write(encodeCommand('PING'));
    return readJobs(socket);
  };
}

async function closeByOperator(key: string): Promise<void> {
  const url = `${cluster.nodes[0]!.http}/api/connections`;
  const headers = { authorization: `Basic ${btoa('guest:guest')}` };
  const find = async () => {
    const all = (await (await fetch(url, { headers })).json()) as { name: string; user_provided_name?: string }[];
    return all.find((one) => one.user_provided_name === key);
  };
  const { name } = await vi.waitUntil(find, 30_000);
  expect((await fetch(`${url}/${encodeURIComponent(name)}`, { method: 'DELETE', headers })).status).toBe(204);
}

describe.concurrent.each([
  ['that the system has taken', 100_000],
  ['that wait in the node', 2_000_000],
])('a busy worker gets each job once from replies %s', (_, bytes) => {
  const work = () => sleep(closeMilliseconds + 2_000);

  it('after an operator has closed its connection', async () => {
    const key = `closed-${bytes}`;
    const finish = await beginWorker(key, `LPUSH ${key}`, bytes, ...jobs.map(() => `RPOP ${key}`));
    await closeByOperator(key);
    await work();
    expect([await finish(), await other.ask(`LLEN ${key}`)]).toEqual([jobs, 0]);
  });

  it('after its QUIT, also of a stream', async () => {
    const key = `quit-${bytes}`;
    await other.ask(`XGROUP CREATE ${key} g $ MKSTREAM`);
    const read = `XREADGROUP GROUP g c NOACK COUNT 1 STREAMS ${key} >`;
    const finish = await beginWorker(key, `XADD ${key} * a`, bytes, ...jobs.map(() => read), 'QUIT');
    await work();
    expect(await finish()).toEqual(jobs);
  });
});

describe.concurrent('a worker that closes the sending half of its socket', () => {
  async function popAndEnd(key: string, ...further: string[]): Promise<Socket> {
    const socket = await askForJobs(key, `LPUSH ${key}`, 2_000_000, ...jobs.map(() => `RPOP ${key}`), ...further);
    await sleep(1_000);
    return socket.end();
  }

  it.for([0, 2_000])('and reads after %i ms gets a job or leaves it, never both', async (milliseconds, { expect }) => {
    const key = `half-${milliseconds}`;
    const socket = await popAndEnd(key, `LPUSH ${key}-log done`, 'BRPOP none 0', `LPUSH ${key}-log late`);
    await sleep(milliseconds);
    const got = await readJobs(socket);
    await expect.poll(() => other.ask(`LRANGE ${key}-log 0 -1`), { timeout: 10_000 }).toEqual(['done']);
    await expect.poll(() => other.ask(`LLEN ${key}`), { timeout: 10_000 }).toBeGreaterThan(0);
    expect([...got, ...jobsIn(await other.ask(`RPOP ${key} 10`))]).toEqual(jobs);
  });

  it.for([
    'BLMOVE KEY KEY-taken RIGHT LEFT 0',
    'LMOVE KEY KEY-taken RIGHT LEFT,LLEN KEY,RPOPLPUSH KEY KEY-taken',
    'LMOVE KEY KEY-taken RIGHT LEFT,KEYS none,RPOPLPUSH KEY KEY-taken',
    'MULTI,LMOVE KEY KEY-taken RIGHT LEFT,PUBLISH news x,EXEC',
    'XREADGROUP GROUP g c NOACK COUNT 1 BLOCK 0 STREAMS KEY >',
    'MULTI,XREADGROUP GROUP g c NOACK COUNT 1 STREAMS KEY >,XLEN KEY,EXEC',
  ])('gets what it has taken by %s, and does not wait for more', async (commands, { expect }) => {
    const key = commands.replace(/\W/g, '');
    const isStream = commands.includes('XREADGROUP');
    if (isStream) await other.ask(`XGROUP CREATE ${key} g $ MKSTREAM`);
    for (const job of jobs) await other.ask([...(isStream ? ['XADD', key, '*', 'a'] : ['LPUSH', key]), `job ${job}`]);
    const got: string[] = [];
    for (let worker = 0; worker < jobs.length + 2; worker++) {
      const socket = connect({ host: '127.0.0.1', port, allowHalfOpen: true });
      socket.write(encodeCommand('LLEN none'));
      await once(socket, 'data');
      socket.pause().end(Buffer.concat(commands.replace(/KEY\b/g, key).split(',').map(encodeCommand)));
      got.push(...(await readJobs(socket)));
    }
    const left = await other.ask(isStream ? `XREADGROUP GROUP g d STREAMS ${key} >` : `RPOP ${key} 10`);
    expect([...got, ...jobsIn(left)]).toEqual(jobs);
  });

  it('and then the other half leaves the jobs that wait in the node at once', async ({ expect }) => {
    const socket = await popAndEnd('both');
    await sleep(200);
    socket.destroy();
    await expect.poll(() => other.ask('LLEN both'), { timeout: 10_000 }).toBeGreaterThan(5);
  });
});

it('a node that stops makes the last pops of a socket final, which has closed by then', async () => {
  const socket = await askForJobs('last', 'LPUSH last', 2_000_000, ...jobs.map(() => 'RPOP last'));
  await sleep(1_000);
  socket.end();
  const stopped = cluster.nodes[0]!.kill('SIGTERM');
  await sleep(500);
  const got = await readJobs(socket);
  await stopped;
  cluster.nodes[0]!.start();
  await cluster.waitHealthy();
  other = await connectRedis(`redis://127.0.0.1:${port}`);
  await expect.poll(() => other.ask('LLEN last'), { timeout: 30_000 }).toBeGreaterThan(0);
  expect([...got, ...jobsIn(await other.ask('RPOP last 10'))]).toEqual(jobs);
});

it('a node that stops waits for a busy worker', async () => {
  const finish = await beginWorker('late', 'LPUSH late', 100_000, 'RPOP late 10');
  const { child } = cluster.nodes[0]!;
  const stopped = cluster.nodes[0]!.kill('SIGTERM');
  await sleep(2_000);
  expect(await finish()).toEqual(jobs);
  await stopped;
  expect(child!.exitCode).toBe(0);
});
