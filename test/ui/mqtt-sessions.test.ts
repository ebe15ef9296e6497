// The sessions of real MQTT clients in the management API, in the metrics, and in a real browser.

import { connectAsync, type IClientOptions } from 'mqtt';
import * as v from 'valibot';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { MqttSession } from '../../node/http-answers/index.ts';
import { useCluster } from '../e2e/support.ts';
import { hasNoBrowser, useBrowser } from './browser.ts';

const ports = await freePorts(3);
const cluster = useCluster({ settingsOf: (node) => ({ 'mqtt.port': `${ports[node - 1]}` }) });

async function ask(method: string, path: string, body?: object, user = 'guest') {
  const response = await fetch(`${cluster().nodes[0]!.http}/api/${path}`, {
    method,
    headers: { authorization: `Basic ${btoa(`${user}:${user}`)}` },
    body: body === undefined ? null : JSON.stringify(body),
  });
  const text = await response.text();
  return { status: response.status, body: text === '' ? undefined : JSON.parse(text) };
}
const get = async (path: string, user?: string) => (await ask('GET', `mqtt-sessions${path}`, undefined, user)).body;
const namesIn = async (query: string) => (await get(`?page=1&${query}`)).items.map(({ name }: MqttSession) => name);
const patience = { timeout: 15_000, interval: 100 };

/** By default at the second node, which the API is not asked at. */
async function connect(clientId: string, { port = ports[1]!, ...options }: IClientOptions = {}) {
  const terms = { clientId, clean: false, reconnectPeriod: 0, ...options };
  const client = await vi.waitFor(() => connectAsync(`mqtt://127.0.0.1:${port}`, terms, false), patience);
  onTestFinished(() => client.endAsync(true));
  return client;
}

describe('the API of MQTT sessions', () => {
  it('lists the lasting sessions with their connections and messages, by page, filter and order', async () => {
    const away = await connect('meter/1');
    await away.subscribeAsync({ 'a.b/+/#': { qos: 1 }, news: { qos: 0 } });
    await away.endAsync();
    await connect('meter');
    const clean = await connect('phone', { clean: true });
    for (const body of ['1', '2']) await clean.publishAsync('a.b/c', body, { qos: 1 });
    await ask('PUT', 'queues/%2F/orders', {});
    const lasting = { vhost: '/', expiry_seconds: 30 * 86_400 };
    await expect
      .poll(() => get('?sort=name'), patience)
      .toMatchObject([
        { ...lasting, name: 'meter', connected: true, connection: { node: 'n2' }, messages: 0, subscription_count: 0 },
        { ...lasting, name: 'meter/1', connected: false, messages: 2, subscription_count: 2 },
      ]);
    expect(await namesIn('name=R/')).toEqual(['meter/1']);
    expect(await namesIn('name=qos')).toEqual([]);
    expect(await namesIn('sort=name&sort_reverse=true&page_size=1')).toEqual(['meter/1']);
    await expect.poll(() => namesIn('only=not-empty'), patience).toEqual(['meter/1']);
    await expect.poll(() => namesIn('sort=connected&sort_reverse=true'), patience).toEqual(['meter', 'meter/1']);
  });

  it('shows the subscriptions of a session, and the expiry that a policy sets', async () => {
    const options = { 'x-mqtt-no-local': true, 'x-mqtt-retain-as-published': true, 'x-mqtt-subscription-id': 7 };
    const queue = encodeURIComponent('mqtt-subscription-meter/1qos1');
    const shared = { routing_key: '$share.g.jobs.*', arguments: { 'x-mqtt-qos': 2, ...options } };
    await ask('POST', `bindings/%2F/e/amq.topic/q/${queue}`, shared);
    await ask('POST', `bindings/%2F/e/amq.direct/q/${queue}`, { routing_key: 'other' });
    const policy = { pattern: '^mqtt-', definition: { expires: 3_600_000 } };
    expect(await ask('PUT', 'policies/%2F/short', policy)).toEqual({ status: 201 });
    await expect.poll(() => get('/%2F/meter%2F1'), patience).toMatchObject({ expiry_seconds: 3600 });
    const session = await get('/%2F/meter%2F1');
    expect(v.parse(MqttSession, session)).toEqual(session);
    expect(session.subscriptions.map(Object.values).sort()).toEqual([
      ['$share/g/jobs/+', 2, true, true, 7, 'mqtt-share-g/jobs/+'],
      ['a.b/+/#', 1, false, false, null, null],
      ['news', 0, false, false, null, null],
    ]);
  });

  it('finds a clean session by its client id', async () => {
    await connect('phone', { clean: true });
    expect(await get('/%2F/phone')).toMatchObject({ queue: null, connected: true, connection: { node: 'n2' } });
    expect(await get('/%2F/phon')).toMatchObject({ detail: "no MQTT session 'phon'" });
    expect((await ask('DELETE', 'mqtt-sessions/%2F/phone')).status).toBe(404);
  });

  it('shows and deletes only what the user may see and delete as queues and connections', async () => {
    await ask('PUT', 'vhosts/shop', {});
    for (const user of ['clerk', 'stranger']) await ask('PUT', `users/${user}`, { password: user, tags: 'management' });
    await ask('PUT', 'permissions/%2F/clerk', { configure: '^$', write: '.*', read: '.*' });
    await ask('PUT', 'permissions/shop/stranger', { configure: '.*', write: '.*', read: '.*' });
    await connect('meter');
    await connect('phone', { clean: true });
    await connect('meter', { username: 'shop:stranger', password: 'stranger' });
    expect(await get('?page=1', 'stranger')).toMatchObject({ items: [{ connection: { vhost: 'shop' } }] });
    expect((await get('/%2F/meter')).connection.user).toBe('guest');
    const seen = await get('/%2F/meter', 'clerk');
    expect([seen.connected, seen.connection]).toEqual([true, undefined]);
    const refused = [
      await ask('GET', 'mqtt-sessions/%2F/phone', undefined, 'clerk'),
      await ask('GET', 'mqtt-sessions/%2F', undefined, 'stranger'),
      await ask('DELETE', 'mqtt-sessions/%2F/meter', undefined, 'clerk'),
    ];
    expect(refused.map(({ status }) => status)).toEqual([404, 401, 403]);
  });

  it('ends a session with its connection', async () => {
    const client = await connect('meter');
    expect((await ask('DELETE', 'mqtt-sessions/%2F/meter')).status).toBe(204);
    await expect.poll(() => client.connected, patience).toBe(false);
    await expect.poll(async () => (await ask('GET', 'mqtt-sessions/%2F/meter')).status, patience).toBe(404);
  });
});

