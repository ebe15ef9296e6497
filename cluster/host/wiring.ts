// Makes the parts of a node, in the order in which they need each other. `wiring/` connects each part by subject: a part knows only what is passed to it
// there.
//
// Invariant: a part calls the functions given to it only once all parts exist, or they use only parts made before it.

import { LeaderBatches } from '../leading/leader-batches.ts';
import { isLogClosed } from '../log/index.ts';
import { isVolatileGroup, nodeOfVolatileGroup } from '../machine/groups.ts';
import type { MemberRecord } from '../machine/metadata-types.ts';
import { LeftClusterError, type ReportEvent } from '../options.ts';
import { Room } from '../peers/disk-space.ts';
import { NodeMap } from '../peers/node-map.ts';
import { Peers } from '../peers/peers.ts';
import { ClusterTime } from '../peers/time.ts';
import { Replicas } from '../replica/replicas.ts';
import { isStream } from '../streams/stream-service.ts';
import type { HostContext, Parts, PartsHost } from './parts.ts';
import { createReplicaEvents } from './replica-events.ts';
import { Traffic } from './traffic.ts';
import { createBackups, createCopies, createRestores } from './wiring/backup.ts';
import {
  createDeadLetterLists,
  createDuties,
  createLeadership,
  createMembers,
  createOutbox,
  createPolicySweep,
  createRebuilds,
  createSelection,
  createTransactions,
} from './wiring/leading.ts';
import { createLeaders, createMail, createNeighbours, createQuestions } from './wiring/peers.ts';
import { createFeeds, createLease, createOrigin, createSelfDescription } from './wiring/sessions.ts';
import { createFirstStreamGroup, createStreams } from './wiring/streams.ts';
import type { Wiring } from './wiring/tools.ts';

export function createParts(context: HostContext, host: PartsHost): Parts {
  const { options, ports, log, incarnation } = context;
  const { limits } = options;
  const { clock } = ports;
  // The parts are created in order, from top to bottom.
  const parts = { traffic: new Traffic() } as { -readonly [Name in keyof Parts]: Parts[Name] };
  const wiring = wiringOf(context, host, parts);
  parts.batches = new LeaderBatches(clock, limits.workPauseMilliseconds, limits.tickMilliseconds);
  parts.replicas = createReplicas(wiring);
  const peers = new Peers([], limits.tickMilliseconds, 2 * limits.transport.redialMillisecondsMax);
  parts.peers = peers;
  const nodes = new NodeMap(parts.replicas.metadata);
  parts.nodes = nodes;
  parts.neighbours = createNeighbours(wiring);
  parts.lease = createLease(wiring);
  parts.feeds = createFeeds(wiring);
  parts.leaders = createLeaders(wiring);
  // A node that is still joining does not count: until it is a member, the time of the earlier members goes on.
  const isOther = ({ node, state }: MemberRecord) => nodes.areApart(node, options.node) && state === 'member';
  const hasOthers = () => [...parts.replicas.metadata.members()].some(isOther);
  parts.time = new ClusterTime(clock.now(), clock.wall(), limits.nodeDeadMilliseconds, hasOthers);
  parts.mail = createMail(wiring);
  parts.questions = createQuestions(wiring);
  parts.replicas.createVolatileGroup(incarnation);
  parts.origin = createOrigin(wiring);
  parts.duties = createDuties(wiring);
  parts.outbox = createOutbox(wiring);
  // A backup reads each group from only one of the rescued nodes, so it could miss a message that had moved to another group on this node.
  parts.outbox.isHeld = options.isRescue === true;
  parts.transactions = createTransactions(wiring);
  parts.selection = createSelection(wiring);
  parts.policySweep = createPolicySweep(wiring);
  parts.deadLetterLists = createDeadLetterLists(wiring);
  parts.rebuilds = createRebuilds(wiring);
  parts.leadership = createLeadership(wiring);
  parts.members = createMembers(wiring);
  parts.selfDescription = createSelfDescription(wiring);
  parts.room = createRoom(wiring);
  parts.streams = createStreams(wiring);
  parts.firstStreamGroups = createFirstStreamGroup(wiring);
  parts.copies = createCopies(wiring);
  parts.backups = createBackups(wiring);
  parts.restores = createRestores(wiring);
  log.onDamage = wiring.damaged;
  log.onFatal = (error) => {
    if (!isLogClosed(error)) wiring.fatal(error);
  };
  log.onPressure = (group) => {
    const replica = parts.replicas.groups.get(group);
    if (replica === undefined) return;
    replica.takeSnapshot();
    parts.streams.pressed(replica);
  };
  return parts;
}

function wiringOf(context: HostContext, host: PartsHost, parts: Parts): Wiring {
  const { node, nodeName } = context.options;
  const report: ReportEvent = (level, event, details) => context.events.log(level, event, details);
  const fatal = (error: Error) => context.events.fatal(error);
  return {
    context,
    host,
    parts,
    replicaEvents: createReplicaEvents(context, host, parts),
    report,
    fatal,
    gone: (reason) => {
      const sentence = `node ${node} (${nodeName}) has permanently left the cluster (${reason}): its data is on the other nodes`;
      fatal(new LeftClusterError(sentence));
    },
    damaged: (group, error) => parts.replicas.groups.get(group)?.halt(error),
  };
}

function createReplicas({ context, parts, replicaEvents, report, fatal }: Wiring): Replicas {
  const { options, log, recovered, recoveredStreams, rescuedLogs } = context;
  const isRebuilding = (group: number) => parts.rebuilds.isRunning(group);
  const rescuedAt = (group: number) =>
    rescuedLogs === null ? Number.POSITIVE_INFINITY : (rescuedLogs.get(group)?.[1] ?? 0);
  const changed = replicaEvents.replicaAddedOrRemoved;
  const replicasContext = { options, log, report, fatal, rescuedAt, isRebuilding, changed };
  return new Replicas(replicasContext, replicaEvents.groupHost, recovered, recoveredStreams);
}

function createRoom({ context, parts, report }: Wiring): Room {
  const { options, ports, log } = context;
  // Until the next look at the disk, the other processes of this node are taken to write as much as this one.
  const { processes = 1 } = options;
  return new Room({
    node: options.node,
    disk: ports.disk,
    clock: ports.clock,
    limits: options.limits,
    peers: parts.peers,
    report,
    replicas: (group) =>
      isVolatileGroup(group) ? [nodeOfVolatileGroup(group)] : parts.replicas.metadata.replicas(group),
    streamReplicas: (group) =>
      isStream(parts.replicas.metadata, group) ? parts.replicas.metadata.replicas(group) : [],
    written: () => processes * log.appendedBytes,
    accepted: () => processes * parts.origin.unapplied.bytes,
    changed: () => parts.mail.statusChanged(),
    alarmChanged: () => parts.origin.sessions?.congestionChanged(),
  });
}
