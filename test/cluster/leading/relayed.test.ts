// Messages that leave a dead-letter queue again, as its shard's leader makes them from its log. They came there by a transfer.

import { expect, test } from 'vitest';
import { redrivenMessage } from '../../../cluster/leading/relayed.ts';
import { OriginKind } from '../../../cluster/machine/batch.ts';
import { BatchBuilder } from '../../../cluster/machine/batch-builder.ts';
import { PublishFlag } from '../../../cluster/machine/commands.ts';
import { noExtras } from '../../../cluster/machine/extras.ts';
import { viewMessage } from '../../../cluster/machine/message-view.ts';

test('a redriven message keeps its priority and its group', () => {
  const builder = new BatchBuilder();
  const extras = { ...noExtras, group: 4711 };
  const flags = PublishFlag.persistent | PublishFlag.prioritised;
  const row = { source: 1, after: 0, number: 1, isKept: true, queues: [7], flags, priority: 5, expiration: 60_000 };
  const texts = { key: Buffer.from('\x00\x04dead'), properties: Buffer.alloc(2), body: [Buffer.from('hello')] };
  builder.addTransfer({ ...row, ...texts, extras });
  const payload = builder.seal({ kind: OriginKind.group, id: 1, incarnation: 1 }, 1, 1, 0);
  const policy = {
    uid: 7,
    vhost: '/',
    queueName: 'dead',
    exchange: '',
    routingKey: 'orders',
    kind: 'redriven',
  } as const;
  const format = {
    readHeaders: () => ({}),
    withDeath: (bytes: Buffer) => bytes,
    withoutDeaths: (bytes: Buffer) => bytes,
  };
  const letter = redrivenMessage({ view: viewMessage(payload, 0), ordinal: 0, policy, reason: 'rejected' }, format);
  expect(letter.routingKeys).toEqual(['orders']);
  // The hidden header names the queue that the message came from.
  expect(letter.message).toMatchObject({
    flags: flags | PublishFlag.hiddenKeys,
    priority: 5,
    expiration: 0xffff_ffff,
    extras,
  });
});
