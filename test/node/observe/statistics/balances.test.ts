// The findings for queues that destroy unconsumed messages.

import { expect, it } from 'vitest';
import type { MetadataView, QueueLoss, RemovalReason } from '../../../../cluster/index.ts';
import { byReason } from '../../../../cluster/machine/balance.ts';
import { findingsOfLosses } from '../../../../node/observe/statistics/balances.ts';

function lossOf(name: string, reason: RemovalReason): QueueLoss {
  return { uid: 7, name, vhostUid: 1, firstAt: 1, lastAt: 1, removed: { ...byReason(null), [reason]: 1 } };
}

function findingsOf(losses: readonly QueueLoss[], table = {}) {
  const metadata = { vhosts: () => ['/'], vhost: () => ({ uid: 1 }), effectiveArguments: () => table };
  return findingsOfLosses(losses, 0, metadata as unknown as MetadataView);
}

it('adds a notice if more queues destroy messages than are listed', () => {
  const kindsOf = (length: number) =>
    findingsOf(Array.from({ length }, (_, at) => lossOf(`q${at}`, 'expired'))).map(({ kind }) => kind);
  const listed = new Array(10).fill('queue-destroys-messages');
  expect([kindsOf(10), kindsOf(11)]).toEqual([listed, [...listed, 'losses-not-listed']]);
});

it('recommends reject-publish only to a queue that does not have it', () => {
  const hintOf = (table: object) => findingsOf([lossOf('failed', 'dropped_at_limit')], table)[0]!.hint;
  expect(hintOf({})).toContain('reject-publish');
  expect(hintOf({ 'x-overflow': 'reject-publish' })).toMatch(/^(?!.*reject-publish).*at-least-once/);
});

it('does not recommend queue options for an MQTT session', () => {
  const hintOf = (name: string) => findingsOf([lossOf(name, 'deleted_with_queue')])[0]!.hint;
  expect(hintOf('orders')).toContain('auto-delete');
  expect(hintOf('mqtt-subscription-meterqos1')).toMatch(/^(?!.*auto-delete).*clean start/);
});
