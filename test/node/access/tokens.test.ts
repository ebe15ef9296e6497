// Tokens of an OAuth 2 provider: which are taken, and what they allow.

import { createHmac, createPublicKey } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createClock } from '../../../cluster/os/clock.ts';
import { readToken, signatureProblem } from '../../../node/access/tokens/jwt.ts';
import { Provider } from '../../../node/access/tokens/provider.ts';
import { requestJson } from '../../../node/access/tokens/requests.ts';
import { createGrant, scopesOf, tagsOf } from '../../../node/access/tokens/scopes.ts';
import { Tokens } from '../../../node/access/tokens/tokens.ts';
import type { Principal } from '../../../node/broker/api.ts';
import { algorithms } from '../../../node/settings/oauth.ts';
import { cluster, createSigner, signToken, TokenProvider } from '../../support/token-provider.ts';

const [first, second] = [createSigner('first'), createSigner('second', 'RS256')];
const rules = {
  resourceServerId: cluster,
  scopePrefix: `${cluster}.`,
  additionalKeys: ['realm_access.roles'],
  aliases: new Map([['reader', [`${cluster}.read:*/*`]]]),
  bytesMax: 4096,
  checksAudience: true,
  algorithms,
  defaultKey: '',
  userClaims: ['preferred_username'],
};
const intervalMilliseconds = 200;

let provider: TokenProvider;
let tokens: Tokens;
/** How much time has passed beside the real one. */
let passedMilliseconds: number;
beforeEach(async () => {
  passedMilliseconds = 0;
  provider = new TokenProvider(first);
  await provider.start();
  tokens = createTokens();
});
afterEach(() => {
  tokens.provider.stop();
  return provider.stop();
});

/** `asked`: where the provider tells its addresses. `keys`: the address of its keys, if the settings give it. */
function createTokens(asked = provider.issuer, keys = ''): Tokens {
  const { issuer } = provider;
  const addresses = { keys, authorization: '', token: '' };
  const options = { issuer: asked, discoveryPath: '.well-known/openid-configuration', addresses, ownKeys: [] };
  const real = createClock();
  const clock = { ...real, now: () => real.now() + passedMilliseconds, wall: () => real.wall() + passedMilliseconds };
  const request = (url: string) => requestJson(url, { authorityFile: '' });
  const log = { info: () => {}, warn: () => {} };
  return new Tokens(
    { ...rules, issuer },
    new Provider({ ...options, intervalMilliseconds }, request, clock, log),
    clock,
  );
}

/** Returns the user, or the reason of the refusal. */
async function check(token: string): Promise<Principal | string> {
  const outcome = await tokens.check(token);
  return outcome.ok ? outcome.value : outcome.error.detail;
}

