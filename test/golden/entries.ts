// The features of machine version 24 in the golden data folders, written and checked by clients of Redis: entries of both forms, a consumer group with
// pending, claimed and trimmed entries, and locks. Each is there twice, as in `sessions.ts`.

import { deepStrictEqual } from 'node:assert';
import type { DoorWorld } from '../support/door-world.ts';
import { redisIn } from '../support/redis-world.ts';
import { goldenLimits } from './scene.ts';
import type { Place } from './sessions.ts';

export const entriesSince = 17;

export async function writeEntries(world: DoorWorld, node: number, place: Place): Promise<void> {
  const key = `${place}:orders`;
  const client = await redisIn(world, node);
  const ids = await client.all(...['a 0', 'a 1', 'a 2 b 2', 'a 3', 'a 4'].map((fields) => `XADD ${key} * ${fields}`));
  await client.all(
    `XGROUP CREATE ${key} billing 0`,
    `XREADGROUP GROUP billing first COUNT 4 STREAMS ${key} >`,
    `XACK ${key} billing ${ids[1]}`,
    `XCLAIM ${key} billing second 0 ${ids[3]}`,
    `XTRIM ${key} MAXLEN 4`,
    `SET ${place}:held token NX`,
    `SET ${place}:timed token NX PX 5000`,
  );
  if (place === 'snapshot')
    for (let left = goldenLimits.snapshotEveryEntries!; left > 0; left--) await client.ask(`XLEN ${key}`);
  await world.run();
}

export async function checkEntries(world: DoorWorld, place: Place): Promise<void> {
  const key = `${place}:orders`;
  const client = await redisIn(world, 1);
  const entries = (await client.ask(`XRANGE ${key} - +`)) as [id: string, fields: string[]][];
  deepStrictEqual(
    entries.map(([, fields]) => fields.join(' ')),
    ['a 1', 'a 2 b 2', 'a 3', 'a 4'],
  );
  const pending = (await client.ask(`XPENDING ${key} billing - + 9`)) as [string, string, number, number][];
  deepStrictEqual(
    pending.map(([id, consumer, , deliveries]) => [id.endsWith('-0') || id, consumer, deliveries]),
    [
      [true, 'first', 1],
      [entries[1]![0], 'first', 1],
      [entries[2]![0], 'second', 2],
    ],
  );
  deepStrictEqual(await client.ask(`XREADGROUP GROUP billing first STREAMS ${key} >`), [[key, [entries[3]]]]);
  deepStrictEqual(await client.all(`GET ${place}:held`, `GET ${place}:timed`), ['token', null]);
}
