// Joins what the doors for HTTP and SQS lend to pushes.

import type { Dialects } from '../bridges/ports.ts';
import { rawHeaders } from './http/messages/raw-headers.ts';
import { sqsDialect } from './sqs/pushing.ts';

export const createDialects = (...given: Parameters<typeof sqsDialect>): Dialects => ({
  rawHeaders,
  ...sqsDialect(...given),
});
