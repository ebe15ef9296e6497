// The pages of topics in a real browser, with clients of Kafka and AMQP: who reads, who is behind and at which record, and changes by their loss.

import { connect } from 'amqplib';
import { type ConsumerRunConfig, Kafka, logLevel, Partitioners, type Producer } from 'kafkajs';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { partitionOfKey } from '../../cluster/machine/metadata/partitioner.ts';
import { useCluster } from '../e2e/support.ts';
import { hasNoBrowser, signIn, useBrowser } from './browser.ts';

const kafkaPorts = await freePorts(3);

describe.skipIf(hasNoBrowser)('the pages of topics', () => {
  const cluster = useCluster({ settingsOf: (node) => ({ 'kafka.port': `${kafkaPorts[node - 1]}` }) });
  const visitors = useBrowser();
  const kafka = new Kafka({ brokers: kafkaPorts.map((port) => `127.0.0.1:${port}`), logLevel: logLevel.NOTHING });
  const ends: (() => Promise<void>)[] = [];
  let producer: Producer;

  const at = (hash: string) => `${cluster().nodes[0]!.http}/${hash}`;
  const api = async (method: string, path: string, body?: object) => {
    const headers = { authorization: `Basic ${Buffer.from('guest:guest').toString('base64')}` };
    const response = await fetch(at(`api/${path}`), { method, headers, body: JSON.stringify(body) });
    const text = await response.text();
    return { status: response.status, body: text === '' ? null : JSON.parse(text) };
  };
  const makeTopic = (name: string, partitions: number) =>
    api('PUT', `topics/%2F/${name}`, { partitions, settings: { 'retention.ms': 604_800_000 } });
  const order = (number: number) => ({ key: `customer-${number % 97}`, value: `{"order":${number},"state":"paid"}` });
  const write = (topic: string, partition: number, count: number) =>
    producer.send({ topic, messages: Array.from({ length: count }, (_, number) => ({ ...order(number), partition })) });
  const joinGroup = async (groupId: string, topic: string, config: ConsumerRunConfig) => {
    const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 200, maxBytesPerPartition: 4096 });
    ends.push(() => consumer.disconnect());
    await consumer.subscribe({ topic, fromBeginning: true });
    await consumer.run(config);
  };
  const amqpChannel = async (name: string) => {
    const connection = await connect(cluster().urls[1]!, { clientProperties: { connection_name: name } });
    ends.push(() => connection.close());
    const channel = await connection.createChannel();
    await channel.prefetch(200);
    return channel;
  };
  const row = (page: Page, table: string, name: string) =>
    page.getByRole('table', { name: table }).getByRole('row', { name });
  const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();

  beforeAll(async () => {
    expect((await makeTopic('payments', 3)).status).toBe(201);
    producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    ends.push(() => producer.disconnect());
    await producer.connect();
    await write('payments', 0, 10);
    await write('payments', 2, 30);
    await api('POST', 'consumer-groups/%2F/billing/offsets', { topic: 'payments', to: 8 });
    await joinGroup('stuck', 'payments', { autoCommit: false, eachMessage: async () => {} });
    const channel = await amqpChannel('archive');
    for (const stream of ['payments-0', 'payments-2'])
      await channel.consume(stream, (record) => channel.ack(record!), { arguments: { 'x-stream-offset': 'first' } });
    await api('PUT', 'queues/%2F/clicks', { durable: true, arguments: { 'x-queue-type': 'stream' } });
    await api('PUT', 'queues/%2F/jobs', { durable: true });
  });
  afterAll(async () => {
    await Promise.all(ends.map((end) => end()));
  });

  it('list a topic once, and keep its partitions out of the queues', async () => {
    const page = await visitors().enter(at('#/queues'));
    await row(page, 'Queues', 'jobs').waitFor();
    expect(await page.getByRole('table', { name: 'Queues' }).getByRole('link').allTextContents()).toEqual(['jobs']);
    await page.getByRole('link', { name: 'Queues 1', exact: true }).waitFor();
    for (const hash of ['#/topics', '#/queues?only=stream']) {
      await page.goto(at(hash));
      await row(page, 'Topics', 'payments 3 40').getByText('7 days').waitFor();
      await row(page, 'Topics', 'clicks Stream').getByText('unlimited').waitFor();
    }
  });

  it('show readers of both protocols, and lead from a lag to its record', async () => {
    const page = await visitors().enter(at('#/topics/%2F/payments'));
    await page.getByRole('heading', { name: 'stuck is up to 40 records behind' }).waitFor();
    await row(page, 'Readers', 'archive AMQP Connected 0').waitFor();
    await press(page, 'Chart the lag of billing');
    await page.getByRole('img', { name: 'Lag (records): billing 24' }).waitFor();
    await row(page, 'Readers', 'billing Kafka No members 24').getByRole('link', { name: '8 in partition 2' }).click();
    await page.getByRole('heading', { name: 'Records in partition 2' }).waitFor();
    await page.locator('pre').getByText('"order": 8').waitFor();
    await row(page, 'Messages', '{"order":8,').getByText('customer-8').waitFor();
  });

  it('keep the history of a lag for a page that opens later', async () => {
    const lags = async () => {
      const { history } = (await api('GET', 'topics/%2F/payments?readers=true&history=true&reader=kafka:billing')).body;
      return history.lag_max.slice(-2).map(([, lag]: number[]) => lag);
    };
    await expect.poll(lags, { timeout: 30_000 }).toEqual([24, 24]);
  });

  it('do not call a group without offsets up to date', async () => {
    const page = await visitors().enter(at('#/groups'));
    await row(page, 'Consumer groups', 'up to 40').getByRole('link', { name: 'stuck' }).click();
    await page
      .getByText('up to 40 records behind (an estimate, because the group has no committed offset in 3 partitions)')
      .waitFor();
    await row(page, 'Partitions', 'payments 2 none').getByRole('link', { name: 'none' }).click();
    await page.locator('pre').getByText('"order": 0').waitFor();
  });

  it('lead from a partition and from the exchange to the topic', async () => {
    const page = await visitors().enter(at('#/queues/%2F/payments-2'));
    await row(page, 'Consumer groups', 'billing Empty 0 22').waitFor();
    await row(page, 'Consumer groups', 'stuck Stable 1 up to 30').waitFor();
    await page.getByRole('link', { name: 'topic payments' }).waitFor();
    await page.goto(at('#/exchanges/%2F/payments'));
    await page.getByText('Type direct, virtual host /, durable', { exact: true }).waitFor();
    await page.getByRole('link', { name: 'topic payments' }).click();
    await page.getByText('Virtual host /, 3 partitions').waitFor();
  });

  it('lead from a finding to its topic, which shows it too', async () => {
    await makeTopic('holed', 3);
    await api('DELETE', 'queues/%2F/holed-1');
    const page = await visitors().enter(at('#/'));
    await page.getByRole('link', { name: 'Open topic', exact: true }).click();
    await page.locator('[data-page="topic"]').getByText('Topic holed is missing partition 1').waitFor();
    await api('DELETE', 'topics/%2F/holed');
  });

  it('publish a record to the partition of its key, not to the partition that they show', async () => {
    await api('PUT', 'topics/%2F/prices', { partitions: 2, settings: { 'retention.ms': 999_999_999 } });
    const partition = partitionOfKey(Buffer.from('jobs'), 2);
    const page = await visitors().enter(at(`#/topics/%2F/prices?partition=${1 - partition}`));
    await page.getByRole('definition').getByText('11 d 13 h').waitFor();
    await press(page, 'Publish…');
    await page.getByRole('dialog').getByLabel('Key').fill('jobs');
    await press(page, 'Publish message');
    const found = async () => (await api('GET', 'topics/%2F/prices/find?key=jobs')).body.matches;
    await expect.poll(found).toMatchObject([{ partition, offset: 0 }]);
    await api('DELETE', 'topics/%2F/prices');
  });

  it('make and change a topic, and ask for its name before records are lost', async () => {
    const page = await visitors().enter(at('#/topics'));
    const retention = async () => (await api('GET', 'topics/%2F/audit')).body.retention;
    await press(page, 'Create topic…');
    await page.getByLabel('Name', { exact: true }).fill('payments');
    await press(page, 'Create topic');
    await page.getByRole('alert').getByText("topic 'payments' in vhost '/' already exists").waitFor();
    await page.getByLabel('Name', { exact: true }).fill('audit');
    await press(page, 'Create topic');
    await press(page, 'Add partitions…');
    await page.getByLabel('Total number of partitions').fill('25');
    await press(page, 'Add partitions');
    await page.getByText('Virtual host /, 25 partitions').waitFor();
    await press(page, 'Next');
    await row(page, 'Partitions', 'audit-24').waitFor();
    await write('audit', 24, 2);
    await page.getByText('2 records', { exact: true }).waitFor();
    await press(page, 'Change retention…');
    await page.getByLabel('Retention time').fill('');
    await press(page, 'Change retention');
    await page.getByRole('definition').getByText('unlimited').waitFor();
    await press(page, 'Change retention…');
    await page.getByLabel('Retention time').fill('1.5');
    await page.getByLabel('Maximum size per partition').fill('512');
    await press(page, 'Change retention');
    await page.getByLabel('Type audit to confirm').fill('audit');
    expect(await retention()).toMatchObject({ milliseconds: null, bytes: null });
    await press(page, 'Shorten retention');
    await page.getByRole('definition').getByText('36 hours, up to 512 MiB per partition').waitFor();
    await press(page, 'Delete topic…');
    await page.getByText('2 records will be permanently deleted').waitFor();
    await page.getByLabel('Type audit to confirm').fill('audit');
    await press(page, 'Delete topic');
    await page.getByRole('heading', { name: 'Topics' }).waitFor();
    expect((await api('GET', 'topics/%2F/audit')).status).toBe(404);
  });

  it('ask before an empty topic is deleted, and count records that came while the page was paused', async () => {
    for (const name of ['spare', 'late']) await makeTopic(name, 1);
    const page = await visitors().enter(at('#/topics/%2F/spare'));
    await press(page, 'Delete topic…');
    await page.getByLabel('Type spare to confirm').fill('spare');
    await press(page, 'Delete topic');
    await page.getByText('Topic spare deleted.').waitFor();
    await row(page, 'Topics', 'late').getByRole('link').click();
    await page.getByRole('heading', { name: 'The topic is empty' }).waitFor();
    await press(page, 'Live');
    await page.getByRole('button', { name: 'Paused' }).waitFor();
    await write('late', 0, 1);
    await expect.poll(async () => (await api('GET', 'topics/%2F/late')).body.records).toBe(1);
    await press(page, 'Delete topic…');
    await page.getByText('1 record will be permanently deleted').waitFor();
  });

  it('keep the rows of a list in their places until the user sorts again', async () => {
    for (const name of ['rank-a', 'rank-b']) await makeTopic(name, 1);
    const page = await visitors().enter(at('#/topics?name=rank&sort=partitions'));
    const names = () => page.getByRole('table', { name: 'Topics' }).getByRole('link').allTextContents();
    await expect.poll(names).toEqual(['rank-a', 'rank-b']);
    await makeTopic('rank-a', 2);
    await row(page, 'Topics', 'rank-a 2').waitFor();
    expect(await names()).toEqual(['rank-a', 'rank-b']);
    await press(page, 'Refresh sort order');
    await expect.poll(names).toEqual(['rank-b', 'rank-a']);
  });

  it('show a user only the topics of virtual hosts with a permission', async () => {
    await api('PUT', 'vhosts/shop');
    await api('PUT', 'users/ada', { password: 'a long password', tags: 'management' });
    for (const user of ['ada', 'guest'])
      await api('PUT', `permissions/shop/${user}`, { configure: '.*', write: '.*', read: '.*' });
    await api('PUT', 'topics/shop/carts', {});
    const page = await visitors().open(at('#/topics'));
    await signIn(page, 'ada', 'a long password');
    await row(page, 'Topics', 'carts').waitFor();
    await page.getByText('1 to 1 of 1', { exact: true }).waitFor();
    await page.goto(at('#/topics/%2F/payments'));
    await page.getByRole('alert').waitFor();
    expect(await page.getByRole('table').count()).toBe(0);
  });

  it('say that they load until their figures come', async () => {
    const page = await visitors().enter(at('#/queues'));
    const { promise: held, resolve: release } = Promise.withResolvers<void>();
    await page.route('**/ui/live?*', (request) => held.then(() => request.continue()));
    for (const hash of ['#/topics', '#/topics/%2F/payments', '#/queues/%2F/jobs']) {
      await page.goto(at(hash));
      await page.getByText('Loading…').waitFor();
    }
    release();
    await page.locator('#cause').waitFor();
    await page.locator('.loading').waitFor({ state: 'detached' });
  });

  it('fit on every screen', async () => {
    const page = await visitors().enter(at('#/'));
    for (const width of [1440, 1024, 920, 768, 390, 320]) {
      await page.setViewportSize({ width, height: 800 });
      for (const [hash, table] of [
        ['#/topics', 'Topics'],
        ['#/topics/%2F/payments', 'Messages'],
      ] as const) {
        await page.goto(at(hash));
        await page.getByRole('table', { name: table }).waitFor();
        const tooWide = () => page.locator('html').evaluate((element) => element.scrollWidth - element.clientWidth);
        expect(await tooWide(), `${hash} at ${width}`).toBeLessThanOrEqual(0);
      }
    }
  });
});
