// What consumer groups are asked, and what they answer. Types only.
//
//   classic protocol: join ──► all members have joined ──► sync: the leader says who reads what ──► heartbeats, until somebody joins or leaves

import type { GroupCommand, StoredGroup } from '../../../broker/consumer-groups/api.ts';
import type { ErrorCode } from '../errors.ts';

/** How a member would divide the work. `metadata` is for the group's leader. */
export interface Protocol {
  readonly name: string;
  readonly metadata: Buffer;
}

/** Names a member. `instance`: the name of a static member, which outlives its connections; null: none. */
export interface MemberName {
  readonly member: string;
  readonly instance: string | null;
}

export interface Join extends MemberName {
  readonly clientId: string;
  readonly host: string;
  readonly sessionMilliseconds: number;
  /** Longest wait for the other members to join again. */
  readonly rebalanceMilliseconds: number;
  readonly protocolType: string;
  readonly protocols: readonly Protocol[];
  /** The client joins again with the id that it gets first, so that none is left over from a connection that broke. */
  readonly learnsId: boolean;
}

export interface Joined {
  readonly error: ErrorCode;
  readonly generation: number;
  readonly protocolType: string | null;
  readonly protocol: string | null;
  readonly leader: string;
  readonly member: string;
  /** For the leader: all members. */
  readonly members: readonly (MemberName & { readonly metadata: Buffer })[];
}

export interface Sync extends MemberName {
  readonly generation: number;
  readonly protocolType: string | null;
  readonly protocol: string | null;
  readonly assignments: readonly { readonly member: string; readonly assignment: Buffer }[];
}

export interface Synced {
  readonly error: ErrorCode;
  readonly protocolType: string | null;
  readonly protocol: string | null;
  readonly assignment: Buffer;
}

export type GroupPhase = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable';

export interface DescribedMember extends MemberName {
  readonly clientId: string;
  readonly host: string;
  readonly metadata: Buffer;
  readonly assignment: Buffer;
}

/** The sender of a commit. `generation`: with the consumer protocol, the member's epoch. */
export interface Committer extends MemberName {
  readonly generation: number;
  readonly isTransactional: boolean;
  /** Returns the partitions of the commit, as `partitionOf` gives them. */
  partitions(): readonly number[];
}

/** What the next coordinator needs of a group. */
export type SavedGroup = Pick<StoredGroup, 'generation' | 'members' | 'protocolType'> &
  Pick<GroupCommand & { kind: 'save' }, 'rows'>;

export interface GroupLimits {
  readonly membersMax: number;
  /** Bytes of one command that stores members or offsets. */
  readonly bytesMax: number;
  /** A new classic group waits this long for further members. */
  readonly delayMilliseconds: number;
  /** The rest is for the consumer protocol. Classic members choose their own times, and divide the partitions themselves. */
  readonly sessionMilliseconds: number;
  readonly heartbeatMilliseconds: number;
  readonly partitionsMax: number;
  readonly totalBytesMax: number;
  readonly patternSizeMax: number;
}

export interface GroupContext {
  readonly limits: GroupLimits;
  /** Monotonic milliseconds. */
  now(): number;
  newId(clientId: string): string;
  /** Resolves with the error for the members, or `none`. */
  save(group: SavedGroup): Promise<ErrorCode>;
}
