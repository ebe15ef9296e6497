// Pushes and shovels of a real node in its findings and metrics, and in a real browser.

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { commands } from '../../node/cli/commands.ts';
import { runCommand } from '../../node/cli/run.ts';
import type { Finding, Push } from '../../node/http-answers/index.ts';
import { useCluster } from '../e2e/support.ts';
import { callSns } from '../support/sns-client.ts';
import { hasNoBrowser, useBrowser } from './browser.ts';

const cluster = useCluster({
  nodes: 1,
  settings: {
    'bridges.allow': 'loopback',
    'statistics.interval.milliseconds': '500',
    'findings.push.milliseconds': '100',
    'findings.queue.milliseconds': '100',
    'findings.queue.messages': '1',
  },
});
const http = () => cluster().nodes[0]!.http;

const bodies: string[] = [];
/** Answers with the status that the path names. */
const target = createServer(async (request, response) => {
  bodies.push(await text(request).catch(() => ''));
  response.writeHead(Number(request.url!.slice(1, 4))).end();
});
await once(target.listen(0, '127.0.0.1'), 'listening');
afterAll(() => void target.close());
const urlOf = (status: number) => `http://127.0.0.1:${(target.address() as AddressInfo).port}/${status}`;

async function ask(method: string, path: string, body?: object) {
  const headers = { authorization: `Basic ${btoa('guest:guest')}` };
  const response = await fetch(`${http()}/api/${path}`, { method, headers, body: JSON.stringify(body) });
  const text = await response.text();
  expect(response.ok, text).toBe(true);
  return JSON.parse(text || 'null');
}

it('a queue that grows behind its push is not said to lack consumers', async () => {
  await ask('PUT', 'queues/%2F/mails', { durable: true });
  await ask('PUT', 'parameters/push/%2F/send', { value: { queue: 'mails', url: urlOf(503) } });
  const kinds = async () => {
    await ask('POST', 'queues/%2F/mails/messages', {});
    const findings: Finding[] = (await ask('GET', 'findings')).findings;
    return findings.flatMap(({ kind, object }) => (object.vhost === '/' ? kind : [])).sort();
  };
  await expect.poll(kinds).toEqual(['push-target-down', 'queue-with-slow-pushes']);
  expect(await ask('GET', 'queues?only=no-consumer')).toEqual([]);
});

it('a shovel begins where its stream ended at its definition, however late it first runs', async () => {
  await ask('PUT', 'queues/%2F/new-log', { durable: true, arguments: { 'x-queue-type': 'stream' } });
  await ask('POST', 'queues/%2F/new-log/messages', {});
  const ends = { paused: true, 'src-queue': 'new-log', 'dest-queue': 'new-target' };
  await ask('PUT', 'parameters/shovel/%2F/new', { value: { 'src-uri': 'amqp://', 'dest-uri': 'amqp://', ...ends } });
  await ask('POST', 'queues/%2F/new-log/messages', {});
  await ask('POST', 'shovels/vhost/%2F/new/resume');
  await ask('GET', 'queues/%2F/new-target');
  await expect.poll(() => ask('GET', 'shovels/vhost/%2F/new')).toMatchObject({ forwarded: 1 });
  for (const path of ['parameters/shovel/%2F/new', 'queues/%2F/new-log', 'queues/%2F/new-target'])
    await ask('DELETE', path);
});

it("the arguments of a shovel's own queue cannot change", async () => {
  await ask('PUT', 'vhosts/typed', { default_queue_type: 'quorum' });
  await ask('PUT', 'permissions/typed/guest', { configure: '.*', write: '.*', read: '.*' });
  const ends = {
    'src-uri': 'amqp:///typed',
    'src-exchange': 'amq.fanout',
    'dest-uri': 'amqp:///typed',
    'dest-queue': 'd',
  };
  const put = (table: object) =>
    ask('PUT', 'parameters/shovel/typed/s', { value: { ...ends, 'src-queue-args': table } });
  await put({ 'x-max-length': 5, 'x-message-ttl': 500 });
  await expect.poll(() => ask('GET', 'shovels/vhost/typed/s')).toMatchObject({ status: 'running' });
  await put({ 'x-message-ttl': 500, 'x-max-length': 5 });
  await expect(put({ 'x-max-length': 5 })).rejects.toThrow(
    'value.src-queue-args: the shovel has already created its internal queue',
  );
  await ask('DELETE', 'vhosts/typed');
});

