// The format of metadata snapshots: a magic number and a version, then blocks of a few records each, then an end block.
//
//   magic u32 | version u32 | blocks: kind u32 | text bytes u32 | hash u32 | JSON text
//
// The hash of a block continues the hash of the block before, and covers kind and length. So a reader detects damaged, missing, repeated and
// misplaced blocks, and a file without its end.
//
// State owned: the state captured when the snapshot began, and how much of it was written. The capture has only references to immutable objects, so
// entries may be applied meanwhile.
//
// The same state gives the same bytes on every replica, whether the replica applied all entries or started from a snapshot, and whatever the size of
// the pieces. Predeclared exchanges are left out.
//
// PURE.

import type { ByteReader, Steps } from '../bytes.ts';
import type { SnapshotPieces } from '../machine.ts';
import type {
  Arguments,
  ExchangeRecord,
  GroupRecord,
  NodeRecord,
  QueueRecord,
  ShardChange,
} from '../metadata-types.ts';
import { type AppliedEntry, type AppliedRow, appliedRow } from './applied.ts';
import type { Binding, BindingRow, ExchangeNode, QueueNode, Vhost } from './graph.ts';
import { bytesHash } from './hash.ts';
import type { MembersState } from './members.ts';
import type { VhostRecord } from './tenant-types.ts';
import type { TableRecords, TenantsHead } from './tenants.ts';
import { bindingRow, type QueueRow, queueOf, queueRow } from './topology-rows.ts';

export const snapshotVersion = 3;
const magic = 0x4154_454d;
const fileHeaderBytes = 8;
const blockHeaderBytes = 12;
/** A block takes a fraction of a millisecond, and its header hardly adds to it. Equal states give equal bytes only while this number stays the same. */
const recordsPerBlock = 64;
/** No block is added to a piece of this size, whatever size the caller wants. A piece takes about a millisecond. */
const pieceBytesMax = 64 * 1024;

const BlockKind = {
  head: 1,
  exchanges: 2,
  queues: 3,
  configured: 4,
  bindings: 5,
  rows: 6,
  end: 7,
  vhost: 8,
  applied: 9,
  records: 10,
  groups: 11,
  topics: 12,
} as const;
type BlockKind = (typeof BlockKind)[keyof typeof BlockKind];

/** The state without its long lists. */
export interface MetadataHead {
  readonly appliedIndex: number;
  /** The machine version of the state. */
  readonly version: number;
  /** The machine version of the entries that leaders write. */
  readonly machineVersion: number;
  readonly shards: number;
  readonly lastUid: number;
  /** Present from machine version 36 on. */
  readonly lastUnsaltedUid?: number | undefined;
  /** Names of the virtual hosts before machine version 6. Empty since then: each virtual host has a block, followed by its exchanges. */
  readonly vhosts: readonly string[];
  /** Present from machine version 6 on. */
  readonly tenants?: TenantsHead;
  readonly nodes: readonly NodeRecord[];
  readonly members: MembersState;
  /** The groups that have rows, and how far each has applied them. */
  readonly groups: readonly { readonly group: number; readonly appliedTo: number }[];
  /** The pipe table in base64. */
  readonly pipes: string;
  /** Hash of the state. The restored state must have the same. */
  readonly stateHash: number;
}

/** The arguments that replaced a queue's declared ones. */
export type ConfiguredRow = readonly [uid: number, arguments: Arguments];

export interface VhostState {
  readonly vhost: Vhost;
  /** The virtual host's record when the snapshot began. */
  readonly record: VhostRecord;
  readonly isLeaving: boolean;
  /** Exchanges in order of creation, including the predeclared ones. */
  readonly exchanges: readonly ExchangeNode[];
}

/** Groups that can be placed. `last`: the last group number that was given. */
export interface GroupsBlock {
  readonly last: number;
  readonly records: readonly GroupRecord[];
}

export interface MetadataState {
  readonly head: MetadataHead;
  /** Null before machine version 9. */
  readonly placed: GroupsBlock | null;
  readonly vhosts: readonly VhostState[];
  readonly queues: readonly QueueNode[];
  readonly configured: readonly ConfiguredRow[];
  /** Bindings of each exchange that has any. */
  readonly bindings: readonly (readonly Binding[])[];
  readonly rows: readonly { readonly group: number; readonly rows: readonly ShardChange[] }[];
  /** Policies applied to queues and exchanges; empty before machine version 6. */
  readonly applied: readonly AppliedEntry[];
  readonly records: readonly TableRecords[];
  /** Empty before machine version 14. */
  readonly topics: readonly TableRecords[];
}

