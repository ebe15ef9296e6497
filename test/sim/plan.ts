// The choices of a seed before the run: the number of nodes, their limits, the load, the duration.
//
// Limits are small, so that a short run has many log files, snapshots, truncations and replicas that are far behind.

import { type ClusterLimits, defaultLimits } from '../../cluster/index.ts';
import type { StoreBounds } from '../../cluster/machine/queue/bounds.ts';
import { streamBounds } from '../../cluster/machine/streams/bounds.ts';
import { type MachineVersions, machineVersions } from '../../cluster/machine/versions.ts';
import type { Random } from '../../cluster/ports.ts';
import { createMemoryRandom } from '../support/memory-random.ts';
import type { Profile } from './faults/target.ts';
import { stretch, stretched } from './pace.ts';
import type { Workload } from './workload.ts';
import { workloads } from './workloads/all.ts';
import { backingUp } from './workloads/backing-up.ts';
import { bridging } from './workloads/bridging.ts';
import { broadcasting } from './workloads/broadcasting.ts';
import { compacting } from './workloads/compacting.ts';
import { crediting } from './workloads/crediting.ts';
import { declaring } from './workloads/declaring.ts';
import { delaying } from './workloads/delaying.ts';
import { entries } from './workloads/entries.ts';
import { exactlyOnce } from './workloads/exactly-once.ts';
import { grouping } from './workloads/grouping.ts';
import { interrupting } from './workloads/interrupting.ts';
import { leasing } from './workloads/leasing.ts';
import { lists } from './workloads/lists.ts';
import { notifying } from './workloads/notifying.ts';
import { outlasting } from './workloads/outlasting.ts';
import { pushing } from './workloads/pushing.ts';
import { rebalancing } from './workloads/rebalancing.ts';
import { moving, redriving } from './workloads/redriving.ts';
import { refusedDeadLetters } from './workloads/refused-dead-letters.ts';
import { removals } from './workloads/removals.ts';
import { repeating } from './workloads/repeating.ts';
import { restoringAll } from './workloads/restoring-all.ts';
import { searching } from './workloads/searching.ts';
import { selecting } from './workloads/selecting.ts';
import { sequencing } from './workloads/sequencing.ts';
import { shoveling } from './workloads/shoveling.ts';
import { streaming } from './workloads/streaming.ts';
import { subscribing } from './workloads/subscribing.ts';
import { tenants } from './workloads/tenants.ts';
import { topics } from './workloads/topics.ts';
import { transactions } from './workloads/transactions.ts';
import { working } from './workloads/working.ts';

export interface SeedOptions {
  readonly seed: number;
  readonly profile: Profile;
  /** Null: the seed decides. */
  readonly nodes: number | null;
  /** Kinds of faults that the run must exclude. */
  readonly without?: readonly string[];
  /** Kinds of faults that the run must include, besides the random ones. */
  readonly besides?: readonly string[];
  /** Every run has streams. Default: false, which leaves it to the seed. */
  readonly streams?: boolean;
  /** Nodes with an odd number encrypt their disks from the first start on, the others from the second. Default: false. */
  readonly encrypted?: boolean;
}

export interface Plan {
  readonly seed: number;
  readonly profile: Profile;
  readonly without: readonly string[];
  readonly besides: readonly string[];
  readonly nodes: number;
  /** Not chosen by the seed. */
  readonly fixedNodes: boolean;
  readonly limits: ClusterLimits;
  /** 0: the nodes have no zones. */
  readonly zones: number;
  /** The work limits of an entry; the same on all nodes. */
  readonly versions: MachineVersions;
  /** When nodes begin to be upgraded to records of topics, by their clocks. Null: they know all versions from the start. */
  readonly upgradeMilliseconds: number | null;
  readonly workloads: readonly Workload[];
  /** Time with faults, by the nodes' clocks. */
  readonly busyMilliseconds: number;
  readonly streams: boolean;
  readonly encrypted: boolean;
}

