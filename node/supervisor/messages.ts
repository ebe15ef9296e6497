// What the parent and the processes of a node tell each other, over their IPC channels, which no other process has. Types only.
//
//   parent   start → listening | refused → connection (with its socket) … → processes … → leave
//   process  listen → taken, ended … → state …

import type { ListenAddress } from '../../cluster/index.ts';
import type { NodeConfig } from '../config/config.ts';
import type { KnownProcess, ProcessState } from '../observe/node-health.ts';

export type ToProcess =
  | { readonly kind: 'start'; readonly process: number; readonly node: string; readonly config: NodeConfig }
  /** Answers to `listen`. */
  | { readonly kind: 'listening'; readonly listener: number; readonly port: number }
  | { readonly kind: 'refused'; readonly listener: number; readonly error: ListenError }
  /** Comes with the socket, which may have closed on its way. */
  | { readonly kind: 'connection'; readonly listener: number; readonly connection: number }
  /** All processes of the node, after each change. */
  | { readonly kind: 'processes'; readonly wanted: number; readonly processes: readonly KnownProcess[] }
  /** The node needs one process less: this one gives everything to others, and ends. */
  | { readonly kind: 'leave' };

export type ToParent =
  /** The process wants connections of this address. It chooses the listener's number. */
  | { readonly kind: 'listen'; readonly listener: number; readonly address: ListenAddress }
  | { readonly kind: 'close'; readonly listener: number }
  /** The process has the connection: the parent need not keep it any longer. */
  | { readonly kind: 'taken'; readonly connection: number }
  /** So many connections of a listener have ended. */
  | { readonly kind: 'ended'; readonly listener: number; readonly count: number }
  | { readonly kind: 'state'; readonly state: ProcessState };

/** An error of the system, as it travels between processes. */
export interface ListenError {
  readonly message: string;
  readonly code?: string;
  readonly syscall?: string;
}
