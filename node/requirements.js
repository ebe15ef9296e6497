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
  refuse(`this is Node.js ${process.versions.node}, but Warren needs Node.js 26 or later. Install it from https://nodejs.org`);
const installed = (name) => existsSync(new URL(`../node_modules/${name}`, import.meta.url));
if (compiles && !installed('typescript'))
  refuse(
    installed('pino')
      ? 'a source checkout needs its development dependencies to compile. Run "npm ci --include=dev" (NODE_ENV=production omits them)'
      : 'Warren\'s dependencies are not installed. Run "npm ci" in this directory first',
  );
