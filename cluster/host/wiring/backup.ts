// Makes the parts that serve backups and restores.

import { BackupService } from '../../backup/backups.ts';
import { Copies } from '../../backup/copies.ts';
import type { InstantContext } from '../../backup/instant.ts';
import { RestoreService } from '../../backup/restores.ts';
import { routingOf } from './leading.ts';
import { messagesContextOf } from './sessions.ts';
import type { Wiring } from './tools.ts';

function upToDateOf({ context, parts: { origin, replicas } }: Wiring): InstantContext['upToDate'] {
  const { node } = context.options;
  return async (group) => {
    if (replicas.groups.get(group)?.isReadable !== true) return undefined;
    const pipe = origin.pipe(group);
    const result = await new Promise((resolve) => pipe.whenUpToDate({}, resolve));
    const replica = replicas.groups.get(group);
    // Another node's replica may have told the pipe.
    const applied = replica?.isReadable ? replica.machine.lastSequence({ node, incarnation: origin.incarnation }) : 0;
    return result !== null && applied > 0 && applied >= pipe.appliedSequence ? replica : undefined;
  };
}

export function createCopies({ context, parts }: Wiring): Copies {
  const { options, ports, log, background } = context;
  return new Copies({
    limits: options.limits,
    clock: ports.clock,
    background,
    groups: parts.replicas.groups,
    createMachine: (group) => parts.replicas.createMachine(group),
    isShortOfRoom: () => parts.room.refusesStreams,
    written: () => log.appendedBytes,
  });
}

export function createBackups(wiring: Wiring): BackupService {
  const { context, parts } = wiring;
  const { options, ports, background, rescuedLogs } = context;
  const { copies, questions, streams, replicas, leaders } = parts;
  const { node, limits } = options;
  return new BackupService({
    ...{ node, limits, background, copies, questions, streams, rescuedLogs },
    clock: ports.clock,
    random: ports.random,
    metadata: replicas.metadata,
    groups: replicas.groups,
    routing: routingOf(wiring),
    messages: messagesContextOf(wiring),
    upToDate: upToDateOf(wiring),
    leaderOf: (group) => leaders.leaderOf(group),
    hasAllRecords: (replica) => streams.isWhole(replica),
  });
}

export const createRestores = ({ context: { options, ports }, parts }: Wiring): RestoreService =>
  new RestoreService({
    clock: ports.clock,
    metadata: parts.replicas.metadata,
    propertiesBytesMax: options.limits.transport.frameBytesMax / 2,
    readHeaders: options.readHeaders ?? (() => {}),
    pipe: (group) => parts.origin.pipe(group),
  });
