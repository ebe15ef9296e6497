// Every later version must open the golden stores that clients of Kafka have written, and the one with pushes.

import { expect, test } from 'vitest';
import { checkGroup } from './groups-scene.ts';
import { openStore } from './kafka-stores.ts';
import { checkPush } from './pushes-scene.ts';
import { places } from './sessions.ts';
import { checkTransactions } from './transactions-scene.ts';

test.each([
  ['transactions', 'of machine version 25 keep their outcomes, and open ones commit', checkTransactions],
  ['groups', 'of machine version 26 keep their members, and finish their hand-over', checkGroup],
])('%s %s', async (name, _, check) => {
  const { kafka, snapshots } = await openStore(name);
  expect(places.filter((place) => snapshots.includes(`${place}-payments`))).toEqual(['snapshot']);
  for (const place of places) await check(kafka, place);
});

test('pushes of machine version 27 keep their secrets, their user and their place', async () => {
  const { world, snapshots } = await openStore('pushes', 'snapshots/');
  expect(places.filter((place) => snapshots.includes(`${place}-push`))).toEqual(['snapshot']);
  for (const place of places) await checkPush(world, place);
});
