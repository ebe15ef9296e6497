// Creates the golden store with bridges between brokers. Never make it again once machine version 30 is released.
//
//   npx tsc -b && node dist/test/golden/make-remote-bridges.js

import type { RemoteBroker } from '../sim/remote/broker.ts';
import { makeStore } from './kafka-stores.ts';
import { startRemote, writeRemoteBridges } from './remote-bridges-scene.ts';

let remote: RemoteBroker | undefined;
await makeStore('remote-bridges', (_, place, world) =>
  writeRemoteBridges(world, (remote ??= startRemote(world)), place),
);
