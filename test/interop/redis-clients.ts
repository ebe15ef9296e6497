// What the tests with real clients of Redis share: how their programs start, and how their lines are read.

import { delimiter, join } from 'node:path';
import process from 'node:process';
import { expect, vi } from 'vitest';
import type { LocalCluster } from '../../chaos/local-cluster.ts';
import { type Command, cacheFolder, go, isMissing, type Program, python, source } from './programs.ts';

export const jarsOf = (folder: string): string[] => ['-cp', join(cacheFolder, folder, '*')];
/** Runs a source file with the jars of its folder. */
export const java = (folder: string, file: string): Command => ({
  command: 'java',
  args: [...jarsOf(folder), source(`${folder}/${file}`)],
});
const NODE_PATH = ['redis', 'nestjs'].map((folder) => join(cacheFolder, folder, 'node_modules')).join(delimiter);
export const node = (...args: string[]): Command => ({ command: process.execPath, args, environment: { NODE_PATH } });

export const hasNoPython = isMissing('redis-py', python('-c', 'import redis'));
export const hasNoNode = isMissing(
  'ioredis, socket.io, NestJS',
  node('-e', 'for (const name of ["ioredis", "socket.io", "@nestjs/core"]) require.resolve(name)'),
);
export const hasNoGo = isMissing('go-redis', go('mod', 'download'));
export const hasNoCli = isMissing('redis-cli', { command: 'redis-cli', args: ['--version'] });
export const hasNoJedis = isMissing('Jedis', {
  command: 'javap',
  args: [...jarsOf('jedis'), 'redis.clients.jedis.Jedis'],
});

/** What follows the label in the lines that begin with it. */
export const printed = (lines: readonly string[], label: string): string[] =>
  lines.filter((line) => line.startsWith(`${label} `)).map((line) => line.slice(label.length + 1));

/** By the name of the program. */
export type Lines = Map<string, readonly string[]>;
export const linesSoFar = (programs: Map<string, Program>): Lines =>
  new Map([...programs].map(([name, { lines }]) => [name, [...lines]]));

/** Waits until each program has pushed five further numbers, and got them. */
export async function countOn(programs: Map<string, Program>): Promise<Lines> {
  for (const [name, { length }] of linesSoFar(programs)) {
    const { lines } = programs.get(name)!;
    const arrived = () => printed(lines.slice(length), 'pushed').filter((number) => lines.includes(`got ${number}`));
    const check = () => expect(arrived().length, `${name}: ${lines.slice(-20)}`).toBeGreaterThanOrEqual(5);
    await vi.waitFor(check, { timeout: 60_000 });
  }
  return linesSoFar(programs);
}

/** Returns the index of the node that leads a list or a stream. */
export async function findLeader(cluster: LocalCluster, key: string): Promise<number> {
  const headers = { authorization: `Basic ${btoa('guest:guest')}` };
  const response = await fetch(`${cluster.nodes[0]!.http}/api/queues/%2F/${key}`, { headers });
  const { leader } = (await response.json()) as { leader: string };
  const index = cluster.nodes.findIndex(({ name }) => leader.includes(name));
  expect(index, leader).not.toBe(-1);
  return index;
}
