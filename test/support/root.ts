// The folder of the repository, for code that runs from its source and from `dist/`.

import { fileURLToPath } from 'node:url';

const isCompiled = import.meta.url.endsWith('.js');

/** Ends with a separator. */
export const root: string = fileURLToPath(new URL(isCompiled ? '../../../' : '../../', import.meta.url));
