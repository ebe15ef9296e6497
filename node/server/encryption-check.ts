// Checks before a start, without any change, that the given keys open the node's data.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { findNodeKey, nodeKeyPaths } from '../../cluster/index.ts';
import type { Settings } from '../config/config.ts';
import { encryptionKeys } from '../settings/encryption.ts';
import { storeFolder } from './data-folder.ts';

/** Returns why the node cannot read its messages in one of these data folders and what to do, or null. */
export function encryptionProblem(dataFolders: readonly string[], settings: Settings): string | null {
  const keys = encryptionKeys(settings);
  for (const folder of dataFolders) {
    try {
      const copies = nodeKeyPaths.map((path) => readIfThere(join(folder, storeFolder, path)));
      findNodeKey(copies, keys);
    } catch (error) {
      return `data directory ${folder}: ${(error as Error).message}`;
    }
  }
  return null;
}

function readIfThere(path: string): Buffer | null {
  try {
    return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}
