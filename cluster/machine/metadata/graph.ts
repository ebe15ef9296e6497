// The parts of the topology: types for queues, exchanges, bindings and the homes of volatile queues, and functions that name and hash them. No state.
//
// Each part has a hash, and the state hash adds them up. Hashes are signed 32 bits, because V8 stores such numbers without an allocation.
//
// PURE.

import { foldHash } from '../bytes.ts';
import type { PipeId } from '../machine.ts';
import type { Arguments, BindingRecord, ExchangeRecord, QueueRecord, RoutingType } from '../metadata-types.ts';
import type { Matcher } from '../routing.ts';
import { canonicalArguments, noArguments } from './arguments.ts';
import { appendTo, type Bucket } from './bucket.ts';
import { textHash } from './hash.ts';
import type { VhostRecord } from './tenant-types.ts';

/** Uid of "/", the virtual host that every cluster begins with. */
export const firstVhostUid = 1;

/** The policies of a queue or exchange. Queues with the same policies share one object. */
export interface Applied {
  readonly policy: string | null;
  readonly operatorPolicy: string | null;
  /** `PoliciesView.versionOf` when these policies were matched. */
  readonly version: number;
}

export interface QueueNode {
  readonly record: QueueRecord;
  readonly vhost: Vhost;
  readonly hash: number;
  /** The incarnation that holds the queue in memory; null: the queue is in a shard. */
  readonly home: Home | null;
  /** Bindings to this queue; undefined for none. */
  incoming: Bucket<Binding> | undefined;
  /** The queue's policies; undefined for none. `AppliedTable` sets it. */
  applied: Applied | undefined;
}

/** An incarnation with volatile queues. */
export interface Home {
  /** The incarnation, in one object that the records of its queues share. */
  readonly id: PipeId;
  /** True if the incarnation has ended: its queues are invisible, and are removed step by step. */
  isEnded: boolean;
  readonly queues: Set<QueueNode>;
  /** Exclusive queues, by the number of their connection. */
  readonly owned: Map<number, Set<QueueNode>>;
}

export interface ExchangeNode {
  readonly record: ExchangeRecord;
  readonly vhost: Vhost;
  readonly hash: number;
  readonly type: RoutingType;
  /** How the exchange routes. Undefined: the default exchange, which binds every queue by its name and has no bindings of its own. */
  readonly matcher: Matcher<Binding> | undefined;
  /** Name of the exchange that gets messages without a matching binding. Set by an argument, or else by a policy. */
  alternate: string | undefined;
  /** Bindings from this exchange, by their `identity`. */
  readonly outgoing: Map<string, Binding>;
  /** Bindings to this exchange; undefined for none. */
  incoming: Bucket<Binding> | undefined;
  /** The exchange's policies; undefined for none. `AppliedTable` sets it. */
  applied: Applied | undefined;
}

/** Leads from an exchange to a queue or to another exchange: either `queue` or `exchange` is set. */
export interface Binding {
  readonly source: ExchangeNode;
  readonly queue: QueueNode | undefined;
  readonly exchange: ExchangeNode | undefined;
  readonly routingKey: string;
  readonly arguments: Arguments;
  /** Destination, key and arguments as one text: unique within the source. */
  readonly identity: string;
  readonly hash: number;
}

/** A binding in a snapshot. `source`: position of the exchange in the snapshot. `destination`: a queue's uid, or the negated position of an exchange. */
export type BindingRow = readonly [source: number, destination: number, routingKey: string, arguments?: Arguments];

export interface Vhost {
  /** The virtual host's settings. The record is replaced when one of them changes. */
  record: VhostRecord;
  /** True if the virtual host is deleted: its contents are invisible, and are removed step by step. */
  isLeaving: boolean;
  readonly queues: Map<string, QueueNode>;
  /** The broker's own queues among `queues` (`own-queues.ts`). */
  readonly own: Set<QueueNode>;
  readonly exchanges: Map<string, ExchangeNode>;
}

