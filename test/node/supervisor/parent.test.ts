// The parent of a node's processes, with processes that are played here: what it does when one has left the cluster.

import type { ChildProcess } from 'node:child_process';
import { EventEmitter } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ExitCode } from '../../../node/base/exit-codes.ts';
import type { Log } from '../../../node/base/logger.ts';
import { readConfig } from '../../../node/config/sources.ts';
import type { ProcessState } from '../../../node/observe/node-health.ts';
import type { ToParent, ToProcess } from '../../../node/supervisor/messages.ts';
import { startProcesses } from '../../../node/supervisor/parent.ts';

/** A process that only notes what it is sent. */
class Played extends EventEmitter {
  readonly pid = 1;
  readonly connected = true;
  number = 0;
  signal: string | null = null;

  send(message: ToProcess): void {
    if (message.kind === 'start') this.number = message.process;
  }
  kill(signal: string): void {
    this.signal = signal;
  }
  tell(message: ToParent): void {
    this.emit('message', message);
  }
  end(code: number): void {
    this.emit('exit', code, null);
  }
}

const serving: ProcessState = {
  phase: 'running',
  health: { status: 'ok', reasons: [] },
  readiness: { status: 'ok', reasons: [] },
  alone: null,
  cannotLeave: null,
};
const log = { info: () => {}, warn: () => {}, error: () => {} } as unknown as Log;

let root: string;
let started: Played[];
let node: ReturnType<typeof startProcesses>;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'warren-processes-'));
  started = [];
});
afterEach(() => {
  node.stop();
  for (const one of started) one.end(ExitCode.clean);
  rmSync(root, { recursive: true, force: true });
});

const processesFolder = () => join(root, 'n1', 'processes');

/** `withData`: further processes that have joined before. */
function start(processes: number, withData: readonly number[]): void {
  for (const number of withData) writeFolder(`${number}`);
  const flags = [`--data.folder=${root}`, `--node.processes=${processes}`, `--cluster.secret=${'x'.repeat(16)}`];
  const read = readConfig({ flags, environment: {} });
  if (!read.ok) throw new Error(read.error);
  node = startProcesses(read.config, log, () => {
    const one = new Played();
    started.push(one);
    return one as unknown as ChildProcess;
  });
}

function writeFolder(name: string): void {
  mkdirSync(join(processesFolder(), name, 'store'), { recursive: true });
  writeFileSync(join(processesFolder(), name, 'identity'), '{}');
}

const numbers = () => started.map(({ number }) => number);

it('starts a process again that has left, if the node needs it by now', () => {
  start(2, [2]);
  started[0]!.tell({ kind: 'state', state: serving });
  expect(numbers()).toEqual([1, 2]);
  started[1]!.end(ExitCode.left);
  expect(existsSync(join(processesFolder(), '2'))).toBe(false);
  expect(numbers()).toEqual([1, 2, 2]);
});

it('removes a folder at the next start if the node died while it did that', () => {
  writeFolder('2.left');
  start(1, [3]);
  expect(numbers()).toEqual([1, 3]);
  expect(readdirSync(processesFolder())).toEqual(['3']);
});

it('ends once the node has left the cluster, though a process has never joined', async () => {
  start(3, [2]);
  started[0]!.tell({ kind: 'state', state: serving });
  expect(numbers()).toEqual([1, 2, 3]);
  started[0]!.end(ExitCode.left);
  expect(started.map(({ signal }) => signal)).toEqual([null, null, 'SIGTERM']);
  started[2]!.end(ExitCode.clean);
  started[1]!.end(ExitCode.left);
  expect(await node.done).toBe(ExitCode.left);
  expect(numbers()).toEqual([1, 2, 3]);
});
