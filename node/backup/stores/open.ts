// Opens the store at a location, with the checks that both kinds of store need.

import { printable } from '../../base/text.ts';
import { openFolder } from './folder.ts';
import { openBucket } from './s3.ts';
import { bytesOf, isPlainPath, type ObjectStore, objectBytesMax, StoreError, type StoreOptions } from './store.ts';

/** Throws a `StoreError` for an invalid location. Touches neither disk nor network: the first call reads the AWS configuration. */
export function openStore(location: string, options: StoreOptions): ObjectStore {
  const store = chooseStore(location, options);
  // A name can come from a damaged manifest.
  const admit = (name: string): string => {
    options.signal.throwIfAborted();
    if (isPlainPath(name)) return name;
    throw new StoreError(`'${printable(name)}' is not a valid object name in ${location}. Use another backup`);
  };
  return {
    location,
    async put(name, pieces, sha256) {
      if (bytesOf(pieces) > objectBytesMax)
        throw new StoreError(
          `cannot write ${name} in ${location}: the object exceeds the maximum size of ${objectBytesMax} bytes`,
        );
      return store.put(admit(name), pieces, sha256);
    },
    get: async (name, range) => store.get(admit(name), range),
    list: async (folder) => store.list(admit(folder)),
    delete: async (name) => store.delete(admit(name)),
    close: () => store.close(),
  };
}

function chooseStore(location: string, options: StoreOptions): ObjectStore {
  if (/^s3:\/\//i.test(location)) return openBucket(location, options);
  // The message has only the scheme, because the rest may have a password.
  const scheme = /^[a-z][a-z0-9+.-]+:\/+/i.exec(location)?.[0];
  if (scheme === undefined && location !== '') return openFolder(location, options.signal);
  const problem = scheme === undefined ? 'no backup location was given' : `locations with ${scheme} are not supported`;
  throw new StoreError(`${problem}. Specify a directory or s3://BUCKET/PREFIX`);
}