const kib = 1024;
/** One seed in this many also declares queues, and another one has a full queue for dead letters. */
const declaringSeeds = 6;
const fullSeeds = 5;
/** One seed in this many has many nodes, and faults for a shorter time: it takes as long as a few others. */
const largeSeeds = 100;
export const manyNodes = 30;
const shorterIfLarge = 4;
/** One seed in this many has an operator who changes virtual hosts, users and policies. */
const tenantsSeeds = 4;
/** One seed in this many has clients that receive messages for a time. */
const leasingSeeds = 4;
/** One seed in this many delays messages. */
const delayingSeeds = 4;
/** One seed in this many has a queue with ordered groups. */
const groupingSeeds = 5;
/** One seed in this many moves chosen messages between queues. */
const movingSeeds = 6;
/** One seed in this many has quick and slow workers. */
const workingSeeds = 4;
/** One seed in this many also has one of these workloads. */
const rareSeeds = 3;
/** One seed in this many has streams. */
const streamingSeeds = 4;
/** One seed in this many changes topics, across an upgrade. */
const topicsSeeds = 8;
/** One seed in this many has clients of MQTT, unless it begins before an upgrade. */
const subscribingSeeds = 8;
/** The same for clean MQTT sessions and STOMP topics. */
const broadcastingSeeds = 16;
/** The same for queues that must outlast outages. */
const outlastingSeeds = 16;
/** The same for clients of Redis. */
const listsSeeds = 8;
/** The same for Redis's streams and locks. */
const entriesSeeds = 8;
/** The same for Redis's timeouts, FLUSHDB and XDEL. */
const removalsSeeds = 20;
/** The same for Kafka's transactions. */
const exactlyOnceSeeds = 8;
/** The same for Kafka's consumer protocol. */
const rebalancingSeeds = 8;
/** The same for pushes. */
const pushingSeeds = 8;
/** The same for shovels, unless it has pushes: each of the two workloads starts the bridges of a process. */
const shovelingSeeds = 8;
/** The same for bridges between brokers, unless it has pushes or shovels. */
const bridgingSeeds = 8;
/** The same for fan-outs. */
const notifyingSeeds = 10;
/** The same for consumers with credit. */
const creditingSeeds = 10;
/** The same for consumers with selectors. */
const selectingSeeds = 10;
/** The same for backups and restores. */
const backingUpSeeds = 16;
const rareWorkloads = [transactions, repeating, redriving];

