// The program of one of a node's several processes. Its parent starts it (`parent.ts`), and tells it the configuration.

import { connectToParent } from '../supervisor/parent-link.ts';
import { createParts } from './parts.ts';
import { ignoreLostReaders, runProcess } from './run.ts';

ignoreLostReaders();
const { link, config } = await connectToParent();
await runProcess(config, [], createParts, link);
