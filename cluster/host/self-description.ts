// Keeps this node's record in the metadata as its settings are: its zone, and where clients reach it.
//
// `openNode` is sent at the start only. A node whose zone was set while the cluster was half-upgraded describes itself once all nodes know the version.
//
// State owned: whether a request is pending, and the last incarnation that was answered.

import type { MetadataCommand, MetadataView, NodeDescription } from '../machine/metadata-types.ts';
import { isInForce } from '../machine/versions.ts';

export interface SelfDescriptionContext {
  readonly node: number;
  readonly zone: string;
  readonly doors: Readonly<Record<string, string>>;
  readonly metadata: Pick<MetadataView, 'machineVersion' | 'member' | 'isOpen'>;
  incarnation(): number;
  /** False: the metadata does not answer now. `done(false)`: the fate of the request is unknown. */
  ask(command: MetadataCommand, done: (isKnown: boolean) => void): boolean;
}

export class SelfDescription {
  readonly #context: SelfDescriptionContext;
  readonly #wanted: Omit<NodeDescription, 'processOf'>;
  #isAsked = false;
  #answered = 0;

  constructor(context: SelfDescriptionContext) {
    this.#context = context;
    const { zone, doors } = context;
    const inOrder = Object.entries(doors).sort(([a], [b]) => (a < b ? -1 : 1));
    this.#wanted = { zone, doors: Object.fromEntries(inOrder) };
  }

  /** Called every now and then. */
  drive(): void {
    const { node, metadata, ask } = this.#context;
    const incarnation = this.#context.incarnation();
    if (
      this.#isAsked ||
      this.#answered === incarnation ||
      !isInForce('groups', metadata.machineVersion) ||
      !metadata.isOpen(node, incarnation)
    )
      return;
    const member = metadata.member(node);
    if (member === undefined) return;
    const { zone, doors } = this.#wanted;
    // A further process has been told apart since it joined.
    const described: NodeDescription = { zone, processOf: member.described?.processOf ?? node, doors };
    if (JSON.stringify(member.described) === JSON.stringify(described)) return;
    const command: MetadataCommand = { kind: 'describeNode', node, incarnation, described };
    this.#isAsked = ask(command, (isKnown) => {
      this.#isAsked = false;
      if (isKnown) this.#answered = incarnation;
    });
  }
}
