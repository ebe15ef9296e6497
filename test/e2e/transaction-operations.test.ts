// What operators see of Kafka's transactions on real nodes, by the API, the commands and the metrics; and their abort.

import { expect, test, vi } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { useTransactions } from '../support/transaction-cluster.ts';

const { cluster, api, producerOf, warren } = useTransactions(await freePorts(3));
const read = async (path: string, login?: string) => (await api('GET', path, undefined, login)).body;
const abort = (body: object) => api('POST', 'transactions/%2F/abort', body);
const payloadsOf = async (stream: string) =>
  (await read(`queues/%2F/${stream}/messages?offset=first&count=10`)).map(
    ({ payload }: { payload: string }) => payload,
  );

async function sumOf(series: string): Promise<number> {
  const texts = await Promise.all(cluster().nodes.map(async ({ http }) => (await fetch(`${http}/metrics`)).text()));
  const lines = texts.flatMap((text) => text.split('\n')).filter((line) => line.startsWith(series));
  return lines.reduce((sum, line) => sum + Number(line.split(' ')[1]), 0);
}

test.each([1, 2] as const)(
  'an open transaction of version %i is shown, and its abort frees the readers',
  async (version) => {
    const [topic, id] = [`orders${version}`, `shop/${version}`];
    const client = await producerOf(topic, id, version);
    expect([await client.send(topic, 1, 'open'), await client.sendOffset(topic, topic, 0)]).toEqual([0, 0]);
    await warren(`publish ${topic}-1 plain`);
    const row = {
      ...{ vhost: '/', id, state: 'open', producer_id: `${client.producerId}`, producer_epoch: client.producerEpoch },
      ...{ topics: [{ name: topic, partitions: [1] }], partitions: 1, has_offsets: true },
    };
    await expect.poll(() => read('transactions')).toMatchObject({ items: [row], total_count: 1, complete: true });
    await expect
      .poll(async () => (await warren(`transactions --topic ${topic}`)).out)
      .toMatch(/shop\/\d +\d+ +open .* 10 min.* yes +1 +orders/);
    expect((await warren('transactions --topic other')).out).not.toContain(id);
    await expect.poll(() => read(`topics/%2F/${topic}`)).toMatchObject({ held_records: 2 });
    await expect
      .poll(async () => (await warren('status')).out)
      .toContain(`The transaction of producer ${id} is still open`);
    await expect.poll(() => sumOf('warren_kafka_transactions{state="open"}')).toBe(1);
    await expect.poll(() => sumOf('warren_kafka_transaction_oldest_seconds')).toBeGreaterThan(0.1);
    await expect
      .poll(async () => (await warren(`groups delete ${topic}`)).errors)
      .toContain('has offsets in an open transaction');
    expect(await payloadsOf(`${topic}-1`)).toEqual([]);
    const readers = [`consume ${topic} --until-empty`, `get ${topic}-1 --offset first`, `find ${topic} plain`];
    for (const command of [...readers, `topics show ${topic}`, `streams show ${topic}-1`])
      expect((await warren(command)).errors).toContain(
        `producer '${id}' has an open transaction. Records written since the transaction began cannot be read`,
      );

    expect(await warren(`transactions abort ${id}`)).toMatchObject({ code: 0, errors: '' });
    await expect.poll(() => payloadsOf(`${topic}-1`)).toEqual(['plain']);
    expect([47, 90]).toContain(await client.end(true));
    await expect
      .poll(async () => (await warren(`transactions abort ${id}`)).errors)
      .toContain('has no open transaction');
    await expect.poll(async () => (await warren('audit')).out).toMatch(new RegExp(`abortTransaction .*${id}`));
    expect(await sumOf('warren_kafka_transaction')).toBe(0);
  },
);

test('an abort ends only the transaction that it names', async () => {
  const client = await producerOf('named', 'named');
  await client.send('named', 0, 'one');
  const { id, number } = await vi.waitUntil(async () => (await read('transactions/%2F?id=named')).items[0], 30_000);
  await client.end(true);
  await expect.poll(() => abort({ id, number })).toMatchObject({ status: 404 });
  await client.send('named', 0, 'two');
  await expect
    .poll(async () => (await warren(`transactions abort named --number ${number}`)).errors)
    .toContain('its producer is at');
  for (const body of [{ id }, { id, number: -1 }, { id: 'x'.repeat(40_000), number }])
    expect((await abort(body)).status).toBe(400);
  expect((await abort({ id: 'unknown', number })).status).toBe(404);
  expect(await client.end(true)).toBe(0);
});

test('a user sees no transactions of other virtual hosts', async () => {
  await (await producerOf('hidden', 'hidden')).send('hidden', 0, 'one');
  await api('PUT', 'users/tenant', { password: 'a long password', tags: 'management' });
  const countOf = async () => (await read('transactions?id=hidden', 'tenant:a long password')).total_count;
  expect(await countOf()).toBe(0);
  await api('PUT', 'permissions/%2F/tenant', { configure: '', write: '', read: '' });
  await expect.poll(countOf).toBe(1);
});

test('markers and aborted records at the end are no lag; searches and "latest" stop at an open transaction', async () => {
  const client = await producerOf('mixed', 'mixed');
  for (const commits of [true, false])
    expect([await client.send('mixed', 0, `is ${commits}`), await client.end(commits)]).toEqual([0, 0]);
  const move = async (to: unknown) =>
    (await api('POST', 'consumer-groups/%2F/billing/offsets', { to, topic: 'mixed', partition: 0 })).body;
  await move(0);
  await expect.poll(() => read('consumer-groups/%2F/billing')).toMatchObject({ lag: 4 });
  await move(1);
  await expect.poll(() => read('consumer-groups/%2F/billing')).toMatchObject({ lag: 0 });
  await client.send('mixed', 0, 'is open');
  for (const to of ['latest', '2200-01-01T00:00:00Z']) expect(await move(to)).toMatchObject([{ offset: 4 }]);
  await expect.poll(() => read('consumer-groups/%2F/billing')).toMatchObject({ lag: 1 });
  expect(await read('topics/%2F/mixed/find?text=is')).toMatchObject({ matches: [{ offset: 0 }], total: 4 });
});
