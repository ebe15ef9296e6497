// Logins: which password is accepted, and how long the check takes.

import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { AccessView, UserRecord } from '../../../cluster/index.ts';
import { createClock } from '../../../cluster/os/clock.ts';
import { Accounts, checkLimits } from '../../../node/access/accounts.ts';
import {
  algorithmOf,
  exportHash,
  hashPassword,
  hashProblem,
  importHash,
  isPassword,
} from '../../../node/access/passwords.ts';
import type { Outcome, Principal } from '../../../node/broker/api.ts';

const settings = { defaultUser: 'guest', defaultPassword: 'secret', loopbackUsers: ['guest'] };

function world(limits = checkLimits) {
  const clock = createClock();
  const users = new Map<string, UserRecord>();
  const access = { hadUsers: false, user: (name: string) => users.get(name) };
  const accounts = new Accounts(
    {
      ...settings,
      clock,
      access: () => access as unknown as AccessView,
      canHaveUsers: () => false,
    },
    limits,
  );
  const login = (user: string, password: string, address = '10.0.0.1:4000') =>
    new Promise<string>((resolve) => {
      accounts.login(user, password, address, (outcome: Outcome<Principal>) =>
        resolve(outcome.ok ? `welcome ${outcome.value.uid}` : outcome.error.detail),
      );
    });
  const add = async (name: string, password: string, uid = 1) => {
    access.hadUsers = true;
    const record = { uid, name, password: await hashPassword(password), tags: [], limits: {}, accessKeys: [] };
    users.set(name, record);
    return record;
  };
  return { users, login, add };
}

describe('a password', () => {
  it('matches the hash that was made of it, and no other does', async () => {
    const stored = await hashPassword('pässword');
    expect(await isPassword('pässword', stored)).toBe(true);
    for (const wrong of ['passwort', '', 'pässword ']) expect(await isPassword(wrong, stored)).toBe(false);
    expect(JSON.stringify(stored)).not.toContain('pässword');
    expect((await hashPassword('pässword')).hash).not.toBe(stored.hash);
  });

  it('is the same after an export and an import', async () => {
    const stored = await hashPassword('secret');
    const exported = exportHash(stored);
    expect(exported).toMatch(/^[A-Za-z0-9+/=]+$/);
    expect(importHash(exported, 'scrypt')).toBe(stored.hash);
    expect(hashProblem(stored.hash, 'scrypt')).toBeNull();
    expect(hashProblem(stored.hash.replace('16384', '1048576'), 'scrypt')).toContain('is not a scrypt hash');
    expect(hashProblem(importHash('x', 'scrypt'), 'scrypt')).toContain('is not a scrypt hash');
  });

  it('tells its algorithm where definitions name none', async () => {
    const stored = await hashPassword('secret');
    for (const hash of [exportHash(stored), stored.hash]) expect(algorithmOf(hash)).toBe('scrypt');
    for (const digest of ['md5', 'sha256', 'sha512']) {
      const hash = Buffer.concat([Buffer.from('$$$$'), createHash(digest).digest()]).toString('base64');
      expect(algorithmOf(hash)).toBe(`rabbit_password_hashing_${digest}`);
    }
  });

  it('matches hashes of RabbitMQ', async () => {
    // A hash that RabbitMQ 3.10.8 made for "x".
    const hash = 'lUxZUDa6VPGPcqYO8/6aoqnDwJ5VDf1cBnuPvMzii/D00H0K';
    const stored = { algorithm: 'rabbit_password_hashing_sha256', hash, scram: null };
    expect([await isPassword('x', stored), await isPassword('y', stored)]).toEqual([true, false]);
    const salted = Buffer.concat([Buffer.from('salt'), createHash('sha512').update('saltx').digest()]).toString(
      'base64',
    );
    expect(await isPassword('x', { algorithm: 'rabbit_password_hashing_sha512', hash: salted, scram: null })).toBe(
      true,
    );
    expect(hashProblem(hash, 'rabbit_password_hashing_sha256')).toBeNull();
    expect(hashProblem(hash, 'rabbit_password_hashing_sha512')).toContain(
      'is not a valid rabbit_password_hashing_sha512 hash',
    );
    expect(hashProblem(hash, 'bcrypt')).toContain("unknown hashing algorithm 'bcrypt'");
  });
});

