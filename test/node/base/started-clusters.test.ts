// How commands find a cluster that `warren start` runs on any port.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { announceCluster, findStartedClusters } from '../../../node/base/started-clusters.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'warren-test-'));
  vi.stubEnv('TMPDIR', folder);
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true, force: true });
});

it('finds a cluster from its start to its end', () => {
  expect(findStartedClusters()).toEqual([]);
  const withdraw = announceCluster(['127.0.0.1:7000'], ['127.0.0.1:17000']);
  expect(findStartedClusters()).toMatchObject([
    { pid: process.pid, amqp: ['127.0.0.1:7000'], http: ['127.0.0.1:17000'] },
  ]);
  withdraw();
  expect(findStartedClusters()).toEqual([]);
});

it('prefers the cluster that was started in this folder to later ones from other folders', () => {
  announceCluster(['127.0.0.1:7000'], []);
  const [name] = readdirSync(folder);
  const elsewhere = {
    pid: process.ppid,
    startedAt: Date.now() + 1,
    folder: '/elsewhere',
    amqp: ['127.0.0.1:8000'],
    http: [],
  };
  writeFileSync(join(folder, name!, `${process.ppid}.json`), JSON.stringify(elsewhere));
  expect(findStartedClusters().map(({ amqp }) => amqp[0])).toEqual(['127.0.0.1:7000']);
  rmSync(join(folder, name!, `${process.pid}.json`));
  expect(findStartedClusters().map(({ amqp }) => amqp[0])).toEqual(['127.0.0.1:8000']);
});

it('ignores a cluster whose launcher was killed, and a damaged file', () => {
  announceCluster(['127.0.0.1:7000'], ['127.0.0.1:17000']);
  const notes = join(folder, readdirSync(folder)[0]!);
  const { pid } = spawnSync('true');
  writeFileSync(
    join(notes, `${pid}.json`),
    JSON.stringify({ pid, startedAt: Date.now() + 1, folder: process.cwd(), amqp: [], http: [] }),
  );
  writeFileSync(join(notes, '1.json'), '{');
  expect(findStartedClusters().map((cluster) => cluster.pid)).toEqual([process.pid]);
  expect(readdirSync(notes)).toEqual([`${process.pid}.json`]);
});
