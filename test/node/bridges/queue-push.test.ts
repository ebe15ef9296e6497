// Pushes of queues: what each answer does to its messages.

import { describe, expect, it } from 'vitest';
import { balanceIn } from '../../support/balances.ts';
import { answer, failing, numbers, PushWorld, refused, timedOut } from '../../support/push-world.ts';

const limited = (limit: number) => ({
  'x-delivery-limit': limit,
  'x-dead-letter-exchange': '',
  'x-dead-letter-routing-key': 'dead',
});
const redriven = (maxReceiveCount: number) => {
  const policy = { deadLetterTargetArn: 'arn:aws:sqs:us-east-1:000000000000:dead', maxReceiveCount };
  return { 'x-sqs': JSON.stringify({ attributes: { RedrivePolicy: JSON.stringify(policy) } }) };
};

describe('a push of a queue', () => {
  it('keeps its concurrency, and settles after the answer', async () => {
    const world = await PushWorld.start();
    world.milliseconds = () => 1_000;
    await world.publish(numbers(20));
    await world.define({ concurrency: 7 });
    await world.run(500);
    expect([world.inFlight, world.depth]).toEqual([7, 20]);
    await world.until(() => world.depth === 0);
    expect([world.texts, world.inFlightMax]).toEqual([numbers(20), 7]);
    expect(world.status()).toMatchObject({ state: 'running', delivered: 20, inFlight: 0, lastAnswer: { status: 200 } });
  });

  it('tries a failed message under the same id after growing delays, until it is a dead letter', async () => {
    const world = await PushWorld.start(limited(3));
    world.handler = () => answer(500);
    await world.define({ 'retry-max': 3 });
    await world.publish(['a']);
    await world.until(() => world.depth === 0);
    expect(await world.drain('dead')).toEqual(['a']);
    for (const [i, full] of [1_000, 2_000, 3_000].entries()) {
      expect(world.gaps[i]).toBeGreaterThan(0.75 * full);
      expect(world.gaps[i]).toBeLessThan(full + 200);
    }
    expect(new Set(world.seen.map(({ headers }) => headers['webhook-id'])).size).toBe(1);
    expect(world.seen.map(({ headers }) => JSON.parse(headers['warren-delivery']!).failures)).toEqual([0, 1, 2, 3]);
    expect(world.status()).toMatchObject({ failed: 4, failedInRow: 4 });
  });

  it("obeys SQS's redrive policy, for which an outage is no receive", async () => {
    const world = await PushWorld.start(redriven(2));
    world.handler = () => (world.seen.length <= 4 ? answer(503) : answer(500));
    await world.define();
    await world.publish(['a']);
    await world.until(() => world.depth === 0);
    expect([world.seen.length, await world.drain('dead')]).toEqual([6, ['a']]);
    expect(balanceIn(world.memory, 'q')?.removed).toMatchObject({ acknowledged: 0, dead_lettered: 1 });
  });

  it.each([0.5, 10, 200])('sends %d requests a second, also after a rest', async (rate) => {
    const world = await PushWorld.start();
    await world.define({ rate, concurrency: 50 });
    await world.publish(numbers(rate * 2));
    await world.run(6_000);
    world.seen.length = 0;
    await world.publish(numbers(rate * 10));
    await world.run(3_900);
    expect(world.seen.length).toBeLessThanOrEqual(rate * 4);
    expect(world.seen.length).toBeGreaterThan(rate * 3);
  });

  it('shares the bound of its process, and leaves room for the first request of another push', async () => {
    const world = await PushWorld.start({}, { requestsMax: 8 });
    world.milliseconds = ({ text }) => (text === 'other' ? 5 : 2_000);
    await world.publish(numbers(8));
    await world.define();
    await world.define({ queue: 'dead' }, 'other');
    await world.publish(['other'], {}, 'dead');
    await world.run(500);
    expect(world.texts).toEqual([...numbers(4), 'other']);
    await world.until(() => world.depth === 0);
  });
});

