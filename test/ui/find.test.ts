// The search for messages in a real browser, and the replay of chosen dead letters.

import { connect } from 'amqplib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { useCluster } from '../e2e/support.ts';
import { hasNoBrowser, useBrowser } from './browser.ts';

describe.skipIf(hasNoBrowser)('the search on the page of a queue', () => {
  const cluster = useCluster();
  const visitors = useBrowser();

  it('finds dead letters, can be stopped and continued, and replays the chosen one', async () => {
    const { nodes, urls } = cluster();
    const connection = await connect(urls[0]!);
    onTestFinished(() => connection.close());
    const channel = await connection.createConfirmChannel();
    await channel.assertQueue('failed');
    await channel.assertQueue('work', { deadLetterExchange: '', deadLetterRoutingKey: 'failed' });
    for (let order = 0; order < 120; order++)
      channel.sendToQueue('work', Buffer.from(`{"order":${order},"note":"<img src=x>"}`), { expiration: 0 });
    await expect.poll(async () => (await channel.checkQueue('failed')).messageCount).toBe(120);
    const page = await visitors().enter(`${nodes[1]!.http}/#/queues/%2F/failed`);
    const find = async (label: string, text: string) => {
      await page.getByRole('searchbox', { name: label }).fill(text);
      await page.getByRole('button', { name: 'Find', exact: true }).click();
    };
    await find('Since', '5');
    await page.getByRole('alert').getByText('the unit is missing').waitFor();
    await find('Since', '1h');
    await page.getByText('50 matches so far: 50 of 120 messages searched.').waitFor();
    const shownTime = await page
      .getByRole('cell', { name: /^\d{4}-\d\d-\d\d / })
      .first()
      .innerText();
    await find('Since', '2026-02-30 10:00');
    await page.getByRole('alert').getByText('this date or time does not exist').waitFor();
    await find('Since', shownTime);
    await page.getByText('50 matches so far: 50 of 120 messages searched.').waitFor();

    // The next step gets no answer.
    await page.route('**/find?*', () => {}, { times: 1 });
    await page.getByRole('button', { name: 'Continue' }).click();
    await page.getByRole('progressbar').waitFor();
    await page.getByRole('button', { name: 'Stop' }).click();
    await page.getByRole('button', { name: 'Continue' }).click();
    await page.getByText('100 matches so far').waitFor();

    await find('Body contains', '"order":11');
    await page.getByText('11 matches in 120 messages.').waitFor();
    const matches = page.getByRole('table', { name: 'Matches' });
    await matches.getByRole('row', { name: '"order":115' }).getByRole('checkbox').check();
    expect(await matches.locator('img').count()).toBe(0);
    await page.getByRole('button', { name: 'Replay 1 message…' }).click();
    await page.getByRole('button', { name: 'Replay messages' }).click();
    await page.getByText('1 message replayed.').waitFor();
    expect(await matches.getByRole('checkbox').count()).toBe(10);
    const back = await channel.get('work');
    expect(back && `${back.content}`).toContain('"order":115');
    expect((await channel.checkQueue('failed')).messageCount).toBe(119);
  });
});
