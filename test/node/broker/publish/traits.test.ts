// How a message's priority and expiration are sent to shards, by the machine version in force.

import { expect, test } from 'vitest';
import { PublishFlag } from '../../../../cluster/index.ts';
import type { Publication, Traits } from '../../../../node/broker/api.ts';
import { newMessage } from '../../../../node/broker/publish/publishing.ts';

const publication: Publication = { exchange: '', routingKey: 'q', key: Buffer.alloc(0), mandatory: true, route: null };
const { mandatory, expiration, seconds, prioritised, hiddenKeys } = PublishFlag;
const sixtyDays = 60 * 24 * 3600 * 1000;

/** The message as it is stored by each of these versions. */
const stored = (versions: readonly number[], traits: Traits | null, properties = Buffer.alloc(2)) =>
  versions.map((version) => newMessage({ publication, properties, body: [], bodyBytes: 0, traits }, version, 0));

test('a message keeps its BCC keys for its dead letters, from version 5 on', () => {
  const [shown, received] = [Buffer.from('shown'), Buffer.from('received')];
  const traits = { moreKeys: ['b'], received, priority: -1, expiration: -1, wishes: null };
  const messages = stored([4, 5], traits, shown);
  expect(messages.map(({ flags }) => flags)).toEqual([mandatory, mandatory | hiddenKeys]);
  expect(messages.map(({ properties }) => properties)).toEqual([shown, received]);
  expect(stored([5], { ...traits, received: null }, shown)[0]!.properties).toBe(shown);
});

test.each<[given: Partial<Traits> | null, flags4: number, flags5: number, priority: number, life: number]>([
  [null, mandatory, mandatory, 0, 0xffff_ffff],
  [{ priority: 0 }, mandatory, mandatory | prioritised, 0, 0xffff_ffff],
  [{ priority: 7 }, mandatory, mandatory | prioritised, 7, 0xffff_ffff],
  [{ expiration: 0 }, mandatory | expiration, mandatory | expiration, 0, 0],
  [{ expiration: 0xffff_fffe }, mandatory | expiration, mandatory | expiration, 0, 0xffff_fffe],
  [{ expiration: sixtyDays }, mandatory, mandatory | expiration | seconds, 0, sixtyDays / 1000],
  [{ expiration: sixtyDays + 1 }, mandatory, mandatory | expiration | seconds, 0, sixtyDays / 1000 + 1],
])('%o: flags %i before version 5, then %i', (given, flags4, flags5, priority, life) => {
  const traits = given && { moreKeys: [], received: null, priority: -1, expiration: -1, wishes: null, ...given };
  const messages = stored([4, 5], traits);
  expect(messages.map(({ flags }) => flags)).toEqual([flags4, flags5]);
  for (const message of messages) expect([message.priority, message.expiration]).toEqual([priority, life]);
});