it('the push of a stream is among its readers, and in the metrics', async () => {
  await ask('PUT', 'queues/%2F/events', { durable: true, arguments: { 'x-queue-type': 'stream' } });
  await ask('POST', 'queues/%2F/events/messages', {});
  await ask('PUT', 'parameters/push/%2F/index', { value: { queue: 'events', url: urlOf(200) } });
  await expect.poll(() => ask('GET', 'pushes/%2F/index')).toMatchObject({ delivered: 1, waiting: 0, node: 'n1' });
  expect((await ask('GET', 'queues/%2F/events')).readers).toMatchObject([{ push: 'index', behind: 0 }]);
  expect((await ask('GET', 'topics/%2F/events?readers=true')).readers).toMatchObject([{ push: 'index', lag: 0 }]);
  const metrics = await (
    await fetch(`${http()}/metrics`, { headers: { authorization: `Basic ${btoa('guest:guest')}` } })
  ).text();
  expect(metrics).toContain('warren_push_state{vhost="/",push="index",state="running"} 1');
  expect(metrics).toContain('warren_push_delivered_total{vhost="/",push="index"} 1');
  expect(metrics).toContain('warren_push_failed_total{vhost="/",push="index"} 0');
});

async function warren(name: string, line: string): Promise<string> {
  const out = new PassThrough({ encoding: 'utf8' });
  const surroundings = { out, errors: out, input: Readable.from([]), environment: {}, local: () => [] };
  await runCommand(name, commands[name]!, [...line.split(' '), '--http', http()], surroundings);
  return `${out.read()}`;
}
const shovels = (line: string) => warren('shovels', line);

it('a shovel that is held up says so in the command, the findings and the metrics, and its queue outlasts it', async () => {
  const add = 'add copy --src-exchange amq.fanout --dest-exchange amq.direct';
  const kinds = async () =>
    ((await ask('GET', 'findings')).findings as Finding[]).flatMap(({ kind, object }) =>
      object.name.endsWith('copy') ? kind : [],
    );
  expect(await shovels(`${add} --paused`)).toBe("shovel 'copy' was added and is paused\n");
  await shovels('resume copy');
  await expect
    .poll(() => ask('POST', 'exchanges/%2F/amq.fanout/publish', { routing_key: 'k', payload: '', properties: {} }))
    .toEqual({ routed: true });
  await expect.poll(kinds).toEqual(['shovel-held-up']);
  expect(await shovels(add)).toContain(
    "but is not moving messages: exchange 'amq.direct' cannot route the next message",
  );
  expect(await shovels('show copy')).toMatch(/^copy +exchange amq.fanout +exchange amq.direct +blocked +1 +0$/m);
  const metrics = await (
    await fetch(`${http()}/metrics`, { headers: { authorization: `Basic ${btoa('guest:guest')}` } })
  ).text();
  expect(metrics).toContain('warren_shovel_state{vhost="/",shovel="copy",state="blocked"} 1');
  expect(metrics).not.toContain('push="copy"');
  expect(JSON.stringify(await ask('GET', 'definitions'))).not.toContain('amq.shovel');
  await shovels('delete copy');
  await expect.poll(kinds).toEqual(['shovel-queue-left-over']);
});

it('the flags of a shovel reach its messages in another virtual host', async () => {
  await ask('PUT', 'vhosts/far', {});
  await ask('PUT', 'queues/%2F/few', { durable: true });
  await ask('POST', 'queues/%2F/few/messages', {});
  expect(
    await shovels(
      'add once --src-queue few --dest-vhost far --dest-queue few --src-delete-after 1 --dest-publish-properties expiration=600000 --dest-publish-properties priority=2',
    ),
  ).toContain("shovel 'once' was added");
  await expect.poll(() => shovels('list')).toBe('no shovels\n');
  await expect
    .poll(() => ask('POST', 'queues/far/few/get', { count: 2, ackmode: 'ack_requeue_false' }))
    .toMatchObject([{ properties: { expiration: '600000', priority: 2 } }]);
});

const key = `whsec_${'a'.repeat(32)}`;

