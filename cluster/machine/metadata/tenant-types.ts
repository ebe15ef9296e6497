// Types for virtual hosts, users, permissions, policies and parameters: their records, commands and read-only views.
//
// All of this works once machine version 6 is in force (`isInForce('tenants', metadata.machineVersion)`). Before that every command here is refused,
// and the views have only the virtual host '/'. The error message for users is `notYetInForce('tenants', 'a virtual host')`.
//
// The result of a command is a `ResultCode`: `ok`; `notFound` if a virtual host, user or record does not exist; `refused` with a number, for which
// `refusalText` has a sentence. Fields that a `set…` command leaves out stay unchanged; in a new record they get the defaults named here.
// Records are immutable: a change creates a new object.

import type { rateLimits, userLimits, vhostLimits } from './tenant-limits.ts';

/** Plain JSON, as HTTP bodies and definitions have it. At most 32 levels and 64 KiB of text. */
export type JsonValue = null | boolean | number | string | readonly JsonValue[] | JsonObject;
export type JsonObject = { readonly [name: string]: JsonValue };

// ---- virtual hosts

/** Whole numbers; negative: no limit. The machine enforces `max-queues`, the nodes enforce the others. */
export type VhostLimit = (typeof vhostLimits)[number];
/** How much may be published in a second. */
export type RateLimit = (typeof rateLimits)[number];
export type VhostLimits = { readonly [name in VhostLimit]?: number };

export interface VhostRecord {
  /** The virtual host's uid, which is never reused: a later one of the same name has another uid, so sessions compare uids. 1: the original '/'. */
  readonly uid: number;
  readonly name: string;
  /** Default: ''. */
  readonly description: string;
  /** Default: none. */
  readonly tags: readonly string[];
  /** The `x-queue-type` that the declaring node adds to queues declared without one. Default: null. */
  readonly defaultQueueType: string | null;
  /** Further data that users and tools store. Default: {}. */
  readonly metadata: JsonObject;
  /** Default: {}. */
  readonly limits: VhostLimits;
}

export type VhostCommand =
  /** Creates a virtual host with its predeclared exchanges, or changes one. Value of the result: its uid. */
  | {
      readonly kind: 'setVhost';
      readonly name: string;
      readonly description?: string;
      readonly tags?: readonly string[];
      readonly defaultQueueType?: string | null;
      readonly metadata?: JsonObject;
    }
  /** `value` null: removes the limit. */
  | { readonly kind: 'setVhostLimit'; readonly vhost: string; readonly name: VhostLimit; readonly value: number | null }
  /** Hides a virtual host and its contents at once, and removes them in bounded steps. Also deletes its permissions, policies and parameters. */
  | { readonly kind: 'deleteVhost'; readonly uid: number };

// ---- users and rights

export interface Password {
  /** The hash, in the format of `algorithm`. The machine interprets neither. */
  readonly hash: string;
  readonly algorithm: string;
  /** Keys for SCRAM, in a format of the nodes. Machine version 8 removes them. */
  readonly scram: string | null;
}

/** For protocols that need the secret itself, such as Amazon SQS. The nodes encrypt it, the machine does not interpret it. */
export interface AccessKey {
  /** The id of the access key, unique among all users. */
  readonly id: string;
  readonly sealed: string;
}

/** Whole numbers; negative: no limit. The nodes enforce them. */
export type UserLimit = (typeof userLimits)[number];
export type UserLimits = { readonly [name in UserLimit]?: number };

export interface UserRecord {
  /** The user's uid, which is never reused: a later user of the same name has another uid. */
  readonly uid: number;
  readonly name: string;
  /** The user's password. Null: the user cannot log in with a password. */
  readonly password: Password | null;
  /** `administrator`, `monitoring`, `policymaker`, `management`, or others. */
  readonly tags: readonly string[];
  readonly limits: UserLimits;
  readonly accessKeys: readonly AccessKey[];
}

