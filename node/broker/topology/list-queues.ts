// What the queues of Redis's lists mean for declarations and bindings. No state.
//
// A queue that a push has made goes when it has been empty for a while. A client of another protocol that declares or binds it relies on it, so
// from then on it stays. In the same way, such a declaration protects a stream of Redis clients from FLUSHDB.

import {
  type Arguments,
  idleArgument,
  isInForce,
  type MetadataView,
  notYetInForce,
  type QueueRecord,
  redisOwnedArgument,
  withoutHold,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { QueueDeclaration } from '../api.ts';
import type { SessionContext } from '../context.ts';

/** `true`: the queue is made beside the lists of its virtual host. */
export const listArgument = 'x-redis-list';

/** `listShard`: a push makes the queue, in this shard. `isRedisStream`: XADD or XGROUP CREATE creates the stream. */
export type Declaration = QueueDeclaration & { readonly listShard?: number; readonly isRedisStream?: true };

export const isByRedis = ({ listShard, isRedisStream }: Declaration): boolean =>
  listShard !== undefined || isRedisStream === true;

/** One of the first shards, because these stay. */
export const databaseShard = ({ broker, vhostUid }: SessionContext): number =>
  (vhostUid % broker.cluster.metadata.firstShards) + 1;

/** The shard that a new queue must be in, as a part of its declaration. */
export function placementOf(session: SessionContext, { listShard, arguments: table }: Declaration): { shard?: number } {
  return table[listArgument] === true ? { shard: listShard ?? databaseShard(session) } : {};
}

/** The error for a queue that cannot be put beside the lists yet, and would stay apart from them for good; or null. */
export function earlyList(metadata: MetadataView, { name, arguments: table }: Declaration): BrokerError | null {
  if (table[listArgument] !== true || isInForce('lists', metadata.machineVersion)) return null;
  return new BrokerError(
    'precondition-failed',
    notYetInForce('lists', `'${listArgument}' for queue '${name}'`, metadata),
  );
}

function withoutMarkers(table: Arguments): Arguments {
  const { [idleArgument]: idle, [redisOwnedArgument]: owned, ...others } = table;
  return idle === undefined && owned === undefined ? table : others;
}

/** Only Redis clients can set the markers of their lists and streams. A restored stream keeps its marker. */
export function storedArguments(wanted: Declaration): Arguments {
  const keepsMarker = isByRedis(wanted) || (wanted.isRestored === true && redisOwnedArgument in wanted.arguments);
  return keepsMarker ? wanted.arguments : withoutMarkers(wanted.arguments);
}

/** A push or a client of JMS has named no type, so a declaration may name either of the two that are stored alike. */
export function withTypeOf({ arguments: existing }: QueueRecord, wanted: Arguments): Arguments {
  const { 'x-queue-type': asked, ...others } = wanted;
  const type = existing['x-queue-type'];
  if (type === 'jms' && asked === undefined) return { ...others, 'x-queue-type': type };
  if ((existing[listArgument] !== true && type !== 'jms') || (asked !== 'quorum' && asked !== 'classic')) return wanted;
  return type === undefined ? others : { ...others, 'x-queue-type': type };
}

const hasMarker = (metadata: MetadataView, { uid, arguments: declared }: QueueRecord, marker: string): boolean =>
  declared[marker] !== undefined && metadata.effectiveArguments(uid)?.[marker] !== undefined;

/** True if the queue goes when it is empty. */
export const isPassing = (metadata: MetadataView, queue: QueueRecord): boolean =>
  hasMarker(metadata, queue, idleArgument);

/** True if a Redis client has created the list or stream, and `keepQueue` has not been called for it. */
export const isRedisOwned = (metadata: MetadataView, queue: QueueRecord): boolean =>
  isPassing(metadata, queue) ||
  (hasMarker(metadata, queue, redisOwnedArgument) && isInForce('flushes', metadata.machineVersion));

/** A queue's record keeps the markers of its declaration. Returns it without them if they no longer apply. */
export function withTrueIdle(metadata: MetadataView, queue: QueueRecord): QueueRecord {
  const table = isRedisOwned(metadata, queue) ? queue.arguments : withoutMarkers(queue.arguments);
  return table === queue.arguments ? queue : { ...queue, arguments: table };
}

/** Makes the queue stay. `done` is called once its shard knows that, or has deleted it before; with false if that is unknown. */
export function keepQueue(session: SessionContext, queue: QueueRecord, done: (isKnown: boolean) => void): void {
  const [{ cluster }, { uid, shard }] = [session.broker, queue];
  const table = withoutMarkers(withoutHold(queue, cluster.metadata.ownArguments(uid) ?? queue.arguments));
  cluster.changeMetadata({ kind: 'configureQueue', uid, arguments: table }, (result) => {
    if (result === null) done(false);
    else cluster.pipe(shard).whenUpToDate(session, (applied) => done(applied !== null));
  });
}
