// The list of a shard's messages that a backup reads.

import { expect, it } from 'vitest';
import { shardVersions, since } from '../../../../cluster/machine/versions.ts';
import { consume, create, nodeOrigin, Script } from './support.ts';

it('the leases of several consumers come in the order of their publishes, and are sorted in steps', () => {
  const script = new Script(undefined, ...shardVersions);
  script.version = since.restores;
  script.changes(7, create(7, 7));
  const consumers = [1, 2, 3].map((id) => consume(id, 7, { unsettledMax: 5_000 }));
  script.send(nodeOrigin(1), consumers);
  for (let entries = 0; entries < 20; entries++) script.publish(7, 1_000);
  expect(script.machine.queueStatus(7)).toMatchObject({ ready: 5_000, unsettled: 15_000 });
  const [queue] = script.machine.contents({ committed: [], hasArrived: () => false }).queues;
  expect([...queue!.preparation]).toHaveLength(3);
  const listed = Array.from(queue!.messages, ({ index, ordinal, wasOut }) => `${index}.${ordinal} ${wasOut}`);
  const published = Array.from({ length: 20_000 }, (_, n) => `${3 + Math.floor(n / 1_000)}.${n % 1_000} ${n < 15_000}`);
  expect(listed).toEqual(published);
});