/** Patterns as users wrote them, for `createPattern`. An empty pattern matches only the empty name. */
export interface PermissionRecord {
  readonly user: string;
  readonly vhost: string;
  readonly configure: string;
  readonly write: string;
  readonly read: string;
}

/** Patterns of routing keys. Without such a record for an exchange, its user may use all routing keys there. */
export interface TopicPermissionRecord {
  readonly user: string;
  readonly vhost: string;
  readonly exchange: string;
  readonly write: string;
  readonly read: string;
}

/** A change of one access key. `renew` seals a key anew; if the key is gone, it stays so. */
export type KeyChange =
  ({ readonly kind: 'add' | 'renew' } & AccessKey) | { readonly kind: 'remove'; readonly id: string };

export type AccessCommand =
  /** Creates a user, or changes one. Value of the result: its uid. */
  | {
      readonly kind: 'setUser';
      readonly name: string;
      readonly password?: Password | null;
      readonly tags?: readonly string[];
      readonly accessKeys?: readonly AccessKey[];
      /** Changes one key of a user that exists, and leaves the others as they are by then (`since.keyChanges`). */
      readonly keyChange?: KeyChange;
      /** Permissions granted in the same step, so that the user never exists without them. If a virtual host does not exist, nothing changes. */
      readonly permissions?: readonly Omit<PermissionRecord, 'user'>[];
      /** True: if the cluster has, or ever had, a user, the command is refused with `Refusal.notFirst`. */
      readonly isFirst?: boolean;
    }
  | { readonly kind: 'setUserLimit'; readonly user: string; readonly name: UserLimit; readonly value: number | null }
  /** Deletes a user, with the permissions and topic permissions. */
  | { readonly kind: 'deleteUser'; readonly uid: number }
  | ({ readonly kind: 'setPermission' } & PermissionRecord)
  | { readonly kind: 'clearPermission'; readonly user: string; readonly vhost: string }
  | ({ readonly kind: 'setTopicPermission' } & TopicPermissionRecord)
  /** `exchange` null: for all exchanges. */
  | {
      readonly kind: 'clearTopicPermission';
      readonly user: string;
      readonly vhost: string;
      readonly exchange: string | null;
    };

export interface AccessView {
  /**
   * Changes with every user, permission, topic permission and virtual host. Cached rights are valid until then. Each node counts for itself: never
   * compare the versions of two nodes.
   */
  readonly version: number;
  /** True if the cluster has, or ever had, a user. */
  readonly hadUsers: boolean;
  user(name: string): UserRecord | undefined;
  users(): Iterable<UserRecord>;
  userByAccessKey(id: string): UserRecord | undefined;
  permission(user: string, vhost: string): PermissionRecord | undefined;
  /** Permissions of all users in all virtual hosts, or only those that `filter` names. */
  permissions(filter?: { readonly user?: string; readonly vhost?: string }): Iterable<PermissionRecord>;
  /** Topic permissions of a user in one virtual host: at most one for each exchange. */
  topicPermissionsOf(user: string, vhost: string): readonly TopicPermissionRecord[];
  topicPermissions(filter?: { readonly user?: string; readonly vhost?: string }): Iterable<TopicPermissionRecord>;
}

// ---- policies

export type PolicyTarget = 'all' | 'queues' | 'classic_queues' | 'quorum_queues' | 'streams' | 'exchanges';

/** A policy or an operator policy. One of each kind may have the same name. */
export interface PolicyRecord {
  readonly vhost: string;
  readonly name: string;
  readonly isOperator: boolean;
  /** Matches names of queues and exchanges. `createPattern` checks it before it is sent: an invalid one matches nothing. */
  readonly pattern: string;
  readonly applyTo: PolicyTarget;
  /** The matching policy with the highest priority applies; among equal ones, the first by name. */
  readonly priority: number;
  readonly definition: JsonObject;
  /** `PoliciesView.versionOf` when the policy was set. */
  readonly version: number;
}

