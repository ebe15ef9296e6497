// The login of the web UI, and how a node recognises requests from its own pages.

import { hostname } from 'node:os';
import { describe, expect, it } from 'vitest';
import type { AccessView, UserRecord } from '../../../../cluster/index.ts';
import type { SessionId } from '../../../../node/access/sign-outs.ts';
import { Sessions } from '../../../../node/doors/http/sessions.ts';
import { isLocalName, senderOf } from '../../../../node/doors/http-kit/origin.ts';

const minute = 60_000;

/** Two nodes of one cluster with a user, and a clock. */
function scene() {
  let user = { uid: 7, tags: ['management'], password: { hash: 'one' } } as unknown as UserRecord | undefined;
  let now = 1_000_000_000;
  const access = () => ({ hadUsers: true, user: (name: string) => (name === 'ann' ? user : undefined) }) as AccessView;
  const closed = new Set<string>();
  const signOuts = {
    has: ({ id }: SessionId) => closed.has(id),
    add: async ({ id }: SessionId) => void closed.add(id),
  };
  const node = (clusterId = 'c1', secret = 'a shared secret') =>
    new Sessions({ clusterId, secret, idleMilliseconds: 30 * minute, wall: () => now, access, signOuts });
  return {
    node,
    principal: { user: 'ann', uid: 7, tags: ['management'] },
    pass: (milliseconds: number) => (now += milliseconds),
    change: (changes: object | undefined) => {
      user = changes && ({ ...user, ...changes } as UserRecord);
    },
  };
}

describe('a session of the web UI', () => {
  it('is valid on every node of the cluster, and on no other one', () => {
    const { node, principal } = scene();
    const token = node().open(principal);
    expect(node().read(token)?.principal).toEqual(principal);
    expect(node('c2').read(token)).toBeNull();
    expect(node('c1', 'another secret').read(token)).toBeNull();
    expect(node('c2').cookie).not.toBe(node().cookie);
  });

  it("has the user's current tags", () => {
    const { node, principal, change } = scene();
    const token = node().open(principal);
    change({ tags: ['administrator'] });
    expect(node().read(token)?.principal.tags).toEqual(['administrator']);
  });

  it('ends when the password changes or the user is deleted, even if the name is used again', () => {
    const { node, principal, change } = scene();
    const token = node().open(principal);
    change({ password: { hash: 'two' } });
    expect(node().read(token)).toBeNull();
    change({ password: { hash: 'one' } });
    expect(node().read(token)).not.toBeNull();
    change({ uid: 8 });
    expect(node().read(token)).toBeNull();
    change(undefined);
    expect(node().read(token)).toBeNull();
  });

  it('ends without use, and lasts longer when renewed, but at most a day', () => {
    const { node, principal, pass } = scene();
    const sessions = node();
    let token = sessions.open(principal);
    expect(sessions.renew(sessions.read(token)!)).toBeNull();
    for (let spent = 0; spent + 20 * minute < 24 * 60 * minute; spent += 20 * minute) {
      pass(20 * minute);
      token = sessions.renew(sessions.read(token)!)!;
    }
    const last = token;
    pass(31 * minute);
    expect(sessions.read(last)).toBeNull();
    const idle = sessions.open(principal);
    pass(31 * minute);
    expect(sessions.read(idle)).toBeNull();
  });

  it('ends by signing out, with all its renewed tokens', () => {
    const { node, principal, pass } = scene();
    const sessions = node();
    const first = sessions.open(principal);
    pass(2 * minute);
    const second = sessions.renew(sessions.read(first)!)!;
    sessions.close(sessions.read(first)!);
    expect([sessions.read(first), node().read(second)]).toEqual([null, null]);
  });

  it('cannot be forged', () => {
    const { node, principal } = scene();
    const token = node().open(principal);
    const [text = '', signature = ''] = token.split('.');
    const other = JSON.parse(Buffer.from(text, 'base64url').toString());
    other[4] += minute;
    const changed = Buffer.from(JSON.stringify(other)).toString('base64url');
    for (const forged of [`${changed}.${signature}`, `${text}.`, text, '', '.', 'e30.x', 'x'.repeat(5000)])
      expect(node().read(forged), forged.slice(0, 40)).toBeNull();
  });
});

describe('the sender of a request', () => {
  const host = 'broker.example:15672';
  it.each([
    ['program', { host }],
    ['own page', { host, origin: 'http://broker.example:15672' }],
    ['other page', { host, origin: 'http://elsewhere.example' }],
    ['other page', { host, origin: 'http://broker.example:3000' }],
    ['other page', { host, origin: 'null' }],
    ['own page', { host, origin: 'https://broker.example:15672', 'sec-fetch-site': 'same-origin' }],
    ['other page', { host, origin: 'http://broker.example:15672', 'sec-fetch-site': 'same-site' }],
    ['other page', { host, 'sec-fetch-site': 'cross-site' }],
    ['own page', { host: 'n1:15672', 'x-forwarded-host': 'ui.example', origin: 'https://ui.example' }],
  ])('%s: %j', (sender, headers) => {
    expect(senderOf(headers)).toBe(sender);
  });

  it('accepts names that no DNS server resolves, and the own name of the machine', () => {
    expect(isLocalName({ host: `${hostname().toUpperCase()}:15672` })).toBe(true);
    const names = [
      '127.0.0.1:15672',
      'localhost',
      'localhost:1',
      '[::1]:15672',
      '10.0.0.7:80',
      'rebound.example:15672',
      '',
    ];
    expect(names.map((name) => isLocalName({ host: name }))).toEqual([true, true, true, true, true, false, false]);
  });
});
