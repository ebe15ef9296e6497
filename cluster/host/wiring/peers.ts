// Makes the parts that speak with other nodes: connections, frames, leaders, questions.

import { metadataGroup } from '../../machine/groups.ts';
import { Leaders } from '../../peers/leaders.ts';
import { Mail } from '../../peers/mail.ts';
import { Neighbours } from '../../peers/neighbours.ts';
import { FrameKind } from '../../peers/wire.ts';
import { Questions } from '../../questions/questions.ts';
import type { Replica } from '../../replica/replica.ts';
import { createOwnStatus } from '../own-status.ts';
import type { Wiring } from './tools.ts';

export function createNeighbours({ context, parts, gone }: Wiring): Neighbours {
  const { options, ports } = context;
  const { peers, replicas } = parts;
  return new Neighbours({
    options,
    clock: ports.clock,
    metadata: replicas.metadata,
    peers,
    connect: (addresses) => parts.mail.setPeers(addresses),
    gone: () => gone('according to the cluster metadata'),
  });
}

export function createLeaders({ context, parts }: Wiring): Leaders {
  const { metadata, groups } = parts.replicas;
  return new Leaders({
    node: context.options.node,
    peers: parts.peers,
    replicas: (group) => metadata.replicas(group),
    local: (id) => liveCore(groups.get(id)),
    via: (other) => parts.mail.via(other),
    learned: (group) => parts.origin.leaderLearned(group),
  });
}

/** The core of a working replica; null for a new one that no leader has contacted yet, because it knows nothing. */
function liveCore(group: Replica | undefined): Replica['raft'] | null {
  if (group === undefined || group.halted !== null) return null;
  return group.isLearning && group.raft.leader === 0 ? null : group.raft;
}

export function createMail({ context, host, parts, report, gone }: Wiring): Mail {
  const { options, ports, log, incarnation } = context;
  const { limits, node } = options;
  const { clock } = ports;
  const { peers, leaders, lease, feeds } = parts;
  const { metadata, groups } = parts.replicas;
  const ownStatus = createOwnStatus(options, clock, parts);
  return new Mail({ node, log, limits, peers, groups, leaders }, context.createTransport, {
    report,
    schedule: host.schedule,
    ownStatus: (sequence) => {
      lease.contact.sending(sequence);
      return ownStatus();
    },
    peerTold: (peer, status, listened) => {
      // The processes of a node share its clock, which has one voice.
      const its = parts.nodes.of(peer);
      if (its !== parts.nodes.of(node)) parts.time.heard(its, status.clock, clock.now());
      // A status that speaks of an earlier process of this node does not count as contact.
      if (status.processes.get(node) === incarnation) lease.listenedTo(peer, listened);
      // Until the next tick, the pipes could send more than leaders accept for a full disk.
      if (status.disk === 'full') parts.room.followPeers();
    },
    stepped: host.dirty,
    replied: (reply) => parts.origin.answered(reply),
    hears: () => parts.leadership.campaignWithoutLeader(),
    peerApplied: () => lease.peerApplied(),
    leaseRequested: (peer, request) => lease.requested(peer, request),
    leaseGranted: (grant) => lease.granted(grant),
    visible: (version) => lease.visibility.heard(version),
    up: (peer) => {
      parts.mail.tellApplied(peer, groups.get(metadataGroup)!.appliedIndex);
      if (parts.leadership.isLeaving) parts.mail.tellLeaving(peer);
      lease.peerUp(peer);
      parts.leadership.campaignWithoutLeader();
    },
    down: (peer) => {
      parts.leadership.peerDown(peer);
      feeds.peerDown(peer);
      parts.streams.peerDown(peer);
      parts.questions.tick();
    },
    frame: (from, kind, body) => {
      if (kind === FrameKind.streamQuestion) return parts.streams.question(from, body);
      if (kind === FrameKind.streamAnswer) return parts.streams.answer(from, body);
      return feeds.frame(from, kind, body) ?? parts.questions.frame(from, kind, body);
    },
    drained: () => parts.origin.sendAgain(),
    checkPeer: (peer, name, uuid) => parts.neighbours.check(peer, name, uuid),
    isGone: (peer) => metadata.member(peer)?.state === 'gone',
    openIncarnation: (peer) => {
      const { incarnation: its = 0, fencedTo = 0 } = metadata.node(peer) ?? {};
      return its > fencedTo ? its : 0;
    },
    ownAddress: () => parts.neighbours.ownAddress,
    met: (peer, name) => parts.neighbours.met(peer, name),
    found: (peer, address) => parts.neighbours.found(peer, address),
    gone,
  });
}

export function createQuestions({ context, parts, report }: Wiring): Questions {
  const { options, ports, incarnation } = context;
  return new Questions({
    node: options.node,
    incarnation,
    limits: options.limits.questions,
    clock: ports.clock,
    peers: parts.peers,
    report,
    failed: context.events.failed,
    isOn: options.answersQuestions ?? true,
    via: (other) => parts.mail.via(other),
    post: (to, lane, kind, pieces) => parts.mail.post(to, lane, kind, pieces),
  });
}
