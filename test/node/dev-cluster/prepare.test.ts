// What `warren start` decides, without nodes: the ports of `--port 0` for a data folder that has run before, and settings.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { processesFolder } from '../../../node/config/process-config.ts';
import { prepare } from '../../../node/dev-cluster/prepare.ts';
import { openDataFolder } from '../../../node/server/data-folder.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'warren-test-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

async function prepared(environment = {}) {
  const result = await prepare({ nodesCount: 1, dataFolder: folder, port: 0 }, folder, environment, () => false);
  if (result?.ok !== true) throw new Error(result?.error);
  onTestFinished(result.release!);
  const { config } = result.nodes[0]!;
  return { config, port: config.settings['amqp.port'], release: result.release! };
}

it('a folder gets the ports of its last run, and others while those are taken', async () => {
  const first = await prepared();
  const moved = await prepared();
  expect(moved.port).not.toBe(first.port);
  first.release();
  moved.release();
  expect((await prepared()).port).toBe(moved.port);
});

it('nodes with several processes do not move to other ports', async () => {
  const first = await prepared();
  const opened = openDataFolder(first.config);
  if (!opened.ok) throw new Error(opened.error);
  opened.folder.commit({ clusterId: 'c'.repeat(32), nodes: [{ node: 1, name: 'n1', uuid: 'u'.repeat(32) }] });
  opened.folder.release();
  const further = join(first.config.dataFolder, processesFolder, '2');
  mkdirSync(further, { recursive: true });
  writeFileSync(join(further, 'identity'), '');
  await expect(prepared()).rejects.toThrow(`uses the old ports, then start again with --port ${first.port}`);
  first.release();
  expect((await prepared()).port).toBe(first.port);
});

it('pushes may reach loopback, unless the user sets bridges.allow', async () => {
  const file = join(folder, 'warren.conf');
  writeFileSync(file, 'bridges.allow = public\n');
  const allowed = async (environment = {}) => (await prepared(environment)).config.settings['bridges.allow'];
  expect(await allowed()).toEqual(['public', 'loopback']);
  expect(await allowed({ WARREN_BRIDGES_ALLOW: 'private' })).toEqual(['private']);
  expect(await allowed({ WARREN_CONFIG: file })).toEqual(['public']);
});
