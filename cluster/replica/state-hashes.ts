// Hashes of earlier states of one replica's machine, to compare with those that the leader's entries carry.
//
// Every entry whose index is a multiple of 64 may carry the leader's hash of the state 1,024 entries before. A replica that remembers another hash
// for that state has diverged from the leader, and must halt.
//
// State owned: the hashes at the last multiples of 64, in a ring. The ring is empty after a start and after a snapshot is installed; a state without
// a remembered hash is not compared.

const stride = 64;
/** Distance between an entry and the state whose hash it carries. It gives replicas the time to apply that state. */
export const stateHashLag = 1024;
/** Twice the lag, because a leader proposes ahead of what it has applied. */
const slots = (2 * stateHashLag) / stride;

export class StateHashes {
  readonly #indices = new Float64Array(slots);
  readonly #hashes = new Uint32Array(slots);

  /** The entry at `index` was applied. */
  applied(index: number, machine: { stateHash(): number }): void {
    if (index % stride !== 0) return;
    const slot = (index / stride) % slots;
    this.#indices[slot] = index;
    // 0 means that there is no hash.
    this.#hashes[slot] = machine.stateHash() >>> 0 || 1;
  }

  /** The hash for the entry at `index` to carry; 0 if none. */
  carriedBy(index: number): number {
    return index % stride === 0 && index > stateHashLag ? this.#hashAt(index - stateHashLag) : 0;
  }

  /**
   * Compares the hash carried by the entry at `index` with this replica's own. Returns the difference as a sentence, or null if there is none or the
   * hash is not remembered.
   */
  contradiction(index: number, carried: number): string | null {
    if (carried === 0) return null;
    const known = this.carriedBy(index);
    if (known === 0 || known === carried) return null;
    return `the state of this replica at log entry ${index - stateHashLag} differs from the leader's (hash ${known}, not ${carried})`;
  }

  clear(): void {
    this.#indices.fill(0);
  }

  #hashAt(index: number): number {
    const slot = (index / stride) % slots;
    return this.#indices[slot] === index ? this.#hashes[slot]! : 0;
  }
}
