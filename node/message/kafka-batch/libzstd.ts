// Loads libzstd as WebAssembly, once for the process. The only file of this folder that reads the disk; what it exports is pure.

import { decompress, init } from '@bokuweb/zstd-wasm';

await init();

export { decompress };
