// The part of this node's status that the host knows; `mail` adds the rest.

import { isVolatileGroup, metadataGroup } from '../machine/groups.ts';
import type { ClusterOptions } from '../options.ts';
import type { OwnStatus } from '../peers/mail.ts';
import type { Clock } from '../ports.ts';
import type { Parts } from './parts.ts';

export const createOwnStatus = (options: ClusterOptions, clock: Clock, parts: Parts) => (): OwnStatus => {
  const { replicas, room, time, lease, leadership } = parts;
  const led = new Map<number, number>();
  const followed = new Map<number, number>();
  const damaged: number[] = [];
  for (const { id, halted, raft, isDamaged, isRepairing } of replicas.groups.values()) {
    if (isVolatileGroup(id)) continue;
    (halted === null && raft.role === 'leader' ? led : followed).set(id, raft.term);
    if (isDamaged || isRepairing) damaged.push(id);
  }
  const metadata = replicas.groups.get(metadataGroup)!;
  const { voters, outgoing } = metadata.raft.status().configuration;
  return {
    members: metadata.isReadable ? [...new Set([...voters, ...outgoing])] : [],
    followed,
    damaged,
    disk: room.own,
    clock: time.own(clock.now()),
    metadataApplied: metadata.appliedIndex,
    metadataHalted: !metadata.isReadable,
    listens: lease.listens(),
    starting: leadership.isReluctant,
    led,
    answersQuestions: options.answersQuestions ?? true,
    refusesStreams: room.refusesStreams,
  };
};
