// The low priority of a starting node ends, whether the node serves or not.

import { spawn } from 'node:child_process';
import { readdirSync } from 'node:fs';
import os from 'node:os';
import process from 'node:process';
import { describe, expect, it } from 'vitest';
import { lowerWhileStarting, mayChangePriorities } from '../../chaos/targets/priority.ts';

const { PRIORITY_BELOW_NORMAL: low, PRIORITY_NORMAL: normal } = os.constants.priority;

describe.skipIf(!mayChangePriorities).concurrent('a starting process', () => {
  it.for([
    ['serves', true],
    ['is too slow to serve', false],
  ] as const)('gets its priority back when it %s', { timeout: 30_000 }, async ([, serves], { onTestFinished }) => {
    const child = spawn(process.execPath, ['-e', 'setTimeout(() => {}, 60_000)'], { stdio: 'ignore' });
    onTestFinished(() => void child.kill());

    const restored = lowerWhileStarting(child, async () => serves);
    expect(os.getPriority(child.pid)).toBe(low);
    await restored;

    const priorities = readdirSync(`/proc/${child.pid}/task`).map((thread) => os.getPriority(Number(thread)));
    expect(new Set(priorities)).toEqual(new Set([normal]));
  });
});
