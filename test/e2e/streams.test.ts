// The manual's page on streams, as its reader tries it; and what people see of streams.

import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type ConsumeMessage, connect } from 'amqplib';
import { expect, test } from 'vitest';
import { runLine } from '../support/command-line.ts';
import { useCluster } from './support.ts';

const cluster = useCluster();
const root = fileURLToPath(new URL('../../', import.meta.url));
const page = readFileSync(`${root}node/docs/guides/streams.md`, 'utf8');
const examplesIn = (language: string) =>
  [...page.matchAll(new RegExp(`\`\`\`${language}\n([\\s\\S]*?)\`\`\``, 'g'))].map((match) => match[1]!);

/** Replaces the ports that `npm start` uses. */
const ported = (text: string) =>
  text
    .replace(/http:\/\/127\.0\.0\.1:1567(\d)/g, (_, digit) => cluster().nodes[Number(digit) - 2]!.http)
    .replace(/127\.0\.0\.1:567(\d)/g, (_, digit) => `127.0.0.1:${cluster().nodes[Number(digit) - 2]!.amqpPort}`);

function say(script: string): string {
  const program = `npx() { shift; ${process.execPath} ${root}dist/node/main.js "$@"; }\n`;
  const environment = { ...process.env, WARREN_CLI_HTTP: cluster().nodes[1]!.http.slice('http://'.length) };
  return execFileSync('bash', ['-ec', program + ported(script)], {
    encoding: 'utf8',
    env: environment,
    timeout: 60_000,
  });
}

const warren = (line: string) => runLine(line, { WARREN_CLI_HTTP: cluster().nodes[2]!.http.slice('http://'.length) });

async function get(path: string): Promise<unknown> {
  const authorization = `Basic ${Buffer.from('guest:guest').toString('base64')}`;
  const answer = await fetch(`${cluster().nodes[0]!.http}/${path}`, { headers: { authorization } });
  return answer.headers.get('content-type')?.startsWith('application/json') ? answer.json() : answer.text();
}

test('the examples of the manual work in their order', () => {
  const [first, partitions, http] = examplesIn('sh');
  const records = 'user 7 has signed in\nuser 7 has paid\n';
  const lines = say(first!);
  expect(lines).toContain(`${records}${records}`);
  expect(lines).toMatch(/stream +records .*\nevents +2 /);
  const file = `${root}replay-${process.pid}.mjs`;
  writeFileSync(file, ported(examplesIn('js')[0]!));
  try {
    const printed = execFileSync(process.execPath, [file], { encoding: 'utf8', timeout: 60_000 });
    expect(printed).toBe('0 user 7 has signed in\n1 user 7 has paid\n');
  } finally {
    rmSync(file);
  }
  expect(say(partitions!)).toMatch(/order 17\n$/);
  const [head, body] = say(http!).split('\r\n\r\n');
  expect(head).toMatch(/^x-next-offset: 2\r?$/im);
  expect(JSON.parse(body!)).toMatchObject([{ offset: 0, payload: 'user 7 has signed in' }, { offset: 1 }]);
});

test('a stream is listed with its records, and counts as no queue that grows', async () => {
  expect(await get('api/queues/%2F/events')).toMatchObject({
    type: 'stream',
    state: 'running',
    messages: 2,
    consumers: 0,
    first_offset: 0,
    next_offset: 2,
    first_time: expect.any(Number),
    arguments: { 'x-queue-type': 'stream', 'x-max-age': '7D' },
  });
  const names = ((await get('api/queues?only=stream')) as { name: string }[]).map(({ name }) => name);
  expect(names.sort()).toEqual(['events', 'orders-0', 'orders-1', 'orders-2']);
  await new Promise((resolve) => setTimeout(resolve, 2_500));
  const withoutConsumer = (await get('api/queues?only=no-consumer')) as { name: string }[];
  expect(withoutConsumer.map(({ name }) => name)).toEqual([]);
  expect(await get('api/overview')).toMatchObject({ queue_totals: { messages: 0 }, object_totals: { queues: 4 } });
  const series = await Promise.all(cluster().nodes.map(async ({ http }) => (await fetch(`${http}/metrics`)).text()));
  const records = [...series.join('').matchAll(/^warren_stream_records\{group="([\w-]+)"\} (\d+)$/gm)];
  const byGroup = new Map(records.map(([, group, count]) => [group, Number(count)]));
  // Two events and an order.
  expect([...byGroup.values()].reduce((sum, count) => sum + count, 0)).toBe(3);
  expect(series.join('')).not.toMatch(/^rabbitmq_queue_messages_ready [^0]/m);
});

