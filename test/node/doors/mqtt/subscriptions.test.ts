import { expect, it } from 'vitest';
import { optionsOf } from '../../../../node/broker/mqtt-names.ts';
import { Subscriptions } from '../../../../node/doors/mqtt/subscriptions.ts';

it('combines 25,000 matching subscriptions in linear time', () => {
  const subscriptions = new Subscriptions(() => expect.unreachable());
  const patterns = Array.from({ length: 25_000 }, (_, at) => `pattern${at}`);
  for (const [at, pattern] of patterns.entries())
    subscriptions.set(pattern, { ...optionsOf({}), qos: at % 3, subscriptionId: at % 20_000 });
  const before = process.threadCpuUsage();
  const grant = subscriptions.grantOf(patterns, 'key', false)!;
  expect(process.threadCpuUsage(before).user).toBeLessThan(200_000);
  expect([grant.qos, grant.identifiers.length]).toEqual([2, 19_999]);
});
