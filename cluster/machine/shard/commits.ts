// Transactions that happen as a whole or not at all: the settlements of one shard's leases, and publishes to any queues. Since machine version 7.
// PURE.
//
//   commit: ticket, settlements, number of commands that belong to it | its publishes
//
// If a consumer is gone, or a queue here refuses a message, nothing happens. Otherwise everything does, in this one entry: messages for other groups
// are *relayed*. They are kept here like dead letters of the strategy at-least-once, until all their queues have them (`messages/kept-letters.ts`).
// A relayed message carries its route, so its queues here get it in its turn. Without routes the relayed ones come first, and the leader routes them.
// A transaction that needs more than one entry prepares first, and this command decides its outcome (`two-phase.ts`).
//
// A transaction can also *move* messages out of a queue. Its publishes are then the same messages, so none may be lost with a queue that was deleted
// in the same moment: if a queue here is gone, nothing happens, and a relayed message without a queue returns to where it was. Nothing happens either if
// one of the messages has been returned meanwhile, because it would be in both queues. Since machine version 8.

import { Removal } from '../balance.ts';
import { settlesPerBatchMax } from '../batch.ts';
import { readU64 } from '../bytes.ts';
import { carriesRoute, readRoute } from '../carried-route.ts';
import {
  CommandKind,
  type CommitCommand,
  CommitFlag,
  PublishFlag,
  publishLayout,
  ResultCode,
  type SettleOperation,
  settleFailed,
  settleRecordBytes,
} from '../commands.ts';
import { readExtras } from '../extras.ts';
import { viewPublish } from '../message-view.ts';
import type { Policy } from '../messages/letters.ts';
import type { Destination } from '../messages/outbox.ts';
import { letterVhostOf } from '../metadata/graph.ts';
import type { PipeTable } from '../pipes.ts';
import { repeatsMaxOf } from '../queue/features.ts';
import { movedFrom } from '../queue/prepared.ts';
import type { Consumer, Queue } from '../queue/queue.ts';
import type { QueueStore } from '../queue/store.ts';
import { operationOf } from '../queue/undeliverable.ts';
import type { NodeCommand } from './command-types.ts';
import { isGone } from './leader-commands.ts';
import { enqueueKept } from './publishes.ts';

type Routes = ReadonlyMap<number, readonly Destination[]>;
const noRoutes: Routes = new Map();

/** What a `commit` means for the commands after it. */
export interface Committed {
  readonly code: ResultCode;
  readonly vhost: string;
  /** The policy of moved messages on their way to other groups; null: the transaction moves none. */
  readonly moved: Policy | null;
  /** Ordinal of the transaction's last command. */
  readonly last: number;
  /** The routes that publishes carry, by their ordinals. */
  readonly routes: Routes;
  /** Ordinal of the last command to relay without a route. */
  readonly lastRelayed: number;
  /** The queues of relayed messages were checked before the commit, so their limits no longer apply. */
  readonly isPrepared: boolean;
  /** The transaction's commands have no effect. */
  readonly isSkipped: boolean;
}

