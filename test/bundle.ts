// A global setup of vitest: joins the compiled modules of a node into one script, from which `LocalCluster` starts its nodes. A whole run starts
// hundreds of them, and loading single modules is most of a start. No code is removed or minified.
//
// State owned: a folder in `dist/`, for the time of the run.

import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'rolldown';
import { root } from './support/root.ts';

export async function setup(): Promise<() => void> {
  const folder = mkdtempSync(join(root, 'dist', 'bundle-'));
  const [main, child] = [join(folder, 'main.js'), join(folder, 'process-main.js')];
  await Promise.all([bundle('main.js', main, child), bundle('server/process-main.js', child, child)]);
  process.env.TEST_BUNDLE = main;
  return () => rmSync(folder, { recursive: true, force: true });
}

/** Writes `program`, which does the same as `entry`. A node with several processes starts them from `child`. */
async function bundle(entry: string, program: string, child: string): Promise<void> {
  const { output } = await build({
    input: join(root, 'dist', 'node', entry),
    platform: 'neutral',
    treeshake: false,
    plugins: [originalPlaces(child), requiredModules],
    write: false,
    output: { codeSplitting: false, minify: false, keepNames: true },
  });
  const body = output[0].code.replace(/^#!.*/, '').replace(/^export \{\s*\};$/m, '');
  writeFileSync(`${program}.script`, `(async function ($require) {'use strict';${body}\n})`);
  copyFileSync(join(root, 'dist', 'test', 'bundle-main.js'), program);
}

const urlLiteral = (path: string) => JSON.stringify(pathToFileURL(path).href);

/** Modules find files by their own place. */
const originalPlaces = (child: string): Plugin => ({
  name: 'original-places',
  transform: {
    filter: { code: 'import.meta.url' },
    handler: (code, path) =>
      code.replace("'../server/process-main.js'", urlLiteral(child)).replaceAll('import.meta.url', urlLiteral(path)),
  },
});

/**
 * A script cannot import, so it requires Node's modules, and the packages that may find files by their own place. Each use reads the export again,
 * because the shim of chaos replaces functions while a node runs.
 */
const requiredModules: Plugin = {
  name: 'required-modules',
  resolveId: {
    filter: { id: { include: /^[@a-z]/, exclude: /^(raft-ts|re2js|@?valibot)\b/ } },
    handler: (name) => `\0require:${name}`,
  },
  load: {
    filter: { id: /^\0require:/ },
    handler: (id) => `module.exports = $require(${JSON.stringify(id.slice('\0require:'.length))});`,
  },
};
