// Finds files with secrets that every user of this machine can read. Changes nothing.

import { realpathSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { quoted } from '../base/folder-access.ts';

const othersRead = 0o004;
const othersEnter = 0o001;
/** Container engines put secrets here for one container alone, readable for all of its users. */
const ofContainers = /^(\/var)?\/run\/secrets\//;

/** Returns a warning that names all of these files that others can read, with the command that changes it; null: there is none. */
export function secretFilesWarning(paths: Iterable<string>): string | null {
  const open = [...new Set(paths)].filter((path) => path !== '' && othersCanRead(path));
  if (open.length === 0) return null;
  return `files that contain secrets are readable by all users of this machine. To fix this, run: chmod o-rwx ${open.map(quoted).join(' ')}`;
}

function othersCanRead(path: string): boolean {
  try {
    const real = realpathSync(path);
    if (ofContainers.test(path) || ofContainers.test(real)) return false;
    return (statSync(real).mode & othersRead) !== 0 && othersCanEnter(dirname(real));
  } catch {
    // The code that reads the file reports why it cannot.
    return false;
  }
}

/** A closed folder protects what is in it. */
function othersCanEnter(folder: string): boolean {
  if ((statSync(folder).mode & othersEnter) === 0) return false;
  const parent = dirname(folder);
  return parent === folder || othersCanEnter(parent);
}
