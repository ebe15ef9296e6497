// A replica of a group of streams, with its machine by its own type.

import type { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { Replica } from '../replica/replica.ts';

export interface StreamReplica {
  readonly group: Replica;
  readonly machine: StreamMachine;
}
