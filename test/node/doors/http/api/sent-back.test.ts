// A dead letter that a replay, a move or a redrive has sent back is not lost when it dies again.

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
beforeAll(async () => {
  world = await HttpWorld.start(3, 15, {}, 5);
}, 60_000);
afterAll(() => world.close());
vi.setConfig({ testTimeout: 60_000 });

const api = (method: string, path: string, body?: unknown) => world.ask(method, `../../${path}`, body);
const shardOf = (name: string) => world.brokers[0]!.cluster.metadata.queue('/', name)?.shard;
const declare = (name: string, terms: object = {}) => world.ask('PUT', name, { durable: true, arguments: terms });
const matchesIn = async (queue: string) => (await world.ask('GET', `${queue}/find`)).body.matches;
const arrivesIn = (queue: string) => expect.poll(() => matchesIn(queue), { timeout: 10_000 }).toHaveLength(1);
const deadTo = (queue: string) => ({ 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': queue });
const publish = (exchange: string, key: string, headers: object = {}) =>
  api('POST', `exchanges/%2F/${exchange}/publish`, {
    ...{ routing_key: key, payload: 'order', payload_encoding: 'string', properties: { headers } },
  });

/** Declares a topic exchange, with a binding for each pattern and queue. */
async function route(exchange: string, bindings: Record<string, string>): Promise<void> {
  await api('PUT', `exchanges/%2F/${exchange}`, { type: 'topic' });
  for (const [key, queue] of Object.entries(bindings))
    expect((await api('POST', `bindings/%2F/e/${exchange}/q/${queue}`, { routing_key: key })).status).toBe(201);
}

/** Takes the only message of a queue. By default it dies there. */
async function take(queue: string, ackmode = 'reject_requeue_false') {
  await arrivesIn(queue);
  return (await world.ask('POST', `${queue}/get`, { count: 1, ackmode })).body[0];
}

async function staysOutOf(queue: string): Promise<void> {
  const until = world.cluster.clock.now() + 500;
  await expect.poll(() => world.cluster.clock.now(), { timeout: 10_000 }).toBeGreaterThan(until);
  expect(await matchesIn(queue)).toEqual([]);
}

let scenes = 0;
/** Declares queues, each with a dead-letter exchange of its own name. `events` routes everything to `work`. */
async function scene(ofWait: (failed: string) => object = () => ({})) {
  const named = (name: string) => `${name}-${scenes}`;
  scenes++;
  const queues = { work: named('work'), wait: named('wait'), failed: named('failed'), other: named('other') };
  for (const queue of Object.values(queues))
    await declare(queue, { 'x-dead-letter-exchange': queue, ...(queue === queues.wait ? ofWait(queues.failed) : {}) });
  await route(named('events'), { '#': queues.work });
  return { ...queues, events: named('events') };
}

describe.each(['replay', 'move', 'redrive'])('after a %s', (way) => {
  async function sendBack(from: string, to?: string): Promise<void> {
    await arrivesIn(from);
    const ids = way === 'replay' ? [(await matchesIn(from))[0].id] : undefined;
    await expect.poll(async () => (await world.ask('POST', `${from}/${way}`, { ids, to })).status).toBeLessThan(300);
  }

  it('reaches the queue that is bound by its first routing key', async () => {
    const [work, failed, events, dead] = ['work', 'failed', 'events', 'dead'].map((name) => `${name}-${way}`);
    for (const exchange of [events, dead]) await api('PUT', `exchanges/%2F/${exchange}`, { type: 'topic' });
    await declare(work!, { 'x-dead-letter-exchange': dead });
    await declare(failed!);
    await api('POST', `bindings/%2F/e/${events}/q/${work}`, { routing_key: 'order.#' });
    await api('POST', `bindings/%2F/e/${dead}/q/${failed}`, { routing_key: 'order.#' });
    await publish(events!, 'order.created');
    for (let deaths = 1; deaths <= 3; deaths++) {
      await arrivesIn(work!);
      await world.ask('POST', `${work}/get`, { count: 1, ackmode: 'reject_requeue_false' });
      await sendBack(failed!);
    }
  });

  it('goes round a retry circle with its first exchange and key', async () => {
    const { work, wait, other, events } = await scene();
    await route(work, { '#': wait });
    await route(wait, { 'order.*': work, '*': other });
    await publish(events, 'order.created');
    await take(work);
    await sendBack(wait);
    expect(await take(work)).toMatchObject({ exchange: '', routing_key: work });
    const [line] = (await take(wait)).properties.headers['x-death'];
    expect(line).toMatchObject({ queue: work, exchange: events, 'routing-keys': ['order.created'] });
    expect((await take(work)).routing_key).toBe('order.created');
    expect(await matchesIn(other)).toEqual([]);
  });

  it("goes by its queue's name where only that is bound, also at a later exchange", async () => {
    const { work, wait, failed, events } = await scene();
    await route(work, { '#': wait });
    await route(wait, { [work]: failed });
    await publish(events, 'order.created');
    await take(work);
    await sendBack(wait);
    for (const queue of [work, wait]) await take(queue);
    expect((await take(failed)).routing_key).toBe(work);
  });

  it.each(['a key', 'the name'])(
    'returns to its dead-letter queue if it died with two keys, the last of them %s',
    async (last) => {
      const { work, wait, failed, events } = await scene();
      const key = last === 'a key' ? 'second' : work;
      await route(work, { first: wait, [key]: failed });
      await publish(events, 'first');
      await take(work);
      await publish(events, key, (await take(wait, 'ack_requeue_false')).properties.headers);
      for (let round = 0; round < 2; round++) {
        await take(work);
        await sendBack(failed);
      }
    },
  );

  it('keeps its keys of BCC, and shows no hidden header', async () => {
    const { work, failed, other, events } = await scene();
    await route(work, { secret: failed });
    await publish(events, 'order.created', { BCC: ['secret', other] });
    for (let round = 0; round < 3; round++) {
      expect(JSON.stringify(await take(work))).not.toMatch(/secret|x-warren/);
      await sendBack(failed);
    }
    expect(await matchesIn(other)).toEqual([]);
  });

  it('returns to its dead-letter queue if a later queue has replaced its keys, from any hop', async () => {
    const { work, wait, failed, other, events } = await scene(deadTo);
    await route(work, { '#': other });
    await route(other, { secret: wait });
    await publish(events, 'order.created', { BCC: ['secret'] });
    for (const queue of [work, other, wait]) await take(queue);
    for (let round = 0; round < 3; round++) {
      await sendBack(failed, work);
      for (const queue of [work, other]) await take(queue);
    }
    await take(failed);
    await staysOutOf(failed);
  });

  it('keeps its key for the queue in which it waited, also if it never died', async () => {
    const { work, wait, failed, other, events } = await scene();
    await route(work, { 'order.*': failed, '#': other });
    await publish(events, 'order.created');
    await sendBack(work, wait);
    await sendBack(wait, work);
    await take(work);
    await arrivesIn(failed);
  });

  it('returns to an error queue that an application has filled, if no binding takes its dead letter', async () => {
    const { work, failed } = await scene();
    await publish('amq.default', failed);
    await sendBack(failed, work);
    await take(work);
    await arrivesIn(failed);
  });

  it('is in its dead-letter queue once, though a copy in another queue dies without a binding', async () => {
    const { work, wait, failed, other, events } = await scene();
    await route(work, { 'order.*': wait, '#': other });
    await route(wait, { '#': failed });
    await publish(events, 'order.created');
    for (const queue of [work, wait, other]) await take(queue);
    await sendBack(failed, work);
    for (const queue of [work, other]) await take(queue);
    await staysOutOf(failed);
    await take(wait);
    await arrivesIn(failed);
  });

  it.each(['CC', 'BCC'])("goes by its queue's name if only a key of %s is bound besides", async (header) => {
    const { work, failed, other, events } = await scene();
    await route(work, { [work]: failed, copy: other });
    await publish(events, 'order.created', { [header]: ['copy'] });
    await take(work);
    await sendBack(other);
    await take(work);
    for (const queue of [failed, other]) await arrivesIn(queue);
  });

  it('to a new queue leaves its retry queue by its old key, if the new name is not bound', async () => {
    const { work, wait, other, events } = await scene();
    for (const worker of [work, other]) await route(worker, { '#': wait });
    await route(wait, { 'order.*': work });
    await publish(events, 'order.created');
    await take(work);
    await sendBack(wait, other);
    for (const queue of [other, wait]) await take(queue);
    await arrivesIn(work);
  });

  it('waits for its binding in a queue with at-least-once', async () => {
    const kept = { 'x-dead-letter-strategy': 'at-least-once', 'x-overflow': 'reject-publish' };
    const { work, wait, failed, other, events } = await scene(() => kept);
    await route(work, { '#': failed });
    await publish(events, 'order.created');
    await take(work);
    await sendBack(failed, wait);
    await take(wait);
    await staysOutOf(failed);
    await route(wait, { [wait]: other });
    await arrivesIn(other);
  });

  it('goes by no key and to no queue that a client has written into its headers', async () => {
    const { work, wait, failed, other, events } = await scene();
    await route(work, { 'admin.*': other });
    const line = { count: 1, reason: 'expired', queue: work, exchange: events, 'routing-keys': ['admin.do'] };
    const keys = [['admin.do', other], ['admin.do'], [work, events, 'admin.do']];
    for (const more of [{}, { BCC: [] }, { BCC: ['public.b'] }]) {
      const headers = { ...more, 'x-death': [line], 'x-warren-keys': keys };
      await publish(events, 'public.a', headers);
      await take(work);
      await publish('amq.default', failed, headers);
      await sendBack(failed, wait);
      await sendBack(wait, work);
      await take(work);
      await take(wait, 'ack_requeue_false');
    }
    await staysOutOf(other);
  });

  it('keeps its keys on a way through other queues', async () => {
    const { work, wait, failed, other, events } = await scene();
    await route(work, { 'order.*': failed, '*': other });
    await publish(events, 'order.created');
    await take(work);
    for (const [from, to] of [
      [failed, wait],
      [wait, work],
      [work, wait],
      [wait, work],
    ])
      await sendBack(from!, to);
    await take(work);
    await arrivesIn(failed);
  });

  it('to a new queue goes by the name of that, and never again to the subscribers of its first key', async () => {
    const { work, wait, failed, other, events } = await scene();
    await route(work, { 'order.*': failed });
    await route(other, { [other]: wait, 'order.*': work });
    await route(wait, { 'order.*': work });
    await publish(events, 'order.created');
    await take(work);
    await sendBack(failed, other);
    for (const queue of [other, wait]) await take(queue);
    await arrivesIn(failed);
    await staysOutOf(work);
  });

  it('is a message of its own when a client publishes it again', async () => {
    const { work, failed, other, events } = await scene();
    await route(work, { 'order.*': failed, [work]: other });
    await publish(events, 'order.created');
    await take(work);
    await sendBack(failed);
    await publish('amq.default', work, (await take(work, 'ack_requeue_false')).properties.headers);
    await take(work);
    await arrivesIn(other);
  });

  it('goes through queues of its earlier deaths again, also from another shard', async () => {
    const [first, second] = [`first-${way}`, `second-${way}`];
    await declare(first, { 'x-message-ttl': 0, ...deadTo(second) });
    let archive = `archive-${way}`;
    do await declare((archive += 'x'));
    while (shardOf(archive) === shardOf(first));
    await declare(second, { 'x-message-ttl': 0, ...deadTo(archive) });
    await publish('amq.default', first);
    await arrivesIn(archive);
    const [{ id }] = await matchesIn(archive);
    await sendBack(archive, first);
    await expect.poll(async () => (await matchesIn(archive))[0]?.id ?? id, { timeout: 10_000 }).not.toBe(id);
  });

  it('by SQS does not expire by the retention of its dead-letter queue', async () => {
    const [work, letters] = [`sqs-work-${way}`, `sqs-letters-${way}`];
    // No SQS request names this queue, so it has no TTL yet, and each dead letter carries the retention period.
    await world.ask('PUT', letters, { durable: true, arguments: { 'x-sqs': '{}' } });
    const deadLetterTargetArn = `arn:aws:sqs:eu-west-1:000000000000:${letters}`;
    const RedrivePolicy = JSON.stringify({ deadLetterTargetArn, maxReceiveCount: 1 });
    const { QueueUrl } = await world.sqs('CreateQueue', { QueueName: work, Attributes: { RedrivePolicy } });
    await world.sqs('SendMessage', { QueueUrl, MessageBody: 'fails' });
    const receive = () => world.sqs('ReceiveMessage', { QueueUrl, VisibilityTimeout: 0 });
    await expect.poll(async () => (await receive()) && matchesIn(letters), { timeout: 10_000 }).toHaveLength(1);
    expect((await matchesIn(letters))[0].properties).toHaveProperty('expiration');
    await sendBack(letters);
    await arrivesIn(work);
    expect((await matchesIn(work))[0].properties).not.toHaveProperty('expiration');
  });
});
