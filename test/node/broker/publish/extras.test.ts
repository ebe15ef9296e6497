// The hashes by which queues know deduplication ids and groups. Every node must make the same ones, in every release.

import { expect, test } from 'vitest';
import { groupOf, repeatKeyOf } from '../../../../node/broker/publish/extras.ts';

test('a deduplication id and a group are the first bytes of their SHA-256', () => {
  // The example of FIPS 180-2: "abc".
  expect(repeatKeyOf('abc').toString('hex')).toBe('ba7816bf8f01cfea414140de5dae2223');
  const group = 1 + 0xba7816bf8f01;
  expect([groupOf('abc'), groupOf('abc')]).toEqual([group, group]);
  expect(repeatKeyOf('grün').toString('hex')).not.toBe(repeatKeyOf('gr\u00fcn'.normalize('NFD')).toString('hex'));
});

test('the hash of a group does not depend on the groups before it', () => {
  const first = groupOf('group');
  for (let i = 0; i < 5_000; i++) groupOf(`other ${i}`);
  expect(groupOf('group')).toBe(first);
});
