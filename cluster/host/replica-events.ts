// Tells the parts, in a fixed order, what has happened to a replica of this node.
//
// State owned: the last version of the metadata's members that the parts were told of.

import { metadataGroup } from '../machine/groups.ts';
import { StreamMachine } from '../machine/streams/stream-machine.ts';
import { isInForce } from '../machine/versions.ts';
import { LogTime } from '../peers/time.ts';
import type { Replica, ReplicaHost } from '../replica/replica.ts';
import type { HostContext, Parts, PartsHost } from './parts.ts';

export interface ReplicaEvents {
  readonly groupHost: ReplicaHost;
  /** A replica was added to this node, or has moved away. */
  replicaAddedOrRemoved(group: Replica): void;
  /** The volatile group of this incarnation replaces the group of the incarnation that ended. */
  incarnationBegins(incarnation: number, ended: number): void;
}

/** Creates the reactions to a replica's events. Of the parts, only `traffic` must exist when this is called. */
export function createReplicaEvents(
  { options, ports, log, events }: HostContext,
  host: PartsHost,
  parts: Parts,
): ReplicaEvents {
  const { node, limits } = options;
  const { clock, random } = ports;
  let membersVersion = -1;

  /** The replica's state was replaced, or it halted, or it became readable: sessions that follow it read the state again, here or on another node. */
  const replicaChanged = (group: Replica) => {
    parts.feeds.groupChanged(group.id);
    parts.origin.replicaChanged(group);
    parts.streams.groupChanged(group.id);
  };

  const applyMembers = () => {
    const { metadata, groups } = parts.replicas;
    const group = groups.get(metadataGroup)!;
    // Metadata that is being rebuilt may not know the newest nodes yet.
    if (!group.isReadable || metadata.membersVersion === membersVersion) return;
    membersVersion = metadata.membersVersion;
    // A snapshot is taken soon: after a full restart, nodes find each other by the addresses that each has on its disk.
    if (parts.neighbours.sync()) group.takeSnapshot();
    parts.replicas.sync();
    parts.mail.rerouted();
  };

  /** The voters hear it at once: the leader among them announces what is visible everywhere. The other nodes learn it from the next status. */
  const tellApplied = (version: number) => {
    const { metadata } = parts.replicas;
    if (isInForce('groups', metadata.machineVersion))
      for (const voter of metadata.replicas(metadataGroup)) parts.mail.tellApplied(voter, version);
    else for (const peer of parts.peers.all()) parts.mail.tellApplied(peer.node, version);
  };

  const metadataApplied = (version: number) => {
    parts.duties.metadataApplied();
    parts.policySweep.drive();
    parts.origin.metadataApplied();
    tellApplied(version);
    parts.lease.metadataMoved();
    applyMembers();
  };

  const groupHost: ReplicaHost = {
    node,
    turn: host.turn,
    traffic: parts.traffic,
    limits,
    log,
    logClock: (machine) => {
      // A rescued node must keep its records until they are saved, however old they get.
      if (options.isRescue === true && machine instanceof StreamMachine) return (last) => last;
      const log = new LogTime();
      return (last) => parts.time.stamp(clock.now(), log.least(clock.now(), last));
    },
    random: (bound) => random.integer(bound),
    machineVersion: () => parts.replicas.metadata.machineVersion,
    dirty: host.dirty,
    hasRoom: ({ id }) => !parts.room.isFull(id),
    prepare: (group, header) => parts.duties.prepare(group, header),
    answer: (to, group, { incarnation }, answer, sequence, leader) =>
      parts.mail.answer(to, { group, answer, incarnation, sequence, leader }),
    applied: (group) => {
      if (group.id === metadataGroup) metadataApplied(group.appliedIndex);
      parts.feeds.applied(group.id);
      parts.batches.applied(group);
      parts.duties.applied(group);
      parts.outbox.applied(group);
      parts.transactions.drive(group);
      parts.selection.applied(group);
      parts.streams.applied(group);
    },
    roleChanged: (group) => {
      const { role, term, leader } = group.raft;
      // Operators need only the leader's line: three nodes would report one election a dozen times.
      events.log(role === 'leader' ? 'info' : 'debug', 'role', { group: group.id, role, term, leader });
      parts.leadership.roleChanged(group);
      sendAgain(group);
      if (group.id === metadataGroup) parts.lease.roleChanged();
      parts.leaders.noted(group.id);
      parts.mail.statusChanged();
    },
    leaderReady: (group) => {
      parts.duties.appendRows(group);
      sendAgain(group);
    },
    halted: (group, error) => {
      events.log('error', 'this node has stopped its replica of a Raft group. Run "warren health" for advice', {
        group: group.id,
        error: error.message,
        stack: error.stack,
      });
      parts.origin.replicaHalted(group.id);
      parts.mail.statusChanged();
      replicaChanged(group);
    },
    failed: (group, error) =>
      events.log('error', 'cannot save or send a snapshot of a Raft group', { group: group.id, error: error.message }),
    snapshotSaved: host.collect,
    beforeInstall: (group, coming) => parts.streams.beforeInstall(group, coming),
    installed: replicaChanged,
    reads: (group, reads) => {
      if (group.id === metadataGroup) parts.lease.reads(reads);
      else parts.feeds.standing.reads(group.id, reads);
    },
    repaired: (group) => parts.rebuilds.repaired(group),
  };

  /** Sends batches of this node that no leader has appended yet to the present leader. */
  function sendAgain(group: Replica): void {
    parts.origin.pipe(group.id).leaderChanged();
  }

  return {
    groupHost,
    replicaAddedOrRemoved(group) {
      if (parts.replicas.groups.get(group.id) !== group) {
        host.dropped(group);
        replicaChanged(group);
      } else {
        // Groups that were made later are opened once the metadata is known, when the elections of a start are over.
        parts.leadership.campaignWithoutLeader();
      }
      parts.mail.rerouted();
    },
    incarnationBegins(incarnation, ended) {
      const group = parts.replicas.dropVolatileGroup(ended);
      if (group !== null) {
        host.dropped(group);
        parts.feeds.groupChanged(group.id);
      }
      parts.replicas.createVolatileGroup(incarnation).raft.campaign();
    },
  };
}
