// The consumers of a queue that have a selector. Since machine version 33. PURE.
//
// The machine keeps a selector as text, and never evaluates it: a corrected evaluator would split the replicas. The shard's leader does
// (`leading/selection/`), and an entry hands the matches over (`hand-overs.ts`). So a selecting consumer is in no waiting list, and has no reserve.
//
// State owned: the active selecting consumers, which a restore derives from all consumers. The rest is news for the leader: it is in no snapshot, and
// changes no entry's effect.

/** A message that became ready after the entry that brought it: it was returned, delayed, or pushed to a list. */
export interface Latecomer {
  readonly index: number;
  readonly ordinal: number;
  /** As for `waitingPage`. */
  readonly priority: number;
}

/** Tells the leader that it must look at a group again. */
export interface GroupWatch {
  isChanged: boolean;
}

/** Beyond this the leader looks at the whole queue again. */
export const latecomersMax = 65_536;

/** The selecting consumers of one queue. There is at least one. */
export class Selecting<Consumer> {
  readonly bySelector = new Map<string, Set<Consumer>>();
  consumers = 0;
  /** Null: some were not noted. Replicas that do not lead stay like this. */
  #latecomers: Latecomer[] | null = null;
  /** By the keys of the groups. Each has a ready message. */
  readonly #watches = new Map<number, GroupWatch>();

  /** Watches a group with a ready message, until its next change that can free a message. */
  watchGroup(key: number): GroupWatch {
    let watch = this.#watches.get(key);
    if (watch === undefined) this.#watches.set(key, (watch = { isChanged: false }));
    return watch;
  }

  noteGroupChanged(key: number): void {
    const watch = this.#watches.get(key);
    if (watch === undefined) return;
    watch.isChanged = true;
    this.#watches.delete(key);
  }

  noteGroupsPurged(): void {
    for (const watch of this.#watches.values()) watch.isChanged = true;
    this.#watches.clear();
  }

  noteReady(index: number, ordinal: number, priority: number): void {
    if (this.#latecomers !== null && this.#latecomers.push({ index, ordinal, priority }) > latecomersMax)
      this.#latecomers = null;
  }

  /** False if `noteReady` would have no effect, or would lose count before this many more are noted. */
  expects(count: number): boolean {
    if (this.#latecomers !== null && this.#latecomers.length + count > latecomersMax) this.#latecomers = null;
    return this.#latecomers !== null;
  }

  /** Any ready message may have another priority now. */
  noteReordered(): void {
    this.#latecomers = null;
  }

  /** Returns the latecomers since the last call; null if they are not all known. */
  takeLatecomers(): readonly Latecomer[] | null {
    const latecomers = this.#latecomers;
    this.#latecomers = [];
    return latecomers;
  }
}
