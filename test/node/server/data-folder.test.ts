// The rules for using a data folder: identity, a single living process, unique incarnation numbers.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { isEndedVolatileGroup, volatileGroupOf } from '../../../cluster/machine/groups.ts';
import type { NodeConfig } from '../../../node/config/config.ts';
import { readConfig } from '../../../node/config/sources.ts';
import { checkDataFolder, type DataFolder, openDataFolder, strangersBeside } from '../../../node/server/data-folder.ts';
import { endingUser } from '../../../node/server/last-run.ts';
import { livenessOf, processName } from '../../../node/server/liveness.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'warren-test-'));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

function config(...flags: string[]): NodeConfig {
  const read = readConfig({ flags: ['--data.folder', join(root, 'deep', 'data'), ...flags], environment: {} });
  if (!read.ok) throw new Error(read.error);
  return read.config;
}

function open(of = config(), self = processName(process.pid)): DataFolder {
  const opened = openDataFolder(of, self);
  if (!opened.ok) throw new Error(opened.error);
  return opened.folder;
}

const format = { clusterId: 'c'.repeat(32), nodes: [{ node: 1, name: 'n1', uuid: 'u'.repeat(32) }] };

/** Returns the open folder of a node whose cluster is formed. */
function formed(of: NodeConfig = config()): DataFolder {
  const folder = open(of);
  folder.prepare(format);
  folder.commit(format);
  return folder;
}

it('reports data of other names beside an empty folder, but not of nodes of the same cluster', () => {
  formed(config('--node.name', 'before'));
  const members = '1=n1@127.0.0.1:1,2=before@127.0.0.1:2';
  expect(strangersBeside(config('--node.name', 'n1'))).toEqual(['before']);
  expect(
    strangersBeside(config('--node.name', 'n1', '--cluster.nodes', members, '--cluster.secret', 'x'.repeat(16))),
  ).toEqual([]);
});

/** Returns every file with its content, to check that nothing was changed. */
function picture(path: string): Record<string, string> {
  return Object.fromEntries(readdirSync(path).map((name) => [name, readFileSync(join(path, name), 'latin1')]));
}

function refusedUntouched(of: NodeConfig): string {
  const before = picture(of.dataFolder);
  const opened = openDataFolder(of);
  expect(opened.ok).toBe(false);
  expect(picture(of.dataFolder)).toEqual(before);
  expect(opened.ok || checkDataFolder(of)).toBe(opened.ok || opened.error);
  return opened.ok ? '' : opened.error;
}

/** Returns the id of a process that has ended. */
const endedPid = (): number => spawnSync(process.execPath, ['-e', '']).pid;

