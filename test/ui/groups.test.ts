// The pages of consumer groups in a real browser: who is behind, and the move to other offsets.

import { describe, it } from 'vitest';
import { useCluster } from '../e2e/support.ts';
import { hasNoBrowser, useBrowser } from './browser.ts';

describe.skipIf(hasNoBrowser)('the pages of consumer groups', () => {
  const cluster = useCluster();
  const visitors = useBrowser();

  const send = async (method: string, path: string, body: object | string) => {
    const authorization = `Basic ${Buffer.from('guest:guest').toString('base64')}`;
    const request = {
      method,
      headers: { authorization },
      body: typeof body === 'string' ? body : JSON.stringify(body),
    };
    const { ok, status } = await fetch(`${cluster().nodes[1]!.http}/api/${path}`, request);
    if (!ok) throw new Error(`${path}: ${status}`);
  };

  it('list them, show one, and move it', async () => {
    await send('PUT', 'stream/super-streams/%2F/orders', { partitions: 2 });
    for (let order = 0; order < 12; order++) await send('POST', `queues/%2F/orders-${order % 2}/messages`, `${order}`);
    await send('POST', 'consumer-groups/%2F/billing/offsets', { to: 'latest', topic: 'orders' });
    const page = await visitors().enter(`${cluster().nodes[0]!.http}/#/groups`);
    const row = page.getByRole('table', { name: 'Consumer groups' }).getByRole('row', { name: 'billing' });
    await row.getByText('Empty').waitFor();
    await row.getByRole('link', { name: 'billing' }).click();
    await page.getByText('Empty, no members, up to date').waitFor();
    await page.getByRole('button', { name: 'Reset offsets…' }).click();
    await page.getByLabel('Reset to').fill('soon');
    await page.getByRole('button', { name: 'Reset offsets', exact: true }).click();
    await page.getByRole('alert').getByText(`'to' is "soon", but must be earliest, latest`).waitFor();
    await page.getByLabel('Reset to').fill('2');
    await page.getByRole('button', { name: 'Reset offsets', exact: true }).click();
    await page.getByText('Empty, no members, 8 records behind').waitFor();
    await page.getByRole('button', { name: 'Delete group billing…' }).click();
    await page.getByLabel('Type billing to confirm').fill('billing');
    await page.getByRole('button', { name: 'Delete group', exact: true }).click();
    await page.getByText('No consumer groups.').waitFor();
    await page.getByRole('link', { name: 'Topics' }).click();
    await page.getByRole('link', { name: 'orders', exact: true }).waitFor();
  });
});
