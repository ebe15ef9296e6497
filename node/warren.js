#!/bin/sh
':' //; exec node --single-threaded-gc --heap-growing-percent=300 --max-semi-space-size=4 --v8-pool-size=1 "$0" "$@"
// The installed `warren` command: a shell starts Node.js with the flags that a node needs (`dev-cluster/launch.ts` says why), and Node.js runs this
// same file. A first line `env -S node FLAGS` would do, but the `env` of busybox, and so of Alpine, does not know it. `exec` leaves one
// process, so that signals and `kill -9` reach the node itself.

import './requirements.js';
import { existsSync } from 'node:fs';

const program = new URL('../dist/node/main.js', import.meta.url);

if (existsSync(program)) await import(program.href);
else {
  console.error('warren: this checkout has not been compiled. Run "npm run build" first');
  process.exitCode = 1;
}
