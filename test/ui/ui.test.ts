// The web UI in a real browser, on a cluster of three nodes: signing in, why a queue grows, what cannot be undone, names that look like markup,
// keys, and a node that dies.

import { readFileSync } from 'node:fs';
import { type ChannelModel, connect } from 'amqplib';
import { afterEach, describe, expect, it } from 'vitest';
import { useCluster } from '../e2e/support.ts';
import { until } from '../interop/brokers.ts';
import { hasNoBrowser, signIn, useBrowser } from './browser.ts';

const markup = '<img src=x onerror="alert(1)">';

describe.skipIf(hasNoBrowser)('the web UI', () => {
  const cluster = useCluster();
  const visitors = useBrowser();
  const url = (node = 1) => `${cluster().nodes[node - 1]!.http}/`;
  const at = (hash: string, node = 1) => `${url(node)}${hash}`;

  const connections: ChannelModel[] = [];
  const timers: NodeJS.Timeout[] = [];
  afterEach(async () => {
    for (const timer of timers.splice(0)) clearInterval(timer);
    for (const connection of connections.splice(0)) await connection.close().catch(() => {});
  });
  const client = async (node = 1, name = 'test') => {
    const connection = await connect(cluster().urls[node - 1]!, { clientProperties: { connection_name: name } });
    connection.on('error', () => {});
    connections.push(connection);
    return connection.createConfirmChannel();
  };
  const fill = async (queue: string, count: number, body = 'x') => {
    const channel = await client();
    await channel.assertQueue(queue, { arguments: { 'x-queue-type': 'quorum' } });
    for (let sent = 0; sent < count; sent++) channel.sendToQueue(queue, Buffer.from(body), { persistent: true });
    await channel.waitForConfirms();
    return channel;
  };
  const depth = async (queue: string): Promise<number> => {
    const headers = { authorization: `Basic ${Buffer.from('guest:guest').toString('base64')}` };
    const response = await fetch(`${url(2)}api/queues/%2F/${encodeURIComponent(queue)}`, { headers });
    return ((await response.json()) as { messages: number }).messages;
  };
  /** The replica that answers may be a moment behind the change. */
  const settles = (queue: string, count: number) => until(async () => (await depth(queue)) === count, 30_000);

  it('signs in to the page that was asked for, refuses a wrong password, holds on other nodes, and signs out', async () => {
    const page = await visitors().open(at('#/nodes'));
    await signIn(page, 'guest', 'wrong');
    await page.getByRole('alert').getByText('Incorrect username or password').waitFor();
    await signIn(page);
    await page.getByRole('heading', { name: 'All 12 shards (Raft groups) have a quorum' }).waitFor();
    // Every protocol of every node.
    for (const protocol of ['amqp', 'http'])
      await until(async () => (await page.getByText(new RegExp(`^${protocol} 127\\.0\\.0\\.1:\\d+$`)).count()) === 3);
    const [cookie] = await page.context().cookies();
    expect(cookie).toMatchObject({ httpOnly: true, sameSite: 'Strict' });
    const other = await visitors().open(at('#/nodes', 2), { visitor: page.context() });
    await other.getByText('guest on n2').waitFor();
    await other.close();
    await page.evaluate('globalThis.cachedByFirstUser = true');
    await page.getByRole('button', { name: 'sign out' }).click();
    await page.getByRole('heading', { name: 'Sign in to cluster' }).waitFor();
    expect(await page.evaluate('globalThis.cachedByFirstUser')).toBeUndefined();
    await page.reload();
    await page.getByLabel('Password').waitFor();
  });

  it('says why a queue grows', { timeout: 180_000 }, async () => {
    const publisher = await fill('to-ship', 200);
    const worker = await client(2, 'worker');
    let isGone = false;
    await worker.prefetch(10);
    await worker.consume('to-ship', (message) => {
      const acknowledge = () => message && !isGone && worker.ack(message);
      timers.push(setTimeout(acknowledge, 1000));
    });
    timers.push(
      setInterval(() => {
        for (let sent = 0; sent < 10; sent++)
          publisher.sendToQueue('to-ship', Buffer.from('{"order": 7731}'), { persistent: true });
      }, 100),
    );
    const page = await visitors().enter(at('#/queues/%2F/to-ship'));
    const cause = page.getByRole('heading', { name: /^Growing by \d+ messages per second: consumers are too slow$/ });
    await cause.waitFor({ timeout: 60_000 });
    await page.goto(at('#/'));
    await page.getByText(/Queue to-ship is growing by \d+ messages per second/).waitFor({ timeout: 60_000 });
    await page.goto(at('#/queues'));
    await page.getByRole('row', { name: /to-ship.*Growing/ }).waitFor({ timeout: 60_000 });
    // The consumer goes, and what it held returns.
    isGone = true;
    await Promise.all(connections.splice(1).map((connection) => connection.close()));
    await page.goto(at('#/queues/%2F/to-ship'));
    await page
      .getByRole('heading', { name: /^Growing by \d+ messages per second: the queue has no consumers$/ })
      .waitFor({ timeout: 60_000 });
  });

  it('purges and deletes only after the name was typed, and says what is lost', async () => {
    await fill('precious', 7);
    const page = await visitors().enter(at('#/queues/%2F/precious'));
    await page.getByRole('button', { name: 'Purge 7 messages…' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByText('7 messages (').waitFor();
    const button = dialog.getByRole('button', { name: 'Purge 7 messages' });
    await dialog.getByRole('textbox').fill('preciou');
    await page.keyboard.press('Enter');
    expect([await button.isDisabled(), await depth('precious')]).toEqual([true, 7]);
    await dialog.getByRole('textbox').fill('precious');
    await button.click();
    await page.getByRole('status').getByText('Queue precious purged').waitFor();
    await page.locator('dt:text-is("Purged") + dd', { hasText: /^7Destroyed$/ }).waitFor();
    await settles('precious', 0);
    await page.getByRole('button', { name: 'Delete queue precious…' }).click();
    await dialog.getByText('bindings will also be deleted').waitFor();
    await dialog.getByRole('button', { name: 'Delete queue' }).click();
    await page.getByRole('heading', { name: 'Queues' }).waitFor();
  });

  it('does not announce the loss of messages that wait for another queue', async () => {
    const channel = await client();
    await channel.assertQueue('no-room', { maxLength: 0, arguments: { 'x-overflow': 'reject-publish' } });
    const deadLetters = { deadLetterExchange: '', deadLetterRoutingKey: 'no-room' };
    const kept = { 'x-dead-letter-strategy': 'at-least-once' };
    await channel.assertQueue('leaving', { maxLength: 1, ...deadLetters, arguments: kept });
    for (let sent = 0; sent < 3; sent++) channel.sendToQueue('leaving', Buffer.from('x'));
    await channel.waitForConfirms();
    const page = await visitors().enter(at('#/queues/%2F/leaving'));
    await page.locator('dt:text-is("Still stored") + dd', { hasText: /^3$/ }).waitFor();
    await page.getByRole('button', { name: 'Delete queue leaving…' }).click();
    expect(await page.getByRole('dialog').innerText()).toContain(
      "1 message will be permanently deleted. 2 messages in transit to another queue will still be delivered, unless the target queue does not exist. The queue's bindings",
    );
  });

  it('publishes 64-bit headers with all digits, and downloads a whole large message', async () => {
    const body = `${'ü'.repeat(50_000)}end`;
    const channel = await fill('large', 1, body);
    const page = await visitors().enter(at('#/queues/%2F/large'));
    const downloaded = page.waitForEvent('download');
    await page.getByRole('button', { name: 'Download' }).click();
    expect(readFileSync(await (await downloaded).path(), 'utf8')).toBe(body);
    await channel.purgeQueue('large');
    await page.getByRole('button', { name: 'Publish…' }).click();
    await page.getByLabel('Properties').fill('{"headers": {"order": 1234567890123456789}}');
    await page.getByRole('button', { name: 'Publish message' }).click();
    await page.getByRole('status').getByText('Message published').waitFor();
    await page.getByRole('button', { name: 'Refresh' }).click();
    await page.getByRole('button', { name: 'Properties' }).click();
    await page.getByText('"order": "1234567890123456789"').waitFor();
  });

  it('does not replace permissions that are added a second time', async () => {
    const page = await visitors().enter(at('#/admin/users'));
    await page.getByRole('button', { name: 'Add permissions' }).click();
    await page.getByLabel('Write (publish)').fill('');
    await page.getByRole('button', { name: 'Set permissions' }).click();
    await page
      .getByRole('alert')
      .getByText('A permission entry for user guest in virtual host / already exists.')
      .waitFor();
  });

  it('removes a node that leaves single copies only if that is accepted', async () => {
    const page = await visitors().enter(at('#/nodes'));
    const asked: string[] = [];
    // No node leaves: later tests need all three.
    await page.route('**/leave*', (route) => {
      asked.push(new URL(route.request().url()).search);
      const status = asked.length === 1 ? 409 : 202;
      return route.fulfill({ status, json: { error: 'refused', reason: 'every message would have a single copy' } });
    });
    await page.getByRole('row', { name: /^n3/ }).getByRole('button', { name: 'Remove…' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByRole('textbox').fill('n3');
    await dialog.getByRole('button', { name: 'Remove n3' }).click();
    await dialog.getByRole('alert').getByText('single copy').waitFor();
    await dialog.getByRole('checkbox').check();
    await dialog.getByRole('button', { name: 'Remove n3' }).click();
    await page.getByRole('status').getByText('n3 is leaving the cluster').waitFor();
    expect(asked).toEqual(['', '?force=true']);
  });

  it('does not say that there are no bindings when there are too many to show', async () => {
    const channel = await fill('crowded', 0);
    await channel.assertExchange('crowd', 'direct');
    for (const key of 'abcdefghijklmnopqrst')
      await channel.bindQueue('crowded', 'crowd', key, { text: key.repeat(60_000) });
    for (const path of ['#/exchanges/%2F/crowd', '#/queues/%2F/crowded']) {
      const page = await visitors().enter(at(path));
      await page.getByText('There are too many bindings to show here').waitFor();
      expect(await page.getByText('No bindings').count()).toBe(0);
      await page.close();
    }
    await channel.deleteExchange('crowd');
    await channel.deleteQueue('crowded');
  });

  it('publishes, and shows messages with names, headers and payloads that look like markup as text', async () => {
    const channel = await fill(markup, 0);
    await channel.assertExchange(markup, 'topic');
    await channel.bindQueue(markup, markup, markup);
    const page = await visitors().enter(at('#/queues'));
    await page.getByRole('link', { name: markup }).click();
    await page.getByRole('button', { name: 'Publish…' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Payload').fill(`<script>alert(2)</script>${markup}`);
    await dialog.getByLabel('Properties').fill(JSON.stringify({ headers: { [markup]: markup } }));
    await dialog.getByRole('button', { name: 'Publish message' }).click();
    await dialog.waitFor({ state: 'detached' });
    await page.getByRole('button', { name: 'Refresh' }).click();
    await page.locator('pre').getByText('<script>alert(2)</script>').waitFor();
    await page.getByRole('button', { name: 'Properties' }).click();
    await page.locator('pre').getByText('onerror').waitFor();
    await page.getByRole('link', { name: markup }).first().click();
    await page.getByRole('heading', { name: markup }).waitFor();
    expect(await page.locator('main img, main script').count()).toBe(0);
  });

  it('returns dead letters to where they died', async () => {
    const channel = await fill('sad.dead', 0);
    const terms = { 'x-queue-type': 'quorum', 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'sad.dead' };
    await channel.assertQueue('sad', { arguments: terms });
    for (let sent = 0; sent < 3; sent++) channel.sendToQueue('sad', Buffer.from('x'), { persistent: true });
    await channel.waitForConfirms();
    for (let got = 0; got < 3; got++)
      channel.reject((await channel.get('sad')) || expect.fail('a message is missing'), false);
    await until(async () => (await depth('sad.dead')) === 3, 20_000);
    const page = await visitors().enter(at('#/dead-letters'));
    const row = page.getByRole('row', { name: /^sad .*rejected by a consumer/ });
    await until(async () => {
      await page.getByRole('button', { name: 'Refresh' }).click();
      return row.isVisible();
    }, 20_000);
    await row.getByRole('button', { name: 'Replay one' }).click();
    await page.getByRole('status').getByText('1 message replayed to sad').waitFor();
    await settles('sad', 1);
    await settles('sad.dead', 2);
    await row.getByRole('button', { name: 'Replay all…' }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Replay all' }).click();
    await page.getByRole('status').getByText('2 messages replayed to sad').waitFor();
    await settles('sad', 3);
    await settles('sad.dead', 0);
  });

  it('redrives a whole queue, and says how far it is', async () => {
    const channel = await fill('tired.dead', 0);
    const terms = { 'x-queue-type': 'quorum', 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'tired.dead' };
    await channel.assertQueue('tired', { arguments: terms });
    const count = 60;
    for (let sent = 0; sent < count; sent++) channel.sendToQueue('tired', Buffer.from('x'), { persistent: true });
    await channel.waitForConfirms();
    for (let got = 0; got < count; got++)
      channel.reject((await channel.get('tired')) || expect.fail('a message is missing'), false);
    await settles('tired.dead', count);
    const page = await visitors().enter(at('#/queues/%2F/tired.dead'));
    const redrive = async (pace: string) => {
      await page.getByRole('button', { name: 'Redrive…' }).click();
      const dialog = page.getByRole('dialog');
      await dialog.getByLabel('Maximum messages per second').fill(pace);
      await dialog.getByRole('button', { name: 'Redrive messages' }).click();
    };
    // Redrives one message a second: there is time to cancel it.
    await redrive('1');
    await page.getByRole('button', { name: 'Cancel redrive' }).click();
    await page.getByText('The last redrive was cancelled').waitFor();
    expect(await depth('tired.dead')).toBeGreaterThan(0);
    await redrive('10000');
    await page.getByText('The last redrive completed').waitFor();
    await settles('tired', count);
    await settles('tired.dead', 0);
  });

  it('keeps what is typed, the focus and the address while figures change', async () => {
    const publisher = await fill('busy', 1);
    timers.push(setInterval(() => publisher.sendToQueue('busy', Buffer.from('x')), 50));
    const page = await visitors().enter(at('#/queues'));
    const filter = page.getByRole('searchbox');
    await filter.fill('bus');
    const ready = page.getByRole('row', { name: /^busy/ }).getByRole('cell').nth(1);
    const before = await ready.textContent();
    await until(async () => (await ready.textContent()) !== before, 30_000);
    expect(await filter.inputValue()).toBe('bus');
    expect(await filter.evaluate((element) => element === element.ownerDocument.activeElement)).toBe(true);
    expect(page.url()).toContain('name=bus');
    await page.reload();
    await page.getByRole('row', { name: /^busy/ }).waitFor();
    expect(await page.getByRole('row').count()).toBe(2);
  });

  it('works by keyboard', async () => {
    await fill('by-key', 1);
    const page = await visitors().enter(at('#/nodes'));
    await page.keyboard.press('?');
    await page.getByRole('dialog').getByText('next row').waitFor();
    await page.keyboard.press('Escape');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    // The next key may come before the browser tells that a dialog has closed, and before it takes the focus from it.
    const closeAndPress = (key: string) =>
      page.evaluate(`document.querySelector('dialog').close();
        document.activeElement.dispatchEvent(new KeyboardEvent('keydown', { key: '${key}', bubbles: true }));`);
    await page.keyboard.press('?');
    await page.getByRole('dialog').waitFor();
    await closeAndPress('?');
    await page.getByRole('dialog').waitFor();
    await closeAndPress('/');
    await page.getByRole('heading', { name: 'Queues' }).waitFor();
    await until(() =>
      page.getByRole('searchbox').evaluate((element) => element === element.ownerDocument.activeElement),
    );
    await page.keyboard.type('by-key');
    await page.getByRole('link', { name: 'by-key' }).waitFor();
    await until(async () => (await page.getByRole('row').count()) === 2, 10_000);
    await page.keyboard.press('ArrowDown');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: 'by-key' }).first().waitFor();
    const theme = () => page.locator('html').getAttribute('data-theme');
    await page.keyboard.press('t');
    await until(async () => (await theme()) === 'dark');
    await page.keyboard.press('p');
    await page.getByRole('button', { name: 'Paused' }).waitFor();
  });

  it('fits on every screen', async () => {
    const page = await visitors().enter(at('#/'));
    for (const width of [1440, 1024, 768, 390, 320]) {
      await page.setViewportSize({ width, height: 800 });
      for (const hash of [
        '#/',
        '#/queues',
        '#/queues/%2F/busy',
        '#/exchanges/%2F/amq.topic',
        '#/nodes',
        '#/users',
        '#/dead-letters',
        '#/pushes',
        '#/shovels',
        '#/connections',
      ]) {
        await page.goto(at(hash));
        await page.locator('main table, main .panel').first().waitFor();
        const tooWide = await page.locator('html').evaluate((element) => element.scrollWidth - element.clientWidth);
        expect(tooWide, `${hash} at ${width}`).toBeLessThanOrEqual(0);
      }
    }
  });

  it('shows live figures in a fifth tab too, which asks every few seconds', async () => {
    const first = await visitors().enter(at('#/nodes'));
    for (let tab = 2; tab <= 5; tab++) {
      const page = await visitors().open(at('#/nodes'), { visitor: first.context() });
      await page.getByRole('row', { name: /^n3/ }).waitFor({ timeout: 20_000 });
      await page.getByRole('button', { name: tab === 5 ? 'Every 5 s' : 'Live', exact: true }).waitFor();
    }
  });

  it('names a node that died, and says since when its own does not answer', async () => {
    const page = await visitors().enter(at('#/'));
    await page.getByRole('heading', { name: 'Nodes' }).waitFor();
    const [own, , third] = cluster().nodes;
    await third!.kill('SIGKILL');
    await page.getByRole('listitem').getByText('Node n3 cannot be reached').waitFor({ timeout: 30_000 });
    third!.start();
    await cluster().waitHealthy();
    await own!.kill('SIGKILL');
    const banner = page.getByRole('status').filter({ hasText: 'Disconnected since' });
    await banner.waitFor({ timeout: 30_000 });
    // The rows that were there stay.
    await page.getByRole('row', { name: /^n3/ }).waitFor();
    const link = await banner.getByRole('link', { name: 'n2' }).getAttribute('href');
    const other = await visitors().open(link!, { visitor: page.context() });
    await other.getByText('guest on n2').waitFor();
    own!.start();
    await cluster().waitHealthy();
    await banner.waitFor({ state: 'detached', timeout: 30_000 });
    await page.getByRole('button', { name: 'Live', exact: true }).waitFor();
  });
});
