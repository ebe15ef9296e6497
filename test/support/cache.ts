// Where tests and benchmarks find the clients and brokers of other projects.

import { homedir } from 'node:os';
import { join } from 'node:path';

/** The folder into which `.ci/toolchains` installs, outside the repository. */
export const cacheFolder = process.env.TEST_CACHE ?? join(homedir(), '.cache', 'warren-interop');