describe('a token', () => {
  it('names the user, and has the rights and tags of its scopes', async () => {
    const scopes = `openid ${cluster}.read:shop/orders ${cluster}.tag:monitoring other.write:*/*`;
    const principal = (await check(provider.token(scopes, { preferred_username: 'bob' }))) as Principal;
    expect(principal).toMatchObject({ user: 'bob', tags: ['monitoring'] });
    expect(principal.grant!.allows('read', 'shop', 'orders')).toBe(true);
    expect(principal.grant!.allows('write', 'shop', 'orders')).toBe(false);
    expect([principal.grant!.entersVhost('shop'), principal.grant!.entersVhost('/')]).toEqual([true, false]);
  });

  it('is refused if it is for others, by others, or at another time', async () => {
    const now = Math.floor(Date.now() / 1000);
    const wrong: readonly (readonly [changes: object, reason: string])[] = [
      [{ iss: 'https://other.example' }, 'its issuer is "https://other.example"'],
      [{ iss: undefined }, 'its issuer is missing'],
      [{ aud: 'other' }, `its audience is "other", but must include '${cluster}'`],
      [{ aud: `other ${cluster}-2` }, 'its audience is'],
      [{ aud: [`other ${cluster}`] }, 'its audience is'],
      [{ aud: undefined }, 'its audience is missing'],
      [{ exp: now - 1 }, 'it expired at'],
      [{ exp: undefined }, 'no expiration time'],
      [{ exp: `${now + 100}` }, 'no expiration time'],
      [{ nbf: now + 600 }, 'it is not valid before'],
      [{ sub: undefined }, 'it has no user name'],
    ];
    for (const [changes, reason] of wrong) expect(await check(provider.token('', { ...changes }))).toContain(reason);
    for (const aud of [cluster, `other ${cluster}`])
      expect(await check(provider.token('', { aud }))).toMatchObject({ user: 'alice' });
  });

  it('is refused if it expires after it was taken', async () => {
    const token = provider.token('', { exp: Date.now() / 1000 + 60 });
    expect(await check(token)).toMatchObject({ user: 'alice' });
    passedMilliseconds = 60_100;
    expect(await check(token)).toContain('it expired at');
  });

  it('is refused without a signature of a known key that fits the algorithm', async () => {
    const good = provider.token('');
    const [head = '', body = '', signature = ''] = good.split('.');
    const headOf = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
    const changed = Buffer.from(body, 'base64url').toString().replace('alice', 'carol');
    expect(await check(`${head}.${Buffer.from(changed).toString('base64url')}.${signature}`)).toContain(
      'signature is invalid',
    );
    expect(await check(`${headOf({ alg: 'none', kid: 'first' })}.${body}.`)).toContain(
      "algorithm 'none' is not allowed",
    );
    expect(await check(`${headOf({ alg: 'RS256', kid: 'first' })}.${body}.${signature}`)).toContain(
      'cannot be used with the algorithm',
    );
    expect(await check(`${headOf({ alg: 'ES256', kid: 'first', crit: ['b64'] })}.${body}.${signature}`)).toContain(
      'is not a token',
    );
    // The public key, used as if it were a secret that both sides know.
    const secret = createPublicKey(first.privateKey).export({ type: 'spki', format: 'pem' });
    const signed = `${headOf({ alg: 'HS256', kid: 'first' })}.${body}`;
    const forged = `${signed}.${createHmac('sha256', secret).update(signed).digest('base64url')}`;
    expect(await check(forged)).toContain("algorithm 'HS256' is not allowed");
    // Another key under the name of a known one.
    expect(await check(provider.token('', {}, createSigner('first')))).toContain('signature is invalid');
  });

  it('is refused if its key of RSA is short', () => {
    const weak = createSigner('weak', 'RS256', 1024);
    const key = { id: 'weak', key: createPublicKey(weak.privateKey), algorithm: null };
    expect(signatureProblem(readToken(signToken({}, weak))!, key)).toContain('1024 bits');
  });
});

describe('keys of the provider', () => {
  it('count while the provider is down', async () => {
    expect(await check(provider.token(''))).toMatchObject({ user: 'alice' });
    provider.isDown = true;
    expect(await check(provider.token('', { sub: 'bob' }))).toMatchObject({ user: 'bob' });
    expect(await check(provider.token('', {}, second))).toContain('status 503');
  });

  it('come from their own address, though the provider tells no others', async () => {
    tokens = createTokens('http://127.0.0.1:1', `${provider.issuer}/keys`);
    expect(await check(provider.token(''))).toMatchObject({ user: 'alice' });
    await expect(tokens.provider.addresses()).rejects.toThrow('http://127.0.0.1:1/.well-known');
  });

  it('are fetched again for an unknown one, at a bounded rate, and a withdrawn one ends', async () => {
    const old = provider.token('');
    expect(await check(old)).toMatchObject({ user: 'alice' });
    provider.signers = [second];
    const begunAt = performance.now();
    const many = await Promise.all(Array.from({ length: 20 }, (_, at) => check(provider.token('', { sub: `u${at}` }))));
    expect(many.map((one) => (one as Principal).user)).toEqual(many.map((_, at) => `u${at}`));
    expect(provider.requests).toBe(2);
    expect(await check(old)).toContain("its key 'first' is unknown");
    expect(await check(provider.token('', {}, createSigner('third')))).toContain("its key 'third' is unknown");
    const intervals = (performance.now() - begunAt) / intervalMilliseconds;
    expect(provider.requests).toBeLessThanOrEqual(2 + Math.ceil(intervals));
  });
});

