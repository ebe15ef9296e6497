// The delayed messages that an exchange keeps are deleted with their virtual host, so that their disk space returns.

import { expect, test } from 'vitest';
import { noExtras, relayedTo } from '../../../cluster/index.ts';
import { MqttWorld } from '../../support/mqtt-world.ts';
import { newMessage } from '../../support/new-message.ts';

test('the leader drops the delayed messages of a deleted virtual host, and keeps those of others', async () => {
  const world = await MqttWorld.start();
  await world.change({ kind: 'setVhost', name: 'tenant' });
  const { cluster } = world.cluster.node(1);
  const vhosts = ['tenant', '/'].map((name) => cluster.metadata.vhost(name)!.uid);
  for (let at = 0; at < 10_000; at++) {
    const extras = { ...noExtras, delay: 86_400_000 + at, keptIn: vhosts[at % 10 === 0 ? 1 : 0]! };
    cluster.pipe(1).publish(world, relayedTo, newMessage(Buffer.from('m'), { extras }), null, 0);
  }
  const delayed = () =>
    world.cluster.nodes.map((node) => node.cluster.measures().queues.reduce((sum, row) => sum + row.delayed, 0));
  await world.until(() => delayed().every((count) => count === 10_000));
  await world.change({ kind: 'deleteVhost', uid: vhosts[0]! });
  await world.run(2_000);
  expect(delayed()).toEqual([1_000, 1_000, 1_000]);
});
