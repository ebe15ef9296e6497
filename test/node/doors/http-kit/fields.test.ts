// Schemas of requests: their errors name the field and what it must be.

import { expect, it } from 'vitest';
import * as f from '../../../../node/doors/http-kit/fields.ts';

const item = f.exactObject({ key: f.shortText, size: f.optional(f.wholeNumber(1, 9), 5) });
const body = f.exactObject({ items: f.list(item, 1, 2, 'items'), urgent: f.flag, value: f.anything });

it('fills in defaults, and reads other forms', () => {
  const read = f.check(body, { items: [{ key: 'a\ud800' }], urgent: 'true', value: null });
  expect(read).toEqual({ items: [{ key: 'a\ufffd', size: 5 }], urgent: true, value: null });
});

it.each([
  [{ itmes: [] }, 'unknown field itmes: the valid fields are items, urgent and value'],
  [{ constructor: 1 }, 'unknown field constructor'],
  [{}, 'items must be a list of 1 to 2 items'],
  [{ items: [{ key: 'a' }] }, 'value is missing'],
  [{ items: [[]] }, 'items[0] must be an object'],
  [
    { items: [{ key: 'a' }, { key: 'b', sise: 1 }] },
    'items[1] has an unknown field sise: the valid fields are key, size',
  ],
  [{ items: [{ key: 'ü'.repeat(128) }] }, 'items[0].key is longer than 255 bytes'],
  [{ items: [{ key: 'a', size: 1.5 }] }, 'items[0].size must be a whole number from 1 to 9'],
  [{ items: [{ key: 'a' }], urgent: 'yes' }, 'urgent must be true or false'],
])('refuses %j', (given, reason) => {
  expect(() => f.check(body, given)).toThrow(reason);
});

it('checks no further items after the first wrong one', () => {
  const items = Object.defineProperty([1], 1, { get: () => expect.unreachable() });
  expect(() => f.check(body, { items })).toThrow('items[0] must be an object');
});
