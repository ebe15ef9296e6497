// A node whose log is not read keeps serving, and the log then tells how many lines are missing.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { freeBasePort } from '../support/ports.ts';

const main = fileURLToPath(new URL('../../dist/node/main.js', import.meta.url));
/** More bytes of refused logins than pipes hold. */
const logins = 1500;
/** Some of the logins wait for seconds, because so many fail; the others are refused at once. */
const loginsAtOnce = 500;
/** Matches the terminal's echo as well as log lines. */
const user = `\u009b31m${'x'.repeat(200)}\n{"forged"}\u2028`;

let root: string;
let port: number;
let child: ChildProcess;

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'warren-test-'));
  port = await freeBasePort();
});
afterEach(async () => {
  const ended = once(child, 'exit');
  child.stdout?.resume();
  if (child.kill('SIGTERM')) await ended;
  rmSync(root, { recursive: true, force: true });
});

const get = (path: string, headers = {}) => fetch(`http://127.0.0.1:${port + 10_000}${path}`, { headers });

test.each([
  ['a node', true, ['node', '--amqp.port', '', '--http.port', '', '--peer.port', '', '--log.waiting.bytes', '0']],
  ['a launcher', false, ['start', '--nodes', '1', '--port', '']],
])('%s whose output is not read keeps serving, and reports the missing lines', async (_, isNode, flags) => {
  const ports = [port, port + 10_000, port + 20_000];
  const given = flags.map((flag) => (flag === '' ? `${ports.shift()}` : flag));
  const data = isNode ? `--data.folder=${root}` : `--data=${root}`;
  child = spawn(process.execPath, [main, ...given, data], { stdio: ['ignore', 'pipe', 'inherit'] });
  for (let tries = 0; tries < 600 && (await get('/health').catch(() => null))?.ok !== true; tries++) await sleep(50);

  const authorization = `Basic ${Buffer.from(`${user}:x`).toString('base64')}`;
  for (let at = 0; at < logins; at += loginsAtOnce)
    await Promise.all(
      Array.from({ length: loginsAtOnce }, () => get('/api/whoami', { authorization }).then((one) => one.text())),
    );
  const begun = performance.now();
  expect((await get('/health')).status).toBe(200);
  expect(performance.now() - begun).toBeLessThan(1000);

  let text = '';
  child.stdout!.setEncoding('utf8').on('data', (some: string) => {
    text += some;
  });
  let lines: string[] = [];
  const refused = () => lines.filter((line) => line.includes('"login refused"'));
  const missing = () => lines.map((line) => Number(/"lines":(\d+),"msg":"log lines were dropped/.exec(line)?.[1] ?? 0));
  const sum = () => refused().length + missing().reduce((all, some) => all + some, 0);
  for (let tries = 0; tries < 100 && sum() < logins; tries++) {
    await sleep(50);
    lines = text.split('\n');
  }
  expect(sum()).toBe(logins);
  expect(missing().some((some) => some > 0)).toBe(isNode);
  expect(refused()[0]).toContain('"user":"\\u009b31mxxx');
  expect(JSON.parse(refused()[0]!)).toMatchObject({
    user,
    remoteAddress: '127.0.0.1',
    reason: 'there is no such user',
  });
});
