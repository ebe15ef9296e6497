// A global setup of vitest: joins the compiled modules of a node into a few files, from which `LocalCluster` starts its nodes. A whole run starts
// hundreds of them, and loading single modules is half of a start. No code is removed or minified.
//
// State owned: a folder in `dist/`, for the time of the run.

import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'rolldown';
import { root } from './support/root.ts';

/** Modules find files by their own place. */
const originalPlaces: Plugin = {
  name: 'original-places',
  transform: {
    filter: { code: 'import.meta.url' },
    handler: (code, path) => code.replaceAll('import.meta.url', JSON.stringify(pathToFileURL(path).href)),
  },
};

export async function setup(): Promise<() => void> {
  const folder = mkdtempSync(join(root, 'dist', 'bundle-'));
  await build({
    input: join(root, 'dist', 'node', 'main.js'),
    platform: 'node',
    external: /^[@a-z]/,
    treeshake: false,
    plugins: [originalPlaces],
    output: { dir: folder, minify: false, keepNames: true },
  });
  process.env.TEST_BUNDLE = join(folder, 'main.js');
  return () => rmSync(folder, { recursive: true, force: true });
}
