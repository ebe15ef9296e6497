// The keys of an OAuth 2 provider over days of a simulated clock: when a node fetches them, and how long they count.

import { createPublicKey } from 'node:crypto';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { Provider } from '../../../node/access/tokens/provider.ts';
import { Tokens } from '../../../node/access/tokens/tokens.ts';
import { algorithms } from '../../../node/settings/oauth.ts';
import { createSigner, type Signer, signToken } from '../../support/token-provider.ts';
import { FakeClock, quietLog } from '../doors/amqp/harness.ts';

const [second, minute, hour] = [1000, 60_000, 3_600_000];
const [old, next, own] = [createSigner('main'), createSigner('main'), createSigner('own')];
const rules = {
  issuer: '',
  resourceServerId: 'shop',
  scopePrefix: 'shop.',
  additionalKeys: [],
  aliases: new Map(),
  bytesMax: 4096,
  checksAudience: false,
  algorithms,
  defaultKey: '',
  userClaims: [],
};

/** A node that has fetched the key `old`, and has `own` from its settings. */
async function scene() {
  const clock = new FakeClock();
  const remote = { signers: [old], state: 'up' as 'up' | 'down' | 'silent', requests: 0 };
  const request = async () => {
    remote.requests++;
    if (remote.state === 'down') throw new Error('the provider is down');
    if (remote.state === 'silent') await new Promise(() => {});
    const jwk = ({ id, privateKey }: Signer) => ({ ...createPublicKey(privateKey).export({ format: 'jwk' }), kid: id });
    return { keys: remote.signers.map(jwk) };
  };
  const options = {
    issuer: '',
    discoveryPath: '',
    addresses: { keys: 'http://127.0.0.1/keys', authorization: '', token: '' },
    ownKeys: [{ id: own.id, key: createPublicKey(own.privateKey), algorithm: null }],
    intervalMilliseconds: 5 * second,
  };
  const provider = new Provider(options, request, clock, quietLog);
  const tokens = new Tokens(rules, provider, clock);
  const pass = async (milliseconds: number, step = minute) => {
    for (let left = milliseconds; left > 0; left -= step) {
      clock.advance(step);
      await turn();
    }
  };
  /** Returns the user, the reason of the refusal, or 'waits' if the login takes more than `milliseconds`. */
  const check = async (token: string, milliseconds = 0) => {
    let result = 'waits';
    void tokens.check(token).then((outcome) => {
      result = outcome.ok ? outcome.value.user : outcome.error.detail;
    });
    await turn();
    await pass(milliseconds, second);
    return result;
  };
  const tokenOf = (signer: Signer, header = {}) =>
    signToken({ sub: 'ann', exp: (clock.wall() + 1000 * hour) / 1000 }, signer, header);
  provider.start();
  await turn();
  return { remote, provider, pass, check, tokenOf };
}

it('a withdrawn key ends after five minutes without a login, also for a token that was taken before', async () => {
  const { remote, pass, check, tokenOf } = await scene();
  const taken = tokenOf(old);
  await pass(hour);
  expect(await check(taken)).toBe('ann');
  remote.signers = [];
  await pass(5 * minute);
  for (const token of [taken, tokenOf(old)]) expect(await check(token, 5 * second)).toContain("key 'main' is unknown");
});

it.each([
  ['under the same id', {}],
  ['for tokens that name no key', { kid: undefined }],
])('the first login fetches a new key %s, and the old key ends', async (_, header) => {
  const { remote, check, tokenOf } = await scene();
  const taken = tokenOf(old, header);
  expect(await check(taken)).toBe('ann');
  remote.signers = [next];
  expect(await check(tokenOf(next, header), 5 * second)).toBe('ann');
  expect(await check(taken, 5 * second)).toContain('signature is invalid');
});

it.each(['up', 'down'] as const)(
  'forged tokens cause one request in five seconds to a provider that is %s, and delay no right token',
  async (state) => {
    const { remote, pass, check, tokenOf } = await scene();
    Object.assign(remote, { state, requests: 0 });
    for (let at = 0; at < 60; at++) {
      for (const header of [{}, { kid: `key-${at}` }]) await check(tokenOf(next, header));
      expect(await check(tokenOf(old))).toBe('ann');
      await pass(second, second);
    }
    expect(remote.requests).toBe(12);
  },
);

it('a provider that does not answer delays no token of a known key', async () => {
  const { remote, pass, check, tokenOf } = await scene();
  remote.state = 'silent';
  await pass(10 * minute);
  expect([remote.requests, await check(tokenOf(old))]).toEqual([2, 'ann']);
});

it("fetched keys count for a day after the provider's last answer, and again when it is back", async () => {
  const { remote, pass, check, tokenOf } = await scene();
  const token = tokenOf(old);
  await pass(2 * hour);
  remote.state = 'down';
  await pass(24 * hour - minute);
  expect(await check(token)).toBe('ann');
  await pass(minute);
  expect(await check(token, 5 * second)).toContain("key 'main' is unknown (the provider is down)");
  expect(await check(tokenOf(own))).toBe('ann');
  remote.state = 'up';
  expect(await check(token, 5 * second)).toBe('ann');
});

it('a stopped node fetches no keys', async () => {
  const { remote, provider, pass } = await scene();
  provider.stop();
  await pass(hour);
  expect(remote.requests).toBe(1);
});
