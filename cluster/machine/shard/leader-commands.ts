// Commands of a shard's own leader: changes of the metadata, suspected nodes, routes of dead letters, rows applied by other groups, matches of selectors. PURE.
//
// These batches belong to no pipe: the log gives their order, and a repeated command has no effect. Their results are not read, so a malformed
// command is skipped as a whole, and counted.
//
// State owned: the applied version of the metadata, and the number of skipped commands.

import { CommandKind, ResultCode, readJson, readRow, readSuspect, SuspectFlag } from '../commands.ts';
import { isEndedVolatileGroup, isVolatileGroup, nodeOfVolatileGroup } from '../groups.ts';
import type { Destination } from '../messages/outbox.ts';
import type { LetterRoutes } from '../messages/store.ts';
import { isListOf } from '../metadata/checks.ts';
import type { ShardChange } from '../metadata-types.ts';
import type { PipeTable } from '../pipes.ts';
import { handOver, parseHandOver } from '../queue/hand-overs.ts';
import type { QueueStore } from '../queue/store.ts';
import { eachChange, keptArguments } from './changes.ts';
import { applyOutcome, parseTwoPhase } from './two-phase.ts';

export class LeaderCommands {
  metadataVersion = 0;
  /** Number of malformed commands. */
  ignored = 0;

  apply(store: QueueStore, pipes: PipeTable, payload: Buffer, at: number): void {
    if (!this.#apply(store, pipes, payload, at)) this.ignored++;
  }

  /** False if the command is malformed. */
  #apply(store: QueueStore, pipes: PipeTable, payload: Buffer, at: number): boolean {
    switch (payload[at] as CommandKind) {
      case CommandKind.changes:
        return this.#changes(store, pipes, payload, at);
      case CommandKind.suspect: {
        const { flags, node, incarnation } = readSuspect(payload, at);
        if (!pipes.isFenced({ node, incarnation }))
          store.consumers.suspect(node, incarnation, (flags & SuspectFlag.suspected) !== 0);
        return true;
      }
      case CommandKind.done: {
        const { target, row } = readRow(payload, at);
        store.fold(row);
        return store.messages.outbox.done(target, row);
      }
      case CommandKind.refused: {
        const { target, row } = readRow(payload, at);
        return store.bounds.keepsLetters && store.messages.outbox.refuse(target, row);
      }
      case CommandKind.dropPostponed: {
        if (!store.bounds.dropsPostponed) return false;
        const { target: vhost, row: from } = readRow(payload, at);
        store.messages.dropPostponed(vhost, from);
        return true;
      }
      case CommandKind.route: {
        const routes = parseRoutes(readJson(payload, at));
        return routes !== null && store.messages.route(routes, (group) => isGone(pipes, group));
      }
      case CommandKind.handOver: {
        const given = store.bounds.hasSelectors ? parseHandOver(readJson(payload, at)) : null;
        if (given !== null) handOver(store, given);
        return given !== null;
      }
      case CommandKind.twoPhase: {
        const given = store.bounds.hasTwoPhaseCommits ? parseTwoPhase(readJson(payload, at)) : null;
        return given !== null && given.kind !== 'prepare' && applyOutcome(store, pipes, given) === ResultCode.ok;
      }
      default:
        return false;
    }
  }

  #changes(store: QueueStore, pipes: PipeTable, payload: Buffer, at: number): boolean {
    const version = eachChange(payload, at, this.metadataVersion, (change) => applyChange(store, pipes, change));
    if (version === null) return false;
    if (version === this.metadataVersion) return true;
    this.metadataVersion = version;
    store.fold(version);
    return true;
  }
}

function applyChange(store: QueueStore, pipes: PipeTable, change: ShardChange): void {
  if (change.kind === 'fence') {
    pipes.fence(change.node, change.incarnation);
    // This also cleans up for an incarnation that never sent a batch.
    store.endIncarnations(change.node, change.incarnation);
    return;
  }
  const queue = store.queues.get(change.uid);
  switch (change.kind) {
    case 'create':
      if (queue === undefined) store.expiry.begin(store.create(change, keptArguments(change.arguments)));
      return;
    case 'configure':
      if (queue !== undefined && !queue.sealed) store.configure(queue, keptArguments(change.arguments));
      return;
    case 'delete':
      if (queue !== undefined) store.delete(queue);
      return;
    default:
      change satisfies never;
  }
}

/** True for a volatile group whose incarnation ended: it will never confirm its rows. */
export function isGone(pipes: PipeTable, group: number): boolean {
  if (!isVolatileGroup(group)) return false;
  const node = nodeOfVolatileGroup(group);
  return isEndedVolatileGroup(group, node, pipes.fencedTo(node));
}

/** Null if the text is not a `route` command that this machine knows. */
function parseRoutes(json: string): LetterRoutes | null {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    return null;
  }
  if (typeof value !== 'object' || value === null) return null;
  const { first, version, letters, held = [], resumed = [] } = value as Record<keyof LetterRoutes, unknown>;
  const areCounts = [first, version].every((count) => isCount(count, Number.MAX_SAFE_INTEGER));
  const areUids = [held, resumed].every((uids) => isListOf(uids, (uid) => isCount(uid, 0xffff_ffff)));
  const isWhole = areCounts && areUids && isListOf(letters, (to) => isListOf(to, isDestination));
  return isWhole ? (value as LetterRoutes) : null;
}

/** Maximum of queues that a publish can name. */
const uidsMax = 0xffff;

function isDestination(value: unknown): value is Destination {
  if (!Array.isArray(value) || value.length !== 2 || !isCount(value[0], 0xffff_ffff)) return false;
  const uids: unknown = value[1];
  return isListOf(uids, (uid) => isCount(uid, 0xffff_ffff)) && uids.length > 0 && uids.length <= uidsMax;
}

const isCount = (value: unknown, max: number): value is number =>
  Number.isSafeInteger(value) && (value as number) >= 0 && (value as number) <= max;
