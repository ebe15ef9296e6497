// Transactions in a real browser: from the topic whose readers wait to the abort, and records with gaps between their offsets.

import { describe, expect, it } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { useTransactions } from '../support/transaction-cluster.ts';
import { hasNoBrowser, useBrowser } from './browser.ts';

const ports = await freePorts(1);

describe.skipIf(hasNoBrowser)('transactions in the web UI', () => {
  const { url, producerOf } = useTransactions(ports);
  const visitors = useBrowser();

  it('a topic leads to the transaction that holds its readers back, and its abort asks first', async () => {
    const client = await producerOf('orders', 'shop-1');
    expect(await client.send('orders', 1, 'a', 'b')).toBe(0);
    const page = await visitors().enter(`${url()}/#/topics/%2F/orders`);
    const hint = page.getByRole('status').filter({ hasText: /is blocking 2 records .* producer shop-1/ });
    await hint.getByRole('link', { name: 'Show transactions' }).click();
    await page.getByRole('row', { name: 'shop-1 open' }).getByRole('button', { name: 'Abort…' }).click();
    expect(await client.send('orders', 1, 'c')).toBe(0);
    await page.getByRole('button', { name: 'Abort transaction' }).click();
    await page.getByText('No Kafka producer has an open transaction.').waitFor();
    await page.getByRole('link', { name: 'Overview' }).click();
    await page.getByRole('link', { name: 'Transactions', exact: true }).waitFor();
  });

  it('the pages of records pass over aborted and open transactions', async () => {
    const client = await producerOf('gaps', 'shop-2');
    const send = async (name: string, length: number) =>
      expect(await client.send('gaps', 0, ...Array.from({ length }, (_, at) => `${name}-${at}`))).toBe(0);
    for (const [name, length] of Object.entries({ early: 40, aborted: 500, late: 3, abortedToo: 30 })) {
      await send(name, length);
      expect(await client.end(!name.startsWith('aborted'))).toBe(0);
    }
    await send('open', 30);
    const page = await visitors().enter(`${url()}/#/topics/%2F/gaps`);
    await page.getByText('late-0').first().waitFor();
    expect(await page.getByRole('button', { name: 'Newer' }).isDisabled()).toBe(true);
    await page.getByRole('button', { name: 'Older' }).click();
    await page.getByText('early-39').first().waitFor();
  });
});
