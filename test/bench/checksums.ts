// The speed of the checksums, beside that of their plain twins. Runs in this process, without a cluster.

import { randomBytes } from 'node:crypto';
import type { Checksum } from '../../cluster/checksums/folding.ts';
import { crc32, crc32c, crc32cDefinition, crc32Definition } from '../../cluster/checksums/sums.ts';
import { bytes, median, type ProgressLine, tableText } from './report.ts';

export interface ChecksumRates {
  readonly name: string;
  /** By the size of the input. */
  readonly gigabytesPerSecond: Readonly<Record<number, number>>;
}

const sizes = [100, 1024, 4096, 16 * 1024, 64 * 1024, 256 * 1024, 4 * 1024 * 1024];
/** Many short rounds, so that the median is one that the system did not interrupt. */
const rounds = 31;
const roundBytes = 1024 * 1024;

const checksums: Readonly<Record<string, Checksum>> = {
  'CRC-32, zlib': crc32Definition.plain,
  'CRC-32': crc32,
  'CRC-32C, tables': crc32cDefinition.plain,
  'CRC-32C': (input, sum) => crc32c(input, 0, input.length, sum),
};

export function measureChecksums(progress: ProgressLine): ChecksumRates[] {
  // Payloads lie at any address.
  const data = randomBytes(1 + Math.max(...sizes)).subarray(1);
  const rates = Object.entries(checksums).map(([name, checksum]) => {
    progress.show(name);
    const bySize = sizes.map((size) => [size, measureRate(checksum, data.subarray(0, size))]);
    return { name, gigabytesPerSecond: Object.fromEntries(bySize) };
  });
  progress.clear();
  return rates;
}

function measureRate(checksum: Checksum, input: Uint8Array): number {
  const calls = Math.ceil(roundBytes / input.length);
  let sum = 0;
  const rates = Array.from({ length: rounds }, () => {
    const began = performance.now();
    for (let call = 0; call < calls; call++) sum = checksum(input, sum);
    return (calls * input.length) / (performance.now() - began) / 1e6;
  });
  return median(rates);
}

export function checksumsText(rates: readonly ChecksumRates[]): string {
  const rows = rates.map(({ name, gigabytesPerSecond }) => [
    name,
    ...sizes.map((size) => gigabytesPerSecond[size]!.toFixed(2)),
  ]);
  return `${tableText(['GB/s', ...sizes.map(bytes)], rows)}\n\nmedians of ${rounds} rounds on one core; each round reads the same input`;
}
