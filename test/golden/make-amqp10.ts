// Creates the golden store with messages of AMQP 1.0. Never make it again once machine version 31 is released.
//
//   npx tsc -b && node dist/test/golden/make-amqp10.js

import { writeMessages } from './amqp10-scene.ts';
import { makeStore } from './kafka-stores.ts';

await makeStore('amqp10', (_, place, world) => writeMessages(world, place));
