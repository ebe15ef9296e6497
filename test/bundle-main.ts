// Runs the script that `bundle.ts` has put beside a copy of this file. The first process of a command that ends well saves V8's bytecode, so later
// ones need not parse the script.

import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';

const filename = `${fileURLToPath(import.meta.url)}.script`;
/** The tag differs with V8's version and flags. */
const cache = `${filename}.${process.argv[2] ?? ''}.${cachedDataVersionTag()}`;
const script = new Script(readFileSync(filename, 'utf8'), {
  filename,
  ...(existsSync(cache) ? { cachedData: readFileSync(cache) } : {}),
});

process.once('exit', (code) => {
  if (code !== 0 || existsSync(cache)) return;
  try {
    writeFileSync(`${cache}.${process.pid}`, script.createCachedData());
    renameSync(`${cache}.${process.pid}`, cache);
  } catch {
    // The run has ended, or a test has made writes fail. The exit code must stay the node's own.
  }
});

await script.runInThisContext()(createRequire(filename));