export function applyCommit(command: NodeCommand, commit: CommitCommand): Committed {
  const { store, header, index, payload, ordinal, sink } = command;
  const { ticket, relayed, following } = commit;
  const vhost = letterVhostOf(commit.vhost);
  const last = ordinal + following;
  const nothing = {
    vhost,
    moved: null,
    routes: noRoutes,
    isPrepared: false,
    last,
    lastRelayed: ordinal,
    isSkipped: true,
  };
  const refuse = (code: ResultCode): Committed => ({ code, ...nothing });
  const hasRoutes = (commit.flags & CommitFlag.carriesRoutes) !== 0 && store.bounds.carriesRoutes === true;
  // Publishes with routes are skipped, because on their own the numbers of groups would count as queues.
  if (!isWellFormed(command, commit)) return { ...refuse(ResultCode.refused), last: hasRoutes ? last : ordinal };
  const routes = hasRoutes ? routesOf(command, commit) : noRoutes;
  if (routes === null) return refuse(ResultCode.refused);
  const relays = { routes, last, lastRelayed: hasRoutes ? ordinal : ordinal + relayed };
  const consumers = store.consumers.owners.get(header.id)?.consumers;
  const isMove = (commit.flags & CommitFlag.moves) !== 0 && store.bounds.movesMessages === true;
  const { id: node, incarnation } = header;
  const isPrepared = (commit.flags & CommitFlag.prepared) !== 0 && store.bounds.hasTwoPhaseCommits === true;
  const prepared = isPrepared ? store.prepared.get({ node, incarnation, ticket }) : undefined;
  if (isPrepared && (prepared?.state !== 'prepared' || prepared.home !== 0)) return refuse(ResultCode.refused);
  const settlements: { readonly consumer: Consumer; readonly at: number }[] = [];
  for (let at = commit.settlesAt; at < commit.end; at += settleRecordBytes) {
    const consumer = consumers?.get(payload.readUInt32LE(at + 4));
    if (consumer === undefined) return refuse(ResultCode.lost);
    if (isMove && !consumer.leases.holds(readU64(payload, at + 8), payload.readUInt32LE(at + 16)))
      return refuse(ResultCode.lost);
    settlements.push({ consumer, at });
  }
  const refusal = refusalOf(command, relays, isMove);
  if (refusal !== null) return refuse(refusal);
  // The settlements below may end the consumer.
  const source = isMove ? (settlements[0]?.consumer.queue ?? null) : null;
  for (const { consumer, at } of settlements) {
    // An earlier settlement may have been the last one of a cancelled consumer.
    if (consumer.gone) continue;
    const isFailed = (payload[at + 1]! & settleFailed) !== 0;
    const operation = operationOf(payload[at] as SettleOperation, payload[at + 1]!, store.bounds);
    const [first, count] = [readU64(payload, at + 8), payload.readUInt32LE(at + 16)];
    store.consumers.settle(consumer, operation, isFailed, first, count, isMove ? Removal.moved : Removal.acknowledged);
  }
  if (prepared !== undefined) {
    prepared.committedAt = index;
    store.prepared.resolve(prepared, true);
  }
  if (relayed > 0 || isPrepared) {
    store.consumers.owner(node, incarnation, sink);
    store.messages.tickets.add(index, { node, incarnation, number: ticket, left: relayed + Number(isPrepared) });
  }
  const moved = source === null || relayed === 0 ? null : movedFrom(source);
  return { code: ResultCode.ok, vhost, moved, ...relays, isPrepared, isSkipped: false };
}

/** Null if the routes are malformed, or are not those that the commit announces. */
function routesOf({ header, view, ordinal }: NodeCommand, { flags, relayed, following }: CommitCommand): Routes | null {
  const routes = new Map<number, readonly Destination[]>();
  for (let i = ordinal + 1; i <= ordinal + following; i++) {
    const at = view.getUint32(header.tableOffset + 4 * i, true);
    if (!carriesRoute(view, at)) continue;
    const route = readRoute(view, at);
    if (route === null) return null;
    routes.set(i, route);
  }
  return routes.size === relayed && (flags & CommitFlag.moves) === 0 ? routes : null;
}

/** True if the transaction's commands are whole publishes, and its settlements are few enough for one entry. */
function isWellFormed({ header, payload, view, ordinal }: NodeCommand, commit: CommitCommand): boolean {
  const { relayed, following, settlesAt, end } = commit;
  if (relayed > following || ordinal + following >= header.commandCount) return false;
  let settled = 0;
  for (let at = settlesAt; at < end; at += settleRecordBytes) {
    if (payload[at]! < 1 || payload[at]! > 4 || payload.readUInt32LE(at + 12) >= 0x20_0000) return false;
    settled += payload.readUInt32LE(at + 16);
  }
  for (let i = ordinal + 1; i <= ordinal + following; i++) {
    const at = view.getUint32(header.tableOffset + 4 * i, true);
    if (view.getUint8(at) !== CommandKind.publish) return false;
    if ((view.getUint8(at + publishLayout.flags) & PublishFlag.parts) !== 0) return false;
  }
  return settled <= settlesPerBatchMax;
}

/**
 * Why the transaction's messages for queues of this shard cannot all be taken, or null. Moved messages need a queue, and must not exceed a limit
 * together: all of them count for each queue, since the node can move them one by one instead.
 */
