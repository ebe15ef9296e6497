// The features of machine version 23 in the golden data folders, written and checked by clients of Redis: both ends, moves, removals, a transaction,
// a popped element that was not sent, a watch, a waiting client, and a list that has become empty. Each is there twice, as in `sessions.ts`.

import { deepStrictEqual } from 'node:assert';
import type { DoorWorld } from '../support/door-world.ts';
import { redisIn } from '../support/redis-world.ts';
import type { Place } from './sessions.ts';

export const listsSince = 16;

/** Leaves clients connected to `node`. */
export async function writeLists(world: DoorWorld, node: number, place: Place): Promise<void> {
  const [jobs, working] = [`${place}:jobs`, `${place}:working`];
  const client = await redisIn(world, node);
  await client.all(
    `LPUSH ${jobs} a b c d c e f g`,
    `RPUSH ${jobs} urgent`,
    `LPUSH ${working} old`,
    `LPUSH ${place}:emptied x`,
    ...['MULTI', `RPOPLPUSH ${jobs} ${working}`, `LREM ${jobs} 1 c`, `LTRIM ${jobs} 1 -1`, 'EXEC'],
    `RPOP ${place}:emptied`,
    `WATCH ${jobs}`,
  );
  const slow = await redisIn(world, node);
  slow.stopReading();
  slow.send(`RPOP ${jobs} 2`);
  client.send(`BLMOVE ${place}:nothing ${working} RIGHT LEFT 0`);
  await world.run();
}

/** Throws unless the lists have their order and their ends, and the empty one has gone. */
export async function checkLists(world: DoorWorld, place: Place): Promise<void> {
  const [jobs, working] = [`${place}:jobs`, `${place}:working`];
  const client = await redisIn(world, 1);
  deepStrictEqual(await client.all(`LRANGE ${jobs} 0 -1`, `LPOS ${jobs} d`, `LREM ${working} 0 urgent`), [
    ['f', 'e', 'd', 'c', 'b', 'a'],
    2,
    1,
  ]);
  deepStrictEqual(await client.all(`LPUSH ${place}:nothing new`, `LRANGE ${working} 0 -1`), [1, ['old']]);
  const { metadata } = world.cluster.node(1).cluster;
  await world.until(() => metadata.queue('/', `${place}:emptied`) === undefined, 70_000);
}
