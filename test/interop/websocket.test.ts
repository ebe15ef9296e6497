// MQTT by WebSocket, with mqtt.js and real nodes.

import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import mqtt, { type IClientOptions } from 'mqtt';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { WebSocket } from 'ws';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import { useCluster } from '../e2e/support.ts';
import { createAuthority, createCertificate } from '../support/certificates.ts';

const folder = mkdtempSync(join(tmpdir(), 'warren-websocket-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));
for (const name of ['authority', 'stranger']) createAuthority(folder, name);
for (const name of ['node', 'device']) createCertificate(folder, name, { authority: 'authority' });
const file = (name: string) => readFileSync(join(folder, name));
const ca = file('authority.pem');
const [https, own, ownTls, secondHttps, secondOwnTls, ofStomp] = await freePorts(6);
const tls = {
  'tls.certificate.file': join(folder, 'node.pem'),
  'tls.key.file': join(folder, 'node.key'),
  'tls.ca.file': join(folder, 'authority.pem'),
};
const certified = { ca, cert: file('device.pem'), key: file('device.key') };
const authorization = `Basic ${btoa('guest:guest')}`;

async function connect(url: string, options: IClientOptions = {}, headers: Record<string, string> = {}) {
  const { ca, cert, key } = options;
  const wsOptions = { headers, ca, cert, key };
  const client = await mqtt.connectAsync(url, { reconnectPeriod: 0, ...options, wsOptions }, false);
  onTestFinished(() => void client.end(true));
  return client;
}

const loginAt = (...given: Parameters<typeof connect>) =>
  connect(...given).then(
    (client) => client.endAsync().then(() => 'in'),
    (error: Error) => error.message.replace('Connection refused: ', ''),
  );

/** The status and the body with which an upgrade is refused. */
async function refusalAt(url: string, subprotocol = 'mqtt', options = {}): Promise<string> {
  const socket = new WebSocket(url, subprotocol, { ca, ...options });
  const [, response] = (await once(socket, 'unexpected-response')) as [unknown, IncomingMessage];
  return `${response.statusCode} ${await text(response)}`;
}

describe('a node', () => {
  const cluster = useCluster({
    nodes: 1,
    settings: {
      ...{ ...tls, 'http.tls.port': `${https}`, 'websocket.port': `${own}`, 'websocket.tls.port': `${ownTls}` },
      ...{ 'websocket.http.protocols': 'mqtt', 'websocket.origins': 'https://App.example:443/' },
      ...{ 'websocket.local.users': 'kiosk', 'websocket.message.bytes.max': '2MiB', 'mqtt.certificate.login': 'on' },
      ...{ 'proxies.http': '127.0.0.1', 'http.idle.seconds': '1', 'http.request.seconds': '1' },
      ...{ 'websocket.stomp.port': `${ofStomp}`, 'websocket.protocols': 'mqtt', 'http.connections.max': '6' },
      ...{ 'stomp.anonymous.user': 'display', 'stomp.anonymous.password': 'a long secret' },
    },
  });
  const http = () => cluster().nodes[0]!.http;
  const url = (path = '/ws') => `${http().replace('http', 'ws')}${path}`;

  async function ask(method: string, path: string, body = '', more: Record<string, string> = {}) {
    const headers = { authorization, 'content-type': 'application/json', ...more };
    const asking = request(`${http()}${path}`, { method, headers, agent: false });
    const [response] = (await once(asking.end(body), 'response')) as [IncomingMessage];
    return { status: response.statusCode, body: await text(response) };
  }
  async function addUser(username: string) {
    await ask('PUT', `/api/users/${username}`, '{"password":"a long secret","tags":""}');
    await ask('PUT', `/api/permissions/%2F/${username}`, '{"configure":".*","write":".*","read":".*"}');
    return { username, password: 'a long secret' };
  }

  it('carries messages between all ports, beyond the limits and timeouts of HTTP', async () => {
    const urls = [url('/'), url('/mqtt?a=b'), `wss://localhost:${https}/ws`, `ws://127.0.0.1:${own}/ws`];
    const clients = [await connect(url(), { protocolId: 'MQIsdp', protocolVersion: 3 })];
    for (const one of [...urls, `wss://localhost:${ownTls}/mqtt`, ...Array(5).fill(url())])
      clients.push(await connect(one, { ca }));
    const body = Buffer.alloc(1024 * 1024, 'abcdefg');
    let received = 0;
    for (const client of clients)
      await client.on('message', (_, got) => void (got.equals(body) && received++)).subscribeAsync('a/#', { qos: 1 });
    await sleep(2_200);
    await clients[3]!.publishAsync('a/b', body, { qos: 1 });
    await expect.poll(() => received).toBe(clients.length);
  });

  it('serves at each port only its protocols, and takes a client without a subprotocol for one of STOMP', async () => {
    const stomp = `ws://127.0.0.1:${ofStomp}/ws`;
    expect([
      await refusalAt(url(), 'v12.stomp'),
      await refusalAt(`ws://127.0.0.1:${own}/ws`, 'v12.stomp'),
      await refusalAt(stomp),
    ]).toEqual(
      ['websocket.http.protocols', 'websocket.protocols', 'only STOMP'].map((way) => expect.stringContaining(way)),
    );
    await addUser('display');
    const socket = new WebSocket(stomp).on('open', () => socket.send('CONNECT\n\n\0DISCONNECT\nreceipt:r\n\n\0'));
    const commands: string[] = [];
    await once(
      socket.on('message', (bytes) => commands.push(`${bytes}`.split('\n')[0]!)),
      'close',
    );
    expect(commands).toEqual(['CONNECTED', 'RECEIPT']);
  });

  it('lists a client with its protocol, the address that a proxy told, and its certificate', async () => {
    await addUser('CN=device');
    const proxied = { 'x-forwarded-for': '192.0.2.7' };
    await connect(`wss://localhost:${ownTls}/ws`, certified, proxied);
    await expect
      .poll(async () => JSON.parse((await ask('GET', '/api/connections')).body))
      .toMatchObject([{ protocol: 'Web MQTT 3.1.1', user: 'CN=device', peer_host: '192.0.2.7', ssl: true }]);
    expect(await loginAt(url(), {}, proxied)).toBe('Not authorized');
    const stranger = { cert: file('stranger.pem'), key: file('stranger.key') };
    expect(await refusalAt(`wss://localhost:${ownTls}/ws`, 'mqtt', stranger)).toMatch(
      /^403 .*certificate was rejected/,
    );
  });

  it('lets pages of elsewhere in only with a password of a user who is not local', async () => {
    const [shop, kiosk] = [await addUser('shop'), await addUser('kiosk'), await addUser('CN=device')];
    const other = { origin: 'https://other.example' };
    const rebound = { origin: 'http://rebound.example', host: 'rebound.example' };
    for (const page of [other, rebound, { origin: 'null' }]) {
      expect(await loginAt(url(), {}, page)).toBe('Not authorized');
      expect(await loginAt(url(), shop, page)).toBe('in');
    }
    const anonymousUser = await addUser('display');
    expect(await loginAt(url(), anonymousUser)).toBe('in');
    for (const user of [{ username: '/:guest', password: 'guest' }, kiosk, anonymousUser])
      expect(await loginAt(url(), user, other)).toBe('Bad username or password');
    expect(await loginAt(`wss://localhost:${ownTls}/ws`, certified, other)).toBe('Not authorized');
    for (const origin of [http(), 'https://app.example']) expect(await loginAt(url(), {}, { origin })).toBe('in');
    expect(cluster().output(100)).toContain(
      "'https://other.example' is not allowed to log in as this user: add it to websocket",
    );
  });

  it('closes a connection for text, and for a message that is too large before or after the login', async () => {
    const codeAfter = async (message: string | Buffer) => {
      const socket = new WebSocket(url(), 'mqtt');
      await once(socket, 'open');
      socket.on('error', () => {}).send(message, { fin: typeof message === 'string' });
      return (await once(socket, 'close'))[0];
    };
    expect(await codeAfter('text')).toBe(1003);
    expect(await codeAfter(Buffer.alloc(400 * 1024))).toBe(1009);
    expect(await codeAfter(Buffer.alloc(3 * 1024 * 1024))).toBe(1009);
    expect(await refusalAt(url(), 'chat')).toMatch(/^400 .*one of mqtt, mqttv3.1/);
    expect((await fetch(`http://127.0.0.1:${own}/ws`)).status).toBe(426);
    expect((await fetch(`http://127.0.0.1:${own}/api/overview`)).status).toBe(404);
  });

  it('answers requests with other upgrades like those without, also with bodies', async () => {
    const h2c = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': 'AAEAAEAA' };
    const chunked = { ...h2c, 'transfer-encoding': 'chunked' };
    for (const [at, headers] of [h2c, chunked, { connection: 'Upgrade', upgrade: 'websocket' }].entries()) {
      const body = `{${' '.repeat(100_000)}"durable":true,"arguments":{"x-max-length":7}}`;
      expect((await ask('PUT', `/api/queues/%2F/q${at}`, body, headers)).status).toBe(201);
      expect((await ask('GET', `/api/queues/%2F/q${at}`, '', headers)).body).toContain('"x-max-length":7');
    }
    expect(await ask('GET', '/ws', '', h2c)).toEqual(await ask('GET', '/ws'));
    const handshake = { connection: 'Upgrade', upgrade: 'websocket' };
    for (const body of [{ 'content-length': '4' }, { 'transfer-encoding': 'chunked' }])
      expect(await ask('GET', '/ws', 'body', { ...handshake, ...body })).toEqual(await ask('GET', '/ws'));
  });
});

it('a node of two processes counts WebSockets for MQTT and not for HTTP, and closes them at its stop', async () => {
  const cluster = await LocalCluster.start({
    nodes: 1,
    settings: {
      ...{ ...tls, 'http.tls.port': `${secondHttps}`, 'websocket.http.protocols': 'mqtt', 'node.processes': '2' },
      ...{ 'http.connections.max': '3', 'mqtt.connections.max': '6' },
    },
  });
  onTestFinished(() => cluster.stop());
  const url = `wss://localhost:${secondHttps}/ws`;
  const clients: mqtt.MqttClient[] = [];
  // The second process starts later, and one process may be full before the other.
  await expect.poll(async () => clients.push(await connect(url, { ca })), { interval: 20 }).toBe(6);
  expect(await refusalAt(url)).toMatch(/^503 .*mqtt.connections.max/);
  await cluster.nodes[0]!.stop();
  await expect.poll(() => clients.filter(({ connected }) => connected)).toEqual([]);
  expect(cluster.output(100).match(/closing connection.*shutdown|shutdown.*closing connection/g)).toHaveLength(6);
});

it('a node refuses an upgrade while it starts, at HTTP ports by default, and without a required certificate', async () => {
  const settings = { ...tls, 'tls.clients': 'required', 'websocket.tls.port': `${secondOwnTls}` };
  const [lonely, whole] = [await LocalCluster.create(), await LocalCluster.start({ nodes: 1, settings })];
  onTestFinished(async () => void (await Promise.all([lonely.stop(), whole.stop()])));
  const urlOf = ({ nodes }: LocalCluster) => `${nodes[0]!.http.replace('http', 'ws')}/ws`;
  lonely.nodes[0]!.start();
  expect(await refusalAt(urlOf(whole))).toMatch(/^404 .*websocket.http.protocols/);
  expect(await refusalAt(`wss://localhost:${secondOwnTls}/ws`)).toMatch(/^403 .*tls.clients/);
  expect(await loginAt(`wss://localhost:${secondOwnTls}/ws`, certified)).toBe('in');
  await expect.poll(() => refusalAt(urlOf(lonely))).toMatch(/^503 .*this node is starting/);
});
