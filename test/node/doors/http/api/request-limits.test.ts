// Requests whose work would be far greater than their bytes are refused, with the setting that decides.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { patternSize } from '../../../../../node/base/pattern-size.ts';
import { metricsProblem } from '../../../../../node/doors/http/metrics-answers.ts';
import { exceededBound } from '../../../../../node/doors/http-kit/json-bounds.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
beforeAll(async () => {
  world = await HttpWorld.start(1, 22);
  await world.ask('PUT', 'orders', { durable: true });
});
afterAll(() => world.close());

const api = (method: string, path: string, body?: unknown, headers = {}) =>
  world.ask(method, `../../${path}`, body, headers);
const list = (count: number, item: string) => `[${Array(count).fill(item)}]`;
const nested = (depth: number) => '['.repeat(depth) + ']'.repeat(depth);
const manyHeaders = `{"payload":"","properties":{"headers":{"a":${list(50, '{"b":0}')}}}`;
const batch = 'queues/%2F/orders/messages?batch=true';

it.each([
  ['a deep payload', batch, `{"messages":[{"payload":${nested(101)}}]}`, 400, 'http.body.depth.max'],
  ['a deep field', 'queues/%2F/orders/get', `{"a":${nested(101)}}`, 400, 'http.body.depth.max'],
  ['deep definitions', 'definitions', `{"queues":[{"name":${nested(101)}}]}`, 400, 'http.body.depth.max'],
  ['many values', 'definitions', `{"queues":${list(30_000, '{}')}}`, 413, 'http.body.values.max'],
  ['many sections', 'definitions', `{${Array(1000).fill('"a":0')}}`, 413, 'http.value.bytes.max'],
  ['many fields', 'queues/%2F/orders/get', `{${Array(1000).fill('"a":0')}}`, 413, 'http.value.bytes.max'],
  ['a long text', 'users/bulk-delete', `{"users":"${'a,'.repeat(1000)}"}`, 413, 'http.value.bytes.max'],
  ['many headers in a batch', batch, `{"messages":[${manyHeaders}}]}`, 413, 'http.headers.values.max'],
  [
    'many headers',
    'exchanges/%2F/amq.topic/publish',
    `${manyHeaders},"routing_key":""}`,
    413,
    'http.headers.values.max',
  ],
  // The last item is no JSON, so this refusal shows that it was not parsed.
  ['many messages', batch, `{"messages":[${'0,'.repeat(1000)}x]}`, 413, 'http.batch.messages.max'],
])('a request with %s is refused', async (_, path, body, status, setting) => {
  expect(await api('POST', path, body)).toMatchObject({ status, body: { reason: expect.stringContaining(setting) } });
});

it('brackets and commas within texts do not count, also across the pauses of a long text', () => {
  const bounds = { depthMax: 1, valuesMax: 5 };
  for (const start of ['', 'a', 'ab', 'abc'])
    expect(exceededBound(Buffer.from(JSON.stringify([start + '"[,'.repeat(50_000), '\\'])), bounds)).toBeNull();
  expect(exceededBound(Buffer.from('["\\\\",[]]'), { ...bounds, valuesMax: 9 })).toBe('depthMax');
  expect(exceededBound(Buffer.from('[1,2,3]'), bounds)).toBe('valuesMax');
});

it('partitions are refused if their arguments together are larger than a request may be', async () => {
  const wanted = { partitions: 1000, arguments: { a: 'x'.repeat(1016) } };
  expect(await api('PUT', 'stream/super-streams/%2F/parts', wanted)).toMatchObject({
    status: 413,
    body: { reason: expect.stringContaining('all 1000 partitions') },
  });
});

it('partitions that are declared in several turns keep their order', async () => {
  const wanted = { partitions: 5, arguments: { a: 'x'.repeat(500) } };
  expect((await api('PUT', 'stream/super-streams/%2F/parts', wanted)).status).toBe(201);
  const { body } = await api('GET', 'exchanges/%2F/parts/bindings/source?sort=routing_key');
  expect(body).toMatchObject([0, 1, 2, 3, 4].map((order) => ({ arguments: { 'x-stream-partition-order': order } })));
});

it.each([
  ['^orders\\.[a-z]+$', 16],
  ['[a-z0-9_{]{1,255}', 17 + 254],
  ['(ab{10}){20}', 12 + 9 + 19 * 11],
  ['(abc)(?i){101}', 14 + 300],
  ['\\{1000}\\Qa{1000}\\E', 18],
  ['\\pL', 3 + 25],
  ['(?i)[b-\\x{1e942}]', 17 + 1000],
])('the size of the pattern %s counts its repetitions', (pattern, size) => {
  expect(patternSize(pattern)).toBe(size);
});

it.each([
  ['PUT', 'policies/%2F/a', { pattern: 'a{999}', definition: { 'max-length': 1 } }],
  ['POST', 'definitions/%2F', { policies: [{ name: 'a', pattern: 'a{999}', definition: { 'max-length': 1 } }] }],
])('%s %s refuses a pattern that is too large', async (method, path, body) => {
  expect((await api(method, path, body)).body.reason).toContain('http.pattern.size.max');
});

it('the patterns of a request for metrics count together', () => {
  const problemOf = (query: string) =>
    metricsProblem({ path: '/metrics/detailed', query: new URLSearchParams(query) }, 1000);
  expect(problemOf('queue=a{600}')).toBeNull();
  expect(problemOf('queue=a{600}&queue=b{600}')).toContain('http.pattern.size.max');
});

it.each([
  ['many values', { TagKeys: Array(10_000).fill('a') }, 'sqs.request.values.max'],
  ['deep values', { a: JSON.parse(nested(101)) }, 'http.body.depth.max'],
  ['a long parameter', { QueueUrl: `${'/'.repeat(2000)}a` }, 'http.value.bytes.max'],
  ['a deep policy', { Attributes: { Policy: `{"a":${nested(40)}}` } }, 'nested more than 32 levels deep'],
])('SQS refuses a request with %s', async (_, input, reason) => {
  expect(JSON.stringify(await world.sqs('SetQueueAttributes', { QueueUrl: 'orders', ...input }))).toContain(reason);
});

it('SQS takes long messages, and quotes only the ends of a long value in an error', async () => {
  const long = '<'.repeat(100_000);
  const send = (DataType: string) =>
    world.sqs('SendMessage', {
      QueueUrl: 'orders',
      MessageBody: long,
      MessageAttributes: { a: { DataType, StringValue: long } },
    });
  expect(await send('String')).toHaveProperty('MessageId');
  expect((await send('Number')).Message).toMatch(/^.{0,1000}…<+'\.$/);
});

it('SQS does not take each character of a text for an attribute of a batch', async () => {
  const Entries = [{ Id: 'a', MessageBody: 'a', MessageAttributes: 'x'.repeat(300_000) }];
  expect(await world.sqs('SendMessageBatch', { QueueUrl: 'orders', Entries })).toMatchObject({ Failed: [{ Id: 'a' }] });
});
