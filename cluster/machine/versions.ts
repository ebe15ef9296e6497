// The versions of the state machines. The effect of an entry depends only on its version, on every replica and at every replay. PURE.
//
// All state machines share one version number. The last version is open: every change before the next release goes into that version, and data that a
// development build wrote with it need not stay readable. All earlier versions are closed, and their rules and effects must never change.
// `node/CHANGELOG.md` lists the version of each release.
//
// The metadata command `raiseVersion` activates a version once every member has reported that it knows the version. Leaders then write entries of that
// version. A state machine keeps the highest version that it has applied, also in its snapshot, and uses it for later entries of lower versions too.

import { type HeldView, isUpgradeHeld } from './metadata/upgrade-hold.ts';
import {
  eighteenthStoreBounds,
  eighthStoreBounds,
  fifteenthStoreBounds,
  fifthStoreBounds,
  fourthStoreBounds,
  openStoreBounds,
  type StoreBounds,
  secondStoreBounds,
  seventeenthStoreBounds,
  seventhStoreBounds,
  sixteenthStoreBounds,
  storeBounds,
  thirdStoreBounds,
  thirteenthStoreBounds,
  thirtyFourthStoreBounds,
  thirtyThirdStoreBounds,
  twelfthStoreBounds,
  twentyEighthStoreBounds,
  twentyFirstStoreBounds,
  twentyFourthStoreBounds,
  twentyNinthStoreBounds,
  twentySecondStoreBounds,
  twentyThirdStoreBounds,
} from './queue/bounds.ts';
import type { StreamBounds } from './streams/bounds.ts';

/** The rules of the metadata machine that differ between versions. */
export interface MetadataRules {
  /** Queues and bindings of ended incarnations that one entry removes. */
  readonly debtItemsPerEntry: number;
  /**
   * Contents of deleted virtual hosts that one entry removes. Absent: the only virtual host is '/', and there are no users, policies or parameters.
   */
  readonly vhostItemsPerEntry?: number;
  /** Policies can delay the retries of returned messages. */
  readonly delaysRetries?: boolean;
  /** Two nodes hold two replicas of a shard. Absent: shards are moved to odd numbers of nodes only, so two nodes hold one. */
  readonly allowsTwoReplicas?: boolean;
  /** Users keep the hashes of their passwords alone: SCRAM keys, which were cheaper to guess, go when this version begins. */
  readonly dropsScramKeys?: boolean;
  /** The kinds of groups that can be made (`kinds.ts`). Absent: the first shards are all groups, and one of them moves at a time. */
  readonly groupKinds?: readonly string[];
  /** The most members of the cluster. Absent: 7, and all of them vote on the metadata. */
  readonly membersMax?: number;
  /** A node can have several processes, each of which is a member. Absent: each member is a node, and their numbers end at 1,023. */
  readonly hasProcesses?: boolean;
  /** Each topic has a record, which decides the limits of its streams (`metadata/topics.ts`). The first entry of this version makes the records. */
  readonly hasTopics?: boolean;
  /** The entry that makes the records adds no row for a stream whose policy has changed: the sweep does. */
  readonly awaitsSweep?: boolean;
  /** Policies add to the arguments of `configureQueue` for every queue. Absent: only for streams. */
  readonly configuresBases?: boolean;
  /** A declaration can name the shard of its queue. */
  readonly heedsShards?: boolean;
  /** The streams of Redis clients in one virtual host share a group, so that a transaction on them takes one entry. Absent: they are spread. */
  readonly groupsRedisStreams?: boolean;
  /** `RestoreCommand` is known, and a queue is closed to publishers during its restore (`metadata/restore-hold.ts`). */
  readonly restoresRecords?: boolean;
  /** The state has `lastUnsaltedUid`. */
  readonly saltsHandles?: boolean;
  /** `setReplication` changes the number of replicas. Absent: it stays as the cluster was formed. */
  readonly changesReplication?: boolean;
}

/** The rules of each version, from version 1 on. */
export interface MachineVersions {
  readonly shard: readonly StoreBounds[];
  readonly metadata: readonly MetadataRules[];
  /** The rules of streams, which begin with version 10. Absent: the product's. Other values are for tests. */
  readonly streams?: StreamBounds;
}