function refusalOf(
  { store, header, payload, view }: NodeCommand,
  { routes, last, lastRelayed }: Pick<Committed, 'routes' | 'last' | 'lastRelayed'>,
  isMove: boolean,
): ResultCode | null {
  let [messages, bytes] = [0, 0];
  const ids = new IdRoom(store);
  for (let i = lastRelayed + 1; i <= last; i++) {
    const at = view.getUint32(header.tableOffset + 4 * i, true);
    const size = view.getUint32(at + publishLayout.bodyBytes, true);
    [messages, bytes] = isMove ? [messages + 1, bytes + size] : [1, size];
    const extras = store.bounds.commitsHeedRepeats ? view.getUint8(at + publishLayout.extras) : 0;
    const key = extras === 0 ? null : readExtras(payload, viewPublish(payload, at).bodyEnd, extras).repeatKey;
    const route = routes.get(i);
    if (route !== undefined) {
      if (key !== null) ids.reserve(route, key);
      continue;
    }
    const count = view.getUint16(at + publishLayout.queueCount, true);
    for (let q = 0; q < count; q++) {
      const queue = store.openQueue(view.getUint32(at + publishLayout.queues + 4 * q, true));
      if (queue === undefined && isMove) return ResultCode.noQueue;
      if (queue === undefined) continue;
      const id = key === null ? 'fits' : ids.offer(queue, key);
      if (id === 'too many' || (id === 'fits' && queue.refuses(bytes, messages))) return ResultCode.rejected;
    }
  }
  return null;
}

/** Counts the deduplication ids that one transaction would add to its queues. Changes no queue. */
class IdRoom {
  readonly #store: QueueStore;
  readonly #rooms = new Map<Queue, { readonly expired: number; free: number }>();

  constructor(store: QueueStore) {
    this.#store = store;
  }

  /** A relayed message waits if there is no room. Otherwise it takes room from the messages after it. */
  reserve(route: readonly Destination[], key: Buffer): void {
    for (const uid of route.flatMap(([, uids]) => uids)) {
      const queue = this.#store.openQueue(uid);
      if (queue !== undefined) this.offer(queue, key);
    }
  }

  offer(queue: Queue, key: Buffer): 'fits' | 'repeat' | 'too many' {
    const { repeats, terms } = queue;
    let room = this.#rooms.get(queue);
    if (room === undefined) {
      const expired = repeats?.countExpired(this.#store.now, terms.repeatWindow) ?? 0;
      this.#rooms.set(queue, (room = { expired, free: repeatsMaxOf(this.#store) - (repeats?.length ?? 0) + expired }));
    }
    if (repeats?.has(key, room.expired)) return 'repeat';
    return room.free-- > 0 ? 'fits' : 'too many';
  }
}

/** Keeps a message of a transaction until its queues in other groups have it. */
export function relay({ store, index, view, ordinal, at }: NodeCommand, { vhost, moved }: Committed): void {
  const bytes = view.getUint32(at + publishLayout.bodyBytes, true);
  store.messages.retain(index, ordinal);
  if (moved === null) store.messages.letters.relay('relayed', vhost, index, ordinal, bytes);
  else store.messages.letters.keep(moved, index, ordinal, 'rejected', bytes);
  store.fold(bytes);
}

/** Gives a message with a route to its queues in `shard`, and keeps it for those that refuse it, and for those of other groups. */
export function relayByRoute(
  command: NodeCommand,
  { vhost, routes, isPrepared }: Committed,
  shard: number,
  pipes: PipeTable,
): void {
  const { store, header, index, view, ordinal, at } = command;
  const { letters, kept } = store.messages;
  const bytes = view.getUint32(at + publishLayout.bodyBytes, true);
  const route = routes.get(ordinal)!.filter(([group]) => !isGone(pipes, group));
  letters.routedBy = Math.max(letters.routedBy, header.metadataVersion);
  store.arrivals.isCommitted = isPrepared;
  kept.relay({ index, ordinal, mark: letters.relayedMark(vhost), bytes }, route, ({ group, uid }) => {
    if (group !== shard) return 'send';
    return enqueueKept(command, at, 0, uid) ? 'taken' : 'hold';
  });
  store.arrivals.isCommitted = false;
  store.fold(bytes);
  store.assignment.assign();
}
