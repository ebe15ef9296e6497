// The harness for clients in other languages: how long it waits for a program, and what it tells of one that fails.

import type { ChildProcess } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, test } from 'vitest';
import { startProgram } from './programs.ts';

const stepMilliseconds = 5_000;
const children = new Set<ChildProcess>();
afterEach(() => {
  for (const child of children) child.kill('SIGKILL');
  children.clear();
});

const start = (script: string, repair: () => Promise<void>) =>
  startProgram({ command: 'sh', args: ['-c', script] }, { kill: async () => {}, repair }, children, stepMilliseconds);

test('the time that a node takes to start does not count against a program', async () => {
  const program = start('echo start 1; read answer; echo $answer', () => sleep(stepMilliseconds + 500));
  expect(await program.finished()).toEqual(['done']);
});

test('a program that hangs fails, with the time of each step', async () => {
  const program = start('echo kill 1; read answer; echo start 1; read answer; read answer', async () => {});
  await expect(program.finished()).rejects.toThrow(
    /^not done in time: .*\nkill 1 \(\d+ to \d+ s\), start 1 \(\d+ to \d+ s\), now \d+ s\n/,
  );
});

test('a node that does not start fails the program that waits for it', async () => {
  const program = start('echo start 1; read answer', () => Promise.reject(new Error('n1 is not healthy')));
  await expect(program.finished()).rejects.toThrow('n1 is not healthy');
});
