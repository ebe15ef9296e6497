// A dead letter that a replay, a move or a redrive has sent back is not lost when it dies again.

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { HttpWorld } from '../../support/http-world.ts';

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
const publish = (exchange: string, key: string) =>
  api('POST', `exchanges/%2F/${exchange}/publish`, {
    ...{ routing_key: key, payload: 'order', payload_encoding: 'string', properties: {} },
  });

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
    const { QueueUrl: ofLetters } = await world.sqs('CreateQueue', { QueueName: letters });
    const { Attributes } = await world.sqs('GetQueueAttributes', { QueueUrl: ofLetters, AttributeNames: ['QueueArn'] });
    const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: Attributes.QueueArn, maxReceiveCount: 1 });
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