describe('a target that is down', () => {
  const outages = [refused, timedOut, ...[301, 401, 403, 404, 429, 502, 503, 504].map((status) => answer(status))];

  it.each(outages)('makes no dead letter, and gets single probes: $kind $status', async (outage) => {
    const world = await PushWorld.start(limited(0), { probeMillisecondsMax: 1_000 });
    world.handler = () => outage;
    await world.publish(numbers(30));
    await world.define();
    await world.run(500);
    world.inFlightMax = 0;
    await world.run(10_000);
    expect([world.depth, world.inFlightMax, world.status()?.state]).toEqual([30, 1, 'down']);
    expect(world.seen.length).toBeLessThan(30);
    world.seen.length = 0;
    world.handler = () => answer(204);
    await world.until(() => world.depth === 0, 2_000);
    expect([world.texts.toSorted(), await world.drain('dead')]).toEqual([numbers(30).sort(), []]);
    expect(world.logged).toEqual(['a push is not delivering messages', 'a push is running again']);
  });

  it('makes no dead letter when it comes and goes', async () => {
    const world = await PushWorld.start(limited(0));
    world.milliseconds = ({ text }) => 20 + (Number(text) % 7) * 20;
    world.handler = () => (world.memory.clock.now() % 900 < 500 ? answer(502) : answer(200));
    await world.publish(numbers(150));
    await world.define();
    await world.until(() => world.depth === 0, 200_000);
    expect(await world.drain('dead')).toEqual([]);
  });

  it.each([
    ['3', 3_000],
    ['999999999999', 5_000],
  ])('is left alone for its Retry-After of %s', async (text, milliseconds) => {
    const world = await PushWorld.start({}, { retryAfterMillisecondsMax: 5_000 });
    world.handler = () => (world.seen.length === 1 ? answer(429, '', { 'retry-after': text }) : answer(200));
    await world.define();
    await world.publish(['a']);
    await world.until(() => world.depth === 0);
    expect(world.gaps[0]! - milliseconds).toSatisfy((late: number) => late >= 0 && late < 100);
  });

  it.each([timedOut, answer(404)])('is told from messages that cause $kind $status', async (outage) => {
    const world = await PushWorld.start(limited(1));
    world.handler = ({ text }) => (text.startsWith('bad') ? outage : answer(200));
    await world.publish(['bad 1', 'bad 2', 'bad 3', ...numbers(20)]);
    await world.define({ concurrency: 1 });
    await world.until(() => world.depth === 0);
    expect((await world.drain('dead')).sort()).toEqual(['bad 1', 'bad 2', 'bad 3']);
  });

  it.each([30, 250, 1_000])(
    'makes no dead letter when it takes one request in %d ms, and answers 503 to others',
    async (gap) => {
      const world = await PushWorld.start(limited(0));
      let freeAt = 0;
      world.handler = ({ at }) => {
        if (at < freeAt) return answer(503);
        freeAt = at + gap;
        return answer(200);
      };
      await world.publish(numbers(40));
      await world.define();
      await world.until(() => world.depth === 0, 40 * (2 * gap + 150));
      expect(await world.drain('dead')).toEqual([]);
    },
  );

  it.each([timedOut, answer(502)])('is told from one message of a batch that causes $kind', async (outage) => {
    const world = await PushWorld.start(limited(0));
    world.handler = ({ records }) => (records.some(({ body }) => body === '37') ? outage : answer(200));
    await world.publish(numbers(300));
    await world.define({ format: 'lambda', batch: 100, concurrency: 1 });
    await world.until(() => world.depth === 0);
    expect(await world.drain('dead')).toEqual(['37']);
  });

  it.each([timedOut, answer(502)])('is told from a long row of messages that cause $kind', async (outage) => {
    const world = await PushWorld.start(limited(0));
    world.handler = ({ text }) => (Number(text) < 70 ? outage : answer(200));
    await world.publish(numbers(400));
    await world.define();
    await world.until(() => world.depth === 0, 200_000);
    expect((await world.drain('dead')).sort()).toEqual(numbers(70).sort());
  });

  it('gets fewer requests at a time if they wait in its backlog until their time is over', async () => {
    const world = await PushWorld.start();
    let freeAt = 0;
    world.milliseconds = ({ at }) => Math.min(3_000, (freeAt = Math.max(freeAt, at) + 500) - at);
    world.handler = ({ at }) => (world.memory.clock.now() - at >= 2_999 ? timedOut : answer(200));
    await world.publish(numbers(100));
    await world.define({ timeout: 3 });
    await world.until(() => world.depth === 0, 200_000);
    expect(world.seen.length).toBeLessThan(135);
  });

  it('is told from one large message that times out', async () => {
    const world = await PushWorld.start(limited(0));
    world.handler = ({ body }) => (body.length > 9 ? timedOut : answer(200));
    await world.publish([Buffer.alloc(8.1 * 2 ** 20), ...numbers(5)]);
    await world.define({ concurrency: 1 });
    await world.until(() => world.depth === 0, 5_000);
    expect(world.status()).toMatchObject({ delivered: 5, failed: 1 });
  });

  it('makes no dead letter when a quarter of all requests time out by chance', async () => {
    const world = await PushWorld.start(limited(0));
    let state = 1;
    world.handler = () => ((state = (state * 48_271) % 0x7fff_ffff) < 2 ** 29 ? timedOut : answer(200));
    await world.publish(numbers(1_000));
    await world.define({ concurrency: 1 });
    await world.until(() => world.depth === 0, 200_000);
    expect(await world.drain('dead')).toEqual([]);
  });

  it('loses only the message that ends its handler', async () => {
    const world = await PushWorld.start(limited(1));
    let endedAt = Number.NEGATIVE_INFINITY;
    world.milliseconds = ({ text }) => (text === '15' ? 10 : 50);
    world.handler = ({ text, at }) => {
      if (at < endedAt + 1_000) return at <= endedAt ? timedOut : refused;
      if (text === '15') endedAt = world.memory.clock.now();
      return text === '15' ? timedOut : answer(200);
    };
    await world.publish(numbers(100));
    await world.define();
    await world.until(() => world.depth === 0);
    expect(await world.drain('dead')).toEqual(['15']);
  });

  it('gets no probe from behind the first message of an ordered group', async () => {
    const world = await PushWorld.start({ 'x-message-groups': true });
    world.handler = () => answer(503);
    for (const group of 'ab') await world.publish([`${group}1`, `${group}2`], { headers: { 'x-group-id': group } });
    await world.define();
    await world.run(5_000);
    expect(new Set(world.texts.slice(2))).toEqual(new Set(['a1', 'b1']));
  });
});

