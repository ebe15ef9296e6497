// A setup file of vitest: wakes the thread pool of Node.js now and then. A worker can be left with a pending read of a module while all of the pool's
// threads sleep, until the next request comes. An import has no time limit, so the run would never end.

import { stat } from 'node:fs';

/** This file runs again for each test file, while a worker may keep its timer. */
const started = Symbol.for('warren thread pool');

if (!(started in globalThis)) {
  Object.defineProperty(globalThis, started, { value: true });
  setInterval(() => stat('.', () => {}), 30_000).unref();
}
