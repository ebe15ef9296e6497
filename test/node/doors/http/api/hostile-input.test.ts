// Hostile input about users, virtual hosts and policies: all of it is accepted or refused with a reason, quickly, and no secret is shown again. Each
// case follows from its seed.

import { describe, expect, it } from 'vitest';
import { createPattern, type MetadataView, type UserRecord } from '../../../../../cluster/index.ts';
import { Changes } from '../../../../../node/access/changes.ts';
import { hashPassword } from '../../../../../node/access/passwords.ts';
import { BrokerError } from '../../../../../node/base/errors.ts';
import { describeUser } from '../../../../../node/doors/http/api/access-routes.ts';
import { TenantPlan } from '../../../../../node/doors/http/definitions/import-tenants.ts';
import { createMemoryRandom } from '../../../../support/memory-random.ts';
import { testSeeds } from '../../../../support/seed.ts';

type Random = ReturnType<typeof createMemoryRandom>;

const texts = [
  '',
  '/',
  'a',
  '__proto__',
  'constructor',
  '\u0000',
  '\u009b',
  'ü'.repeat(200),
  '%2F',
  '"',
  '.*',
  '^(?!x).*',
  '(a+)+$',
  '{username}',
];
const names = [
  'name',
  'vhost',
  'user',
  'pattern',
  'definition',
  'value',
  'component',
  'tags',
  'limits',
  'password_hash',
  'configure',
  'write',
  'read',
];
const settings = ['max-length', 'message-ttl', 'dead-letter-exchange', 'ha-mode', 'none'];

/** Returns any JSON, often with known names. */
function anything(random: Random, depth = 0): unknown {
  const pick = <T>(from: readonly T[]): T => from[random.integer(from.length)]!;
  switch (random.integer(depth > 3 ? 5 : 8)) {
    case 0:
      return pick(texts);
    case 1:
      return pick([0, -1, 1.5, 2 ** 60, Number.MAX_SAFE_INTEGER]);
    case 2:
      return pick([true, false, null]);
    case 3:
      return pick(names);
    case 4:
      return pick(texts) + pick(texts);
    case 5:
      return Array.from({ length: random.integer(4) }, () => anything(random, depth + 1));
    default: {
      const object: Record<string, unknown> = {};
      for (let i = random.integer(8); i > 0; i--)
        Object.defineProperty(object, pick([...names, ...settings, ...texts]), {
          value: anything(random, depth + 1),
          enumerable: true,
          configurable: true,
        });
      return object;
    }
  }
}

const metadata = {
  vhostExists: (name: string) => name === '/',
  access: { user: (name: string) => (name === 'a' ? {} : undefined) },
} as unknown as MetadataView;

const options = { passwords: { lengthMin: 0, pattern: '' }, patternSizeMax: 10_000 };

describe('definitions', () => {
  it.each(Object.keys(TenantPlan.readers))('of %s are accepted or refused, whatever they contain', async (kind) => {
    for (const seed of testSeeds(1_500)) {
      const item = anything(createMemoryRandom(seed), 0);
      if (typeof item !== 'object' || item === null || Array.isArray(item)) continue;
      // Passwords are left out, because each takes tens of milliseconds, by design.
      const { password: _, ...rest } = item as { readonly password?: unknown };
      const plan = new TenantPlan(metadata, options, seed % 2 === 0 ? '/' : null, () => {});
      try {
        await plan.read(kind, rest, 'item');
      } catch (error) {
        if (!(error instanceof BrokerError)) throw new Error(`seed ${seed}: ${JSON.stringify(item)}`, { cause: error });
        expect(error.detail.length).toBeGreaterThan(5);
      }
    }
    expect(Object.getPrototypeOf({})).toBe(Object.prototype);
    expect(({} as Record<string, unknown>).name).toBeUndefined();
  });
});

describe('a pattern', () => {
  const pieces = [
    'a',
    '.',
    '*',
    '+',
    '?',
    '(',
    ')',
    '(?:',
    '(?=',
    '(?!',
    '[a-z]',
    '[',
    ']',
    '|',
    '^',
    '$',
    '\\',
    '\\1',
    '{1000}',
    '{2,}',
    'amq\\.',
  ];

  it('is usable or refused with a reason, and never takes long to match', () => {
    const name = `${'a'.repeat(254)}!`;
    let usable = 0;
    let longest = 0;
    for (const seed of testSeeds(3_000)) {
      const random = createMemoryRandom(seed);
      const text = Array.from({ length: 1 + random.integer(9) }, () => pieces[random.integer(pieces.length)]).join('');
      const pattern = createPattern(text);
      if (typeof pattern === 'string') {
        expect(pattern).toContain('cannot be used: ');
        continue;
      }
      usable++;
      const begun = process.cpuUsage();
      pattern.matches(name);
      const { user, system } = process.cpuUsage(begun);
      longest = Math.max(longest, (user + system) / 1000);
    }
    expect(usable).toBeGreaterThan(100);
    // Backtracking would take years for `(a+)+$`.
    expect(longest).toBeLessThan(500);
  });
});

it('no description, list or log line shows a password, or data that it could be derived from', async () => {
  const password = await hashPassword('correct horse');
  const user: UserRecord = {
    uid: 1,
    name: 'ann',
    password,
    tags: [],
    limits: {},
    accessKeys: [{ id: 'k', sealed: 'sealed!' }],
  };
  const lines: unknown[] = [];
  const changes = new Changes({ info: (...line: unknown[]) => void lines.push(line) } as never, () => 0);
  const by = { principal: { user: 'root', uid: 1, tags: [] }, remoteAddress: '127.0.0.1' };
  changes.add(by, { kind: 'setUser', name: 'ann', password, accessKeys: user.accessKeys });
  const shown = JSON.stringify([describeUser(user), changes.latest, lines]);
  for (const secret of ['correct horse', password.hash, ...password.hash.split('$').slice(3), 'storedKey', 'sealed!'])
    expect(shown).not.toContain(secret);
  expect(shown).toContain('ann');
});

it('a logged change names who made it, and whom it concerns', () => {
  const lines: object[] = [];
  const changes = new Changes({ info: (line: object) => void lines.push(line) } as never, () => 0);
  const by = { principal: { user: 'root', uid: 1, tags: [] }, remoteAddress: '127.0.0.1' };
  changes.add(by, { kind: 'setPermission', user: 'ann', vhost: '/', configure: '', write: '', read: '' });
  changes.add(by, { kind: 'deleteUser', uid: 7 }, 'ann');
  changes.add(by, { kind: 'setParameter', vhost: '/', component: 'c', name: 'p', value: 'amqp://a:secret@b' });
  expect(lines).toMatchObject([
    { event: 'setPermission', user: 'root', details: { user: 'ann' } },
    { event: 'deleteUser', user: 'root', details: { name: 'ann' } },
    { event: 'setParameter', user: 'root', details: { name: 'p' } },
  ]);
  expect(JSON.stringify([lines, changes.latest])).not.toContain('secret');
});
