// A health check of this machine's node, by its settings in the environment: ends with 0 if the node is healthy. Images run it where the node has no
// port without TLS.

import { readConfig } from './config/sources.ts';
import { askNode } from './supervisor/ask.ts';

const read = readConfig({ flags: [], environment: process.env });
const answer = read.ok ? await askNode(read.config.settings, '/health') : null;
process.exitCode = answer?.statusCode === 200 ? 0 : 1;