export function planOf(options: SeedOptions): Plan {
  const random = createMemoryRandom(options.seed);
  const pick = <T>(...from: readonly T[]): T => from[random.integer(from.length)]!;
  const usual = options.nodes ?? pick(3, 3, 3, 3, 3, 3, 5, 1);
  const isLarge = createMemoryRandom(Math.imul(options.seed, 0x5851_f42d)).integer(largeSeeds) === 0;
  const nodes = options.nodes === null && isLarge ? manyNodes : usual;
  const shards = pick(1, 2, 3);
  const shardsPerNode = createMemoryRandom(Math.imul(options.seed, 0xb529_7a4d)).integer(3);
  const metadataVotersMax = [3, 3, 5, 7][createMemoryRandom(Math.imul(options.seed, 0x2c1b_3c6d)).integer(4)]!;
  const forSelectors = createMemoryRandom(Math.imul(options.seed, 0xb3c1_4193));
  const hasSelectors = forSelectors.integer(selectingSeeds) === 0;
  const selection = selectionLimitsOf(forSelectors);
  const limits = stretched({ ...limitsOf(pick, shards), shardsPerNode, metadataVotersMax, selection });
  const mix = [...workloads].sort((a, b) => (a.name < b.name ? -1 : 1));
  const chosen: Workload[] = [];
  for (let left = 2 + random.integer(2); left > 0; left--) chosen.push(mix.splice(random.integer(mix.length), 1)[0]!);
  const busyUsually = (20_000 + random.integer(30_000)) * stretch;
  const busyMilliseconds = nodes === manyNodes ? busyUsually / shorterIfLarge : busyUsually;
  // Separate from all older choices, so that the other seeds stay the same. Neighbours start far from each other.
  if (createMemoryRandom(Math.imul(options.seed, 0x9e37_79b1)).integer(declaringSeeds) === 0) chosen.push(declaring);
  if (createMemoryRandom(Math.imul(options.seed, 0x85eb_ca6b)).integer(fullSeeds) === 0)
    chosen.push(refusedDeadLetters);
  if (createMemoryRandom(Math.imul(options.seed, 0xc2b2_ae35)).integer(tenantsSeeds) === 0) chosen.push(tenants);
  if (createMemoryRandom(Math.imul(options.seed, 0x27d4_eb2f)).integer(leasingSeeds) === 0) chosen.push(leasing);
  if (createMemoryRandom(Math.imul(options.seed, 0x1656_67b1)).integer(delayingSeeds) === 0) chosen.push(delaying);
  if (createMemoryRandom(Math.imul(options.seed, 0xd3a2_646d)).integer(groupingSeeds) === 0) chosen.push(grouping);
  if (createMemoryRandom(Math.imul(options.seed, 0x7fea_b3d7)).integer(movingSeeds) === 0) chosen.push(moving);
  if (createMemoryRandom(Math.imul(options.seed, 0x3c6e_f372)).integer(workingSeeds) === 0)
    chosen.push(working, interrupting);
  const drawn = createMemoryRandom(Math.imul(options.seed, 0x94d0_49bb)).integer(rareSeeds * rareWorkloads.length);
  chosen.push(...rareWorkloads.slice(drawn, drawn + 1));
  let versions = versionsOf(pick);
  const forStreams = createMemoryRandom(Math.imul(options.seed, 0x2545_f491));
  if (forStreams.integer(streamingSeeds) === 0 || options.streams === true) {
    chosen.push(streaming, sequencing, compacting, searching);
    versions = withStreams(versions, forStreams);
  }
  const forTopics = createMemoryRandom(Math.imul(options.seed, 0x6c8e_9cf5));
  const hasTopics = forTopics.integer(topicsSeeds) === 0;
  if (hasTopics) chosen.push(topics);
  else if (createMemoryRandom(Math.imul(options.seed, 0x97d6_4303)).integer(subscribingSeeds) === 0)
    chosen.push(subscribing);
  if (!hasTopics && createMemoryRandom(Math.imul(options.seed, 0x5f35_6495)).integer(broadcastingSeeds) === 0)
    chosen.push(broadcasting);
  if (!hasTopics && createMemoryRandom(Math.imul(options.seed, 0xa550_3f89)).integer(listsSeeds) === 0)
    chosen.push(lists);
  const forEntries = createMemoryRandom(Math.imul(options.seed, 0x73d0_7355));
  if (!hasTopics && forEntries.integer(entriesSeeds) === 0) {
    if (!chosen.includes(streaming)) versions = withStreams(versions, forEntries);
    chosen.push(entries);
  }
  const forRemovals = createMemoryRandom(Math.imul(options.seed, 0x2437_1973));
  if (!hasTopics && forRemovals.integer(removalsSeeds) === 0) {
    if (versions.streams === undefined) versions = withStreams(versions, forRemovals);
    chosen.push(removals);
  }
  const forKafka = createMemoryRandom(Math.imul(options.seed, 0x6935_dacd));
  if (!hasTopics && forKafka.integer(exactlyOnceSeeds) === 0) {
    if (versions.streams === undefined) versions = withStreams(versions, forKafka);
    chosen.push(exactlyOnce);
  }
  const forGroups = createMemoryRandom(Math.imul(options.seed, 0xae10_ecbd));
  if (!hasTopics && forGroups.integer(rebalancingSeeds) === 0) {
    if (versions.streams === undefined) versions = withStreams(versions, forGroups);
    chosen.push(rebalancing);
  }
  const forPushes = createMemoryRandom(Math.imul(options.seed, 0xfe2c_6607));
  if (!hasTopics && forPushes.integer(pushingSeeds) === 0) {
    if (versions.streams === undefined) versions = withStreams(versions, forPushes);
    chosen.push(pushing);
  }
  const forShovels = createMemoryRandom(Math.imul(options.seed, 0xe99b_f917));
  if (!hasTopics && !chosen.includes(pushing) && forShovels.integer(shovelingSeeds) === 0) {
    versions = withLargeRecords(versions, forShovels);
    chosen.push(shoveling);
  }
  const forFanOuts = createMemoryRandom(Math.imul(options.seed, 0xb4a1_a48f));
  if (!hasTopics && forFanOuts.integer(notifyingSeeds) === 0) {
    versions = withLargeRecords(versions, forFanOuts);
    chosen.push(notifying);
  }
  const forBridges = createMemoryRandom(Math.imul(options.seed, 0x963c_fe3b));
  const hasBridges = chosen.includes(pushing) || chosen.includes(shoveling);
  if (!hasTopics && !hasBridges && forBridges.integer(bridgingSeeds) === 0) {
    versions = withLargeRecords(versions, forBridges);
    chosen.push(bridging);
  }
  const forCredits = createMemoryRandom(Math.imul(options.seed, 0x5c00_81b1));
  if (!hasTopics && forCredits.integer(creditingSeeds) === 0) {
    if (versions.streams === undefined) versions = withStreams(versions, forCredits);
    chosen.push(crediting);
  }
  if (!hasTopics && hasSelectors) chosen.push(selecting);
  if (!hasTopics && createMemoryRandom(Math.imul(options.seed, 0x9b05_7217)).integer(outlastingSeeds) === 0)
    chosen.push(outlasting);
  const forBackups = createMemoryRandom(Math.imul(options.seed, 0xdcdf_4377));
  if (!hasTopics && forBackups.integer(backingUpSeeds) === 0) {
    if (versions.streams === undefined) versions = withStreams(versions, forBackups);
    // Its check comes first, and deletes its queues: other workloads expect empty shards.
    chosen.unshift(backingUp);
    if (forBackups.integer(3) === 0) chosen.splice(0, chosen.length, restoringAll);
  }
  return {
    upgradeMilliseconds: hasTopics ? forTopics.integer(Math.floor(busyMilliseconds / 2)) : null,
    streams: options.streams === true,
    encrypted: options.encrypted === true,
    seed: options.seed,
    profile: options.profile,
    without: options.without ?? [],
    besides: options.besides ?? [],
    nodes,
    fixedNodes: options.nodes !== null,
    limits,
    zones: [0, 0, 3, 2][createMemoryRandom(Math.imul(options.seed, 0x68e3_1da5)).integer(4)]!,
    versions,
    workloads: chosen,
    busyMilliseconds,
  };
}

