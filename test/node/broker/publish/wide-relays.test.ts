// A kept message for many queues of another shard: they share its body, and each refuses it on its own.

import { describe, expect, test } from 'vitest';
import { machineVersions } from '../../../../cluster/machine/versions.ts';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import { AmqpWorld, declareQueue, get } from '../../../support/amqp-world.ts';
import { statusOf } from '../../../support/memory-cluster.ts';
import { isLong } from '../../../support/rounds.ts';
import { consume } from '../../doors/amqp/harness.ts';

const names = Array.from({ length: 120 }, (_, i) => `q${i}`);
const full = { 'x-max-length': 1, 'x-overflow': 'reject-publish' };
const kept = { ...full, 'x-dead-letter-exchange': 'amq.fanout', 'x-dead-letter-strategy': 'at-least-once' };

/** The queues are bound to `amq.fanout`, which also gets the dead letters of `source`. */
async function bound(termsOf = (_i: number) => ({}), versions = machineVersions) {
  const world = await AmqpWorld.start(3, 52, versions);
  const [client, other] = [world.connect(1), world.connect(2)];
  await client.send(declareQueue('source', kept));
  const binding = { ticket: 0, exchange: 'amq.fanout', routingKey: '', nowait: false, arguments: {} };
  for (const [i, queue] of names.entries())
    await other.send(declareQueue(queue, termsOf(i)), { kind: 'queue.bind', queue, ...binding });
  await world.run(2_000);
  const row = world.cluster.node(1);
  const commit = async (...bodies: string[]) => {
    await client.send({ kind: 'tx.select' });
    await client.publish('', 'source', 'first');
    for (const body of bodies) await client.publish('amq.fanout', '', body);
    await client.send({ kind: 'tx.commit' });
    await world.run(2_000);
  };
  const reject = async (body: string) => {
    await client.publish('', 'source', body);
    await client.send(get('source', false));
    await client.send({ kind: 'basic.reject', deliveryTag: 1, requeue: false });
    await world.run(2_000);
  };
  const read = async () => {
    for (const queue of names) await other.send({ ...consume(queue, queue), noAck: true } as Method);
    await world.run(10_000);
    const heard = other.messages();
    const of = (queue: string) => heard.filter(({ method }) => 'consumerTag' in method && method.consumerTag === queue);
    return names.map((queue) =>
      of(queue)
        .map(({ body }) => body)
        .join(''),
    );
  };
  const ready = () => names.map((name) => statusOf(row, row.cluster.metadata.queue('/', name)!)?.ready);
  const logged = (text: string) =>
    row.disk
      .paths()
      .reduce((sum, { path }) => sum + row.disk.contents(path).toString('latin1').split(text).length - 1, 0);
  return { commit, reject, read, ready, logged };
}

describe('a kept message for many queues', () => {
  test.each([['commit', 1_000], ...(isLong ? [['reject', 1_000] as const] : []), ['reject', 300_000]] as const)(
    'is written only a few times: %s, %i bytes',
    async (how, bytes) => {
      const queues = await bound();
      const body = 'the body'.padEnd(bytes);
      await queues[how](body);
      expect(queues.logged('the body')).toBeGreaterThan(1);
      expect(queues.logged('the body')).toBeLessThan(10);
      expect((await queues.read()).filter((read) => read === body)).toHaveLength(names.length);
    },
  );

  test.each([17, 18])('waits only for the queues that are full, in machine version %i', async (version) => {
    const { shard, metadata } = machineVersions;
    const versions = { shard: shard.slice(0, version), metadata: metadata.slice(0, version) };
    const { commit, ready, read } = await bound((i) => (i % 5 === 0 ? full : {}), versions);
    await commit('1', '2', '3');
    expect(ready()).toEqual(names.map((_, i) => (i % 5 === 0 ? 1 : 3)));
    expect(await read()).toEqual(names.map(() => '123'));
  });

  test('reaches each stream', async () => {
    const { commit, ready } = await bound((i) => (i < 12 ? { 'x-queue-type': 'stream' } : {}));
    await commit('1', '2');
    expect(ready()).toEqual(names.map(() => 2));
  });
});
