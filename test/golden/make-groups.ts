// Creates the golden store with groups of Kafka's consumer protocol. Its machine version is closed: never make it again.
//
//   npx tsc -b && node dist/test/golden/make-groups.js

import { writeGroup } from './groups-scene.ts';
import { makeStore } from './kafka-stores.ts';

await makeStore('groups', writeGroup);