it('names a compression as Content-Encoding, but not the charsets that Celery puts there', async () => {
  const world = await PushWorld.start();
  for (const contentEncoding of ['gzip', 'utf-8']) await world.publish(['a'], { contentEncoding });
  await world.define();
  expect(world.seen.map(({ headers }) => headers['content-encoding'])).toEqual(['gzip', undefined]);
});

describe('the format lambda', () => {
  it('keeps the routing key and the properties, for which SQS has no fields', async () => {
    const world = await PushWorld.start();
    await world.publish(['a'], { correlationId: 'c', headers: { 'x-flag': true } });
    await world.define({ format: 'lambda' });
    const properties = { correlation_id: 'c', headers: { 'x-flag': true } };
    expect(world.seen[0]!.records).toMatchObject([{ warren: { routing_key: 'q', properties } }]);
  });

  it('tries only the messages that the function names', async () => {
    const world = await PushWorld.start(limited(1));
    world.handler = (request) => failing(request, '1', '3');
    await world.publish(numbers(5));
    await world.define({ format: 'lambda', batch: 4 });
    await world.until(() => world.depth === 0);
    expect([world.texts, await world.drain('dead')]).toEqual([
      ['0,1,2,3', '4', '1,3'],
      ['1', '3'],
    ]);
  });

  it('keeps an event within its size, and fails only a message that cannot fit', async () => {
    const world = await PushWorld.start(limited(0), { eventBytesMax: 5_000 });
    const [fitting, large] = ['"'.repeat(800), '\u0001'.repeat(900)];
    await world.publish([fitting, fitting, fitting, large, 'last']);
    await world.define({ format: 'lambda' });
    await world.until(() => world.depth === 0);
    expect(world.texts).toEqual([`${fitting},${fitting}`, fitting, 'last']);
    expect(await world.drain('dead')).toEqual([large]);
  });

  it('decodes a bounded size of properties for one event, and holds no other message for its answer', async () => {
    const world = await PushWorld.start();
    world.milliseconds = () => 9_000;
    await world.publish(numbers(9), { headers: { 'x-large': 'x'.repeat(60_000) } });
    await world.define({ format: 'lambda' });
    await world.run(500);
    expect(world.texts).toEqual(['0,1,2,3', '4,5,6,7', '8']);
  });

  it('keeps the rest of an ordered group behind an event that is in flight, or has failed', async () => {
    const world = await PushWorld.start({ 'x-message-groups': true });
    world.milliseconds = () => 500;
    world.handler = () => answer([500, 429][world.seen.length - 1] ?? 200);
    await world.publish(numbers(6), { headers: { 'x-group-id': 'a', 'x-large': 'x'.repeat(60_000) } });
    await world.define({ format: 'lambda' });
    await world.until(() => world.depth === 0);
    expect([world.texts, world.inFlightMax]).toEqual([['0,1,2,3', '0,1,2,3', '0', '1,2,3,4', '5'], 1]);
  });

  it('lets no publisher choose the id', async () => {
    const world = await PushWorld.start();
    await world.publish(['a', 'b'], { headers: { 'x-death-message-id': 'same' } });
    await world.define({ format: 'lambda' });
    expect(new Set(world.seen[0]!.records.map(({ messageId }) => messageId)).size).toBe(2);
  });

  it('keeps bytes that are no text', async () => {
    const world = await PushWorld.start();
    await world.publish([Buffer.of(0xff, 0)]);
    await world.define({ format: 'lambda' });
    expect(world.seen[0]!.records).toMatchObject([{ body: '/wA=', isBase64Encoded: true }]);
  });
});
