// Which acknowledgements of a consumer may wait for others.

import { expect, test } from 'vitest';
import { hasRoomToSpare } from '../../../../node/broker/consume/consumer.ts';
import type { Consumer } from '../../../../node/broker/context.ts';

const consumer = (unsettledMax: number, outstanding: number) =>
  ({ unsettledMax, outstanding, accepted: 0, acceptedIn: 0 }) as Consumer;

test('a consumer without a limit always has room to spare', () => {
  expect(hasRoomToSpare(consumer(0, 1_000_000), 1000, 1)).toBe(true);
});

test('a consumer has room to spare while the machine too knows half of its limit as free', () => {
  const some = consumer(10, 3);
  expect(hasRoomToSpare(some, 1, 7)).toBe(true);
  expect(hasRoomToSpare(some, 1, 7)).toBe(true);
  // Three messages are unsettled, and the machine has not heard of three acknowledgements.
  expect(hasRoomToSpare(some, 1, 7)).toBe(false);
  // The three acknowledgements have left with the previous batch.
  expect(hasRoomToSpare(some, 1, 8)).toBe(true);
});

test('a consumer of one message at a time has no room to spare', () => {
  expect(hasRoomToSpare(consumer(1, 0), 1, 1)).toBe(false);
});
