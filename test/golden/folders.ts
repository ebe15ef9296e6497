// Reads and writes golden data. A golden cluster has one data folder per node, in which each file is compressed:
//
//   <name>/n<node>/identity.gz, incarnation-….gz, store/manifest….gz, store/log/….gz, store/snapshots/….gz

import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { NodeConfig } from '../../node/config/config.ts';
import { readConfig } from '../../node/config/sources.ts';
import { root as repository } from '../support/root.ts';
import { clusterName, format } from './scene.ts';

const root = join(repository, 'test/golden/');

/** File contents by path below a node's data folder. */
export type Files = ReadonlyMap<string, Buffer>;

export const goldenPath = (...parts: string[]): string => join(root, ...parts);

export const writeNode = (name: string, node: number, files: Files): void =>
  writeFolder(goldenPath(name, `n${node}`), files);
export const readNode = (name: string, node: number): Files => readFolder(goldenPath(name, `n${node}`));

export function writeFolder(folder: string, files: Files): void {
  rmSync(folder, { recursive: true, force: true });
  for (const [name, bytes] of files) {
    const path = `${join(folder, name)}.gz`;
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, gzipSync(bytes, { level: 9 }));
  }
}

export function readFolder(folder: string): Files {
  return new Map(
    listFiles(folder).map((path) => [relative(folder, path).slice(0, -3), gunzipSync(readFileSync(path))]),
  );
}

/** Reads the data folder of a real node. */
export const readDataFolder = (folder: string): Files =>
  new Map(listFiles(folder).map((path) => [relative(folder, path), readFileSync(path)]));

/** Fills the data folder of a real node. */
export function writeDataFolder(folder: string, files: Files): void {
  for (const [name, bytes] of files) {
    const path = join(folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, bytes);
  }
}

export const goldenBytes = (name: string): number =>
  listFiles(goldenPath(name)).reduce((sum, path) => sum + statSync(path).size, 0);

function listFiles(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true })
    .flatMap((entry) => (entry.isDirectory() ? listFiles(join(folder, entry.name)) : [join(folder, entry.name)]))
    .sort();
}

/** Returns the settings of the golden cluster's node with this data folder. */
export function goldenConfig(node: number, folder: string): NodeConfig {
  const members = format.nodes
    .map(({ node: number, name }) => `${number}=${name}@127.0.0.1:${25_672 + number}`)
    .join(',');
  const cluster = [
    '--cluster.name',
    clusterName,
    '--cluster.nodes',
    members,
    '--cluster.secret',
    'a-golden-secret-of-the-test',
  ];
  const flags = ['--data.folder', folder, '--node.name', `n${node}`, '--shards', '3', ...cluster];
  const read = readConfig({ flags, environment: {} });
  if (!read.ok) throw new Error(read.error);
  return read.config;
}
