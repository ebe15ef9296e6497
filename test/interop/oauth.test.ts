// Clients that log in by the tokens of an OAuth 2 provider, at every door: npm's `oidc-provider` issues them, and a small one those with odd claims.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type ChannelModel, connect } from 'amqplib';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import { type OidcServer, shortLived, startOidcProvider } from '../support/oidc-provider.ts';
import { isLong } from '../support/rounds.ts';
import { createSigner, cluster as resource, TokenProvider } from '../support/token-provider.ts';
import { cacheFolder, isMissing, source } from './programs.ts';

const run = promisify(execFile);
const scope = (text: string): string => text.replace(/\S+/g, (one) => `${resource}.${one}`);
const allScopes = scope('read:*/* write:*/* configure:*/* read:*/jobs tag:management');

/** What programs print that renew the token of one of two connections. */
const outlived = /^confirmed\nthe other connection: .*the token of user 'program' has expired.*\nconfirmed\n$/;

const [amqpPort = 0, httpPort = 0, peerPort = 0, kafkaPort = 0] = await freePorts(4);
const common = { 'auth.backends': 'internal,oauth2', 'oauth.resource.server.id': resource };

describe('a cluster with oidc-provider', () => {
  let provider: OidcServer;
  let cluster: LocalCluster;
  beforeAll(async () => {
    const redirects = [`http://127.0.0.1:${httpPort}/js/oidc-oauth/login-callback.html`];
    provider = await startOidcProvider({ resource, scopes: allScopes, redirects });
    cluster = await LocalCluster.start({
      ports: [amqpPort, httpPort, peerPort],
      settings: {
        ...common,
        'oauth.issuer': provider.issuer,
        'oauth.client.id': 'ui',
        'oauth.scopes': `openid ${allScopes}`,
        'oauth.authorization.parameters': `resource=urn:${resource}`,
        'kafka.port': `${kafkaPort}`,
      },
    });
  });
  afterAll(async () => {
    await cluster?.stop();
    await provider?.stop();
  });

  test('amqplib may do what its token allows, and nothing else', async () => {
    const token = await provider.token(scope('read:*/jobs write:*/* configure:*/*'));
    const connection = await connect(`amqp://anything:${token}@127.0.0.1:${amqpPort}`);
    connection.on('error', () => {});
    const channel = await connection.createChannel();
    for (const queue of ['jobs', 'secrets']) await channel.assertQueue(queue);
    channel.sendToQueue('jobs', Buffer.from('a job'));
    await expect
      .poll(async () => (await channel.get('jobs', { noAck: true })) || null)
      .toMatchObject({
        content: Buffer.from('a job'),
      });
    const refused = new Promise((resolve) => channel.on('error', resolve));
    void channel.get('secrets', { noAck: true }).catch(() => {});
    expect(`${await refused}`).toContain(`read access to queue 'secrets' in vhost '/' refused for user 'program'`);
    await connection.close();
  });

  test('programs by HTTP send it as a bearer, or as a password', async () => {
    const token = await provider.token(scope('tag:management read:*/*'));
    const ask = (authorization: string) =>
      fetch(`http://127.0.0.1:${httpPort}/api/whoami`, { headers: { authorization } });
    for (const authorization of [`Bearer ${token}`, `Basic ${Buffer.from(`x:${token}`).toString('base64')}`])
      expect(await (await ask(authorization)).json()).toMatchObject({ name: 'program', tags: ['management'] });
    expect((await ask(`Bearer ${token.slice(0, -4)}AAAA`)).status).toBe(401);
    expect((await ask('Bearer guest')).status).toBe(401);
  });

  test('a browser signs in at the provider, and back at the page that it wanted', async () => {
    const browser = createBrowser();
    const page = `http://127.0.0.1:${httpPort}/`;
    const form = await browser.open(`${page}ui/provider?page=${encodeURIComponent(`${page}#/queues`)}`);
    const consent = await browser.send(form, { login: 'alice', password: 'any' });
    const end = await browser.send(consent, {});
    expect(end.url).toBe(`${page}#/queues`);
    const session = await browser.open(`${page}ui/session`);
    expect(JSON.parse(session.text)).toMatchObject({ user: 'alice', tags: ['management'], provider: true });
    const queues = await browser.open(`${page}api/queues`);
    expect(queues.text).toMatch(/^\[/);
    // Another browser cannot use the way back.
    const stranger = createBrowser();
    const stolen = await stranger.open(`${page}js/oidc-oauth/login-callback.html?code=x&state=y`);
    expect([stolen.status, stolen.text]).toEqual([401, expect.stringContaining('was not started in this browser')]);
  });

  const python = join(cacheFolder, 'python', 'bin', 'python');
  test.skipIf(isMissing('pika', { command: python, args: ['-c', 'import pika'] }))(
    'pika outlives its first token if it renews it',
    async () => {
      const resources = [shortLived, `urn:${resource}`];
      const args = [source('python/pika_token.py'), `${amqpPort}`, `${provider.issuer}/token`, ...resources, allScopes];
      expect((await run(python, args, { timeout: 60_000 })).stdout).toMatch(outlived);
    },
  );

  const java = ['-cp', join(cacheFolder, 'java', '*')];
  test.skipIf(!isLong || isMissing('Java', { command: 'javap', args: [...java, 'com.rabbitmq.client.Connection'] }))(
    "Java's client gets its tokens from the provider itself, and outlives the first if it renews it",
    async () => {
      const args = [
        ...java,
        source('java/Token.java'),
        `${amqpPort}`,
        `${provider.issuer}/token`,
        shortLived,
        allScopes,
      ];
      expect((await run('java', args, { timeout: 60_000 })).stdout).toMatch(outlived);
    },
  );

  test.skipIf(isMissing('confluent-kafka', { command: python, args: ['-c', 'import confluent_kafka'] }))(
    'a client of Kafka logs in by OAUTHBEARER',
    async () => {
      const args = [source('python/kafka_token.py'), `127.0.0.1:${kafkaPort}`, await provider.token(allScopes)];
      expect((await run(python, args, { timeout: 60_000 })).stdout).toBe('stored\n');
    },
  );
});

describe('a token', () => {
  const provider = new TokenProvider(createSigner('one'));
  let cluster: LocalCluster;
  let url = '';
  beforeAll(async () => {
    await provider.start();
    const settings = { ...common, 'auth.backends': 'oauth2', 'oauth.issuer': provider.issuer };
    cluster = await LocalCluster.start({ nodes: 1, settings });
    url = cluster.urls[0]!;
  });
  afterAll(async () => {
    await cluster?.stop();
    await provider.stop();
  });

  const open = async (lifeSeconds: number): Promise<ChannelModel> => {
    const exp = Date.now() / 1000 + lifeSeconds;
    const { host } = new URL(url);
    return connect(`amqp://x:${provider.token(allScopes, { exp })}@${host}`);
  };
  const ended = (connection: ChannelModel) =>
    new Promise<string>((resolve) =>
      connection.on('error', () => {}).on('close', (error: unknown) => resolve(`${error}`)),
    );

  test('that expires ends its connection, unless the client sends a new one', async () => {
    // The first token of the renewed connection expires before that of the silent one.
    const [renewed, silent] = [await open(10), await open(10)];
    const end = ended(silent);
    await renewed.updateSecret(Buffer.from(provider.token(allScopes)), 'it expires');
    expect(await end).toContain("the token of user 'alice' has expired");
    const channel = await renewed.createConfirmChannel();
    await channel.assertQueue('still');
    await renewed.close();
  });

  test('of another user, or for others, renews nothing', async () => {
    for (const changes of [{ sub: 'bob' }, { aud: 'other' }]) {
      const connection = await open(60);
      const end = ended(connection);
      void connection.updateSecret(Buffer.from(provider.token(allScopes, changes)), 'it expires').catch(() => {});
      expect(await end).toContain('New secret was refused');
    }
  });

  test('is the only way in where auth.backends lacks internal', async () => {
    await expect(connect(url)).rejects.toThrow('ACCESS_REFUSED');
    const { status } = await fetch(`${cluster.nodes[0]!.http}/api/whoami`, {
      headers: { authorization: `Basic ${Buffer.from('guest:guest').toString('base64')}` },
    });
    expect(status).toBe(401);
  });
});

interface Page {
  readonly url: string;
  readonly status: number;
  readonly text: string;
}

/** Follows redirections with the cookies of each site, as a browser does. */
function createBrowser() {
  const cookies = new Map<string, Map<string, string>>();
  const open = async (address: string, form: URLSearchParams | null = null): Promise<Page> => {
    const url = new URL(address);
    const own = cookies.get(url.host) ?? new Map<string, string>();
    cookies.set(url.host, own);
    const cookie = [...own].map(([name, value]) => `${name}=${value}`).join('; ');
    const sent = form === null ? {} : { method: 'POST', body: form };
    const response = await fetch(url, { ...sent, headers: { cookie, accept: 'text/html' }, redirect: 'manual' });
    for (const line of response.headers.getSetCookie()) {
      const [, name = '', value = ''] = /^([^=]+)=([^;]*)/.exec(line) ?? [];
      if (value === '') own.delete(name);
      else own.set(name, value);
    }
    const location = response.headers.get('location');
    if (location !== null) return open(new URL(location, url).href);
    return { url: address, status: response.status, text: await response.text() };
  };
  return {
    open,
    /** Sends the form of a page, with its hidden fields. */
    send: ({ text, url }: Page, fields: Readonly<Record<string, string>>) => {
      const [, action = ''] = /<form[^>]*action="([^"]+)"/.exec(text) ?? [];
      const hidden = [...text.matchAll(/<input type="hidden" name="([^"]+)" value="([^"]*)"/g)];
      const all = Object.fromEntries(hidden.map(([, name, value]) => [name!, value!]));
      return open(new URL(action, url).href, new URLSearchParams({ ...all, ...fields }));
    },
  };
}
