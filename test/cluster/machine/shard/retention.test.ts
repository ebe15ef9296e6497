// Raising a queue's message TTL, which is the retention period of an SQS queue, keeps the messages that are waiting.

import { expect, it } from 'vitest';
import type { Arguments } from '../../../../cluster/machine/metadata-types.ts';
import { shardVersions, since } from '../../../../cluster/machine/versions.ts';
import { consume, create, nodeOrigin, Script } from './support.ts';

const me = nodeOrigin(1);
const begin = 1_000_000;
const publish = { kind: 'publish', queues: [7], bytes: 10 } as const;

function started(table: Arguments, version: number = since.queueRetention) {
  const script = new Script(undefined, ...shardVersions);
  Object.assign(script, { version, stamp: begin });
  script.changes(1, create(1, 7, false, table));
  let change = 1;
  const setTtl = (ttl: number) =>
    script.changes(++change, {
      kind: 'configure',
      version: change,
      uid: 7,
      arguments: { ...table, 'x-message-ttl': ttl },
    });
  const readyAt = (milliseconds: number) => {
    script.roundTrip();
    script.tick(begin + milliseconds);
    return script.machine.queueStatus(7)!.ready;
  };
  return { script, setTtl, readyAt };
}

it.each([
  [since.queueRetention, 2],
  [since.queueRetention - 1, 0],
])('a delayed message that is due follows a raised TTL: version %i', (version, kept) => {
  const { script, setTtl, readyAt } = started({ 'x-queue-type': 'quorum', 'x-message-ttl': 1_000 }, version);
  script.send(me, [
    { ...publish, delay: 100 },
    { ...publish, delay: 100, priority: 9 },
  ]);
  script.tick(begin + 100);
  script.send(me, [consume(1, 7)]);
  script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }]);
  expect(readyAt(200)).toBe(2);
  setTtl(5_000);
  expect([readyAt(5_099), readyAt(5_100)]).toEqual([kept, 0]);
});

it.each([
  ['raised in an SQS queue', { 'x-sqs': '{}' }, 50_000, 5_000],
  ['unchanged in an SQS queue', { 'x-sqs': '{}' }, 20_000, 0],
  ['raised in another queue', {}, 50_000, 0],
])('expirations from before version 36, if the TTL is %s', (_, table, ttl, kept) => {
  const { script, setTtl, readyAt } = started(table, since.queueRetention - 1);
  const stamped = { ...publish, expiration: 10_000 };
  for (let batch = 0; batch < 5; batch++) script.send(me, Array(1_000).fill(stamped));
  script.version = since.queueRetention;
  script.send(me, [stamped]);
  setTtl(20_000);
  expect(readyAt(1)).toBe(5_001);
  setTtl(ttl);
  expect(readyAt(30_000)).toBe(kept === 0 ? 0 : kept + 1);
  // The message from after the upgrade keeps its own expiration, which applies when it reaches the front.
  script.send(me, [consume(1, 7, { unsettledMax: 10_000 })]);
  expect(script.machine.queueStatus(7)).toMatchObject({ ready: 0, unsettled: kept });
});
