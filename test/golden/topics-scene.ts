// The golden data folder with topics, as release 41482eb has written it by its own doors: whole ones, half-made ones, and those whose settings have drifted.
// A further folder holds the same topics after their conversion, and what else machine version 14 has added to snapshots and segments.
// `make-topics.ts` creates them, `test/e2e/golden-topics.test.ts` opens them.

import { join } from 'node:path';
import type { LocalNode } from '../../chaos/local-cluster.ts';
import { root } from '../support/root.ts';

export const topicsFolder = join(root, 'test/golden/streams/topics');
export const convertedFolder = join(root, 'test/golden/streams/14');
/** The commit that has written `convertedFolder`. */
export const fourteenthCommit = 'e5de21065698615260661c37a5030672a586f60f';

/** The times of the records in the first partition of topic `timed`, which has grown from one partition to two. */
export const recordTimes = [5_000, 9_000, 7_000];
/** What group `restarting` has committed in `timed`. */
export const committed = [
  { partitionIndex: 0, committedOffset: 2, committedLeaderEpoch: 7, committedMetadata: 'so far' },
  { partitionIndex: 1, committedOffset: -2, committedLeaderEpoch: -1, committedMetadata: '' },
];

/** Asks the management API, and throws unless it succeeds. */
export async function askNode(node: LocalNode, method: string, path: string, body?: object): Promise<unknown> {
  const headers = { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' };
  const answer = await fetch(`${node.http}/api/${path}`, { method, headers, body: JSON.stringify(body) });
  const text = await answer.text();
  if (!answer.ok) throw new Error(`${method} ${path} came to ${answer.status}: ${text}`);
  return text === '' ? null : JSON.parse(text);
}
