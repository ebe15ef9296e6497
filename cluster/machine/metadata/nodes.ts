// The nodes of the cluster and their incarnations. Only the metadata group decides that an incarnation has ended.
//
// Invariants: a number and a UUID belong to one member; `incarnation` and `fencedTo` of a node never decrease; at most
// the latest incarnation of a node is open. PURE.

import type { MetadataCommand, NodeRecord } from '../metadata-types.ts';

type OpenNode = Extract<MetadataCommand, { readonly kind: 'openNode' }>;

/** A change of a node. `fenceTo`: the latest of the node's incarnations that it fenced, with all earlier ones; null: it fenced none. */
export type NodeChange =
  | {
      readonly ok: true;
      readonly fenceTo: number | null;
      readonly before: NodeRecord | null;
      readonly after: NodeRecord;
    }
  | { readonly ok: false; readonly reason: 'unknown' | 'conflict' | 'ended' };

export class NodeTable {
  readonly #nodes = new Map<number, NodeRecord>();

  get(node: number): NodeRecord | undefined {
    return this.#nodes.get(node);
  }

  values(): Iterable<NodeRecord> {
    return this.#nodes.values();
  }

  put(record: NodeRecord): void {
    this.#nodes.set(record.node, record);
  }

  /** True if this is the node's latest incarnation, and not fenced. */
  isOpen(node: number, incarnation: number): boolean {
    const record = this.#nodes.get(node);
    return record !== undefined && incarnation === record.incarnation && incarnation > record.fencedTo;
  }

  /** Opens an incarnation of a node, and fences all earlier ones. May be repeated for the same incarnation. */
  open(command: OpenNode): NodeChange {
    for (const other of this.#nodes.values()) {
      // Refuse a data folder that was wiped or copied: it must not take over the number of the original one. Members guard the names.
      if ((other.node === command.node) !== (other.uuid === command.uuid)) return { ok: false, reason: 'conflict' };
    }
    const before = this.#nodes.get(command.node) ?? null;
    const fencedTo = before?.fencedTo ?? 0;
    if (command.incarnation <= fencedTo || command.incarnation < (before?.incarnation ?? 0))
      return { ok: false, reason: 'ended' };
    const fenceTo = command.incarnation - 1 > fencedTo ? command.incarnation - 1 : null;
    const after: NodeRecord = {
      node: command.node,
      name: command.name,
      uuid: command.uuid,
      incarnation: command.incarnation,
      fencedTo: fenceTo ?? fencedTo,
      contact: command.contact,
      machineVersion: command.machineVersion ?? 1,
    };
    this.put(after);
    return { ok: true, fenceTo, before, after };
  }

  /** Fences the node's incarnations up to `incarnation`. One that was never opened can then no longer open. */
  fence(node: number, incarnation: number): NodeChange {
    const before = this.#nodes.get(node);
    if (before === undefined) return { ok: false, reason: 'unknown' };
    if (incarnation <= before.fencedTo) return { ok: true, fenceTo: null, before, after: before };
    const after: NodeRecord = { ...before, fencedTo: incarnation };
    this.put(after);
    return { ok: true, fenceTo: incarnation, before, after };
  }
}

/** For the state hash. */
export const nodeText = (record: NodeRecord): string =>
  `n${JSON.stringify([record.node, record.name, record.uuid, record.incarnation, record.fencedTo, record.machineVersion])}`;
