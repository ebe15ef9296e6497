// A simulated machine, and the process of a node on it. Types only: the world makes, starts and ends them.

import type { Clock, Cluster, Membership } from '../../cluster/index.ts';
import type { MachineVersions } from '../../cluster/machine/versions.ts';
import type { WatchedReplica } from '../../cluster/options.ts';
import type { Bulkhead } from '../../node/base/bulkhead.ts';
import type { BrokerApi } from '../../node/broker/api.ts';
import type { Listener } from '../../node/doors/listener/listener.ts';
import type { MemoryDisk } from '../support/memory-disk.ts';
import type { NodeClock } from '../support/node-clock.ts';

/** What a further part of a node needs of its process. */
export interface ProcessParts {
  readonly node: number;
  readonly cluster: Cluster;
  readonly broker: BrokerApi;
  readonly clock: Clock;
  readonly bulkhead: Bulkhead;
}

/** One run of one node's process. */
export interface NodeProcess {
  /** Null until the data folder is open. */
  cluster: Cluster | null;
  /** By group. Empty until the data folder is open. */
  replicas: ReadonlyMap<number, WatchedReplica>;
  amqp: Listener | null;
  parts: ProcessParts | null;
  /** The machine versions that it knows. */
  readonly versions: MachineVersions;
  /** Clients are accepted. */
  isServing: boolean;
}

export interface Machine {
  readonly node: number;
  readonly disk: MemoryDisk;
  readonly clock: NodeClock;
  /** Null: no process runs on it. */
  process: NodeProcess | null;
  /** As the data folder would store it: it grows at every start, and survives a lost disk. */
  incarnation: number;
  /** The name of the member. */
  readonly name: string;
  /** The first process of the node. */
  readonly processOf: number;
  /** For a member that joined later: the node that it replaces, and its membership. */
  readonly joining: { readonly replaces: number | null; membership: Membership | null } | null;
  /** It was there from the beginning, or has joined. */
  readonly isMember: boolean;
}