export const shardVersions: readonly StoreBounds[] = [
  storeBounds,
  secondStoreBounds,
  thirdStoreBounds,
  fourthStoreBounds,
  fifthStoreBounds,
  fifthStoreBounds,
  seventhStoreBounds,
  eighthStoreBounds,
  eighthStoreBounds,
  eighthStoreBounds,
  eighthStoreBounds,
  twelfthStoreBounds,
  thirteenthStoreBounds,
  thirteenthStoreBounds,
  fifteenthStoreBounds,
  sixteenthStoreBounds,
  seventeenthStoreBounds,
  eighteenthStoreBounds,
  eighteenthStoreBounds,
  eighteenthStoreBounds,
  twentyFirstStoreBounds,
  twentySecondStoreBounds,
  twentyThirdStoreBounds,
  twentyFourthStoreBounds,
  twentyFourthStoreBounds,
  twentyFourthStoreBounds,
  twentyFourthStoreBounds,
  twentyEighthStoreBounds,
  twentyNinthStoreBounds,
  twentyNinthStoreBounds,
  twentyNinthStoreBounds,
  twentyNinthStoreBounds,
  thirtyThirdStoreBounds,
  thirtyFourthStoreBounds,
  thirtyFourthStoreBounds,
  openStoreBounds,
];
const metadataRules: MetadataRules = { debtItemsPerEntry: 4_096 };
const sixthMetadataRules: MetadataRules = { ...metadataRules, vhostItemsPerEntry: 1_024 };
const seventhMetadataRules: MetadataRules = { ...sixthMetadataRules, delaysRetries: true };
const eighthMetadataRules: MetadataRules = {
  ...seventhMetadataRules,
  allowsTwoReplicas: true,
  dropsScramKeys: true,
};
const ninthMetadataRules: MetadataRules = { ...eighthMetadataRules, groupKinds: ['queues'], membersMax: 256 };
const tenthMetadataRules: MetadataRules = { ...ninthMetadataRules, groupKinds: ['queues', 'streams'] };
const eleventhMetadataRules: MetadataRules = { ...tenthMetadataRules, hasProcesses: true };
const fourteenthMetadataRules: MetadataRules = { ...eleventhMetadataRules, hasTopics: true };
const eighteenthMetadataRules: MetadataRules = { ...fourteenthMetadataRules, awaitsSweep: true };
const twentySecondMetadataRules: MetadataRules = { ...eighteenthMetadataRules, configuresBases: true };
const twentyThirdMetadataRules: MetadataRules = { ...twentySecondMetadataRules, heedsShards: true };
const thirtyFourthMetadataRules: MetadataRules = { ...twentyThirdMetadataRules, changesReplication: true };
/** Version 36, which is not released yet. New rules go here. */
const openMetadataRules: MetadataRules = {
  ...thirtyFourthMetadataRules,
  groupsRedisStreams: true,
  restoresRecords: true,
  saltsHandles: true,
};
export const metadataVersions: readonly MetadataRules[] = [
  metadataRules,
  metadataRules,
  metadataRules,
  metadataRules,
  metadataRules,
  sixthMetadataRules,
  seventhMetadataRules,
  eighthMetadataRules,
  ninthMetadataRules,
  tenthMetadataRules,
  eleventhMetadataRules,
  eleventhMetadataRules,
  eleventhMetadataRules,
  fourteenthMetadataRules,
  fourteenthMetadataRules,
  fourteenthMetadataRules,
  fourteenthMetadataRules,
  eighteenthMetadataRules,
  eighteenthMetadataRules,
  eighteenthMetadataRules,
  eighteenthMetadataRules,
  twentySecondMetadataRules,
  twentyThirdMetadataRules,
  twentyThirdMetadataRules,
  twentyThirdMetadataRules,
  twentyThirdMetadataRules,
  twentyThirdMetadataRules,
  twentyThirdMetadataRules,
  twentyThirdMetadataRules,
  twentyThirdMetadataRules,
  twentyThirdMetadataRules,
  twentyThirdMetadataRules,
  twentyThirdMetadataRules,
  thirtyFourthMetadataRules,
  thirtyFourthMetadataRules,
  openMetadataRules,
];
export const machineVersions: MachineVersions = { shard: shardVersions, metadata: metadataVersions };

/**
 * Everything that replicas read and older versions do not know: commands, fields, values and flags, each with its first version. No node sends such a
 * thing before that version is in force (`MetadataView.machineVersion`), so that a half-upgraded cluster cannot diverge.
 */
