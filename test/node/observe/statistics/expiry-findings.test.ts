// The findings for offline MQTT sessions that expire soon or are large.

import { expect, it } from 'vitest';
import { findingOfLargeSession, findingsOfExpiring } from '../../../../node/observe/statistics/expiry-findings.ts';
import { MqttWorld } from '../../../support/mqtt-world.ts';

const day = 86_400_000;

it('names an offline session with messages in the last week of its 30 days', async () => {
  const world = await MqttWorld.start({ nodes: 1 });
  for (const clientId of ['meter', 'empty', 'online']) {
    const device = await world.connect(1, { clientId, clean: false });
    device.acknowledges = false;
    await device.subscribe(clientId === 'empty' ? 'other' : 't');
    if (clientId !== 'online') device.close();
  }
  (await world.connect()).publish('t', 'm');
  await world.run();
  const { cluster } = world.cluster.node(1);
  const textsAfter = (milliseconds: number) => {
    const own = cluster.ownQueues();
    const expiring = own.map((group) => group.expiring());
    return findingsOfExpiring(expiring, own[0]!.now + milliseconds, (uid) => cluster.metadata.queueByUid(uid)).map(
      ({ text }) => text,
    );
  };
  expect([textsAfter(22 * day), textsAfter(24 * day)]).toEqual([
    [],
    ['MQTT session "meter" expires soon and will be deleted with 1 message'],
  ]);
});

it.each([
  ['mqtt-subscription-meterqos1', 1_000, 0, 'Offline MQTT client meter has 1000 queued messages'],
  ['mqtt-subscription-meterqos1', 999, 0, undefined],
  ['mqtt-subscription-meterqos1', 1_000, 1, undefined],
  ['orders', 1_000, 0, undefined],
])('judges queue %s with %i messages and %i consumers', (name, ready, consumers, text) => {
  expect(findingOfLargeSession({ vhost: '/', name } as never, { ready, consumers } as never, 1_000)?.text).toBe(text);
});
