// Remembers, across runs, what `warren migrate` has copied of one virtual host's MQTT state. A copy is not repeated while its original is unchanged,
// because a client may have deleted it here.
//
// The record is itself a retained message. It is therefore deleted together with the copies, such as after a rehearsal.
//
// State owned: a hash of each item's content and its expiry, by kind and name.

import { hash } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';

export const recordTopic = '$SYS/migrate/copied';

type Kind = 'retained' | 'session';
type Entry = readonly [hash: string, expiresAt: number];

/** Two readings of one message give slightly different expiry times. */
const expiryToleranceSeconds = 5;

const hashOf = (content: unknown): string => hash('sha256', JSON.stringify(content), 'base64').slice(0, 8);

export class CopyRecord {
  readonly #write: (payload: string) => Promise<void>;
  readonly #entries: Map<string, Entry>;
  #isChanged = false;

  /** `saved`, and the payload for `write`, are in base64. `saved` is empty before the first copy. */
  constructor(saved: string, write: (payload: string) => Promise<void>) {
    this.#write = write;
    this.#entries = new Map(saved === '' ? [] : JSON.parse(`${gunzipSync(Buffer.from(saved, 'base64'))}`));
  }

  /** `expiresAt`: in seconds since 1970; 0: never. A message that was retained again with another expiry counts as changed. */
  has(kind: Kind, name: string, content: unknown, expiresAt = 0): boolean {
    const [known, knownExpiry = 0] = this.#entries.get(`${kind} ${name}`) ?? [];
    return known === hashOf(content) && Math.abs(expiresAt - knownExpiry) <= expiryToleranceSeconds;
  }

  names(kind: Kind): string[] {
    return [...this.#entries.keys()]
      .filter((key) => key.startsWith(`${kind} `))
      .map((key) => key.slice(kind.length + 1));
  }

  add(kind: Kind, name: string, content: unknown, expiresAt = 0): void {
    this.#isChanged = true;
    this.#entries.set(`${kind} ${name}`, [hashOf(content), expiresAt]);
  }

  delete(kind: Kind, name: string): void {
    if (this.#entries.delete(`${kind} ${name}`)) this.#isChanged = true;
  }

  async save(): Promise<void> {
    if (!this.#isChanged) return;
    this.#isChanged = false;
    await this.#write(gzipSync(JSON.stringify([...this.#entries])).toString('base64'));
  }
}
