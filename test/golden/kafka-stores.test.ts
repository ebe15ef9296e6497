// Every later version must open the golden stores that clients of Kafka have written.

import { expect, test } from 'vitest';
import { checkGroup } from './groups-scene.ts';
import { openStore } from './kafka-stores.ts';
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