/** Some runs have limits so small that work is left for later entries. */
function versionsOf(pick: <T>(...from: readonly T[]) => T): MachineVersions {
  if (pick(true, false)) return machineVersions;
  const bounds = {
    debtPerEntryMax: pick(1, 5, 16_384),
    returnsPerEntryMax: pick(1, 5, 8_192),
    assignmentsPerEntryMax: pick(3, 16_384),
    duePerEntryMax: pick(2, 16_384),
  };
  const rules = { debtItemsPerEntry: pick(1, 4_096) };
  const shared = (version: StoreBounds) => Math.min(version.workPerMillisecond, 2);
  return {
    shard: machineVersions.shard.map((version) => ({ ...version, ...bounds, workPerMillisecond: shared(version) })),
    metadata: machineVersions.metadata.map((version) => ({ ...version, ...rules })),
  };
}

/** Ranges are small, so that a run has many. */
function withStreams(versions: MachineVersions, random: Random): MachineVersions {
  const pick = <T>(...from: readonly T[]): T => from[random.integer(from.length)]!;
  return {
    ...versions,
    streams: {
      ...streamBounds,
      rangeBytesMax: pick(2 * kib, 16 * kib, 64 * kib),
      rangeRowsMax: pick(10, 1_000),
      bodyBytesMax: 64 * kib,
      producersMax: 1,
      sweptPerEntryMax: pick(1, 4_096),
      droppedPerEntryMax: pick(1, 256),
    },
  };
}

/** Shovels and fan-outs rely on the product's bound for the bodies of streams. */
function withLargeRecords(versions: MachineVersions, random: Random): MachineVersions {
  const streams = versions.streams ?? withStreams(versions, random).streams!;
  return { ...versions, streams: { ...streams, bodyBytesMax: streamBounds.bodyBytesMax } };
}

