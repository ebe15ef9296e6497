// Creates the golden store with topics of Amazon SNS. Never make it again once machine version 29 is released.
//
//   npx tsc -b && node dist/test/golden/make-notifications.js

import { makeStore } from './kafka-stores.ts';
import { writeTopic } from './notifications-scene.ts';

await makeStore('notifications', (_, place, world) => writeTopic(world, place));