it("RabbitMQ's metrics count each message for the protocol of its client", async () => {
  // No other test uses the third node.
  const { http } = cluster().nodes[2]!;
  const old = await connect('old', { port: ports[2]!, protocolId: 'MQIsdp', protocolVersion: 3, clean: true });
  const lasting = await connect('lasting', { port: ports[2]! });
  for (const client of [old, lasting]) await client.subscribeAsync('counted', { qos: 1 });
  for (const body of ['1', '2']) await old.publishAsync('counted', body, { qos: 1 });
  const body = JSON.stringify({ routing_key: 'counted', payload: '3', payload_encoding: 'string', properties: {} });
  const headers = { authorization: `Basic ${btoa('guest:guest')}` };
  await fetch(`${http}/api/exchanges/%2F/amq.topic/publish`, { method: 'POST', headers, body });
  const read = async () => {
    const text = await (await fetch(`${http}/metrics`)).text();
    const found = text.matchAll(
      /^rabbitmq_(?:global_messages_|global_|channel_messages_)(\w+)(?:\{protocol="(\w+)".*)? (\d+)$/gm,
    );
    return Object.fromEntries(
      Array.from(found, ([, name, label = 'all', value]) => [`${name} ${label}`, Number(value)]),
    );
  };
  await expect.poll(read, patience).toMatchObject({
    ...{
      'received_total mqtt310': 2,
      'received_total http': 1,
      'received_total mqtt311': 0,
      'received_total amqp091': 0,
    },
    ...{ 'confirmed_total mqtt310': 2, 'routed_total mqtt310': 2, 'publishers mqtt310': 1, 'published_total all': 3 },
    ...{ 'delivered_consume_auto_ack_total mqtt310': 3, 'delivered_total all': 3, 'delivered_total amqp091': 0 },
    ...{ 'delivered_total mqtt311': 3, 'acknowledged_total mqtt311': 3, 'consumers mqtt311': 1, 'consumers http': 0 },
  });
});

describe.skipIf(hasNoBrowser)('the pages of MQTT sessions', () => {
  const visitors = useBrowser();

  it('list the sessions, end one, and find a clean one', async () => {
    await (await connect('pump/7')).subscribeAsync('plant/+/alarm', { qos: 1 });
    const phone = await connect('phone', { clean: true });
    const page = await visitors().enter(cluster().nodes[0]!.http);
    await page.getByRole('link', { name: 'MQTT sessions' }).click();
    await page
      .getByRole('row', { name: /pump.7.*Connected to n2/ })
      .getByRole('link')
      .click();
    await page.getByRole('table', { name: 'Subscriptions' }).getByText('plant/+/alarm').waitFor();
    await page.getByRole('button', { name: 'Delete session…' }).click();
    await page.getByLabel('Type pump/7 to confirm').fill('pump/7');
    await page.getByRole('button', { name: 'Delete session', exact: true }).click();
    await page.getByText('Session pump/7 deleted.').waitFor();
    await page.getByLabel('Filter by client ID').fill('phone');
    await page.getByRole('link', { name: 'Look up this client ID' }).click();
    await page.getByRole('button', { name: 'Close connection…' }).click();
    await page.getByRole('button', { name: 'Close connection', exact: true }).click();
    await expect.poll(() => phone.connected, patience).toBe(false);
  });
});
