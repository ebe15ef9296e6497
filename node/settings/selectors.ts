// The limits of selectors, as the broker and the doors take them.

import type { Settings } from './index.ts';

export const selectorLimits = (settings: Settings) => ({
  bytesMax: settings['selector.bytes.max'],
  depthMax: settings['selector.depth.max'],
  totalBytesMax: settings['selector.total.bytes.max'],
});
