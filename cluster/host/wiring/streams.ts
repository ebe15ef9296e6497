// Makes the parts that serve streams.

import { firstStreamGroups } from '../../machine/metadata/group-plan.ts';
import { FrameKind } from '../../peers/wire.ts';
import { FirstGroup } from '../../streams/first-group.ts';
import { ReadBuffers } from '../../streams/read-buffers.ts';
import { StreamService } from '../../streams/stream-service.ts';
import { createMessages } from './sessions.ts';
import type { Wiring } from './tools.ts';

export function createStreams(wiring: Wiring): StreamService {
  const { context, parts, report, fatal, damaged } = wiring;
  const { options, ports, log, segments } = context;
  const { node, limits } = options;
  const { metadata, groups } = parts.replicas;
  const { mail, lease, leaders, peers } = parts;
  const messages = createMessages(wiring);
  /** A node that was told to leave, and has been silent for long, will not return. */
  const hasLeft = (other: number) => {
    const state = metadata.member(other)?.state ?? 'gone';
    const isSilent = peers.silentMilliseconds(other) >= limits.streams.leftMilliseconds;
    return state === 'gone' || (state === 'leaving' && isSilent);
  };
  return new StreamService({
    node,
    limits,
    clock: ports.clock,
    segments,
    background: context.background,
    buffers: new ReadBuffers(limits.streams.spareBytesMax, options.overwritesBuffers === true),
    metadata,
    groups,
    batches: parts.batches,
    reader: {
      log,
      readMessages: (group, entry, ordinals, done) =>
        messages.read(group, entry, ordinals, limits.feed.answerBytesMax, false, done),
      damaged,
    },
    asker: {
      sources: (group) => {
        const leader = leaders.leaderOf(group);
        const others = metadata.replicas(group).filter((other) => other !== leader);
        return [leader, ...others].filter((other) => other !== 0 && other !== node && mail.reaches(other));
      },
      send: (other, frame) => mail.post(other, 'control', FrameKind.streamQuestion, [frame]),
    },
    answerer: {
      send: (other, pieces) => mail.post(other, 'bulk', FrameKind.streamAnswer, pieces),
      bufferedBytes: (other) => mail.bufferedBytes(other, 'bulk'),
    },
    keeper: {
      disk: ports.disk,
      report,
      failed: context.events.failed,
      fatal,
      holders: (group) => {
        if (options.isRescue === true) return [];
        const { voters = [], target = null } = metadata.placement(group) ?? {};
        const all = new Set([leaders.leaderOf(group), ...voters, ...(target ?? [])]);
        return lease.isFresh ? [...all].filter((other) => other !== 0 && other !== node && !hasLeft(other)) : null;
      },
      keptRange: (group) => parts.copies.keptRange(group),
      isForeign: (group) => {
        const { voters, target } = metadata.placement(group) ?? {};
        const isHere = groups.has(group) || voters?.includes(node) === true || target?.includes(node) === true;
        return lease.isFresh && !isHere;
      },
    },
    questions: parts.questions,
    format: options.recordFormat ?? null,
    isRescue: options.isRescue === true,
    createMachine: (group) => parts.replicas.createMachine(group),
    pipe: (group) => parts.origin.pipe(group),
    leaderOf: (group) => leaders.leaderOf(group),
  });
}

export function createFirstStreamGroup({ context, parts }: Wiring): FirstGroup {
  const { metadata } = parts.replicas;
  return new FirstGroup({
    clock: context.ports.clock,
    metadata,
    deadlineMilliseconds: context.options.limits.pipe.deadlineMilliseconds,
    plan: () => firstStreamGroups(metadata, { alive: parts.members.alive(), low: new Set(parts.room.low) }),
    change: (command, done) => parts.origin.change(command, done),
  });
}
