// The checksum of message contents. It is in replicated states, so it must be the same on every node for ever: CRC-32 as zlib has it. PURE.

import { crc32 } from 'node:zlib';

export { crc32 };
