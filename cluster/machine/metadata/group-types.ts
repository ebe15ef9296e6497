// Types for the Raft groups that the metadata knows, and for the commands that make, change and drop them.

/**
 * The nodes that hold a group's replicas. `target`: the nodes after the present move; null: the group does not move. Both ascending. The group's
 * leader changes its Raft configuration to `target ?? voters`, and reports the end of a move with `placed`.
 */
export interface Placement {
  readonly voters: readonly number[];
  readonly target: readonly number[] | null;
  /** Index of the metadata entry that the group's leader must act by: it made or closed the group, set the target, or ended the last move. 0: the original placement. */
  readonly version: number;
}

/**
 * `new`: no leader has reported yet. `open`: the group takes new queues. `sealed`: it keeps its queues and takes no more; it can be opened again.
 * `leaving`: it is empty and takes no batches; its leader drops it once it owes nothing to other groups.
 */
export type GroupState = 'new' | 'open' | 'sealed' | 'leaving';

export interface GroupRecord extends Placement {
  readonly group: number;
  /** The group's machine, for ever (`machine/kinds.ts`). */
  readonly kind: string;
  /** The voters with which the group's log begins, for ever. */
  readonly first: readonly number[];
  /** The voter that should lead the group. 0 before machine version 9: it follows from members and placements (`preferences.ts`). */
  readonly leader: number;
  readonly state: GroupState;
}

/** A group to make. Its number is the next one. */
export interface NewGroup {
  readonly kind: string;
  /** Ascending. */
  readonly voters: readonly number[];
  readonly leader: number;
}

/** All of them need machine version 9. Sent by the metadata's leader, except `dropGroup` of a group that was open. */
export type GroupCommand =
  /** `after`: the last group number that the sender knows; refused if groups were made since, so that a repeated command makes none. */
  | { readonly kind: 'makeGroups'; readonly after: number; readonly groups: readonly NewGroup[] }
  /** Reports which nodes vote on the metadata. */
  | { readonly kind: 'metadataPlaced'; readonly voters: readonly number[] }
  /** Changes which voters should lead groups. */
  | { readonly kind: 'leadGroups'; readonly leaders: readonly (readonly [group: number, node: number])[] }
  | { readonly kind: 'sealGroup'; readonly group: number }
  | { readonly kind: 'unsealGroup'; readonly group: number }
  /** A sealed group without queues takes no batches from now on. */
  | { readonly kind: 'closeGroup'; readonly group: number }
  /** Removes a closed group that owes nothing, or a new one that has not formed. `version`: of its record. */
  | { readonly kind: 'dropGroup'; readonly group: number; readonly version: number };