/** The policies that a node matched to a queue or exchange. `version`: of the virtual host's policies that it used. */
export interface PolicyMatch {
  readonly version: number;
  readonly policy: string | null;
  readonly operatorPolicy: string | null;
}

export type PolicyCommand =
  | ({ readonly kind: 'setPolicy' } & Omit<PolicyRecord, 'version'>)
  | { readonly kind: 'clearPolicy'; readonly vhost: string; readonly name: string; readonly isOperator: boolean }
  /** A step of the sweep that follows a change of policies. Sent by the metadata's leader (`leading/policy-sweep.ts`). */
  | {
      readonly kind: 'applyPolicies';
      /** The virtual host's uid. */
      readonly vhost: number;
      readonly version: number;
      /** True for the step that completes the sweep. */
      readonly isLast: boolean;
      /** Queues whose policies change, by uid. At most 256 queues and exchanges together. */
      readonly queues: readonly (readonly [uid: number, policy: string | null, operatorPolicy: string | null])[];
      /** Exchanges whose policies change, by name. */
      readonly exchanges: readonly (readonly [name: string, policy: string | null, operatorPolicy: string | null])[];
    };

/** The policies that apply to a queue or exchange. */
export interface AppliedPolicies {
  readonly policy: string | null;
  readonly operatorPolicy: string | null;
  /** `PoliciesView.versionOf` when these policies were matched; 0: none apply. */
  readonly version: number;
  /** The definitions of both policies, merged; {} if there is none. */
  readonly definition: JsonObject;
}

export interface PoliciesView {
  /** Changes with each policy of a virtual host. Replicated, unlike `AccessView.version`. */
  versionOf(vhost: string): number;
  policy(vhost: string, name: string, isOperator: boolean): PolicyRecord | undefined;
  /** `vhost` absent: the policies of all virtual hosts. */
  policies(isOperator: boolean, vhost?: string): Iterable<PolicyRecord>;
  /** Virtual hosts whose policies have changed, and whose sweep is not complete. */
  unswept(): Iterable<string>;
  isSwept(vhost: string): boolean;
  appliedToQueue(uid: number): AppliedPolicies;
  appliedToExchange(vhost: string, name: string): AppliedPolicies;
  /** The alternate exchange that routes use: that of the exchange's argument, or else of its policy. */
  alternateOf(vhost: string, exchange: string): string | undefined;
}

// ---- parameters

export interface ParameterRecord {
  /** The parameter's virtual host; null: a global parameter, whose component is ''. */
  readonly vhost: string | null;
  readonly component: string;
  readonly name: string;
  readonly value: JsonValue;
  /** A node has checked the value and its author (`since.pushes`). Earlier releases store any value, but never this mark. */
  readonly isChecked?: true;
}

export type ParameterCommand =
  /** `expects`: the result is `notFound` unless this is the present value (`since.pushes`). Null: none (`since.notifications`). */
  | ({ readonly kind: 'setParameter'; readonly expects?: JsonValue } & ParameterRecord)
  | ({ readonly kind: 'clearParameter'; readonly expects?: JsonValue } & Omit<ParameterRecord, 'value'>);

export interface ParametersView {
  parameter(vhost: string | null, component: string, name: string): ParameterRecord | undefined;
  /** Parameters of one virtual host; null: the global ones; without an argument: those of all virtual hosts, but not the global ones. */
  parameters(vhost?: string | null): Iterable<ParameterRecord>;
}

export type TenantCommand = VhostCommand | AccessCommand | PolicyCommand | ParameterCommand;

/** The part of `MetadataView` that is about tenants. Do not keep the inner views: a restored replica has new ones. */
export interface TenantsView {
  vhost(name: string): VhostRecord | undefined;
  /** Yields the virtual hosts in order of creation. */
  vhostRecords(): Iterable<VhostRecord>;
  readonly access: AccessView;
  readonly policies: PoliciesView;
  readonly parameters: ParametersView;
}
