// What the functions of this folder share while they make the parts of a node. A part may use others before they exist, if only in functions that are
// called later: so these functions get `parts` itself.

import type { ReportEvent } from '../../options.ts';
import type { HostContext, Parts, PartsHost } from '../parts.ts';
import type { ReplicaEvents } from '../replica-events.ts';

export interface Wiring {
  readonly context: HostContext;
  readonly host: PartsHost;
  readonly parts: Parts;
  readonly replicaEvents: ReplicaEvents;
  readonly report: ReportEvent;
  /** Ends the node's process because of a bug. */
  fatal(error: Error): void;
  /** Ends the node's process because the node has left the cluster for good. */
  gone(reason: string): void;
  /** Halts the replica of a group whose data is damaged. */
  damaged(group: number, error: Error): void;
}
