// The latest offset of each key in a part of a stream, as far as memory allows.

import { crc32 } from '../checksums/sums.ts';
import { assert } from '../machine/streams/assert.ts';

/** Memory of an entry besides its key, about. */
const entryBytes = 80;
/** Small maps grow in short steps. */
const maps = 64;

export class LatestKeys {
  readonly #bytesMax: number;
  readonly #maps = Array.from({ length: maps }, () => new Map<string, number>());
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Offsets must ascend. False: there is no room for a further key. */
  add(key: string, offset: number): boolean {
    const map = this.#mapOf(key);
    const earlier = map.get(key);
    assert(earlier === undefined || earlier < offset, 'an earlier record of a key would replace a later one');
    if (earlier === undefined) {
      if (this.#bytes > this.#bytesMax) return false;
      this.#bytes += key.length + entryBytes;
    }
    map.set(key, offset);
    return true;
  }

  /** True if a later record is known to have the key. */
  isReplaced(key: string, offset: number): boolean {
    return (this.#mapOf(key).get(key) ?? -1) > offset;
  }

  #mapOf(key: string): Map<string, number> {
    return this.#maps[crc32(key) % maps]!;
  }
}
