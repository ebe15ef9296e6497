// Gives a process, and by NODE_OPTIONS its children, the test's door: `node --import dist/test/support/with-line-door.js`.

import { addLineDoor } from './line-door.ts';

addLineDoor();
