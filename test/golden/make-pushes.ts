// Creates the golden store with pushes. Its machine version is closed: never make it again.
//
//   npx tsc -b && node dist/test/golden/make-pushes.js

import { makeStore } from './kafka-stores.ts';
import { writePush } from './pushes-scene.ts';

await makeStore('pushes', (_, place, world) => writePush(world, place));
