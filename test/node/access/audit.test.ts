// The audit log: what is kept, for how long, and how entries are found.

import { mkdtempSync, readdirSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { type FileHandle, open as openFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Audit, type AuditOptions } from '../../../node/access/audit.ts';

const MiB = 1024 * 1024;
let folder: string;
let now: number;
let open: Audit[];
beforeEach(() => {
  folder = join(mkdtempSync(join(tmpdir(), 'warren-audit-')), 'audit');
  now = Date.now();
  open = [];
});
afterEach(async () => {
  for (const audit of open) await audit.close();
  rmSync(join(folder, '..'), { recursive: true });
});

function create(options: Partial<AuditOptions> = {}): Audit {
  const all = { folder, bytesMax: 8 * MiB, days: 30, ...options };
  const audit = new Audit(all, 'n1', () => now++, { error: () => {} });
  open.push(audit);
  return audit;
}
const entry = (user: string, event = 'login', object = 'orders') => ({
  event,
  user,
  remoteAddress: '10.0.0.1:4000',
  vhost: 'shop',
  object,
  result: 'ok',
});
const usersOf = (entries: readonly { readonly user: string }[]) => entries.map(({ user }) => user);

it('entries are found by their fields and time, the latest first, also after a restart', async () => {
  const first = create();
  first.note(entry('ann'));
  first.note(entry('bob', 'deleteQueue'));
  const middle = now;
  first.note(entry('ann', 'deleteQueue', 'jobs'));
  await first.close();
  const audit = create();
  audit.note(entry('carol'));
  expect(usersOf(await audit.read({ limit: 10 }))).toEqual(['carol', 'ann', 'bob', 'ann']);
  expect(usersOf(await audit.read({ limit: 2 }))).toEqual(['carol', 'ann']);
  expect(await audit.read({ user: 'ann', event: 'deleteQueue', limit: 10 })).toEqual([
    { at: middle, node: 'n1', ...entry('ann', 'deleteQueue', 'jobs') },
  ]);
  expect(usersOf(await audit.read({ until: middle - 1, limit: 10 }))).toEqual(['bob', 'ann']);
  expect(usersOf(await audit.read({ since: middle, limit: 10 }))).toEqual(['carol', 'ann']);
  expect(await audit.read({ object: 'other', limit: 10 })).toEqual([]);
});

it('the oldest entries go when the space is used up, and when they are too old', async () => {
  const audit = create();
  const long = 'x'.repeat(MiB / 2);
  for (let number = 0; number < 30; number++) {
    audit.note(entry(`${number}`, 'login', long));
    await audit.read({ limit: 1 });
  }
  const bytes = readdirSync(folder).reduce((sum, name) => sum + statSync(join(folder, name)).size, 0);
  expect(bytes).toBeLessThanOrEqual(8 * MiB);
  const kept = usersOf(await audit.read({ limit: 100 }));
  expect(kept.length).toBeGreaterThan(8);
  expect(kept).toEqual(kept.map((_, at) => `${29 - at}`));
  const monthAgo = now / 1000 - 31 * 86_400;
  for (const name of readdirSync(folder)) utimesSync(join(folder, name), monthAgo, monthAgo);
  now += 86_400_000;
  audit.note(entry('last'));
  expect(usersOf(await audit.read({ limit: 100 }))).toEqual(['last']);
});

it('a damaged line costs no other entry', async () => {
  const audit = create();
  audit.note(entry('ann'));
  await audit.close();
  const [name = ''] = readdirSync(folder);
  writeFileSync(join(folder, name), '{"at":1,"node":"n1","ev', { flag: 'a' });
  expect(usersOf(await create().read({ limit: 10 }))).toEqual(['ann']);
});

it('a slow disk loses no entry, and delays clients until it has caught up', async () => {
  const audit = create({ bytesMax: 64 * MiB });
  const answered: string[] = [];
  audit.whenCaughtUp(() => answered.push('early'));
  // No write can finish within this loop.
  for (let number = 0; number < 4_000; number++) audit.note(entry(`${number}`, 'login', 'x'.repeat(3_000)));
  for (const name of ['first', 'second']) audit.whenCaughtUp(() => answered.push(name));
  expect(answered).toEqual(['early']);
  expect(await audit.read({ event: 'login', limit: 5_000 })).toHaveLength(4_000);
  expect(answered).toEqual(['early', 'first', 'second']);
});

it('a failing disk delays no client, and only the entries beyond the buffer are dropped and counted', async () => {
  const audit = create({ bytesMax: 64 * MiB });
  rmSync(folder, { recursive: true });
  writeFileSync(folder, 'a file in its place');
  for (let number = 0; number < 3_000; number++) audit.note(entry(`${number}`, 'login', 'x'.repeat(3_000)));
  await new Promise<void>(audit.whenCaughtUp);
  for (const user of ['ann', 'bob']) audit.note(entry(user));
  rmSync(folder);
  create();
  await expect.poll(() => readdirSync(folder), { timeout: 10_000 }).toHaveLength(1);
  const [lost, ...kept] = await audit.read({ limit: 5_000 });
  expect([lost?.event, lost?.result, kept.length]).toEqual(['entriesLost', '2 entries were dropped', 3_000]);
});

it('a disk that fills up within a line loses and duplicates no entry', async () => {
  const audit = create();
  audit.note(entry('ann'));
  await audit.read({ limit: 1 });
  const handle = await openFile(folder);
  const append = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'appendFile');
  await handle.close();
  try {
    for (const users of [['bea', 'bob'], ['carol']]) {
      append.mockImplementationOnce(async function (this: FileHandle, bytes) {
        await this.write((bytes as Buffer).subarray(0, 200));
        throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
      });
      for (const user of users) audit.note(entry(user));
      await audit.read({ limit: 1 });
    }
  } finally {
    append.mockRestore();
  }
  audit.note(entry('dave'));
  expect(usersOf(await audit.read({ limit: 10 }))).toEqual(['dave', 'carol', 'bob', 'bea', 'ann']);
});

