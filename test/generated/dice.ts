// Random choices for generators, the values at which code tends to break, and damage to a request's bytes.

import type { Random } from '../../cluster/ports.ts';
import { createMemoryRandom } from '../support/memory-random.ts';

/** Names with a meaning in JavaScript, in paths or in patterns, and odd characters. */
const oddTexts = [
  '',
  ' ',
  '.',
  '..',
  '__proto__',
  'constructor',
  'amq.x',
  'a/b',
  '%',
  '#',
  '*',
  '(',
  '\0',
  '\n',
  'é😀',
  '\ufffd',
  '-1',
  '1e99',
];

export class Dice {
  readonly #random: Random;

  constructor(seed: number) {
    this.#random = createMemoryRandom(seed);
  }

  /** From 0 to `bound` − 1. */
  below(bound: number): number {
    return this.#random.integer(bound);
  }
  chance(share: number): boolean {
    return this.below(1000) < 1000 * share;
  }
  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!;
  }
  some<T>(countMax: number, create: () => T): T[] {
    return Array.from({ length: this.below(countMax + 1) }, create);
  }
  bytes(length: number): Buffer {
    return Buffer.from(this.#random.bytes(length));
  }

  /** A signed integer of this width, at or beside a power of two. */
  boundary(bits: number): bigint {
    const power = this.pick([0, 0, 1, 7, 8, 15, 16, 31, 32, 53, 63, bits - 1].filter((one) => one < bits));
    return BigInt.asIntN(bits, this.pick([1n, 1n, -1n]) * (1n << BigInt(power)) + this.pick([-1n, 0n, 1n]));
  }

  /** An odd text, or one of about the longest length. */
  oddText(bytesMax: number): string {
    if (this.chance(0.7)) return this.pick(oddTexts);
    const letter = this.pick(['n', 'é', '"']);
    return letter.repeat(Math.min(bytesMax, this.pick([249, 250, 255, 256, bytesMax])) / Buffer.byteLength(letter));
  }

  /** Returns the bytes cut, extended, or with a wrong length or letter somewhere after `from`. */
  damage(bytes: Buffer, from: number): Buffer {
    const at = Math.min(from, bytes.length) + this.below(Math.max(0, bytes.length - from));
    if (this.chance(0.3)) return bytes.subarray(0, at);
    if (this.chance(0.1)) return Buffer.concat([bytes, this.bytes(1 + this.below(8))]);
    const copy = Buffer.from(bytes);
    copy.write(
      this.pick(['00', '01', '7f', '80', 'ff', 'ffff', '7fffffff', 'ffffffff', 'fffffffe', 'ffffffffff']),
      at,
      'hex',
    );
    return copy;
  }
}

/** Describes a request for a failure's message. */
export const show = (value: unknown): string =>
  JSON.stringify(value, (_, part) => {
    if (typeof part === 'bigint') return `${part}`;
    if (part?.type === 'Buffer')
      return `${part.data.length} bytes ${Buffer.from(part.data.slice(0, 60)).toString('hex')}`;
    if (typeof part === 'string' && part.length > 60) return `${part.slice(0, 20)}… (${part.length})`;
    return Array.isArray(part) && part.length > 8 ? [...part.slice(0, 2), `… (${part.length})`] : part;
  });
