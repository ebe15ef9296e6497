// Which node each process belongs to. The processes of a node die together and see the same network, so they count as one witness: for contact, for
// the cluster's time, and when a death is judged.
//
// State owned: the metadata's answer, read again only after members have changed, because every status that arrives asks.

import { type Nodes, nodesOf } from '../machine/metadata/processes.ts';
import type { MetadataView } from '../machine/metadata-types.ts';

export class NodeMap {
  readonly #metadata: Pick<MetadataView, 'members' | 'membersVersion'>;
  #nodes: Nodes = new Map();
  #version = -1;

  constructor(metadata: Pick<MetadataView, 'members' | 'membersVersion'>) {
    this.#metadata = metadata;
  }

  /** The node of a member. A member that the metadata here does not know counts as a node of its own. */
  of(member: number): number {
    return this.#known.get(member) ?? member;
  }

  /** Number of different nodes of these members. */
  count(members: readonly number[]): number {
    return new Set(members.map((member) => this.of(member))).size;
  }

  /** True if the metadata here knows both members, and that they are on different nodes. */
  areApart(left: number, right: number): boolean {
    const nodes = this.#known;
    return nodes.has(left) && nodes.has(right) && nodes.get(left) !== nodes.get(right);
  }

  get #known(): Nodes {
    const { membersVersion } = this.#metadata;
    if (membersVersion !== this.#version) {
      this.#version = membersVersion;
      this.#nodes = nodesOf(this.#metadata);
    }
    return this.#nodes;
  }
}
