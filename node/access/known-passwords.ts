// Remembers right and wrong passwords as proofs. A proof is a keyed hash of the user, the password and the stored hash, so it is void once the password
// changes.
//
// All nodes of a cluster have the same key, so that one can use the proofs of another (`password-exchange.ts`). The key is random and only in the memory of
// the nodes' processes, so disks and backups have nothing that is faster to guess than the scrypt hash. Proofs of wrong passwords stay on their node.
//
// State owned: the key, the proofs. Bounded: the oldest are forgotten first.

import { hash, randomBytes } from 'node:crypto';
import type { Clock, Password } from '../../cluster/index.ts';

const rightMax = 100_000;
const wrongMax = 10_000;
/** Number of proofs that are forgotten at a time. */
const forgottenAtOnce = 10_000;

export interface ProofKey {
  readonly value: string;
  /** Milliseconds since 1970. Nodes with different keys agree on the older one. */
  readonly madeAt: number;
}

/** Proofs in the order in which this process learned them. */
export interface News {
  readonly proofs: readonly string[];
  /** Number of the last proof. The next question asks for later ones. */
  readonly last: number;
}

export class KnownPasswords {
  #key: ProofKey;
  readonly #right = new Set<string>();
  readonly #wrong = new Set<string>();
  /** Proofs of right passwords. The first one has the number `#forgotten`. */
  #learned: string[] = [];
  #forgotten = 0;
  readonly #onNews = new Set<() => void>();

  /** `now`: milliseconds since 1970. */
  constructor(now: number) {
    this.#key = { value: randomBytes(32).toString('base64'), madeAt: now };
  }

  get key(): ProofKey {
    return this.#key;
  }

  /** `stored`: null if there is no such user, or no password. */
  proofOf(user: string, password: string, stored: Password | null): string {
    // The key has a fixed length and nobody sees a proof, so a hash is as good as an HMAC, in a quarter of the time.
    const text = `${this.#key.value}${stored?.hash ?? ''}\0${user.length}\0${user}${password}`;
    return hash('sha256', text, 'base64');
  }

  isRight(proof: string): boolean {
    return this.#right.has(proof);
  }
  isWrong(proof: string): boolean {
    return this.#wrong.has(proof);
  }

  addWrong(proof: string): void {
    this.#wrong.add(proof);
    if (this.#wrong.size > wrongMax) this.#wrong.delete(this.#wrong.keys().next().value!);
  }

  addRight(proofs: readonly string[]): void {
    const added = proofs.filter((proof) => !this.#right.has(proof));
    if (added.length === 0) return;
    for (const proof of added) {
      this.#right.add(proof);
      this.#learned.push(proof);
    }
    if (this.#learned.length > rightMax) {
      for (const proof of this.#learned.splice(0, forgottenAtOnce)) this.#right.delete(proof);
      this.#forgotten += forgottenAtOnce;
    }
    this.#tellNews();
  }

  /** Adopts another node's key if it is older, which makes all present proofs void. Returns true if both nodes have the same key now. */
  agree(key: ProofKey): boolean {
    const own = this.#key;
    if (key.value === own.value) return true;
    if (key.madeAt > own.madeAt || (key.madeAt === own.madeAt && key.value > own.value)) return false;
    this.#key = key;
    this.#right.clear();
    this.#wrong.clear();
    this.#forgotten += this.#learned.length;
    this.#learned = [];
    this.#tellNews();
    return true;
  }

  /** Returns the proofs of right passwords after this number. */
  after(number: number, countMax: number): News {
    const from = Math.max(0, number - this.#forgotten);
    const proofs = this.#learned.slice(from, from + countMax);
    return { proofs, last: this.#forgotten + Math.min(from, this.#learned.length) + proofs.length };
  }

  /** Resolves at the next right password or key, or after this time. */
  async whenNews(milliseconds: number, clock: Pick<Clock, 'after'>): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = clock.after(milliseconds, () => {
        this.#onNews.delete(tell);
        resolve();
      });
      const tell = () => {
        timer.cancel();
        resolve();
      };
      this.#onNews.add(tell);
    });
  }

  #tellNews(): void {
    const waiting = [...this.#onNews];
    this.#onNews.clear();
    for (const tell of waiting) tell();
  }
}
