// Once a pause, a change or a deletion is answered, the bridge passes on no new message. The periodic review is too rare here to do that.

import { connect } from 'amqplib';
import { expect, it, onTestFinished } from 'vitest';
import { askApi } from '../../chaos/ask.ts';
import { useCluster } from './support.ts';

const cluster = useCluster({ settings: { 'bridges.review.milliseconds': '10000' } });
const shovelFrom = (queue: string) => ({
  value: { 'src-uri': 'amqp://', 'src-queue': queue, 'dest-uri': 'amqp://', 'dest-queue': 'target' },
});

it.each([
  ['paused', 'POST', 'shovels/vhost/%2F/paused/pause', {}],
  ['changed', 'PUT', 'parameters/shovel/%2F/changed', shovelFrom('other')],
  ['deleted', 'DELETE', 'shovels/vhost/%2F/deleted', undefined],
  ['cleared', 'DELETE', 'parameters/shovel/%2F/cleared', undefined],
] as const)('a shovel that is %s leaves the next message in its source', async (name, method, path, body) => {
  const { url, http } = cluster().nodes[0]!;
  const connection = await connect(url, { noDelay: true });
  onTestFinished(() => connection.close());
  const channel = await connection.createConfirmChannel();
  for (const queue of [name, 'target']) await channel.assertQueue(queue);
  await askApi(http, 'PUT', `parameters/shovel/%2F/${name}`, shovelFrom(name));
  await expect
    .poll(async () => JSON.parse(await askApi(http, 'GET', `shovels/vhost/%2F/${name}`)).status)
    .toBe('running');
  await askApi(http, method, path, body);
  channel.sendToQueue(name, Buffer.from('later'));
  await channel.waitForConfirms();
  await expect.poll(() => channel.checkQueue(name)).toMatchObject({ messageCount: 1, consumerCount: 0 });
});