export type SnapshotBlock =
  | { readonly kind: 'head'; readonly head: MetadataHead }
  | ({ readonly kind: 'groups' } & GroupsBlock)
  | { readonly kind: 'vhost'; readonly record: VhostRecord; readonly isLeaving: boolean }
  /** Exchanges of the last virtual host before this block. */
  | { readonly kind: 'exchanges'; readonly exchanges: readonly ExchangeRecord[] }
  /** `vhosts`: for each queue, the position of its virtual host in the snapshot. */
  | { readonly kind: 'queues'; readonly queues: readonly QueueRecord[]; readonly vhosts: readonly number[] }
  | { readonly kind: 'configured'; readonly configured: readonly ConfiguredRow[] }
  | { readonly kind: 'bindings'; readonly bindings: readonly BindingRow[] }
  | { readonly kind: 'rows'; readonly group: number; readonly rows: readonly ShardChange[] }
  | { readonly kind: 'applied'; readonly applied: readonly AppliedRow[] }
  | ({ readonly kind: 'records' } & TableRecords)
  | ({ readonly kind: 'topics' } & TableRecords);

// ---- writing ----

/** A block whose value is not yet written as JSON. */
interface Block {
  readonly kind: BlockKind;
  readonly value: unknown;
}

export function writeSnapshot(state: MetadataState): SnapshotPieces {
  return new Pieces(blocksOf(state));
}

class Pieces implements SnapshotPieces {
  #blocks: Iterator<Block> | null;
  #hash: number = snapshotVersion;
  #isBegun = false;

  constructor(blocks: Iterator<Block>) {
    this.#blocks = blocks;
  }