describe('a data folder', () => {
  it('is created at the first start, with incarnation and pid, and gets its identity once the cluster is formed', () => {
    const folder = open();
    const number = folder.nextIncarnation();
    expect(readdirSync(folder.path)).toEqual([`incarnation-${number}`, 'pid']);
    expect(readFileSync(join(folder.path, 'pid'), 'utf8')).toBe(`${process.pid}\n`);
    expect(folder.identity).toBeNull();
    folder.prepare(format);
    const prepared = {
      format: 1,
      clusterName: 'warren',
      node: 1,
      name: 'n1',
      committed: false,
      begun: false,
      cluster: format,
      shards: 12,
      replication: 3,
      membership: null,
    };
    expect(folder.identity).toEqual(prepared);
    folder.commit(format);
    expect(readdirSync(folder.path)).toEqual(['identity', `incarnation-${number}`, 'pid']);
    folder.release();
    expect(open().identity).toEqual({ ...prepared, committed: true });
  });

  it('of a joining node keeps the UUID of its request until it is accepted, and then its identity', () => {
    const of = config('--node.name', 'n4', '--cluster.join', 'h:1', '--cluster.secret', 'x'.repeat(16));
    const first = open(of);
    const uuid = first.joiningUuid();
    expect(first.joiningUuid()).toBe(uuid);
    first.release();
    const second = open(of);
    expect(second.identity).toBeNull();
    expect(second.joiningUuid()).toBe(uuid);
    const membership = {
      node: 4,
      uuid,
      format,
      shards: 24,
      replication: 1,
      contacts: [{ node: 1, name: 'n1', address: { host: 'h', port: 1 } }],
    };
    second.joined(membership);
    expect(readdirSync(second.path)).not.toContain('joining');
    expect(second.identity).toMatchObject({
      node: 4,
      name: 'n4',
      committed: true,
      shards: 24,
      replication: 1,
      membership,
    });
    second.release();
    // A joined node needs no address to join.
    for (const again of [of, config('--node.name', 'n4')]) {
      const folder = open(again);
      expect(folder.identity).toMatchObject({ node: 4, membership });
      folder.release();
    }
    const listed = config('--node.name', 'n4', '--cluster.nodes', '4=n4@h:1');
    expect(refusedUntouched(listed)).toContain('joined an existing cluster: start it without cluster.nodes');
    expect(refusedUntouched(config('--node.name', 'n4', '--node.number', '5'))).toContain('not to node 5');
  });

  it("of a founder ignores cluster.join, and keeps the cluster's first settings", () => {
    formed().release();
    const joins = config('--node.name', 'n1', '--cluster.join', 'h:1', '--cluster.secret', 'x'.repeat(16));
    expect(refusedUntouched(joins)).toContain('start it without cluster.join');
    expect(refusedUntouched(config('--shards', '13'))).toContain('formed with shards = 12, not 13');
  });

  it('opens with another replication once its cluster is formed, and keeps the first value', () => {
    const forming = open();
    forming.prepare(format);
    forming.release();
    const raised = config('--replication', '5');
    expect(refusedUntouched(raised)).toContain('began to form with replication = 3, not 5');
    formed().release();
    const folder = open(raised);
    folder.begin();
    expect(folder.identity).toMatchObject({ replication: 3, begun: true });
  });

  it('never repeats an incarnation, counts up, also in a copy, and has no pid after a clean stop', () => {
    const first = formed();
    const numbers = [first.nextIncarnation(), first.nextIncarnation(), first.nextIncarnation()];
    expect(numbers.map((number) => Math.floor(number / 2 ** 12))).toEqual([1, 2, 3]);
    first.release();
    expect(readdirSync(first.path)).toEqual(['identity', `incarnation-${numbers[2]}`]);
    cpSync(first.path, `${first.path}-copy`, { recursive: true });
    const second = open();
    const next = second.nextIncarnation();
    expect(Math.floor(next / 2 ** 12)).toBe(4);
    second.release();
    const openCopy = () => {
      rmSync(first.path, { recursive: true });
      cpSync(`${first.path}-copy`, first.path, { recursive: true });
      const copy = open();
      const number = copy.nextIncarnation();
      copy.release();
      return number;
    };
    const copied = [openCopy(), openCopy(), openCopy()];
    for (const number of copied) expect(Math.floor(number / 2 ** 12)).toBe(4);
    // Two numbers are equal only by a chance of one in four thousand: then peers could not distinguish them.
    expect(copied.some((number) => number !== next)).toBe(true);
  });

  it('assigns incarnations whose volatile groups show which of two is the later one', () => {
    const folder = formed();
    const numbers = Array.from({ length: 20 }, () => folder.nextIncarnation());
    for (const [i, incarnation] of numbers.entries()) {
      const group = volatileGroupOf({ node: 1, incarnation });
      for (const [k, fencedTo] of numbers.entries()) expect(isEndedVolatileGroup(group, 1, fencedTo)).toBe(k >= i);
    }
  });

  it('of a node that went on alone is refused without cluster.rescue, which needs data', () => {
    const rescue = () => config('--cluster.rescue', 'accept-loss');
    expect(checkDataFolder(rescue())).toContain('has no data to rescue');
    const folder = formed();
    mkdirSync(join(folder.path, 'store'));
    writeFileSync(join(folder.path, 'store', 'manifest'), '');
    folder.begin();
    folder.release();
    const rescued = open(rescue());
    rescued.rescue();
    rescued.release();
    expect(checkDataFolder(config())).toContain('can never rejoin its cluster');
    open(rescue()).release();
  });

  it('is refused if its store is missing', () => {
    const folder = formed();
    const store = join(folder.path, 'store');
    mkdirSync(store);
    writeFileSync(join(store, 'manifest'), '');
    folder.begin();
    folder.release();
    open().release();
    rmSync(store, { recursive: true });
    expect(refusedUntouched(config())).toContain('its store is missing');
  });

  it('is refused for another node, cluster, or list of nodes', () => {
    formed(config('--node.name', 'n1')).release();
    expect(refusedUntouched(config('--cluster.name', 'other'))).toContain(
      'belongs to cluster "warren", not to "other"',
    );
    expect(refusedUntouched(config('--node.number', '2', '--node.name', 'n1'))).toContain(
      'belongs to node 1 "n1", not to node 2 "n1"',
    );
    const grown = ['--cluster.nodes', '1=n1@a:1,2=n2@b:1', '--node.name', 'n1', '--cluster.secret', 'x'.repeat(16)];
    expect(refusedUntouched(config(...grown))).toContain('belongs to a cluster with the nodes 1=n1, not 1=n1,2=n2');
  });

  it('is refused if it is damaged, from another version, or not a data folder', () => {
    const folder = formed();
    const { path } = folder;
    folder.release();
    const identity = readFileSync(join(path, 'identity'), 'utf8');
    writeFileSync(join(path, 'identity'), identity.slice(0, 20));
    expect(refusedUntouched(config())).toContain('its identity file cannot be read');
    writeFileSync(join(path, 'identity'), identity.replace('"format": 1', '"format": 2'));
    expect(refusedUntouched(config())).toContain('another version of Warren (format 2)');
    writeFileSync(join(path, 'identity'), identity.replace('"uuid"', '"id"'));
    expect(refusedUntouched(config())).toContain('damaged');
    writeFileSync(join(path, 'identity'), 'null');
    expect(refusedUntouched(config())).toContain('another version');
    writeFileSync(join(path, 'identity'), identity);
    for (const name of readdirSync(path)) if (name.startsWith('incarnation')) unlinkSync(join(path, name));
    expect(refusedUntouched(config())).toContain('incarnation file is missing');
    unlinkSync(join(path, 'identity'));
    writeFileSync(join(path, 'holiday.jpg'), '');
    expect(refusedUntouched(config())).toContain('not empty ("holiday.jpg")');
  });

  it('is refused if it is a file', () => {
    const of = config();
    mkdirSync(join(of.dataFolder, '..'), { recursive: true });
    writeFileSync(of.dataFolder, '');
    expect(endingUser(of.dataFolder)).toBeNull();
    expect(checkDataFolder(of)).toContain('cannot be read (ENOTDIR)');
  });

  it('continues after an interrupted first start', () => {
    const of = config();
    mkdirSync(of.dataFolder, { recursive: true });
    for (const name of ['incarnation-1', 'identity.temporary', 'pid.temporary'])
      writeFileSync(join(of.dataFolder, name), '');
    expect(Math.floor(open(of).nextIncarnation() / 2 ** 12)).toBe(1);
  });
});