/** Returns the queue, or undefined if its home has ended or its virtual host is deleted. */
export function live(queue: QueueNode | undefined): QueueNode | undefined {
  return queue === undefined || queue.home?.isEnded === true || queue.vhost.isLeaving ? undefined : queue;
}

/** False if the binding leads to a queue whose home has ended. */
export const isLive = ({ queue }: Binding): boolean => queue === undefined || queue.home?.isEnded !== true;

/** Bindings that lead to a queue or exchange, as a new list. */
export function bindingsOf(incoming: Bucket<Binding> | undefined): Binding[] {
  const bindings: Binding[] = [];
  appendTo(incoming, bindings);
  return bindings;
}

/** Converts a binding to the form that `MetadataView` returns. */
export function bindingRecord(binding: Binding): BindingRecord {
  const { record } = binding.source;
  return {
    vhost: record.vhost,
    source: record.name,
    destination:
      binding.queue === undefined
        ? { kind: 'exchange', name: binding.exchange!.record.name }
        : { kind: 'queue', name: binding.queue.record.name },
    routingKey: binding.routingKey,
    arguments: binding.arguments,
  };
}

export const bindingIdentity = ({ destination: { kind, name }, routingKey, arguments: table }: BindingRecord): string =>
  identityOf(kind, name, routingKey, table);

/** Writes the length of each name before it, so that two different bindings never get the same text. */
export function identityOf(kind: 'queue' | 'exchange', name: string, routingKey: string, table: Arguments): string {
  return `${kind}${name.length}:${name}${routingKey.length}:${routingKey}${table === noArguments ? '' : canonicalArguments(table)}`;
}

/** True if the queue is deleted when the incarnation that declared it ends. */
export function isVolatile({ durable, exclusive }: Pick<QueueRecord, 'durable' | 'exclusive'>): boolean {
  return exclusive !== null || !durable;
}

/** Hashes field by field: to hash the record's JSON would take ten times as long. */
export function queueHash(record: QueueRecord): number {
  const { exclusive, home } = record;
  const flags = (record.durable ? 1 : 0) | (record.autoDelete ? 2 : 0) | (exclusive === null ? 0 : 4);
  let hash = foldHash(foldHash(textHash(record.name), textHash(record.vhost)), record.uid);
  hash = foldHash(foldHash(hash, record.shard), flags);
  if (home !== null) hash = foldHash(foldHash(hash, home.incarnation), exclusive?.connection ?? 0);
  return foldHash(hash, tableHash(record.arguments)) | 0;
}

export const bindingHash = (identity: string, source: ExchangeNode): number =>
  foldHash(textHash(identity), source.hash) | 0;

export const configuredHash = (uid: number, table: Arguments): number =>
  foldHash(foldHash(~uid, uid), tableHash(table));

function tableHash(table: Arguments): number {
  let hash = 0;
  if (table === noArguments) return hash;
  for (const name of Object.keys(table)) {
    const value = table[name]!;
    const text = typeof value === 'string' ? value : JSON.stringify(value);
    hash = foldHash(foldHash(hash, textHash(name)), textHash(text));
  }
  return hash;
}

/** Returns how shards name a virtual host, for dead letters: '/' for the first one, the uid for others. */
export const letterVhost = ({ record: { uid } }: Vhost): string => letterVhostOf(uid);
export const letterVhostOf = (uid: number): string => (uid === firstVhostUid ? '/' : String(uid));
export const letterVhostUid = (vhost: string): number => (vhost === '/' ? firstVhostUid : Number(vhost));

/** Adds the virtual host to a hash, so that equal names in two virtual hosts differ. Hashes in the first one stay as they were when it was the only one. */
export const hashWithin = ({ record: { uid } }: Vhost, hash: number): number =>
  uid === firstVhostUid ? hash : foldHash(hash, uid) | 0;

export const exchangeHash = (record: ExchangeRecord): number => textHash(`x${JSON.stringify(record)}`) | 0;