describe('scopes', () => {
  const grantOf = (...scopes: readonly string[]) => createGrant(scopes, Date.now() + 1000);

  it('match names as patterns of RabbitMQ do', () => {
    const cases: readonly (readonly [scope: string, vhost: string, name: string, isAllowed: boolean])[] = [
      ['read:*/*', 'any', 'name', true],
      ['read:%2F/orders-*', '/', 'orders-1', true],
      ['read:%2F/orders-*', '/', 'order', false],
      ['read:shop/*-eu', 'shop', 'a-eu-b-eu', true],
      ['read:shop/a*b*c', 'shop', 'aXbXbc', true],
      ['read:shop/a*b*c', 'shop', 'abc', true],
      ['read:shop/a*bc*c', 'shop', 'abc', false],
      ['read:shop/%2A', 'shop', 'orders', false],
      ['read:shop/%2A', 'shop', '*', true],
      ['read:{vhost}/{vhost}-*', 'shop', 'shop-1', true],
      ['read:{vhost}/{vhost}-*', 'shop', 'other-1', false],
      ['write:shop/*', 'shop', 'orders', false],
      ['read:shop', 'shop', 'orders', false],
      ['read:shop/%ZZ', 'shop', '%ZZ', false],
      ['readx:shop/*', 'shop', 'orders', false],
    ];
    for (const [scope, vhost, name, isAllowed] of cases)
      expect([scope, name, grantOf(scope).allows('read', vhost, name)]).toEqual([scope, name, isAllowed]);
  });

  it('limit routing keys at a topic exchange with their third part, and without it allow none', () => {
    const grant = grantOf('write:shop/events/eu.*', 'write:shop/open');
    expect(grant.allows('write', 'shop', 'events')).toBe(true);
    expect(grant.allowsTopic('write', 'shop', 'events', 'eu.1')).toBe(true);
    expect(grant.allowsTopic('write', 'shop', 'events', 'us.1')).toBe(false);
    expect(grant.allowsTopic('write', 'shop', 'open', 'eu.1')).toBe(false);
  });

  it('look only at the scopes that begin as the routing key does', () => {
    const rooms = Array.from({ length: 1_000 }, (_, room) => `read:*/events/room${room}.*`);
    const keys = grantOf(...rooms, 'read:*/events/*.all', 'read:*/events/{vhost}', 'read:*/other/*').topicKeys(
      'read',
      'shop',
      'events',
    );
    const names = ['room7.a', 'room999.', 'x.all', 'shop', 'room7', 'room1000.a', 'shops', ''];
    expect(names.filter(keys.matches)).toEqual(names.slice(0, 4));
    expect(keys.weight).toBeLessThan(10);
    const [one, other] = [1, 2].map((end) => createGrant(rooms, end).topicKeys('read', 'shop', 'events'));
    expect(one).toBe(other);
  });

  it('come from all claims that may have them, by their aliases, too', () => {
    const all = (claims: object) => scopesOf({ ...claims }, rules);
    expect(all({ scope: [`${cluster}.tag:management`, 3] })).toEqual(['tag:management']);
    expect(all({ realm_access: { roles: ['reader', 'x'] } })).toEqual(['read:*/*']);
    expect(all({ authorization: { permissions: [{ scopes: [`${cluster}.read:a/b`] }, {}] } })).toEqual(['read:a/b']);
    expect(all({ scope: { [cluster]: ['read:a/b'], other: ['write:*/*'] } })).toEqual(['read:a/b']);
    expect(tagsOf(['tag:administrator', 'read:*/*'])).toEqual(['administrator']);
    expect(scopesOf({ scope: Array.from({ length: 3000 }, (_, at) => `${cluster}.read:a/${at}`) }, rules)).toBeNull();
  });

  it.each([
    ['https://example.com/roles', { 'https://example.com/roles': ['reader'] }],
    ['https://example.com/app.roles', { 'https://example.com/app': { roles: ['reader'] } }],
    ['resource_access.shop.eu.roles', { resource_access: { 'shop.eu': { roles: ['reader'] } } }],
  ])('come from %s, though names in that path have dots', (path, claims) => {
    expect(scopesOf(claims, { ...rules, additionalKeys: [path] })).toEqual(['read:*/*']);
    expect(scopesOf(claims, rules)).toEqual([]);
  });

  it('get no wildcard and no further part from a claim', () => {
    const [scope = ''] = scopesOf({ scope: `${cluster}.read:shop/{sub}`, sub: '*/x' }, rules)!;
    const grant = grantOf(scope);
    expect([grant.allows('read', 'shop', '*/x'), grant.allows('read', 'shop', 'orders')]).toEqual([true, false]);
  });
});
