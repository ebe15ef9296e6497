// The opening of a node's second log.

import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import type { Log } from '../../cluster/log/types.ts';
import { NodeLog } from '../../cluster/node-log.ts';

it('a log that cannot be opened is fatal, and its caller is not asked to try again', async () => {
  const log = new NodeLog({} as Log, 1, () => Promise.reject(new Error('EIO')));
  const events: string[] = [];
  log.onFatal = ({ message }) => events.push(message);
  expect(log.putApart(8, () => events.push('opened'))).toBe(false);
  await setImmediate();
  expect(events).toEqual(['EIO']);
});
