// Remembers, across runs, which retained messages and MQTT subscriptions `warren migrate` has copied into one virtual host. A copy is not repeated while
// its original is unchanged, because a client may have deleted it here.
//
// The record is itself a retained message. It is therefore deleted together with the copies, such as after a rehearsal.
//
// State owned: a hash of each copied item's content, by a hash of its name.

import { hash } from 'node:crypto';

export const recordTopic = '$SYS/migrate/copied';
/** Characters of base64. Both are multiples of four, so the entries joined together are base64 too. */
const [nameLength, contentLength] = [12, 8];

const hashOf = (value: unknown, length: number): string =>
  hash('sha256', JSON.stringify(value), 'base64').slice(0, length);

export class CopyRecord {
  readonly #write: (payload: string) => Promise<void>;
  readonly #entries = new Map<string, string>();
  #isChanged = false;

  constructor(saved: string, write: (payload: string) => Promise<void>) {
    this.#write = write;
    for (let at = 0; at < saved.length; at += nameLength + contentLength)
      this.#entries.set(
        saved.slice(at, at + nameLength),
        saved.slice(at + nameLength, at + nameLength + contentLength),
      );
  }

  has(name: unknown, content: unknown): boolean {
    return this.#entries.get(hashOf(name, nameLength)) === hashOf(content, contentLength);
  }

  add(name: unknown, content: unknown): void {
    this.#isChanged ||= !this.has(name, content);
    this.#entries.set(hashOf(name, nameLength), hashOf(content, contentLength));
  }

  async save(): Promise<void> {
    if (!this.#isChanged) return;
    this.#isChanged = false;
    await this.#write([...this.#entries].flat().join(''));
  }
}