it('entries are found while others come all the time', async () => {
  const audit = create();
  let isOver = false;
  const work = () => {
    audit.note(entry('busy'));
    if (!isOver) setImmediate(work);
  };
  work();
  try {
    audit.note(entry('ann'));
    expect(usersOf(await audit.read({ user: 'ann', limit: 10 }))).toEqual(['ann']);
  } finally {
    isOver = true;
  }
});

it('long entries are cut, also those of earlier releases, so that the longest answer fits between nodes', async () => {
  const audit = create();
  const long = '\u0001'.repeat(30_000);
  writeFileSync(
    join(folder, `${now - 1}.jsonl`),
    `${JSON.stringify({ ...entry('old'), at: now, details: { long } })}\n`,
  );
  audit.note({ ...entry('ann'), details: { 'retention.ms': 'z'.repeat(30_000) } });
  audit.note({ ...entry(long, 'login', long), vhost: long, result: long, details: { many: new Array(9_000).fill(1) } });
  const lines = await audit.read({ limit: 9 });
  expect(lines).toHaveLength(3);
  expect(lines[1]!.details).toEqual({ 'retention.ms': `${'z'.repeat(150)}…` });
  for (const line of lines) expect(1_000 * (Buffer.byteLength(JSON.stringify(line)) + 1)).toBeLessThan(4 * MiB);
});

it('a frequent entry is kept once a minute, from whatever port it comes', async () => {
  const audit = create();
  const refuse = (user: string, port: number) =>
    audit.note({ ...entry(user, 'refused'), remoteAddress: `10.0.0.1:${port}`, isFrequent: true });
  for (const port of [1, 2, 3]) for (const user of ['ann', 'bob']) refuse(user, port);
  now += 60_000;
  refuse('ann', 4);
  expect(usersOf(await audit.read({ limit: 9 }))).toEqual(['ann', 'bob', 'ann']);
});

it('one user cannot fill the log with refusals', async () => {
  const audit = create();
  const refuse = (user: string, name: string) => audit.note({ ...entry(user, 'refused', name), isFrequent: true });
  for (let number = 0; number < 5_000; number++) refuse('ann', `topic ${number}`);
  refuse('bob', 'orders');
  const lines = await audit.read({ limit: 1_000 });
  expect(usersOf(lines)).toEqual(['bob', ...new Array(101).fill('ann')]);
  expect(lines[1]!.result).toBe('further denied requests from this user are not logged for up to a minute');
});
