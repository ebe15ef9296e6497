// The folded checksums equal their plain twins for every input, and a process that cannot fold gets the same sums.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { crc32 as zlibCrc32 } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { type Checksum, compileFolding, pieceBytes, wordBytes } from '../../../cluster/checksums/folding.ts';
import { crc32, crc32c, crc32cDefinition, crc32Definition } from '../../../cluster/checksums/sums.ts';
import { vectorBytes } from '../../../cluster/checksums/vector-loop.ts';
import { compiledPath } from '../../support/compiled-path.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';
import { root } from '../../support/root.ts';
import { testSeed } from '../../support/seed.ts';

const random = createMemoryRandom(testSeed);
const data = random.bytes(5 * pieceBytes);
const range = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, place) => from + place);
const drawSum = () => [0, 0xffff_ffff][random.integer(8)] ?? random.integer(2 ** 32);
function drawBytes(length: number): Buffer {
  const at = random.integer(data.length - length);
  return data.subarray(at, at + length);
}

/** The definition of a CRC, bit by bit. `polynomial`: with all 33 terms, the highest first. */
function bitwise(polynomial: bigint): Checksum {
  const reflected = Number.parseInt([...polynomial.toString(2).slice(1)].reverse().join(''), 2);
  return (bytes, sum) => {
    let crc = ~sum;
    for (const byte of bytes) {
      crc ^= byte;
      for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? reflected : 0);
    }
    return ~crc >>> 0;
  };
}

describe.each([
  { name: 'CRC-32', crc: crc32Definition, polynomial: 0x1_04c1_1db7n, check: 0xcbf43926, sumOf: crc32 as Checksum },
  {
    name: 'CRC-32C',
    crc: crc32cDefinition,
    polynomial: 0x1_1edc_6f41n,
    check: 0xe3069283,
    sumOf: (bytes: Uint8Array, sum: number) => crc32c(bytes, 0, bytes.length, sum),
  },
])('$name', ({ crc, polynomial, check, sumOf }) => {
  const tailBytes = crc.multiple[0]! * wordBytes;

  test('has the check value of its standard, in one piece and in two', () => {
    const text = Buffer.from('123456789');
    for (const at of range(0, 9)) expect(sumOf(text.subarray(at), sumOf(text.subarray(0, at), 0))).toBe(check);
  });

  test('folds along a multiple of its polynomial, counted in bits and in words', () => {
    for (const unit of [1, 8 * wordBytes]) {
      let rest = crc.multiple.reduce((terms, exponent) => terms ^ (1n << BigInt(exponent * unit)), 0n);
      expect(rest).toBeGreaterThan(polynomial);
      while (rest >> 32n > 0n) rest ^= polynomial << BigInt(rest.toString(2).length - 33);
      expect(rest).toBe(0n);
    }
  });

  test('has constants that suit the loop', () => {
    expect((crc.multiple[0]! - crc.multiple[1]!) * wordBytes).toBeGreaterThanOrEqual(vectorBytes);
    expect(crc.foldedBytesMin).toBeGreaterThanOrEqual(tailBytes + 4);
  });

  test('has a plain function that equals the definition', () => {
    for (const length of [...range(1, 300), 4 * pieceBytes]) {
      const [bytes, sum] = [drawBytes(length), drawSum()];
      expect(crc.plain(bytes, sum), `${length} bytes`).toBe(bitwise(polynomial)(bytes, sum));
    }
  });

  test('equals the plain function at all lengths around every boundary, at any offset, and changes no input', () => {
    // Without this the fallback would be compared with itself.
    const folded = compileFolding(crc)!;
    expect(folded).not.toBeNull();
    const before = Buffer.from(data);
    const margin = 2 * vectorBytes;
    const lengths = [
      ...range(1, crc.foldedBytesMin + tailBytes),
      // The last piece is shorter than the history up to two tails after a whole piece.
      ...[1, 2, 3].flatMap((count) => range(count * pieceBytes - margin, count * pieceBytes + 2 * tailBytes + margin)),
      ...range(1, 1000).map(() => 1 + random.integer(4 * pieceBytes)),
    ];
    const wrong = lengths.filter((length) => {
      const [bytes, sum] = [drawBytes(length), drawSum()];
      const expected = crc.plain(bytes, sum);
      return sumOf(bytes, sum) !== expected || (length >= crc.foldedBytesMin && folded(bytes, sum) !== expected);
    });
    expect(wrong).toEqual([]);
    expect(data.equals(before)).toBe(true);
  });

  test('equals the plain function for more than 64 MiB, for zeros and for ones', () => {
    for (const bytes of [Buffer.alloc(2 ** 26 + 77, data), new Uint8Array(50_000), Buffer.alloc(50_000, 0xff)])
      expect(sumOf(bytes, 0)).toBe(crc.plain(bytes, 0));
  });
});

