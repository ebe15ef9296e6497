// The argument of the functions that apply the commands of nodes.

import type { BatchHeader } from '../batch.ts';
import type { PipeSink } from '../machine.ts';
import type { QueueStore } from '../queue/store.ts';

/** One command of a node's batch, with its result besides the code. */
export interface NodeCommand {
  readonly store: QueueStore;
  readonly header: BatchHeader;
  /** Index of the entry. */
  readonly index: number;
  readonly payload: Buffer;
  readonly view: DataView;
  readonly ordinal: number;
  /** Offset of the command. */
  readonly at: number;
  readonly sink: PipeSink | null;
  value: number;
  extra: number;
}
