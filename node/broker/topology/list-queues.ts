// What the queues of Redis's lists mean for declarations and bindings. No state.
//
// A queue that a push has made goes when it has been empty for a while. A client of another protocol that declares or binds it relies on it, so
// from then on it stays.

import {
  type Arguments,
  idleArgument,
  isInForce,
  type MetadataView,
  notYetInForce,
  type QueueRecord,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { QueueDeclaration } from '../api.ts';
import type { SessionContext } from '../context.ts';

/** `true`: the queue is made beside the lists of its virtual host. */
export const listArgument = 'x-redis-list';

/** `listShard`: a push makes the queue, in this shard. */
export type Declaration = QueueDeclaration & { readonly listShard?: number };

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

export function withoutIdle(table: Arguments): Arguments {
  const { [idleArgument]: idle, ...others } = table;
  return idle === undefined ? table : others;
}

/** A push or a client of JMS has named no type, so a declaration may name either of the two that are stored alike. */
export function withTypeOf({ arguments: existing }: QueueRecord, wanted: Arguments): Arguments {
  const { 'x-queue-type': asked, ...others } = wanted;
  const type = existing['x-queue-type'];
  if (type === 'jms' && asked === undefined) return { ...others, 'x-queue-type': type };
  if ((existing[listArgument] !== true && type !== 'jms') || (asked !== 'quorum' && asked !== 'classic')) return wanted;
  return type === undefined ? others : { ...others, 'x-queue-type': type };
}

/** True if the queue goes when it is empty. */
export const isPassing = (metadata: MetadataView, { uid, arguments: declared }: QueueRecord): boolean =>
  declared[idleArgument] !== undefined && metadata.effectiveArguments(uid)?.[idleArgument] !== undefined;

/** The record of a queue that stays still has the idle time of its declaration. This one has not. */
export const withTrueIdle = (metadata: MetadataView, queue: QueueRecord): QueueRecord =>
  queue.arguments[idleArgument] === undefined || isPassing(metadata, queue)
    ? queue
    : { ...queue, arguments: withoutIdle(queue.arguments) };

/** Makes the queue stay. `done` is called once its shard knows that, or has deleted it before; with false if that is unknown. */
export function keepQueue(
  session: SessionContext,
  { uid, shard, arguments: declared }: QueueRecord,
  done: (isKnown: boolean) => void,
): void {
  const { cluster } = session.broker;
  cluster.changeMetadata({ kind: 'configureQueue', uid, arguments: withoutIdle(declared) }, (result) => {
    if (result === null) done(false);
    else cluster.pipe(shard).whenUpToDate(session, (applied) => done(applied !== null));
  });
}
