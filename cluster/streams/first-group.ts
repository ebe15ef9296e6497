// Declarations of streams wait here until there is a group for them. Only the first stream of a cluster has to: later groups are made ahead.

import { streamsKind } from '../machine/metadata/group-table.ts';
import type { MetadataCommand, MetadataView } from '../machine/metadata-types.ts';
import { isInForce } from '../machine/versions.ts';
import type { Clock } from '../ports.ts';

export interface FirstGroupContext {
  readonly clock: Pick<Clock, 'now' | 'after'>;
  readonly metadata: MetadataView;
  readonly deadlineMilliseconds: number;
  /** Plans the first group; nothing if too few nodes are up. */
  plan(): readonly MetadataCommand[];
  change(command: MetadataCommand, done: () => void): void;
}

const pollMilliseconds = 20;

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
    const isStream = command.kind === 'declareQueue' && command.arguments['x-queue-type'] === 'stream';
    if (!isStream || !isInForce('streams', metadata.machineVersion) || this.#isThere('open')) return done();
    this.#waiting.push({ until: clock.now() + deadlineMilliseconds, done });
    if (!this.#isPolling) this.#poll();
  }

  #isThere(...states: readonly string[]): boolean {
    for (const [, { kind, state }] of this.#context.metadata.placements())
      if (kind === streamsKind && states.includes(state)) return true;
    return false;
  }

  #poll(): void {
    const { clock, plan, change } = this.#context;
    const isOpen = this.#isThere('open');
    const now = clock.now();
    const ready = this.#waiting.filter(({ until }) => isOpen || now >= until);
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
