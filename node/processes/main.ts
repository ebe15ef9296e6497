// The program of one of a node's several processes. Its parent starts it (`parent.ts`), and tells it the configuration.

import { createParts } from '../process/parts.ts';
import { ignoreLostReaders, runProcess } from '../process/run.ts';
import { connectToParent } from './parent-link.ts';

ignoreLostReaders();
const { link, config } = await connectToParent();
await runProcess(config, [], createParts, link);
