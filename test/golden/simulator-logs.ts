// The Raft logs that the simulator of each release produced, stored as `logs/<release>-<seed>.br`. The data folders
// have only a few entries after their snapshots. These logs have every entry, including those caused by faults.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { deserialize, serialize } from 'node:v8';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import type { AppliedEntry } from '../../cluster/machine/machine.ts';
import type { MetadataOptions } from '../../cluster/machine/metadata.ts';
import type { StreamBounds } from '../../cluster/machine/streams/bounds.ts';
import { goldenPath } from './folders.ts';

/** What is needed to create the empty state machine of a group. */
export type MachineOptions =
  | { readonly kind: 'metadata'; readonly group: number; readonly options: MetadataOptions }
  | { readonly kind: 'queues'; readonly group: number }
  | { readonly kind: 'streams'; readonly group: number; readonly bounds?: StreamBounds };

export interface GroupLog {
  readonly machine: MachineOptions;
  readonly entries: readonly AppliedEntry[];
}

export const logNamesOf = (release: string): string[] =>
  readdirSync(goldenPath('logs'))
    .filter((file) => file.replace(/-\d+\.br$/, '') === release)
    .map((file) => `logs/${file}`)
    .sort();

export const readLogs = (name: string): GroupLog[] => deserialize(brotliDecompressSync(readFileSync(goldenPath(name))));

export const writeLogs = (path: string, logs: readonly GroupLog[]): void =>
  writeFileSync(path, brotliCompressSync(serialize(logs)));
