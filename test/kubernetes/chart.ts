// The Helm chart of node/kubernetes, rendered by the Helm that `.ci/toolchains` installs. Helm gets no cluster unless a test names its own.

import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { cacheFolder, isMissing } from '../interop/programs.ts';
import { root } from '../support/root.ts';
import { type Document, readManifest } from './manifest.ts';

export const helmProgram = join(cacheFolder, 'helm', 'bin', 'helm');
export const chartFolder = `${root}node/kubernetes/chart`;

/** For `describe.skipIf`. */
export const isHelmMissing = (): boolean => isMissing('Helm', { command: helmProgram, args: ['version'] });

/** Runs Helm with these values beside the required ones, and returns its output. Rejects with its errors. */
export async function helm(args: readonly string[], values: object): Promise<string> {
  // An empty home has no address of a cluster, and takes Helm's caches.
  const home = await mkdtemp(join(tmpdir(), 'warren-helm-'));
  const running = promisify(execFile)(helmProgram, [...args, '--values', '-'], { env: { HOME: home } });
  running.child.stdin!.end(JSON.stringify({ image: { repository: 'warren' }, secret: 'warren', ...values }));
  return (await running.finally(() => rm(home, { recursive: true }))).stdout;
}

export const renderChart = async (
  values: object,
  release = 'warren',
  ...flags: string[]
): Promise<readonly Document[]> => readManifest(await helm(['template', release, chartFolder, ...flags], values));
