// Tokens of up to `oauth.token.bytes.max` at every door of a real node, and the refusal of larger ones.

import { connect } from 'amqplib';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import { saslAuthenticate, saslHandshake } from '../../node/doors/kafka/schemas/connecting.ts';
import { KafkaSpeaker } from '../support/kafka-world.ts';
import { createSigner, cluster as resource, TokenProvider } from '../support/token-provider.ts';

/** Above the default, so that each door must follow the setting. */
const bytesMax = 96 * 1024;
const scopes = `${resource}.configure:*/* ${resource}.tag:management`;
const provider = new TokenProvider(createSigner('one'));
const [kafkaPort = 0] = await freePorts(1);
let cluster: LocalCluster;

beforeAll(async () => {
  await provider.start();
  const settings = {
    'auth.backends': 'internal,oauth2',
    'oauth.resource.server.id': resource,
    'oauth.issuer': provider.issuer,
    'oauth.token.bytes.max': `${bytesMax}`,
    'kafka.port': `${kafkaPort}`,
  };
  cluster = await LocalCluster.start({ nodes: 1, settings });
});
afterAll(async () => {
  await cluster?.stop();
  await provider.stop();
});

/** Returns a token of `bytes`, or of up to four fewer. */
function tokenOf(bytes: number): string {
  const room = bytes - provider.token(scopes, { groups: '' }).length;
  return provider.token(scopes, { groups: 'g'.repeat(Math.floor(room / 4) * 3) });
}

const openAmqp = async (token: string) =>
  (await connect(`amqp://x:${token}@${new URL(cluster.urls[0]!).host}?frameMax=4096`)).on('error', () => {});
const ask = (path: string, init: RequestInit) => fetch(`${cluster.nodes[0]!.http}${path}`, init);
const signIn = (password: string) =>
  ask('/ui/session', { method: 'POST', body: JSON.stringify({ user: 'x', password }) });

async function logInByKafka(mechanism: string, message: string): Promise<boolean> {
  const speaker = new KafkaSpeaker(kafkaPort);
  await speaker.ask(saslHandshake, 1, { mechanism });
  const answer = await speaker.ask(saslAuthenticate, 1, { authBytes: Buffer.from(message) });
  speaker.end();
  return answer?.errorCode === 0;
}

/** Each returns whether the door took the token. */
const doors: Readonly<Record<string, (token: string) => Promise<boolean>>> = {
  AMQP: async (token) => {
    const connection = await openAmqp(token).catch(() => null);
    await connection?.close();
    return connection !== null;
  },
  'update-secret, beyond the frame size of the connection': async (token) => {
    const connection = await openAmqp(provider.token(scopes));
    const isTaken = await new Promise<boolean>((resolve) => {
      connection.on('close', () => resolve(false));
      connection.updateSecret(Buffer.from(token), 'it expires').then(
        () => resolve(true),
        () => {},
      );
    });
    if (isTaken) await connection.close();
    return isTaken;
  },
  "Kafka's OAUTHBEARER": (token) => logInByKafka('OAUTHBEARER', `n,,\x01auth=Bearer ${token}\x01\x01`),
  "Kafka's PLAIN": (token) => logInByKafka('PLAIN', `\0x\0${token}`),
  'HTTP, as a bearer': async (token) =>
    (await ask('/api/whoami', { headers: { authorization: `Bearer ${token}` } })).ok,
  'HTTP, as a password': async (token) =>
    (await ask('/api/whoami', { headers: { authorization: `Basic ${btoa(`x:${token}`)}` } })).ok,
  'the web UI': async (token) => (await signIn(token)).ok,
};

test.each(Object.keys(doors))('%s takes a token of the largest size', async (door) => {
  expect(await doors[door]!(tokenOf(bytesMax))).toBe(true);
});

test('no door takes a larger token, and the log names the setting', async () => {
  const taken = await Promise.all(Object.values(doors).map((logIn) => logIn(tokenOf(bytesMax + 8))));
  expect(taken).toEqual(taken.map(() => false));
  await expect.poll(() => cluster.output()).toContain(`the limit is ${bytesMax} (oauth.token.bytes.max)`);
});

describe('a login of the web UI with more scopes than one cookie holds', () => {
  const many = Array.from({ length: 300 }, (_, at) => `${resource}.read:shop/orders-of-the-branch-${at}`).join(' ');
  /** Returns the cookies that a browser has after the answer. */
  const keep = (answer: Response, before: ReadonlyMap<string, string> = new Map()) => {
    const jar = new Map(before);
    for (const line of answer.headers.getSetCookie()) {
      expect(line.length).toBeLessThanOrEqual(4096);
      const [, name = '', value = ''] = /^([^=]+)=([^;]*)/.exec(line) ?? [];
      if (line.includes('Max-Age=0')) jar.delete(name);
      else jar.set(name, value);
    }
    return jar;
  };
  const header = (jar: ReadonlyMap<string, string>) => [...jar].map((pair) => pair.join('=')).join('; ');
  const userOf = async (jar: ReadonlyMap<string, string>) =>
    ((await (await ask('/ui/session', { headers: { cookie: header(jar) } })).json()) as { user: unknown }).user;

  test('has several, needs them all, and leaves none behind', async () => {
    const jar = keep(await signIn(provider.token(`${scopes} ${many}`)));
    expect([jar.size > 2, await userOf(jar)]).toEqual([true, 'alice']);
    expect(await userOf(new Map([...jar].toSpliced(1, 1)))).toBeNull();
    const signedOut = await ask('/ui/session', { method: 'DELETE', headers: { cookie: header(jar) } });
    expect(keep(signedOut, jar).size).toBe(0);
  });

  test('gives way to a short login, which comes from the provider without the old cookies', async () => {
    const jar = keep(await signIn(provider.token(`${scopes} ${many}`)));
    expect(await userOf(keep(await signIn(provider.token(scopes, { sub: 'bob' })), jar))).toBe('bob');
  });
});
