// Ordered groups on three nodes, with a `kill -9` of a node that has a consumer.

import { connect } from 'amqplib';
import { expect, test } from 'vitest';
import { useCluster } from './support.ts';

const cluster = useCluster();
const queue = 'orders';
const [groups, perGroup] = [12, 60];

test('each group stays in order with one consumer at a time, though a node dies', async () => {
  const { nodes, urls } = cluster();
  const publisher = await (await connect(urls[0]!)).createConfirmChannel();
  await publisher.assertQueue(queue, { arguments: { 'x-queue-type': 'quorum', 'x-message-groups': true } });
  /** By group: the next message that nobody has seen. */
  const next = new Map<string, number>();
  /** By group: how many of its messages the consumer at each node has at present. */
  const holders = new Map<string, Map<number, number>>();
  const acknowledged = new Set<string>();
  const mistakes: string[] = [];
  let isKilled = false;

  const consume = async (node: number) => {
    const connection = await connect(urls[node]!);
    connection.on('error', () => {});
    const channel = await connection.createChannel();
    channel.on('error', () => {});
    await channel.prefetch(5);
    await channel.consume(queue, (message) => {
      if (message === null || (isKilled && node === 2)) return;
      const text = message.content.toString();
      const [group, number] = text.split('/') as [string, string];
      const first = next.get(group) ?? 0;
      if (Number(number) > first) mistakes.push(`${text} came before ${group}/${first}`);
      if (Number(number) === first) next.set(group, first + 1);
      const holds = holders.get(group) ?? new Map<number, number>();
      holders.set(group, holds);
      for (const [other, count] of holds)
        if (other !== node && count > 0 && !(isKilled && other === 2))
          mistakes.push(`${text} came to node ${node + 1} while node ${other + 1} had another message of its group`);
      holds.set(node, (holds.get(node) ?? 0) + 1);
      setTimeout(() => {
        if (isKilled && node === 2) return;
        holds.set(node, holds.get(node)! - 1);
        acknowledged.add(text);
        channel.ack(message);
      }, 3);
    });
  };
  for (const node of [0, 1, 2]) await consume(node);
  for (let number = 0; number < perGroup; number++) {
    for (let group = 0; group < groups; group++)
      publisher.sendToQueue(queue, Buffer.from(`g${group}/${number}`), { headers: { 'x-group-id': `g${group}` } });
    if (number === perGroup / 2) {
      isKilled = true;
      await nodes[2]!.kill('SIGKILL');
    }
    await publisher.waitForConfirms();
  }
  await expect.poll(() => acknowledged.size, { timeout: 60_000 }).toBe(groups * perGroup);
  expect(mistakes).toEqual([]);
});
