// A pipe whose leader accepts everything and does not answer, with a time that stands still, beside publishers of small messages
// by default.

import { defaultLimits } from '../../cluster/options.ts';
import { nodeOrigin, Pipe } from '../../cluster/origin/pipe.ts';
import type { PipeHost, PipeOptions } from '../../cluster/origin/pipe-types.ts';

/** `payloads`: the sent batches, in order. `host`: replaces parts of the default host. */
export function createQuietPipe(options: Partial<PipeOptions> = {}, host: Partial<PipeHost> = {}) {
  const payloads: Buffer[] = [];
  const pipe = new Pipe(
    3,
    nodeOrigin(1, 7),
    { ...defaultLimits.pipe, ...options },
    {
      now: () => 0,
      dirty: () => {},
      isBusy: () => false,
      hasSmallMessages: () => true,
      isFull: () => false,
      after: () => {},
      metadataVersion: () => 5,
      send: (_group, payload) => payloads.push(payload) > 0,
      confirming: () => {},
      congestion: () => {},
      refused: () => {},
      ...host,
    },
  );
  return { pipe, payloads };
}
