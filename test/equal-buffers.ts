// A setup file of vitest: finds equal Buffers by one native comparison. Vitest walks them byte by byte, several times. All other pairs are left to it.

import { expect } from 'vitest';

/** This file runs again for each test file, while a worker may keep its testers. */
const added = Symbol.for('warren equal buffers');

if (!(added in globalThis)) {
  Object.defineProperty(globalThis, added, { value: true });
  expect.addEqualityTesters([(a, b) => (Buffer.isBuffer(a) && Buffer.isBuffer(b) && a.equals(b)) || undefined]);
}
