// The events that a node passes to its sessions. Types only.

import type { NewLease } from '../machine/machine.ts';
import type { FeedConsumer } from './feed-wire.ts';

/** Receives the events for a node's sessions. Lost events can be read again from the machines (`resume`). */
export interface Feed {
  /** The caller reuses `lease` for the next message: copy what you keep. */
  lease(shard: number, lease: NewLease): void;
  consumerCancelled(shard: number, consumer: number): void;
  reserveRecalled(shard: number, consumer: number): void;
  /** The lowest lease of a consumer that was not delivered yet. */
  nextLease(shard: number, consumer: number): number;
  /** This node's consumers of a group, for opening a feed. */
  consumersOf(shard: number): Iterable<FeedConsumer>;
  /**
   * A snapshot was installed, or another node took over the feed: tells which consumers of this shard still exist. Consumers whose creation is
   * pending are not listed.
   */
  reconciled(shard: number, hasConsumer: (consumer: number) => boolean): void;
  /** All events of this turn were passed on. */
  turnEnded(): void;
  /** Some publishers may be free to resume (`Pipe.isCongestedFor`, `alarm`), or clients must be told of an alarm. */
  congestionChanged(): void;
  /** This node holds a lease on the metadata again, so it may route. */
  metadataFresh(): void;
  /** This node has had no lease for longer than a publish may take. Repeated with every tick. */
  metadataOverdue(): void;
  /** This incarnation ended: its leases are returned and its batches refused. Sessions must end. */
  fenced(): void;
}