export const since = {
  /** `PublishFlag.prioritised`: distinguishes priority 0 from no priority. */
  prioritisedFlag: 5,
  /** `PublishFlag.seconds`: expirations of 2^32 ms and longer. */
  longExpirations: 5,
  /** `PublishFlag.hiddenKeys` and `.notedDeaths`: headers that are hidden from consumers. */
  hiddenHeaders: 5,
  /** `CommandKind.refused`: the outbox rows that their target refused. */
  refusedRows: 5,
  /** The exchange type `x-modulus-hash`. */
  modulusHash: 5,
  /** A node stops routing as soon as no other node hears it (`metadata-lease/contact.ts`), and the others rely on that. */
  contact: 5,
  /** Virtual hosts, users, permissions, policies and parameters: `TenantCommand`, and the policies named by declarations. */
  tenants: 6,
  /** The exchange type `x-consistent-hash`. */
  consistentHash: 6,
  /** The extras of publishes (`extras.ts`), and everything else that `StoreBounds.hasWorkFeatures` brings. */
  workFeatures: 7,
  /** Exchanges that keep delayed messages: `Extras.keptIn`. */
  exchangeDelays: 8,
  /** `CommitFlag.moves`: transactions that move messages. */
  moves: 8,
  /** The size of a consumer's reserve in `credit`. */
  reserves: 8,
  /** Groups that are made, moved and dropped at any time: `GroupCommand`, and a record for each group. */
  groups: 9,
  /** Groups of kind `streams`, and all that concerns them. */
  streams: 10,
  /** Nodes with several processes, each a member (`metadata/processes.ts`). */
  processes: 11,
  /** The limits `max-messages-per-second` and `max-bytes-per-second` of users and virtual hosts. */
  rateLimits: 11,
  /** `keyChange` of `setUser`: one access key changes, so that changes at the same time keep each other's effect. */
  keyChanges: 11,
  /** `PlaceFlag.first`: where a named reader of a stream has begun. */
  firstPlaces: 12,
  /** A stream forgets no idempotent producer that may still repeat a batch, and refuses new ones instead: `ResultCode.tooManyProducers`. */
  borrowedProducers: 12,
  /** Consumer groups keep negative offsets, the leader epochs of offsets, and their protocol type while they have no members. */
  groupDetails: 14,
  /** A node asks the coordinator of a consumer group for its offsets. */
  offsetQuestions: 14,
  /** `CommandKind.pick`. */
  picks: 15,
  /** `CommitFlag.carriesRoutes`. */
  carriedRoutes: 17,
  /** Transfers with several rows, to groups of queues. */
  joinedRows: 18,
  /** `StoreBounds.sparesParts`, for streams. */
  sparedParts: 18,
  /** `policiesVersion` in commands that change the limits of streams. */
  matchedStreams: 18,
  /** `expects` of `configureTopic`. */
  expectedSettings: 19,
  /** Segments of format 2. No other node reads them, but an earlier release that starts on the same folder would take them for damaged. */
  linkedSegments: 20,
  /** The queues of `own-queues.ts`, `ConsumeFlag.lasting` and `Extras.lastValuesMax`. */
  subscriptions: 21,
  /** `CommandKind.session`, `Extras.will` and `.receipt`, last values that expire, and properties in the format of another protocol. */
  sessions: 22,
  /** `CommandKind.value` and `.list`, `idleArgument`, `RemoveFlag.ifIdle`, and `shard` of `declareQueue`. */
  lists: 23,
  /** `CommandKind.entries`, `ResultCode.answered`, the time in `ResultCode.placed` of streams, and the operations on locks in `CommandKind.list`. */
  entries: 24,
  /** `CommandKind.transaction`, transactional batches, markers, pending offsets, and questions about records beyond the stable offset. */
  transactions: 25,
  /** `rows` of a consumer group, and 2^30 versions of a group in one term. */
  groupRows: 26,
  /** Parameters of the component `push`, which an earlier release would not run where it leads; `isChecked` and `expects` of `setParameter`; `PlaceFlag.onward`. */
  pushes: 27,
  /** Parameters of the component `shovel`; `CommandKind.forward`, `ConsumeFlag.forwards`, `TransferFlag.forwarded`; `expects` of `clearParameter`. */
  shovels: 28,
  /** `CommandKind.fanOut`; pushes with a `topic`; null for `expects` of `setParameter`, which no earlier node sends. */
  notifications: 29,
  /** Shovels with a host in a URI, which an earlier release cannot read; parameters and policies of federation, which it would not run. */
  remoteBridges: 30,
  /** Properties in the format of AMQP 1.0, which an earlier release would read as those of MQTT. */
  amqp10: 31,
  /** The queue type `jms`, which no earlier release takes; the exchange type `x-jms-topic`; bindings with selectors, which an earlier release would ignore. */
  jms: 32,
  /** `CommandKind.select` and `.handOver`, and the question for the end of a selecting consumer's drain. */
  selectors: 33,
  /** `CommandKind.restored` and `.restoreStep`; `metadata/restore-hold.ts`. */
  restores: 34,
  /** `setReplication`, and leaders that wait for the staying replicas before a group gets smaller. */
  replication: 34,
  /** A repeated `group` step of a restore keeps the group's consumers and pending entries. */
  repeatedGroups: 35,
  /** The message balances of streams (`streams/ledger.ts`), as `StoreBounds.countsMessages` for queues. */
  balances: 36,
  /** The `mark` and `findMark` commands of sessions. */
  sessionMarks: 36,
  /** A log index in `Extras.group` of a last value. */
  conditionalLastValues: 36,
  /** Every node routes by `isEventKey`. */
  events: 36,
  /** Bindings with `splitDotsArgument`. An earlier release would route fewer messages to them. */
  splitDots: 36,
  /** Every node serves the certificates of SNS, and hides their parameters. */
  snsSignatures: 36,
  /** Shovels with AMQP 1.0 or `internal`, and upstreams without a host or with several hops. An earlier release would misread these fields. */
  bridgeFields: 36,
  /** `CommandKind.dropPostponed`. */
  droppedPostponed: 36,
  /** The session commands `author` and `revoke`. */
  willAuthors: 36,
  /** A stream never evicts the offset of a named reader, and ignores new readers beyond its limit instead; `PlaceFlag.remove`. */
  keptReaders: 36,
  /** SQS applies the retention period as the queue's message TTL. An earlier release would not update that TTL when the period changes. */
  queueRetention: 36,
  /** Parameters of the component `sns-subscription`. An earlier release would leave them behind when it ends a subscription. */
  subscriptionRecords: 36,
  /** No node applies a queue policy to a stream, so the leader can take away those that release 0.3 applied. */
  streamsWithoutQueuePolicies: 36,
  /** `ConsumeFlag.pushes`. */
  pushLeases: 36,
  /** `settleDeferred` and `settleDiverted`. */
  undeliverable: 36,
  /** `CommandKind.twoPhase`, `CommitFlag.prepared` and `TransferFlag.committed`. */
  twoPhaseCommits: 36,
  /** The operation `clear` of `CommandKind.entries`. */
  clearedStreams: 36,
  /** The operations `delete` and `acknowledgeAndDelete` of `CommandKind.entries`. */
  deletedEntries: 36,
  /** `TimeoutOperation` of `CommandKind.list`. */
  keyTimeouts: 36,
  /** The operation `lockNames` of `CommandKind.list`, `unlock` with any token, and `configureQueue` for a stream with `redisOwnedArgument`. */
  flushes: 36,
  /** `RestoreCommand`, and the steps of a restore that bring a `PublisherState`. */
  exactRestores: 36,
} as const;
export type Novelty = keyof typeof since;

