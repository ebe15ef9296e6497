// Tells which matches wait for their groups, in one pass over a search's matches. PURE.
//
// Each offer begins with a search's first match, so that it follows the queue's present state. To pass thousands of waiting matches cheaply, each
// remembers its `Block`, which holds until the machine reports a change of the group.
//
// State owned: the groups of the passed matches, except those whose holder keeps out the later matches anyway.

import type { Consumer } from '../../machine/queue/queue.ts';
import type { Block, Match } from './search.ts';

export class HeldGroups {
  /** Passed matches that wait whatever becomes of this offer. */
  blocked = 0;
  /** The consumers that still have credit. */
  readonly takers: Set<Consumer | null>;
  /** By their keys. Undefined: only this offer holds it up. */
  readonly #groups = new Map<number, Block | undefined>();

  constructor(takers: readonly Consumer[]) {
    this.takers = new Set(takers);
  }

  /** True if the match is known to wait, without a look at the queue. */
  passes(match: Match): boolean {
    const { block, group } = match;
    if (group === undefined) return false;
    if (block !== undefined && !block.watch.isChanged && !this.takers.has(block.holder)) {
      if (block.holder === null) this.#groups.set(group, block);
      this.blocked++;
      return true;
    }
    if (!this.#groups.has(group)) return false;
    this.hold(match, this.#groups.get(group));
    return true;
  }

  /** The match waits, and so do the later ones of its group: the machine cannot know that an earlier message is a match too. */
  hold(match: Match, block: Block | undefined): void {
    match.block = block;
    this.#groups.set(match.group!, block);
    if (block !== undefined) this.blocked++;
  }
}
