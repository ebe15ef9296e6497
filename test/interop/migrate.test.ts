// `warren migrate` with a real RabbitMQ: everything that waits there comes over, in order and unchanged, while its clients go on.

import { type ChannelModel, type ConsumeMessage, connect } from 'amqplib';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { useCluster } from '../e2e/support.ts';
import { until } from './brokers.ts';
import { amqpAddressOf, askApi, startMigrate } from './migration.ts';
import { isRabbitMissing, useRabbit } from './rabbitmq.ts';

const count = 3_000;

describe.skipIf(isRabbitMissing())('a running RabbitMQ', () => {
  const rabbit = useRabbit();
  const cluster = useCluster({});
  let old: ChannelModel;

  const migrate = (...flags: readonly string[]) => startMigrate(rabbit(), cluster().nodes[0]!.http, flags);
  const hasQueue = async (name: string) =>
    (await askApi(cluster().nodes[1]!.http, 'GET', `queues/%2F/${name}`)).status === 200;
  /** Consumes `queue` from Warren until it has this many messages. */
  async function received(queue: string, wanted: number): Promise<readonly ConsumeMessage[]> {
    const connection = await connect(cluster().urls[1]!);
    const channel = await connection.createChannel();
    const messages: ConsumeMessage[] = [];
    await channel.consume(queue, (message) => messages.push(message!), { noAck: true });
    await until(() => messages.length >= wanted, 20_000);
    await connection.close();
    return messages;
  }

  beforeAll(async () => {
    const url = `amqp://guest:guest@${await amqpAddressOf(rabbit())}`;
    old = await connect(url, { clientProperties: { connection_name: 'old shop' } });
    const channel = await old.createConfirmChannel();
    await channel.assertExchange('events', 'topic');
    for (const [queue, type] of [
      ['orders', 'quorum'],
      ['mails', 'classic'],
    ] as const) {
      await channel.assertQueue(queue, { arguments: { 'x-queue-type': type } });
      await channel.bindQueue(queue, 'events', `${queue}.#`);
    }
    for (let i = 0; i < count; i++) {
      const headers = { number: i, share: 0.5, CC: i === 0 ? ['mails'] : [] };
      const properties = {
        userId: 'guest',
        messageId: `m${i}`,
        timestamp: 1_700_000_000 + i,
        persistent: true,
        headers,
      };
      channel.publish('events', 'orders.created', Buffer.from(`order ${i}`), properties);
    }
    channel.sendToQueue('mails', Buffer.alloc(2 * 1024 * 1024, 'm'));
    await channel.waitForConfirms();
  });
  afterAll(() => old?.close().catch(() => {}));

  test('can be stopped in between, and loses and reorders nothing', async () => {
    const command = migrate();
    await until(() => /imported: .*queues 2/.test(command.out()), 20_000);
    command.kill('SIGINT');
    expect(await command.ended).toMatchObject({
      code: 1,
      errors: expect.stringMatching(/ moved in this run\n.*run the same command again/),
    });

    const { code, out: said, errors } = await migrate('--once').ended;
    expect([code, errors]).toEqual([0, '']);
    expect(said).toContain('Run this command again after the last client has moved');
    const orders = await received('orders', count);
    expect(orders.map(({ content }) => content.toString())).toEqual(
      Array.from({ length: count }, (_, i) => `order ${i}`),
    );
    expect(orders[7]).toMatchObject({
      fields: { exchange: 'events', routingKey: 'orders.created' },
      properties: { userId: 'guest', messageId: 'm7', timestamp: 1_700_000_007, headers: { number: 7, share: 0.5 } },
    });
    expect(orders[0]!.properties.headers).toMatchObject({ CC: ['mails'] });
    // The copy that the header CC asked for was made once, by the other broker.
    const mails = await received('mails', 2);
    expect(mails.map(({ content }) => content.length)).toEqual([7, 2 * 1024 * 1024]);
  });

  test('is followed until its last client has gone', async () => {
    const command = migrate();
    const channel = await old.createConfirmChannel();
    await channel.assertQueue('late');
    for (const body of ['1', '2', '3']) channel.sendToQueue('late', Buffer.from(body));
    await channel.waitForConfirms();
    await until(() => hasQueue('late'), 30_000);
    expect((await received('late', 3)).map(({ content }) => content.toString())).toEqual(['1', '2', '3']);
    expect(command.hasEnded()).toBe(false);
    // No message shows that these were made.
    await channel.bindQueue('late', 'events', 'late.#');
    await askApi(rabbit(), 'PUT', 'users/clerk', { password: 'clerk', tags: '' });
    await old.close();
    expect(await command.ended).toMatchObject({
      code: 0,
      out: expect.stringContaining('done: no messages remain on the source broker'),
    });
    expect((await askApi(cluster().nodes[0]!.http, 'GET', 'definitions')).value).toMatchObject({
      users: expect.arrayContaining([expect.objectContaining({ name: 'clerk' })]),
      bindings: expect.arrayContaining([expect.objectContaining({ routing_key: 'late.#' })]),
    });
  });
});