test('readers are listed with what they have not acknowledged, also those that are away', async () => {
  const connection = await connect(`amqp://guest:guest@127.0.0.1:${cluster().nodes[1]!.amqpPort}`);
  const channel = await connection.createChannel();
  await channel.prefetch(10);
  const tracked = { 'x-stream-offset': 'first', 'x-stream-automatic-offset-tracking': true };
  const take = (record: ConsumeMessage | null) => {
    if (record!.content.toString().endsWith('signed in')) channel.ack(record!);
  };
  await channel.consume('events', take, { consumerTag: 'billing', arguments: tracked });
  await channel.consume('events', () => {}, { consumerTag: 'search', arguments: { 'x-stream-offset': 'next' } });
  const readers = async () => ((await get('api/queues/%2F/events')) as { readers: object[] }).readers;
  await expect.poll(readers).toMatchObject([
    { name: 'billing', behind: 1, next_offset: 1, node: 'n2', user: 'guest' },
    { name: 'search', behind: 0, next_offset: 2 },
  ]);
  const { http } = cluster().nodes[1]!;
  const login = { headers: { authorization: `Basic ${btoa('guest:guest')}` } };
  const series = async () => (await fetch(`${http}/metrics/detailed?family=stream_consumer_metrics`, login)).text();
  await expect.poll(series).toContain('rabbitmq_detailed_stream_consumer_max_offset_lag{vhost="/",queue="events"} 1\n');
  const asked = () =>
    Promise.all(
      cluster().nodes.map(async (node) =>
        (await fetch(`${node.http}/metrics/detailed?family=queue_coarse_metrics`, login)).text(),
      ),
    );
  // Nothing waits for a consumer.
  const aboveZero = async () => (await asked()).join('').match(/^rabbitmq_\w+\{.*queue="events"\} [^0]$/gm);
  await expect.poll(aboveZero).toEqual(['rabbitmq_detailed_queue_messages{vhost="/",queue="events"} 2']);
  await expect.poll(async () => (await warren('streams --name events')).out).toMatch(/ 2 +1 +\S+\/s\n$/);
  // The place is stored once a second.
  await new Promise((resolve) => setTimeout(resolve, 1_500));
  await connection.close();
  await expect.poll(readers).toEqual([{ name: 'billing', connection: null, next_offset: 1, behind: 1 }]);
  await expect
    .poll(async () => (await warren('streams show events')).out)
    .toMatch(/\nbilling +1 +1 .*not connected\n$/);
  await warren('queues declare plain');
  const refused = await warren('streams delete plain');
  expect([refused.code, refused.errors]).toEqual([1, expect.stringContaining("queue 'plain' is not a stream")]);
  await warren('queues delete plain');
});

test('a policy for streams applies to them, and they show what it changes', async () => {
  const set = await warren('policies set keep ^ max-age=30D --apply-to streams');
  expect(set.errors).toBe('');
  const shown = async () => (await get('api/queues/%2F/events')) as Readonly<Record<string, unknown>>;
  await expect.poll(async () => (await shown()).policy).toBe('keep');
  expect(await shown()).toMatchObject({ effective_policy_definition: { 'max-age': '30D' }, messages: 2 });
  await warren('policies delete keep');
});

test('definitions bring streams back, and a stream goes with its partitions', async () => {
  const definitions = await warren('definitions export');
  expect((await warren('streams delete orders')).out).toBe("stream 'orders' deleted, including 3 partitions\n");
  expect((await warren('streams delete events')).out).toBe("stream 'events' deleted\n");
  expect((await warren('streams')).out).toBe('no streams\n');
  const again = await runLine(
    'definitions import -',
    { WARREN_CLI_HTTP: cluster().nodes[0]!.http.slice('http://'.length) },
    definitions.out,
  );
  expect(again).toMatchObject({ code: 0 });
  // A list may be some seconds old.
  const listed = async () => JSON.parse((await warren('streams --json')).out) as { name: string; arguments: object }[];
  const names = ['events', 'orders-0', 'orders-1', 'orders-2'];
  await expect.poll(async () => (await listed()).map(({ name }) => name), { timeout: 15_000 }).toEqual(names);
  expect((await listed())[0]!.arguments).toEqual({ 'x-queue-type': 'stream', 'x-max-age': '7D' });
});
