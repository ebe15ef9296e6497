// The page of a stream in a real browser: how far back it goes, who is behind, and its records from any offset on.

import { setTimeout as pause } from 'node:timers/promises';
import { type ChannelModel, connect } from 'amqplib';
import { afterAll, describe, expect, it } from 'vitest';
import { useCluster } from '../e2e/support.ts';
import { hasNoBrowser, useBrowser } from './browser.ts';

describe.skipIf(hasNoBrowser)('the page of a stream', () => {
  const cluster = useCluster();
  const visitors = useBrowser();
  const connections: ChannelModel[] = [];
  afterAll(async () => {
    for (const connection of connections) await connection.close();
  });

  const client = async (node: number, name: string) => {
    const connection = await connect(cluster().urls[node - 1]!, { clientProperties: { connection_name: name } });
    connections.push(connection);
    return connection.createConfirmChannel();
  };

  it('tells how far back it goes and who is behind, and shows records from any offset on', async () => {
    const { nodes } = cluster();
    const channel = await client(2, 'billing');
    await channel.assertQueue('events', { arguments: { 'x-queue-type': 'stream', 'x-max-age': '7D' } });
    const published = Date.now();
    for (let number = 0; number < 45; number++)
      channel.sendToQueue('events', Buffer.from(JSON.stringify({ order: number, state: 'paid' })));
    await channel.waitForConfirms();
    await channel.prefetch(5);
    const tracking = { 'x-stream-offset': 'first', 'x-stream-automatic-offset-tracking': true };
    let read = 0;
    await channel.consume(
      'events',
      (record) => {
        if (read++ < 20) channel.ack(record!);
      },
      { consumerTag: 'invoices', arguments: tracking },
    );
    const page = await visitors().enter(`${nodes[0]!.http}/#/queues/%2F/events`);
    await page.getByRole('heading', { name: /^The stream contains records from the last .+$/ }).waitFor();
    await page.getByText('45 records', { exact: true }).waitFor();
    await page.getByText('25 records', { exact: true }).waitFor();
    const readers = page.getByRole('table', { name: 'Readers' });
    await readers.getByText('billing').waitFor();
    await expect.poll(() => readers.getByRole('cell', { name: '25', exact: true }).count()).toBe(1);
    const records = page.getByRole('table', { name: 'Messages' });
    await records.getByRole('cell', { name: '44', exact: true }).waitFor();
    await page.getByRole('button', { name: 'Older' }).click();
    await records.getByRole('cell', { name: '25', exact: true }).waitFor();
    await page.getByLabel('Read from').fill('3');
    // Live figures come once a second, and leave what is typed.
    await pause(2_500);
    await page.getByLabel('Read from').press('Enter');
    await records.getByRole('cell', { name: '3', exact: true }).waitFor();
    expect(page.url()).toContain('from=3');
    // Today, by the clock of the browser, which must not pass midnight.
    await page.clock.setFixedTime(published);
    await page.getByLabel('Read from').fill('00:00');
    await page.getByLabel('Read from').press('Enter');
    await records.getByRole('cell', { name: '0', exact: true }).waitFor();
    await page.getByLabel('Read from').fill('soon');
    await page.getByLabel('Read from').press('Enter');
    await page.getByRole('alert').getByText("offset is 'soon', but must be first, last, next").waitFor();
    await page.getByRole('main').getByRole('link', { name: 'Topics' }).click();
    await page.getByRole('table', { name: 'Topics' }).getByText('Stream', { exact: true }).waitFor();
  });
});
