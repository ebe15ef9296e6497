// Makes the parts that work when this node leads a group, and those that decide which node leads.

import { DeadLetterLists } from '../../leading/dead-letter-lists.ts';
import { Duties } from '../../leading/duties.ts';
import { Leadership } from '../../leading/leadership.ts';
import type { RouterContext } from '../../leading/letter-router.ts';
import { Members } from '../../leading/members.ts';
import { OutboxDriver } from '../../leading/outbox-driver.ts';
import { PolicySweep } from '../../leading/policy-sweep.ts';
import { answerProgress } from '../../leading/selection/progress.ts';
import { SelectionDriver } from '../../leading/selection/selection-driver.ts';
import { TransactionDriver } from '../../leading/transaction-driver.ts';
import { metadataGroup } from '../../machine/groups.ts';
import { planGroups } from '../../machine/metadata/group-plan.ts';
import { Rebuilds } from '../../replica/rebuild.ts';
import type { Wiring } from './tools.ts';

const noHeaders = () => ({});
const noSelectors = { compile: () => ({ weight: 0, passes: 0, selects: () => false }), subjectOf: () => null };

export function createDuties({ context, parts, report }: Wiring): Duties {
  const { limits, node } = context.options;
  const { metadata, groups, shards } = parts.replicas;
  const { nodes, peers, batches: commands } = parts;
  const pipe = parts.origin.pipe(metadataGroup);
  const now = (least: number) => parts.time.stamp(context.ports.clock.now(), least);
  const isRunning = (member: number, incarnation: number) => {
    if (member === node) return incarnation === parts.origin.incarnation;
    const { incarnation: heard = 0, leaving = false } = peers.get(member) ?? {};
    // A fenced process opens a later incarnation than the one by which its peers know it.
    return (
      heard > 0 && heard <= incarnation && !leaving && peers.silentMilliseconds(member) < limits.suspectMilliseconds
    );
  };
  return new Duties(groups, { node, nodes, limits, metadata, shards, peers, pipe, commands, report, now, isRunning });
}

export function createOutbox(wiring: Wiring): OutboxDriver {
  const { host, parts } = wiring;
  const { shards } = parts.replicas;
  return new OutboxDriver({
    ...routingOf(wiring),
    shards,
    batches: parts.batches,
    // While a disk is short of room, dead letters stay in their source shard.
    isFresh: () => parts.lease.isFresh && parts.room.low.length === 0,
    pipe: (group) => parts.origin.pipe(group),
    read: (group, entry, ordinals, isWanted, done) => parts.feeds.read(group, entry, ordinals, isWanted, done),
    schedule: host.schedule,
  });
}

export function createTransactions({ parts }: Wiring): TransactionDriver {
  const { metadata } = parts.replicas;
  return new TransactionDriver({ metadata, batches: parts.batches, pipe: (group) => parts.origin.pipe(group) });
}

export function createSelection({ context, host, parts }: Wiring): SelectionDriver {
  const { groups, shards } = parts.replicas;
  const driver = new SelectionDriver({
    limits: context.options.limits.selection,
    selectors: context.options.selectors ?? noSelectors,
    groups,
    shards,
    batches: parts.batches,
    messages: parts.feeds.messages,
    clock: context.ports.clock,
    schedule: host.schedule,
  });
  answerProgress(parts.questions, driver);
  return driver;
}

export function createPolicySweep({ context, parts }: Wiring): PolicySweep {
  const { metadata, groups } = parts.replicas;
  const pipe = parts.origin.pipe(metadataGroup);
  return new PolicySweep({
    metadata,
    clock: context.ports.clock,
    pauseMilliseconds: context.options.limits.workPauseMilliseconds,
    term: () => {
      const { leads, raft } = groups.get(metadataGroup)!;
      return leads ? raft.term : null;
    },
    change: (command, reply) => pipe.metadata(JSON.stringify(command), reply),
  });
}

export function createDeadLetterLists({ parts }: Wiring): DeadLetterLists {
  const { metadata, groups } = parts.replicas;
  const pipe = parts.origin.pipe(metadataGroup);
  return new DeadLetterLists({
    metadata,
    leadsMetadata: () => groups.get(metadataGroup)?.leads === true,
    change: (command) => pipe.metadata(JSON.stringify(command), () => {}),
  });
}

export function createRebuilds({ context, parts, replicaEvents, report, fatal }: Wiring): Rebuilds {
  const { options, log, incarnation } = context;
  const { node } = options;
  const { metadata, groups } = parts.replicas;
  return new Rebuilds({
    node,
    log,
    groups,
    groupHost: replicaEvents.groupHost,
    report,
    fatal,
    leaderOf: (group) => parts.leaders.leaderOf(group),
    reaches: (other) => parts.mail.reaches(other),
    isCurrent: () => parts.lease.isFresh && groups.get(metadataGroup)!.isReadable,
    replicas: (group) => metadata.replicas(group),
    statusOf: (other) => {
      const status = parts.peers.get(other)?.status ?? null;
      // A status sent before this process began describes the past, so it does not count.
      return status?.processes.get(node) === incarnation ? status : null;
    },
    createMachine: (group) => parts.replicas.createMachine(group),
    beginning: (group) => parts.replicas.beginning(group),
  });
}

export function createLeadership({ context, host, parts, report }: Wiring): Leadership {
  const { limits, node } = context.options;
  const { metadata, groups } = parts.replicas;
  return new Leadership({
    node,
    replicas: (group) => metadata.replicas(group),
    stays: (other) => metadata.member(other)?.state === 'member',
    limits,
    clock: context.ports.clock,
    peers: parts.peers,
    groups,
    report,
    isUp: (other) => parts.mail.isUp(other),
    metadataVersion: () => metadata.appliedIndex,
    dirty: host.dirty,
  });
}

export function createMembers({ context, host, parts, report }: Wiring): Members {
  const { limits, node } = context.options;
  const { metadata, groups } = parts.replicas;
  return new Members({
    node,
    limits,
    metadata,
    groups,
    isSpent: (group) => parts.replicas.isSpent(group),
    mayChange: (group, voters, needsAll) => parts.streams.mayChange(group, voters, needsAll),
    peers: parts.peers,
    pipe: parts.origin.pipe(metadataGroup),
    plan: (view, alive) => {
      const seen = { alive, low: new Set(parts.room.low), fullness: parts.streams.fullness };
      return planGroups(view, seen, limits.shardsPerNode, limits.streams.groupsPerNode);
    },
    report,
    recordVersion: (group) => parts.duties.recordVersion(group),
    teach: (group, learners) => parts.mail.pace.set(group, learners),
    dirty: host.dirty,
  });
}

export const routingOf = ({ context: { options, ports }, parts }: Wiring): RouterContext => ({
  limits: options.limits.outbox,
  metadata: parts.replicas.metadata,
  format: {
    readHeaders: options.readHeaders ?? noHeaders,
    withDeath: options.withDeath ?? ((properties) => properties),
    withoutDeaths: options.withoutDeaths ?? ((properties) => properties),
  },
  selectRoute: options.selectRoute ?? ((route) => route),
  wall: () => ports.clock.wall(),
});
