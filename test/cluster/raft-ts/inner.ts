// Inner parts of raft-ts, for the tests of a single one. Imported by path, because the package does not export them.

import { join } from 'node:path';
import type * as ConfigurationPart from '../../../cluster/raft-ts/src/configuration.ts';
import type * as LogShapePart from '../../../cluster/raft-ts/src/log-shape.ts';
import { compiledPath } from '../../support/compiled-path.ts';
import { root } from '../../support/root.ts';

const load = (file: string) => import(join(root, compiledPath(`cluster/raft-ts/src/${file}`)));

export const configurationPart = (await load('configuration.ts')) as typeof ConfigurationPart;
export const logShapePart = (await load('log-shape.ts')) as typeof LogShapePart;