/** True if nodes may send the novelty. `machineVersion`: the version in force. */
export const isInForce = (novelty: Novelty, machineVersion: number): boolean => machineVersion >= since[novelty];

/** What the metadata says about the cluster's nodes, as `MetadataView` has it. */
export interface KnownNodes extends HeldView {
  members(): Iterable<{ readonly node: number; readonly name: string; readonly state: string }>;
  nodes(): Iterable<{ readonly node: number; readonly machineVersion: number }>;
}

/** The error for a request that comes before its version is in force. It names the nodes that are in the way, and a hold of the upgrade. */
export function notYetInForce(novelty: Novelty, what: string, metadata: KnownNodes): string {
  const known = new Map(Array.from(metadata.nodes(), ({ node, machineVersion }) => [node, machineVersion]));
  const isOlder = (node: number) => (known.get(node) ?? 0) < since[novelty];
  const older = [...metadata.members()].filter(({ node, state }) => state !== 'gone' && isOlder(node));
  const names = older.map(({ name }) => name).join(', ');
  if (isUpgradeHeld(metadata)) {
    const first = names === '' ? '' : `every node runs this release (not yet upgraded: ${names}) and `;
    return `${what} is available once ${first}the upgrade is finished: run "warren upgrade finish"`;
  }
  return names === ''
    ? `${what} is not available yet, because the cluster is still enabling the features of this release. Try again in a moment`
    : `${what} is available once every node runs this release (not yet upgraded: ${names})`;
}

/** A version is sent as one byte. */
export const machineVersionMax = 255;

/**
 * The highest known version. Throws if the machines have different numbers of versions, or if a version would check queues for ever without dropping
 * what has expired.
 */
export function latestVersion({ shard, metadata }: MachineVersions): number {
  const version = shard.length;
  if (version !== metadata.length || version < 1 || version > machineVersionMax)
    throw new Error(`machine versions differ: ${shard.length} for shards, ${metadata.length} for the metadata`);
  const idle = shard.findIndex(
    ({ duePerEntryMax, workPerMillisecond }) => Math.min(duePerEntryMax, workPerMillisecond) < 2,
  );
  if (idle >= 0)
    throw new Error(`machine version ${idle + 1} allows an entry less than a look at a queue and one message`);
  return version;
}

/** The rules of a version that `what` requires. Throws if it is unknown, because this replica must not continue. */
export function rulesOf<T>(versions: readonly T[], version: number, what: string): T {
  const rules = versions[version - 1];
  if (rules === undefined)
    throw new Error(
      `${what} needs a newer release of Warren (state-machine version ${version}; this node supports up to ${versions.length}): upgrade this node first`,
    );
  return rules;
}
