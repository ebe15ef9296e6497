// Declarations of streams wait here until there are groups for them. Only the first streams of a cluster have to: later groups are made ahead.
// They wait for all first groups, because a stream stays in its group for ever.

import { streamsKind } from '../machine/metadata/group-table.ts';
import type { GroupRecord, MetadataCommand, MetadataView } from '../machine/metadata-types.ts';
import { isInForce } from '../machine/versions.ts';
import type { Clock } from '../ports.ts';

export interface FirstGroupContext {
  readonly clock: Pick<Clock, 'now' | 'after'>;
  readonly metadata: MetadataView;
  readonly deadlineMilliseconds: number;
  /** Plans the first groups; nothing if too few nodes are up. */
  plan(): readonly MetadataCommand[];
  change(command: MetadataCommand, done: () => void): void;
}

const pollMilliseconds = 20;
const declaring: readonly MetadataCommand['kind'][] = ['declareQueue', 'restoreQueue', 'createTopic', 'growTopic'];

export class FirstGroup {
  readonly #context: FirstGroupContext;
  #isAsked = false;
  #isPolling = false;
  #waiting: { readonly until: number; readonly done: () => void }[] = [];

  constructor(context: FirstGroupContext) {
    this.#context = context;
  }

  /** Calls `done` once the metadata can place what the command declares, or after a deadline: then they refuse it. */
  whenPlaceable(command: MetadataCommand, done: () => void): void {
    const { clock, metadata, deadlineMilliseconds } = this.#context;
    const isStream =
      'arguments' in command && declaring.includes(command.kind) && command.arguments['x-queue-type'] === 'stream';
    if (!isStream || !isInForce('streams', metadata.machineVersion) || this.#canPlace()) return done();
    this.#waiting.push({ until: clock.now() + deadlineMilliseconds, done });
    if (!this.#isPolling) this.#poll();
  }

  #canPlace(): boolean {
    const { metadata } = this.#context;
    const isUsed = ([group, { kind }]: readonly [number, GroupRecord]) =>
      kind === streamsKind && metadata.queuesIn(group) > 0;
    return this.#isThere('open') && (!this.#isThere('new') || [...metadata.placements()].some(isUsed));
  }

  #isThere(...states: readonly string[]): boolean {
    for (const [, { kind, state }] of this.#context.metadata.placements())
      if (kind === streamsKind && states.includes(state)) return true;
    return false;
  }

  #poll(): void {
    const { clock, plan, change } = this.#context;
    const canPlace = this.#canPlace();
    const now = clock.now();
    const ready = this.#waiting.filter(({ until }) => canPlace || now >= until);
    this.#waiting = this.#waiting.filter((waiting) => !ready.includes(waiting));
    for (const { done } of ready) done();
    this.#isPolling = this.#waiting.length > 0;
    if (!this.#isPolling) return;
    if (!this.#isAsked && !this.#isThere('new'))
      for (const command of plan()) {
        this.#isAsked = true;
        change(command, () => {
          this.#isAsked = false;
        });
      }
    clock.after(pollMilliseconds, () => this.#poll());
  }
}