/** Some runs have limits so small that a search takes many turns, waits for a reader, and forgets matches. */
function selectionLimitsOf(random: Random): ClusterLimits['selection'] {
  const pick = (small: number, usual: number) => (random.integer(2) === 0 ? small : usual);
  const { matchesMax, workPerTurn, readersMax } = defaultLimits.selection;
  return { matchesMax: pick(1, matchesMax), workPerTurn: pick(2_000, workPerTurn), readersMax: pick(1, readersMax) };
}

function limitsOf(pick: <T>(...from: readonly T[]) => T, shards: number): ClusterLimits {
  const limits: ClusterLimits = {
    ...defaultLimits,
    shards,
    ...pick(
      { tickMilliseconds: 50, electionTicks: 12, heartbeatTicks: 2, hintDelayTicks: 3 },
      { tickMilliseconds: 100, electionTicks: 8, heartbeatTicks: 2, hintDelayTicks: 3 },
      { tickMilliseconds: 100, electionTicks: 6, heartbeatTicks: 1, hintDelayTicks: 2 },
      { tickMilliseconds: 200, electionTicks: 5, heartbeatTicks: 1, hintDelayTicks: 1 },
    ),
    appendBytesMax: pick(64 * kib, 1024 * kib),
    inflightMessagesMax: pick(4, 256),
    snapshotChunkBytes: pick(2 * kib, 256 * kib),
    catchUpBytesPerSecond: pick(64 * kib, defaultLimits.catchUpBytesPerSecond),
    snapshotEveryBytes: pick(32 * kib, 128 * kib, 1024 * kib),
    snapshotEveryEntries: pick(50, 300, 5_000),
    parkedBatchesMax: pick(3, 1_000),
    pipe: { ...defaultLimits.pipe, batchesInFlightMax: pick(1, 3), deadlineMilliseconds: pick(5_000, 15_000) },
    log: {
      ...defaultLimits.log,
      fileBytesMax: pick(32 * kib, 128 * kib, 1024 * kib),
      cacheBytesMax: pick(8 * kib, 256 * kib, 4096 * kib),
      keptBytesMax: pick(8 * kib, 64 * kib, 1024 * kib),
      pressureBytes: pick(512 * kib, 8192 * kib),
      spareBytes: 16 * kib,
      compactionSlackBytes: pick(4 * kib, 64 * kib, defaultLimits.log.compactionSlackBytes),
      scrubBytesPerSecond: pick(32 * kib, 256 * kib),
    },
  };
  const { log } = limits;
  return {
    ...limits,
    streams: {
      ...limits.streams,
      log,
      scrubBytesPerSecond: log.scrubBytesPerSecond,
      earlyCloseBytesMin: kib,
      // Ranges are small here, so that nearly every one would be copied by the usual limits.
      links: {
        bytesMin: 400,
        bytesPerSecondMin: 0,
        seekShareMax: 1_000,
        fileShareMin: 0,
        wasteShareMax: 0.1,
        slackBytes: 4 * log.fileBytesMax,
        lookMilliseconds: 1_000,
        freeBytesMin: 0,
      },
      compaction: {
        lookMilliseconds: 500,
        dirtyShare: 0.2,
        // Fewer keys than the workload has.
        keyBytesMax: kib,
        rangeBytesMax: 64 * kib,
        partsMax: 8,
        copyMilliseconds: 10_000,
      },
    },
  };
}

/** Describes a seed's choices for people. */
export function describePlan({ nodes, zones, limits, workloads: chosen, busyMilliseconds, profile }: Plan): string {
  const { shards, log, snapshotEveryEntries, snapshotEveryBytes } = limits;
  const names = chosen.map(({ name }) => name).join(' ');
  return (
    `${nodes} nodes${zones === 0 ? '' : ` in ${zones} zones`}, ${shards} shards, profile ${profile}, ${(busyMilliseconds / 1000).toFixed(1)} s, workloads: ${names}; ` +
    `files of ${log.fileBytesMax / kib} KiB, snapshots every ${snapshotEveryEntries} entries or ${snapshotEveryBytes / kib} KiB`
  );
}