test('the two sums share their working memory without disturbing each other', () => {
  let [sum, sumC, at] = [0, 0, 0];
  while (at < data.length) {
    const end = Math.min(data.length, at + 1 + random.integer(pieceBytes));
    [sum, sumC, at] = [crc32(data.subarray(at, end), sum), crc32c(data, at, end, sumC), end];
  }
  expect([sum, sumC]).toEqual([zlibCrc32(data), crc32cDefinition.plain(data, 0)]);
});

test('CRC-32 takes texts and refuses starting values as zlib does', () => {
  const text = 'ä'.repeat(pieceBytes);
  expect(crc32(text, 7)).toBe(zlibCrc32(text, 7));
  for (const sum of [-1, 0.5, 2 ** 32]) expect(() => crc32(data, sum)).toThrow(RangeError);
});

describe('a process', () => {
  const urlOf = (file: string) => pathToFileURL(join(root, compiledPath(`cluster/${file}.ts`))).href;
  const bytes = Buffer.alloc(100_000, 'checksums');
  const sums = [zlibCrc32(bytes), crc32cDefinition.plain(bytes, 0)];
  const runChild = (script: string, flags: string[] = [], shell = ':'): unknown => {
    const node = [process.execPath, ...flags, '--input-type=module', '-e', script];
    return JSON.parse(execFileSync('sh', ['-c', `${shell} && exec "$@"`, 'sh', ...node], { stdio: 'pipe' }).toString());
  };
  const report = `
    const { crc32, crc32c } = await import('${urlOf('index')}');
    const { crc32cDefinition } = await import('${urlOf('checksums/sums')}');
    const { compileFolding } = await import('${urlOf('checksums/folding')}');
    const bytes = Buffer.alloc(${bytes.length}, 'checksums');
    console.log(JSON.stringify({ sums: [crc32(bytes), crc32c(bytes)], folds: compileFolding(crc32cDefinition) !== null }));`;

  test('folds by default', () => {
    expect(runChild(report)).toEqual({ sums, folds: true });
  });

  test('without WebAssembly gets the same sums', () => {
    expect(runChild(report, ['--jitless'])).toEqual({ sums, folds: false });
  });

  test.runIf(process.arch === 'x64')('without vector instructions gets the same sums', () => {
    expect(runChild(report, ['--no-enable-sse4-1'])).toEqual({ sums, folds: false });
  });

  test.runIf(process.platform === 'linux' && process.arch === 'x64')(
    'with little address space gets the same sums',
    () => {
      // Newer versions of Node.js make a memory in little space too.
      const probe = `try { new WebAssembly.Memory({ initial: 1, maximum: 1 }); console.log(true); } catch { console.log(false); }`;
      const limit = 'ulimit -v 4000000';
      expect(runChild(report, [], limit)).toEqual({ sums, folds: runChild(probe, [], limit) });
    },
  );

  test('whose loop computes wrongly gets the same sums', () => {
    const broken = 'WebAssembly.Instance = class { exports = { run() {} } };';
    expect(runChild(broken + report)).toEqual({ sums, folds: false });
  });

  test('compiles nothing before its first long input, and then once', () => {
    const script = `
      let modules = 0;
      WebAssembly.Module = class extends WebAssembly.Module { counted = ++modules };
      const { crc32c } = await import('${urlOf('index')}');
      console.log(JSON.stringify([1000, 100000, 100000].map((length) => (crc32c(Buffer.alloc(length)), modules))));`;
    expect(runChild(script)).toEqual([0, 1, 1]);
  });
});