describe('a login', () => {
  it('uses the settings until the cluster has its first user, and its users from then on', async () => {
    const { login, add } = world();
    expect(await login('guest', 'secret', '127.0.0.1:1')).toBe('welcome null');
    expect(await login('guest', 'secret')).toContain('can only connect from localhost');
    expect(await login('guest', 'wrong', '127.0.0.1:1')).toBe('wrong password');
    await add('ann', 'a');
    expect(await login('ann', 'a')).toBe('welcome 1');
    expect(await login('guest', 'secret', '127.0.0.1:1')).toBe('there is no such user');
    expect(await login('ann', '')).toBe('wrong password');
  });

  it('with a remembered password takes no time, until the user changes', async () => {
    const { login, add, users } = world();
    await add('ann', 'a');
    await login('ann', 'a');
    const begun = performance.now();
    for (let i = 0; i < 1_000; i++) await login('ann', 'a');
    // Each hash alone takes some 40 ms.
    expect(performance.now() - begun).toBeLessThan(2_000);
    await add('ann', 'b', 1);
    expect([await login('ann', 'a'), await login('ann', 'b')]).toEqual(['wrong password', 'welcome 1']);
    users.clear();
    expect(await login('ann', 'b')).toBe('there is no such user');
  });

  it('of thousands at once with the same password needs one comparison', async () => {
    const { login, add } = world();
    await add('ann', 'a');
    const begun = performance.now();
    const outcomes = await Promise.all(Array.from({ length: 5_000 }, () => login('ann', 'a')));
    expect(new Set(outcomes)).toEqual(new Set(['welcome 1']));
    expect(performance.now() - begun).toBeLessThan(5_000);
  });

  it('with the right password gets in, however many failed from its address before', async () => {
    const { login, add } = world({ ...checkLimits, restMillisecondsMax: 100 });
    for (let i = 0; i < 8; i++) await add(`user-${i}`, `right-${i}`, i);
    const failures = Array.from({ length: 12 }, (_, i) => login('user-0', `wrong-${i}`)).slice(0, 3);
    const logins = await Promise.all(Array.from({ length: 30 }, (_, i) => login(`user-${i % 8}`, `right-${i % 8}`)));
    expect(logins).toEqual(Array.from({ length: 30 }, (_, i) => `welcome ${i % 8}`));
    expect(new Set(await Promise.all(failures))).toEqual(new Set(['wrong password']));
  });

  it('is judged by the password that the user has at the end of the check', async () => {
    const { users, login, add } = world();
    const changed = { ...(await add('ann', 'a')), password: await hashPassword('b') };
    const [before, after] = [login('ann', 'a'), login('ann', 'b')];
    users.set('ann', changed);
    expect([await before, await after]).toEqual(['wrong password', 'welcome 1']);
  });

  it('is refused after the same time whether the user exists or not, and whatever its hash', async () => {
    const { login, add, users } = world();
    const stored = await add('ann', 'a');
    users.set('bob', { ...stored, name: 'bob', password: null });
    const hash = 'lUxZUDa6VPGPcqYO8/6aoqnDwJ5VDf1cBnuPvMzii/D00H0K';
    const quick = { algorithm: 'rabbit_password_hashing_sha256', hash, scram: null };
    users.set('cid', { ...stored, name: 'cid', password: quick });
    expect(await login('cid', 'x')).toBe('welcome 1');
    const times: Record<string, number> = {};
    for (const user of ['ann', 'bob', 'cid', 'nobody']) {
      let least = Infinity;
      for (let i = 0; i < 4; i++) {
        const begun = performance.now();
        expect(await login(user, `wrong ${i}`)).not.toMatch('welcome');
        const took = performance.now() - begun;
        least = Math.min(least, took);
        // After a wrong password the checks rest for as long as it took, which is no part of the next one.
        await new Promise((resolve) => setTimeout(resolve, took));
      }
      times[user] = least;
    }
    // A hash takes 30 ms at least on any machine of today; without the wait the other three took less than one.
    for (const time of Object.values(times)) expect(time).toBeGreaterThan(times.ann! / 3);
  });

  it('of unknown users takes no processor time, and does not hold up others', async () => {
    const { login, add } = world();
    await add('ann', 'a');
    await login('ann', 'wrong');
    const strangers = Promise.all(Array.from({ length: 2_000 }, (_, i) => login(`stranger-${i}`, 'x')));
    expect(await login('ann', 'a')).toBe('welcome 1');
    const before = process.cpuUsage();
    expect(new Set(await strangers)).toEqual(new Set(['there is no such user']));
    // 2,000 hashes would take over a minute.
    const { user, system } = process.cpuUsage(before);
    expect((user + system) / 1e6).toBeLessThan(10);
  });
});