/** Makes a topic with an HTTP subscription that is not confirmed. */
async function subscribe(Name: string) {
  const TopicArn = (await callSns(http(), 'CreateTopic', { Name })).one('TopicArn');
  const Attributes = { RawMessageDelivery: true };
  await callSns(http(), 'Subscribe', { TopicArn, Protocol: 'http', Endpoint: `${urlOf(200)}?secret`, Attributes });
  const { Token } = JSON.parse(await vi.waitUntil(() => bodies.find((body) => body.includes(TopicArn)), 30_000));
  const { name, definition } = ((await ask('GET', 'pushes')) as Push[]).find((push) => push.definition.topic === Name)!;
  return {
    name,
    confirm: () => callSns(http(), 'ConfirmSubscription', { TopicArn, Token }),
    async expectChanged() {
      const { pending, ...changed } = (await ask('GET', `pushes/%2F/${name}`)).definition;
      expect(pending).toBeFalsy();
      expect(changed).toEqual({ ...definition, pending: undefined, concurrency: 3, keys: ['(hidden)'] });
      await callSns(http(), 'Publish', { TopicArn, Message: Name });
      await expect.poll(() => bodies).toContain(Name);
    },
  };
}

it('the command shows the topic and the missing confirmation of a subscription, and changes only what is given', async () => {
  const { name, confirm, expectChanged } = await subscribe('news');
  const folder = mkdtempSync(join(tmpdir(), 'warren-push-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'key'), key);
  expect(await warren('pushes', `pause ${name}`)).toContain(`push '${name}' paused`);
  await warren('pushes', `change ${name} --concurrency 3 --key-file ${join(folder, 'key')}`);
  await warren('pushes', `resume ${name}`);
  await expect.poll(() => warren('pushes', 'list')).toMatch(/ topic news +\S+ +unconfirmed .*SubscribeURL/s);
  await confirm();
  expect(await warren('pushes', 'list')).not.toContain('confirm');
  await expectChanged();
});

describe.skipIf(hasNoBrowser)('the pages of pushes and shovels', () => {
  const visitors = useBrowser();

  it('show a subscription of SNS, and keep a confirmation that arrives while its form is open', async () => {
    const { name, confirm, expectChanged } = await subscribe('alerts');
    const page = await visitors().enter(`${http()}/#/pushes`);
    const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
    await page
      .getByRole('row', { name: /topic alerts.*Unconfirmed.*SubscribeURL/ })
      .getByRole('link', { name })
      .click();
    await press('Pause');
    await press('Resume');
    await page.getByRole('heading', { name: 'Unconfirmed' }).waitFor();
    await press('Edit…');
    await confirm();
    await page.getByLabel('Concurrent requests').fill('3');
    const more = page.getByLabel('Additional fields');
    await more.fill(JSON.stringify({ ...JSON.parse(await more.inputValue()), keys: [key] }));
    await press('Save changes');
    await page.getByText(`Push ${name} updated.`).waitFor();
    await expectChanged();
    await page.getByRole('link', { name: 'topic alerts' }).click();
    await page.getByText('Its HTTP subscriptions are').waitFor();
  });

  it("name a queue's subscription on the page of its topic, without its arguments", async () => {
    const TopicArn = (await callSns(http(), 'CreateTopic', { Name: 'uploads' })).one('TopicArn');
    const FilterPolicy = JSON.stringify({ kind: ['long'.repeat(5_000)] });
    for (const [queue, Attributes] of Object.entries({ all: { RawMessageDelivery: true }, some: { FilterPolicy } })) {
      await ask('PUT', `queues/%2F/${queue}`, { durable: true });
      const Endpoint = `arn:aws:sqs:eu-west-1:000000000000:${queue}`;
      await callSns(http(), 'Subscribe', { TopicArn, Protocol: 'sqs', Endpoint, Attributes });
    }
    const page = await visitors().enter(`${http()}/#/exchanges/%2F/uploads`);
    const rows = page.getByRole('row', { name: /SNS subscription (all|some)/ });
    await expect.poll(() => rows.count()).toBe(2);
    await rows.getByRole('link', { name: 'some' }).click();
    await page.getByRole('definition').filter({ hasText: 'SNS subscription' }).getByRole('button').click();
    await page.getByRole('button', { name: 'Unbind', exact: true }).click();
    await page.getByText('some is no longer bound').waitFor();
  });

  it('add a shovel, say why nothing moves, and pause and delete it', async () => {
    await ask('PUT', 'queues/%2F/orders', { durable: true });
    await ask('POST', 'queues/%2F/orders/messages', {});
    const page = await visitors().enter(`${http()}/#/shovels`);
    const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
    await press('Add shovel…');
    await page.getByLabel('Name', { exact: true }).fill('archive');
    await page.getByLabel('Source name').fill('orders');
    await page.getByLabel('Destination name').fill('orders');
    await press('Add shovel');
    await page.getByRole('alert').getByText('dest-queue leads back').waitFor();
    await page.getByLabel('Destination name').fill('old');
    await page.getByLabel('Additional fields').fill('{"dest-predeclared": true}');
    await press('Add shovel');
    const row = page.getByRole('row', { name: /archive.*Blocked.*queue 'old' does not exist/ });
    await row.getByRole('link', { name: 'orders' }).click();
    await page.getByRole('heading', { name: '1 message waiting to be shoveled' }).waitFor();
    await row.getByRole('link', { name: 'archive' }).click();
    await page.getByRole('heading', { name: /^Blocked/ }).waitFor();
    await press('Pause');
    await page.getByRole('heading', { name: /^Paused/ }).waitFor();
    await ask('PUT', 'queues/%2F/old', { durable: true });
    await press('Resume');
    await expect.poll(() => ask('GET', 'shovels')).toMatchObject([{ state: 'running', forwarded: 1, waiting: 0 }]);
    await press('Delete…');
    await press('Delete shovel');
    await page.getByText('No shovels.').waitFor();
    await press('Add shovel…');
    await page.getByLabel('Name', { exact: true }).fill('drain');
    await page.locator('select[name=from]').selectOption('AMQP 1.0 address');
    await page.getByLabel('Source name').fill('/queues/orders');
    await page.getByLabel('Source URI').fill('amqp://127.0.0.1:30999');
    await page.getByLabel('Destination name').fill('old');
    await page.getByLabel('Additional fields').fill('{"paused": true}');
    await press('Add shovel');
    await page.getByRole('row', { name: /drain.*\/queues\/orders at amqp/ }).waitFor();
    await ask('DELETE', 'parameters/shovel/%2F/drain');
  });

  it('keep the warnings of an import until they are closed', async () => {
    const page = await visitors().enter(`${http()}/#/definitions`);
    await page.getByRole('button', { name: 'Import definitions…' }).click();
    const buffer = Buffer.from('{"queues": [], "gadgets": [1]}');
    await page.locator('input[type=file]').setInputFiles({ name: 'a.json', mimeType: 'application/json', buffer });
    await page.getByRole('button', { name: 'Import definitions', exact: true }).click();
    const dialog = page.getByRole('dialog', { name: 'Imported with warnings' });
    await dialog.getByText("Skipped: section 'gadgets'").waitFor();
    await dialog.getByRole('button', { name: 'Close' }).click();
    await dialog.waitFor({ state: 'detached' });
  });

  it('add a push, say why nothing moves, and change, pause and delete it', async () => {
    await ask('PUT', 'queues/%2F/images', { durable: true });
    await ask('POST', 'queues/%2F/images/messages', {});
    const page = await visitors().enter(`${http()}/#/queues/%2F/images`);
    const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
    await press('Add push…');
    await page.getByLabel('Name', { exact: true }).fill('resize');
    await page.getByLabel('URL').fill('nowhere');
    await press('Add push');
    await page.getByRole('alert').getByText('url must be a valid URL').waitFor();
    await page.getByLabel('URL').fill(`${urlOf(404)}?token=1`);
    await press('Add push');
    const row = page.getByRole('row', { name: /resize.*Target down.*Correct the URL.*status 404, .* ago/ });
    await row.waitFor();
    await page.getByRole('heading', { name: '1 message waiting to be pushed' }).waitFor();
    await row.getByRole('link').click();
    await press('Edit…');
    expect(await page.getByLabel('URL').inputValue()).toBe(`${urlOf(404)}?(hidden)`);
    await page.getByLabel('URL').fill(urlOf(200));
    await press('Save changes');
    await page.getByText(/status 200, .* ago/).waitFor();
    await press('Pause');
    await page.getByRole('heading', { name: /^Paused/ }).waitFor();
    await press('Resume');
    await page.getByRole('heading', { name: /^Running/ }).waitFor();
    await press('Edit…');
    await ask('POST', 'pushes/%2F/resize/pause');
    await page.getByLabel('Concurrent requests').fill('3');
    await press('Save changes');
    await expect
      .poll(() => ask('GET', 'pushes/%2F/resize'))
      .toMatchObject({ paused: true, definition: { concurrency: 3 } });
    await page.getByRole('navigation').getByRole('link', { name: 'Pushes' }).click();
    await page
      .getByRole('row', { name: /resize/ })
      .getByRole('button', { name: 'Resume' })
      .click();
    await page
      .getByRole('row', { name: /resize.*Running/ })
      .getByRole('link', { name: 'resize' })
      .click();
    await press('Delete…');
    await press('Delete push');
    await page.getByText('Push resize deleted.').waitFor();
    expect(await ask('GET', 'pushes?queue=images')).toEqual([]);
  });
});
