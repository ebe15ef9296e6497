// Copies of a stream and of a queue: a stream that is restored with a gap and is open, one that has its first records, and a queue that has its
// first messages. The originals stay, so that a later version can continue from them.

import { deepStrictEqual } from 'node:assert';
import {
  framesIn,
  type GroupCut,
  isInForce,
  noteOf,
  type RestoreStep,
  type StreamAnswer,
} from '../../cluster/index.ts';
import { type DoorWorld, foreign } from '../support/door-world.ts';
import { numbers } from '../support/push-world.ts';
import { stream } from '../support/shovel-world.ts';
import { snapshotEveryEntries } from './feature-world.ts';
import type { Place } from './sessions.ts';
import { causeSnapshots, drain } from './shovels-scene.ts';

const series = 34;

async function settle<T>(world: DoorWorld, work: Promise<T>): Promise<T> {
  let isOver = false;
  const ended = work.finally(() => (isOver = true));
  ended.catch(() => {});
  await world.until(() => isOver);
  return ended;
}

function toolsOf(world: DoorWorld, place: Place) {
  const { cluster } = world.cluster.node(1);
  const { backups, restores, metadata } = cluster;
  const targetOf = (name: string) => {
    const { shard: group, uid } = metadata.queue('/', `${place}-${name}`)!;
    return { series, group, uid, vhost: metadata.vhost('/')!.uid };
  };
  const load = (name: string, after: number, bytes: readonly Buffer[]) =>
    settle(world, restores.load(targetOf(name), after, Buffer.concat(bytes)));
  /** Reads the group of this queue or stream in a new cut. */
  const read = async <T>(name: string, act: (part: GroupCut) => Promise<T>) => {
    const { shards, streams } = await settle(world, backups.cut(place, null));
    const result = await settle(
      world,
      act([...shards, ...streams].find(({ group }) => group === targetOf(name).group)!),
    );
    await settle(world, backups.keep(place, false));
    return result;
  };
  return {
    step: (name: string, step: object) =>
      settle(world, restores.step(targetOf(name).group, targetOf(name).uid, { series, ...step } as RestoreStep)),
    async loadRecords(name: string, after: number, from: number, end: number) {
      await load(
        name,
        after,
        (await read('stream', (part) => backups.records(part, targetOf('stream').uid, from, end))).blocks,
      );
    },
    /** Sends the first messages of the original queue. */
    async loadMessages(count: number) {
      const { uid } = targetOf('queue');
      const frames = [...framesIn(await read('queue', (part) => backups.page(part, 0)))];
      const first = frames.findIndex((frame) => Object(noteOf(frame)).uid === uid) + 1;
      await load('copy', 0, frames.slice(first, first + count));
    },
    async offsetsIn(name: string) {
      const { group, uid } = targetOf(name);
      const offsets: number[] = [];
      for (let from = 0; from < 6;) {
        const read = new Promise<StreamAnswer>((done) =>
          cluster.readStream(group, uid, from, 2 ** 20, () => true, done),
        );
        const { records, next } = (await settle(world, read)) as {
          records: readonly { offset: number }[];
          next: number;
        };
        offsets.push(...records.map(({ offset }) => offset));
        from = Math.max(next, from + 1);
      }
      return offsets;
    },
  };
}

const opening = { kind: 'open', first: 0, next: 6, lastTime: 0, last: null };

export async function writeRestores(world: DoorWorld, place: Place): Promise<void> {
  const { metadata } = world.cluster.node(1).cluster;
  await world.until(() => isInForce('restores', metadata.machineVersion));
  const client = world.other();
  for (const name of ['stream', 'open', 'half']) await client.declare(`${place}-${name}`, { arguments: stream });
  for (const name of ['queue', 'copy']) await client.declare(`${place}-${name}`);
  for (const name of ['stream', 'queue'])
    for (const body of numbers(6)) client.channel.publish(foreign(`${place}-${name}`, body, {}, ''), 0);
  await world.run(500);
  const { step, loadRecords, loadMessages } = toolsOf(world, place);
  for (const name of ['open', 'half']) {
    await step(name, { kind: 'claim' });
    await loadRecords(name, 0, 0, 2);
  }
  await loadRecords('open', 2, 4, 6);
  while ((await step('open', opening)).state !== 'open') await world.run();
  await loadMessages(2);
  if (place === 'log') return;
  // Each step is an entry of the streams' log.
  for (let entries = 0; entries < snapshotEveryEntries; entries++) await step('half', { kind: 'claim' });
  await causeSnapshots(world);
}

export async function checkRestores(world: DoorWorld, place: Place): Promise<void> {
  const { step, loadRecords, loadMessages, offsetsIn } = toolsOf(world, place);
  deepStrictEqual(await step('open', { kind: 'look' }), { state: 'open', position: 6 });
  deepStrictEqual(await offsetsIn('open'), [0, 1, 4, 5]);
  deepStrictEqual(await step('half', { kind: 'look' }), { state: 'restoring', position: 2 });
  await loadRecords('half', 0, 0, 6);
  while ((await step('half', opening)).state !== 'open') await world.run();
  deepStrictEqual(await offsetsIn('half'), [0, 1, 2, 3, 4, 5]);
  await loadMessages(6);
  deepStrictEqual(await drain(world, `${place}-copy`), numbers(6));
}