describe('a second process', () => {
  it('is refused while the first one lives, and accepted after that was killed', async () => {
    const other = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)']);
    await once(other, 'spawn');
    const pid = other.pid ?? 0;
    open(config(), processName(pid));
    expect(refusedUntouched(config())).toContain(`in use by process ${pid}`);
    other.kill('SIGKILL');
    await once(other, 'exit');
    const folder = open();
    expect(Math.floor(folder.nextIncarnation() / 2 ** 12)).toBe(2);
    expect(readFileSync(join(folder.path, 'pid'), 'utf8')).toBe(`${process.pid}\n`);
  });

  it('waits for a process whose parent has died, and not for a running one', async () => {
    const other = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)']);
    await once(other, 'spawn');
    onTestFinished(() => void other.kill('SIGKILL'));
    const owner = processName(other.pid!);
    const whole = open(config(), owner);
    const child = open(config('--node.name', 'child'), { ...owner, parent: processName(process.pid) });
    const orphan = open(config('--node.name', 'orphan'), { ...owner, parent: { pid: endedPid(), start: 'x/1' } });
    expect([whole, child, orphan].map(({ path }) => endingUser(path))).toEqual([null, null, other.pid]);
    other.kill('SIGKILL');
    await once(other, 'exit');
    expect([whole, child, orphan].map(({ path }) => endingUser(path))).toEqual([null, null, null]);
  });

  it('is not taken for the first one because it has the same id', () => {
    open(config(), { pid: process.pid, start: 'another boot/12345' });
    expect(Math.floor(open().nextIncarnation() / 2 ** 12)).toBe(2);
    expect(livenessOf({ pid: process.pid, start: 'another boot/12345' })).toBe('ended');
    expect(livenessOf(processName(process.pid))).toBe('running');
    expect(livenessOf({ pid: endedPid(), start: null })).toBe('ended');
    // Without start times from the system: this process's own id in a file must be from an earlier process.
    expect(livenessOf({ pid: process.pid, start: null })).toBe('ended');
  });

  it("is not blocked by a pid file alone, and leaves its successor's pid file", () => {
    const folder = open(config(), { pid: endedPid(), start: 'x/1' });
    writeFileSync(join(folder.path, 'pid'), `${process.pid}\n`);
    const second = open();
    folder.release();
    expect(existsSync(join(second.path, 'pid'))).toBe(true);
    second.release();
    expect(existsSync(join(second.path, 'pid'))).toBe(false);
  });

  it('gives up when two start at once', () => {
    const of = config();
    const live = processName(process.pid);
    // The other process came between this process' check and its file.
    mkdirSync(of.dataFolder, { recursive: true });
    writeFileSync(join(of.dataFolder, 'incarnation-7'), JSON.stringify(live));
    expect(refusedUntouched(of)).toContain('in use by process');
  });
});

it('opens the folder of a second cluster only for a rescue, until its mark is deleted', () => {
  const folder = formed();
  mkdirSync(join(folder.path, 'store'));
  writeFileSync(join(folder.path, 'store', 'manifest'), '');
  folder.begin();
  const error = folder.markSecondCluster();
  folder.release();
  expect(error).toContain('formed a second cluster');
  expect(checkDataFolder(config())).toBe(error);
  expect(checkDataFolder(config('--cluster.rescue', 'accept-loss'))).toBeNull();
  unlinkSync(error.split(' delete the marker file ')[1]!);
  expect(checkDataFolder(config())).toBeNull();
});