  next(bytesMax: number): Buffer | null {
    const wanted = Math.min(bytesMax, pieceBytesMax);
    const parts: Buffer[] = [];
    let bytes = 0;
    const add = (part: Buffer) => {
      parts.push(part);
      bytes += part.length;
    };
    if (!this.#isBegun) add(fileHeader());
    this.#isBegun = true;
    while (bytes < wanted && this.#blocks !== null) {
      const { done, value: block } = this.#blocks.next();
      if (done === true) this.#blocks = null;
      else for (const part of this.#write(block)) add(part);
    }
    return bytes === 0 ? null : Buffer.concat(parts, bytes);
  }

  close(): void {
    this.#blocks = null;
  }

  #write({ kind, value }: Block): [header: Buffer, text: Buffer] {
    const text = Buffer.from(JSON.stringify(value), 'utf8');
    this.#hash = blockHash(this.#hash, kind, text);
    const header = Buffer.alloc(blockHeaderBytes);
    header.writeUInt32LE(kind, 0);
    header.writeUInt32LE(text.length, 4);
    header.writeUInt32LE(this.#hash, 8);
    return [header, text];
  }
}

function* blocksOf(state: MetadataState): Generator<Block> {
  const { head, placed, vhosts, queues, configured, bindings, rows, applied, records, topics } = state;
  const vhostPlaces = new Map(vhosts.map(({ vhost }, i) => [vhost, i]));
  const places = new Map(vhosts.flatMap(({ exchanges }) => exchanges).map((exchange, i) => [exchange, i]));
  yield { kind: BlockKind.head, value: head };
  if (placed !== null)
    for (const few of chunksOf(placed.records))
      yield { kind: BlockKind.groups, value: { last: placed.last, records: few } };
  for (const { record, isLeaving, exchanges } of vhosts) {
    if (head.tenants !== undefined) yield { kind: BlockKind.vhost, value: { record, isLeaving } };
    const declared = exchanges.map((exchange) => exchange.record).filter(({ predeclared }) => !predeclared);
    for (const few of chunksOf(declared)) yield { kind: BlockKind.exchanges, value: few };
  }
  for (const few of chunksOf(queues))
    yield {
      kind: BlockKind.queues,
      value: few.map(({ record, vhost }) => queueRow(record, vhostPlaces.get(vhost)!)),
    };
  for (const few of chunksOf(configured)) yield { kind: BlockKind.configured, value: few };
  for (const ofOne of bindings)
    for (const few of chunksOf(ofOne))
      yield { kind: BlockKind.bindings, value: few.map((binding) => bindingRow(binding, places)) };
  for (const { group, rows: ofOne } of rows)
    for (const few of chunksOf(ofOne)) yield { kind: BlockKind.rows, value: { group, rows: few } };
  for (const { table, owner, records: ofOne } of records)
    for (const few of chunksOf(ofOne)) yield { kind: BlockKind.records, value: { table, owner, records: few } };
  for (const few of chunksOf(applied))
    yield { kind: BlockKind.applied, value: few.map((entry) => appliedRow(entry, places)) };
  for (const { table, owner, records: ofOne } of topics)
    for (const few of chunksOf(ofOne)) yield { kind: BlockKind.topics, value: { table, owner, records: few } };
  yield { kind: BlockKind.end, value: null };
}

function* chunksOf<T>(records: readonly T[]): Generator<readonly T[]> {
  for (let from = 0; from < records.length; from += recordsPerBlock) yield records.slice(from, from + recordsPerBlock);
}

function fileHeader(): Buffer {
  const header = Buffer.alloc(fileHeaderBytes);
  header.writeUInt32LE(magic, 0);
  header.writeUInt32LE(snapshotVersion, 4);
  return header;
}

const blockHash = (before: number, kind: number, bytes: Buffer): number =>
  bytesHash(Math.imul(before ^ kind, 0x01000193) ^ bytes.length, bytes);

// ---- reading ----

/** Reads and checks the blocks of a snapshot, and passes each to `take`. Throws if the bytes are damaged, incomplete, or of another format or version. */
export function* readSnapshot(reader: ByteReader, take: (block: SnapshotBlock) => void): Steps {
  if (reader.u32() !== magic) throw new Error('the snapshot of the cluster metadata has an invalid header');
  const version = reader.u32();
  if (version !== snapshotVersion)
    throw new Error(`the snapshot of the cluster metadata has format version ${version}, which this node cannot read`);
  let hash: number = snapshotVersion;
  const vhosts: string[] = [];
  for (;;) {
    if (reader.isTired) yield;
    const [kind, bytes, expected] = [reader.u32(), reader.u32(), reader.u32()];
    yield* reader.until(bytes);
    const text = reader.take(bytes);
    hash = blockHash(hash, kind, text);
    if (hash !== expected) throw new Error('the snapshot of the cluster metadata is damaged (checksum mismatch)');
    if (kind === BlockKind.end) break;
    const block = readBlock(kind, text, vhosts);
    if (block.kind === 'head') vhosts.push(...block.head.vhosts);
    if (block.kind === 'vhost') vhosts.push(block.record.name);
    take(block);
  }
  yield* reader.end();
}

function readBlock(kind: number, text: Buffer, vhosts: readonly string[]): SnapshotBlock {
  const value = JSON.parse(text.toString('utf8'));
  switch (kind) {
    case BlockKind.head:
      return { kind: 'head', head: value as MetadataHead };
    case BlockKind.groups:
      return { kind: 'groups', ...(value as GroupsBlock) };
    case BlockKind.exchanges:
      return { kind: 'exchanges', exchanges: value as ExchangeRecord[] };
    case BlockKind.queues:
      return {
        kind: 'queues',
        queues: (value as QueueRow[]).map((row) => queueOf(row, vhosts)),
        vhosts: (value as QueueRow[]).map(([, vhost]) => vhost),
      };
    case BlockKind.configured:
      return { kind: 'configured', configured: value as ConfiguredRow[] };
    case BlockKind.bindings:
      return { kind: 'bindings', bindings: value as BindingRow[] };
    case BlockKind.rows: {
      const { group, rows } = value as { group: number; rows: ShardChange[] };
      return { kind: 'rows', group, rows };
    }
    case BlockKind.vhost:
      return { kind: 'vhost', ...(value as { record: VhostRecord; isLeaving: boolean }) };
    case BlockKind.applied:
      return { kind: 'applied', applied: value as AppliedRow[] };
    case BlockKind.records:
      return { kind: 'records', ...(value as TableRecords) };
    case BlockKind.topics:
      return { kind: 'topics', ...(value as TableRecords) };
    default:
      throw new Error(`the snapshot of the cluster metadata contains data that this node cannot read (type ${kind})`);
  }
}
