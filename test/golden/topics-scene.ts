// The golden data folder with topics, as release 41482eb has written it by its own doors: whole ones, half-made ones, and those whose settings have drifted.
// `make-topics.ts` creates it, `test/processes/golden-topics.test.ts` opens it.

import { join } from 'node:path';
import type { LocalNode } from '../../chaos/local-cluster.ts';
import { root } from '../support/root.ts';

export const topicsFolder = join(root, 'test/golden/streams/topics');

/** Asks the management API, and throws unless it succeeds. */
export async function askNode(node: LocalNode, method: string, path: string, body?: object): Promise<unknown> {
  const headers = { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' };
  const answer = await fetch(`${node.http}/api/${path}`, { method, headers, body: JSON.stringify(body) });
  const text = await answer.text();
  if (!answer.ok) throw new Error(`${method} ${path} came to ${answer.status}: ${text}`);
  return text === '' ? null : JSON.parse(text);
}
