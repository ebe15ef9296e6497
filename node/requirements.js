// What Warren needs before any of it can run, checked in words that an old Node.js understands too. `warren.js` imports this file; the npm scripts
// of a checkout run it, because "tsc: not found" tells a new user nothing.

import { existsSync } from 'node:fs';

const major = Number(process.versions.node.split('.')[0]);
/** Run by a script that compiles; not imported by the command, which may have been compiled elsewhere. */
const compiles = /requirements\.js$/.test(process.argv[1] || '');

function refuse(error) {
  console.error(`warren: ${error}`);
  process.exit(1);
}

if (major < 26)
  refuse(`this is Node.js ${process.versions.node}, and Warren needs 26 or later. Install it from https://nodejs.org`);
const installed = (name) => existsSync(new URL(`../node_modules/${name}`, import.meta.url));
if (compiles && !installed('typescript'))
  refuse(
    installed('pino')
      ? 'a checkout compiles itself, and needs its development packages for that. Run "npm ci --include=dev" (NODE_ENV=production leaves them out)'
      : 'the packages that Warren needs are not installed yet. Run "npm ci" in this folder first',
  );
