// Creates the golden store with queues and subscriptions of JMS. Never make it again once machine version 32 is released.
//
//   npx tsc -b && node dist/test/golden/make-jms.js

import { writeJms } from './jms-scene.ts';
import { makeStore } from './kafka-stores.ts';

await makeStore('jms', (_, place, world) => writeJms(world, place));
