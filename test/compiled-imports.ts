// Makes test files import the build's output instead of the sources, so that Node.js loads it. Vitest would transform hundreds of modules and hand them
// to each of its processes, which adds minutes to a whole run.
//
// The tests therefore need a fresh build. Every test script of package.json makes one first.

import { dirname, join, relative } from 'node:path';
import type { Plugin } from 'vitest/config';
import { compiledPath } from './support/compiled-path.ts';
import { root } from './support/root.ts';

/** Matches the files that Node.js loads without Vitest. */
export const compiledFiles = /\/dist\/.*\.js$/;

export const compiledImports: Plugin = {
  name: 'compiled-imports',
  enforce: 'pre',
  resolveId(specifier, importer) {
    if (importer === undefined || !importer.endsWith('.test.ts') || !/^\..*\.ts$/.test(specifier)) return null;
    return join(root, compiledPath(relative(root, join(dirname(importer), specifier))));
  },
};
