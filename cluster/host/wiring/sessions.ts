// Makes the parts that serve this node's sessions: the lease on the metadata, reading, and the pipes.

import { metadataGroup } from '../../machine/groups.ts';
import { isInForce } from '../../machine/versions.ts';
import { MetadataLease } from '../../metadata-lease/metadata-lease.ts';
import { LeaseReport } from '../../metadata-lease/report.ts';
import { contactMillisecondsOf } from '../../options.ts';
import { LocalOrigin } from '../../origin/origin.ts';
import { Feeds } from '../../remote-reads/feeds.ts';
import { Messages, type MessagesContext } from '../../remote-reads/messages.ts';
import { SelfDescription } from '../self-description.ts';
import type { Wiring } from './tools.ts';

export function createLease({ context, host, parts, report }: Wiring): MetadataLease {
  const { options, ports, incarnation } = context;
  const { limits, node } = options;
  const { clock } = ports;
  const { metadata, groups } = parts.replicas;
  const leaseReport = new LeaseReport(clock, report);
  return new MetadataLease({
    node,
    incarnation,
    options: { ...limits.lease, contactMilliseconds: contactMillisecondsOf(limits) },
    isRescue: options.isRescue === true,
    deadlineMilliseconds: limits.pipe.deadlineMilliseconds,
    clock,
    peers: parts.peers,
    nodes: parts.nodes,
    metadata,
    group: () => groups.get(metadataGroup)!,
    isOpen: () => metadata.isOpen(node, parts.origin.incarnation),
    post: (to, kind, body) => parts.mail.post(to, 'control', kind, [body]),
    dirty: () => host.dirty(groups.get(metadataGroup)!),
    gained: () => {
      leaseReport.gained();
      parts.replicas.metadataFresh();
      parts.origin.metadataFresh();
    },
    lost: () => leaseReport.lost(),
    overdue: () => parts.origin.metadataOverdue(),
  });
}

/** Reads messages of the replicas here. */
export const createMessages = (wiring: Wiring): Messages => new Messages(messagesContextOf(wiring));

export const messagesContextOf = ({ context: { log, ports, options }, parts, damaged }: Wiring): MessagesContext => ({
  log,
  clock: ports.clock,
  limits: options.limits.large,
  isBusy: () => parts.traffic.isBusy,
  replica: (id) => {
    const group = parts.replicas.groups.get(id);
    return group?.isReadable === true ? group : undefined;
  },
  damaged,
});

export function createFeeds(wiring: Wiring): Feeds {
  const { context, host, parts } = wiring;
  const { options, ports } = context;
  const { limits, node } = options;
  const { clock } = ports;
  const { metadata, groups, holders } = parts.replicas;
  const messages = createMessages(wiring);
  return new Feeds({
    node,
    limits,
    clock,
    messages,
    groups,
    shards: holders,
    replicas: (group) => metadata.replicas(group),
    leaderOf: (group) => parts.leaders.leaderOf(group),
    reaches: (other) => parts.mail.reaches(other),
    post: (to, lane, kind, pieces) => parts.mail.post(to, lane, kind, pieces),
    bufferedBytes: (to, lane) => parts.mail.bufferedBytes(to, lane),
    incarnation: () => parts.origin.incarnation,
    pipe: (group) => parts.origin.pipe(group),
    isGone: (group) => parts.origin.isGone(group),
    sessions: () => parts.origin.sessions,
    fenced: () => parts.origin.fenced(),
    sendsEntries: () => isInForce('processes', metadata.machineVersion),
    schedule: host.schedule,
    dirty: (group) => host.dirty(groups.get(group)!),
  });
}

export function createOrigin({ context, host, parts, replicaEvents }: Wiring): LocalOrigin {
  const { options, ports, incarnation, events } = context;
  const { metadata, groups, shards } = parts.replicas;
  return new LocalOrigin(incarnation, {
    options,
    clock: ports.clock,
    metadata,
    shards,
    groups,
    feeds: parts.feeds,
    incarnationBegins: (next, ended) => replicaEvents.incarnationBegins(next, ended),
    lease: parts.lease,
    events,
    pipeHost: {
      isBusy: () => parts.traffic.isBusy,
      hasSmallMessages: () => parts.traffic.hasSmallMessages,
      isFull: (group) => parts.room.isFull(group),
      send: (group, payload, checksum) => parts.mail.sendBatch(group, payload, checksum),
    },
    schedule: host.schedule,
  });
}

export function createSelfDescription({ context, parts }: Wiring): SelfDescription {
  const { node, zone = '', doors = {} } = context.options;
  const pipe = parts.origin.pipe(metadataGroup);
  return new SelfDescription({
    node,
    zone,
    doors,
    metadata: parts.replicas.metadata,
    incarnation: () => parts.origin.incarnation,
    ask: (command, done) => {
      if (pipe.isStalled) return false;
      pipe.metadata(JSON.stringify(command), (result) => done(result !== null));
      return true;
    },
  });
}
