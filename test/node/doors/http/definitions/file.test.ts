// The file of `definitions.file`: at the start of a new cluster, over data, and when it changes.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { RefusedStart } from '../../../../../node/base/exit-codes.ts';
import type { DefinitionsFile } from '../../../../../node/doors/http/definitions/file.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

let folder: string;
let file: string;
let world: HttpWorld;
let started: DefinitionsFile[];
let log: (readonly [level: string, details: object, text: string])[];

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'warren-definitions-'));
  file = join(folder, 'definitions.json');
  [started, log] = [[], []];
  world = await HttpWorld.start(2, 56, {}, 100);
});
afterEach(async () => {
  for (const one of started) one.stop();
  await world.close();
  rmSync(folder, { recursive: true, force: true });
});

const metadata = () => world.cluster.node(1).cluster.metadata;
const users = () => [...metadata().access.users()].map(({ name }) => name);
const write = (definitions: object, path = file) => writeFileSync(path, JSON.stringify(definitions));

/** Imports the file as a node does whose settings have the user `guest`. */
async function start(node = 1, path = file): Promise<void> {
  const { cluster } = world.cluster.node(node);
  const guest = { kind: 'setUser', name: 'guest', tags: ['administrator'], isFirst: true } as const;
  const definitions = world.managements[node - 1]!.definitionsFile({
    path,
    clock: world.cluster.clock,
    log: {
      info: (details: object, text: string) => void log.push(['info', details, text]),
      warn: (details: object, text: string) => void log.push(['warn', details, text]),
    } as never,
    proposeFirstUser: () => cluster.changeMetadata(guest, () => {}),
  });
  started.push(definitions);
  await definitions.start();
}

async function until(isTrue: () => boolean): Promise<void> {
  for (let tries = 0; !isTrue(); tries++) {
    if (tries > 1000) throw new Error(`not yet: ${JSON.stringify(log)}`);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

const queue = (name: string, args: object = {}) => ({ name, vhost: '/', durable: true, arguments: args });
const boss = { name: 'boss', password_hash: Buffer.alloc(36, 1).toString('base64'), tags: 'administrator' };

test('the users of the file are the only ones of a new cluster', async () => {
  write({ users: [boss], queues: [queue('orders')] });
  await start();
  expect(users()).toEqual(['boss']);
  expect(metadata().queue('/', 'orders')).toBeDefined();
});

test.each([
  ['without users', []],
  ['whose users manage nothing', [{ ...boss, tags: '' }]],
  ['whose administrator has no password', [{ ...boss, password_hash: '' }]],
])('a file %s leaves the first user to the settings', async (_, some) => {
  write({ users: some, queues: [queue('orders')] });
  await start();
  expect(users()).toContain('guest');
});

test.each<[string, RegExp]>([
  ['{"queues": [],,}', /^definitions\.file = ".*": the file is not valid JSON: line 1, column 15 has ','/],
  [
    '{"queues": [{"name": "a"}], "users": [{"name": "b"}]}',
    /nothing was changed: users\[0\].tags must be a list.*; queues\[0\]/,
  ],
])('a new cluster does not start with a wrong file: %s', async (text, reason) => {
  writeFileSync(file, text);
  await expect(start()).rejects.toThrow(reason);
  await expect(start()).rejects.toThrow(RefusedStart);
  expect(users()).toEqual([]);
});

test('a cluster with data starts whatever the file says, takes what it can, and names the rest', async () => {
  write({ queues: [queue('orders', { 'x-message-ttl': 60_000 })] });
  await start();
  write({ queues: [queue('orders', { 'x-message-ttl': 90_000 }), queue('more')] });
  await start();
  expect(metadata().queue('/', 'orders')?.arguments).toEqual({ 'x-message-ttl': 60_000 });
  expect(metadata().queue('/', 'more')).toBeDefined();
  const leftOut = [expect.stringMatching(/^queues\[0\]: inequivalent arg 'x-message-ttl'/)];
  expect(log.at(-1)).toEqual(['warn', { path: file, leftOut }, expect.any(String)]);
  for (const text of ['{"queues": [', 'x', '{"queues": [{}, {"name": ""}]}']) {
    writeFileSync(file, text);
    await start();
    expect(log.at(-1)).toEqual([
      'warn',
      { path: file, problem: expect.any(String) },
      expect.stringMatching(/was not imported/),
    ]);
  }
  expect(started.map(({ isRefused }) => isRefused)).toEqual([false, false, true, true, true]);
  rmSync(file);
  await start();
  expect(log.at(-1)?.[1]).toEqual({ path: file, problem: 'cannot be read (ENOENT)' });
});

test('one node takes the file of all, at the start and after a change', async () => {
  write({ queues: [queue('first')] });
  const taken = ['info', { path: file, imported: expect.anything() }, 'definitions were imported'];
  await Promise.all([start(1), start(2)]);
  expect(log).toEqual([taken]);
  log.length = 0;
  write({ queues: [queue('first'), queue('second')] });
  await until(() => metadata().queue('/', 'second') !== undefined);
  // The pause is long enough for the other node to look.
  const now = world.cluster.clock.now();
  await until(() => world.cluster.clock.now() > now + 30_000);
  expect(log).toEqual([taken]);
});

test('the files of a folder count as one', async () => {
  mkdirSync(join(folder, 'all', '..data'), { recursive: true });
  const all = join(folder, 'all');
  write({ queues: [{ ...queue('orders'), vhost: 'shop' }] }, join(all, '1-queues.json'));
  write({ vhosts: [{ name: 'shop' }] }, join(all, '2-vhosts.json'));
  await start(1, all);
  expect(metadata().queue('shop', 'orders')).toBeDefined();
  write({ bindings: [5] }, join(all, '3.json'));
  await start(1, all);
  expect(log.at(-1)?.[1]).toMatchObject({ problem: 'nothing was changed: 3.json: bindings[0]: must be an object' });
});
