// Remembers which groups may have had a replica here that the log has forgotten.
//
// The log names the first shards after damage that hides its groups (`LogOptions.mayHold`). It cannot know the later ones. So it also names a mark: a group that no node
// ever runs. While the mark is damaged, any later group may have lost its replica here. Once the metadata here is current, groups with higher numbers than the last one were
// made after the loss. That number is kept as the term of the mark, and counts for ever. A mark that is to be repaired counts as damaged.
//
// Invariant: a replica of a group that may be forgotten never votes as if it were new. It is rebuilt like a damaged one (`rebuild.ts`), however often this node restarts.

import { initialConfiguration } from '#raft-ts';
import { isLogClosed } from '../log/index.ts';
import type { Log, RecoveredGroup } from '../log/types.ts';
import { firstMarkGroup } from '../machine/groups.ts';

/** The group that stands for all later groups in a damaged log. */
export const lostGroupsMark = firstMarkGroup;

export class LostGroups {
  readonly #log: Log;
  readonly #node: number;
  readonly #failed: (error: Error) => void;
  #upTo: number;

  /** `mark`: the mark found in the log; undefined: the log has lost nothing. `failed`: called if the log could not be written. */
  constructor(log: Log, node: number, mark: RecoveredGroup | undefined, failed: (error: Error) => void) {
    this.#log = log;
    this.#node = node;
    this.#failed = failed;
    if (mark === undefined) this.#upTo = 0;
    else {
      const { damage, repairTo, hardState } = mark;
      this.#upTo = damage.length > 0 || repairTo > 0 ? Number.POSITIVE_INFINITY : hardState.term;
    }
  }

  mayInclude(group: number): boolean {
    return group <= this.#upTo;
  }

  /** The metadata here is current. `last`: the last group number that was given. */
  settle(last: number): void {
    if (this.#upTo !== Number.POSITIVE_INFINITY) return;
    this.#upTo = last;
    const hardState = { term: last, vote: 0, commit: 0 };
    // In this order: the mark counts as damaged until its term is durable.
    this.#log.append([{ group: lostGroupsMark, truncateFrom: null, entries: [], hardState }], () => {});
    this.#log
      .resetGroup(lostGroupsMark, 0, initialConfiguration([this.#node]))
      .then(() => this.#log.repaired(lostGroupsMark))
      .catch((error: Error) => {
        // This process is stopping; the next one finds the mark damaged.
        if (!isLogClosed(error)) this.#failed(error);
      });
  }
}
