// fast-check with the seed of the tests. By itself the library takes a new seed from the clock for each property.

import * as fc from 'fast-check';
import { testSeed } from './seed.ts';

fc.configureGlobal({ seed: testSeed });

export { fc };
