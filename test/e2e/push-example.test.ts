// The manual's example of a push, on a cluster with the settings of `npm start`. Only the ports differ.

import { execFile, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { startWarren } from '../../node/library/index.ts';
import { manualExample } from '../interop/programs.ts';

const command = fileURLToPath(new URL('../../node/warren.js', import.meta.url));

it('resizes one message, and makes a dead letter of the other', async () => {
  const warren = await startWarren({ nodes: 1 });
  onTestFinished(() => warren.stop());
  const [port] = await freePorts(1);
  const example = (language: string) => manualExample('guides/pushes.md', language).replaceAll('8080', `${port}`);
  const handler = spawn(process.execPath, ['--input-type=module', '-e', example('js')]);
  onTestFinished(() => void handler.kill());
  let printed = '';
  handler.stdout.on('data', (chunk) => (printed += chunk));
  const npx = `npx() { shift; "${process.execPath}" "${command}" "$@" --http ${warren.httpUrl}; }`;
  const run = async (lines: string) => (await promisify(execFile)('bash', ['-ec', `${npx}\n${lines}`])).stdout;

  expect(await run(example('sh'))).toMatch(/resize +images +http/);
  await expect.poll(() => run('npx warren get failed'), { timeout: 30_000 }).toContain('notes.txt');
  expect(printed).toBe('resize cat.png\nresize notes.txt\nresize notes.txt\n');
}, 90_000);
