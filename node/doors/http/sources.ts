// The parts of the node that the HTTP port reads and changes. Types only.

import type { Changes } from '../../access/changes.ts';
import type { StatusView } from '../../observe/health.ts';
import type { ProcessMetricsText } from '../../observe/metrics/joined-metrics.ts';
import type { Finding } from '../../observe/statistics/counts.ts';
import type { Measures } from '../../observe/statistics/measures.ts';
import type { StartingNode } from '../door.ts';
import type { Authentication } from './authentication.ts';
import type { Management } from './management.ts';

/** Finds the users of requests, and records what they changed. */
export interface HttpAccess {
  readonly authentication: Authentication;
  readonly changes: Changes;
}

export interface HttpSources extends StartingNode {
  /** Null while there is no cluster yet. */
  status(): StatusView | null;
  /** The status with one entry for each node, and the replicas of all processes of this one. Null while there is no cluster yet. */
  view(): Promise<StatusView | null>;
  /** The number of this process among several of the node, from 1 on; null: it is the whole node. */
  process(): number | null;
  /** The metrics of the node's other processes that answer. */
  metricsOfOthers(path: string, query: string): Promise<readonly ProcessMetricsText[]>;
  /** The node's measurements; null while the process is still starting. */
  measures(): Measures | null;
  /** Problems that this node finds, without names of queues and users. Asks no other node. */
  findings(): readonly Finding[];
  /** The management API; null while the node does not serve clients. */
  management(): Management | null;
  /** Returns what the new cluster still waits for, or null. */
  formingWith(): string | null;
  /** Available earlier than `management`, also without a majority. Null: the node does not know its users yet. */
  access(): HttpAccess | null;
  /** Rebuilds this node's replica of a group. Returns null if that has started, or the reason of a refusal. */
  rebuild(group: number): Promise<string | null>;
  /** Removes a node from the cluster. Returns null if that has started, or the reason of a refusal. `isForced`: also if one copy of messages is left. */
  leave(node: number, isForced: boolean): Promise<string | null>;
}
