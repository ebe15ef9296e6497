// The manual's example of SNS, on a cluster with the settings of `npm start`. The ports differ, and the node calls only loopback.

import { execFile, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../../chaos/free-ports.ts';
import { startWarren } from '../../../node/library/index.ts';
import { root } from '../../support/root.ts';
import { isMissing, manualExample, python } from '../programs.ts';
import { awsEnvironment } from './aws-environment.ts';

it.skipIf(isMissing('Python', python('-c', 'import boto3')))('the example fills the queues as it says', async () => {
  const warren = await startWarren({ nodes: 1, settings: { 'bridges.allow': 'loopback' } });
  onTestFinished(() => warren.stop());
  const cwd = mkdtempSync(join(tmpdir(), 'warren-test-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const [port] = await freePorts(1);
  const { origin } = new URL(warren.httpUrl);
  const example = (language: string) =>
    manualExample('protocols/sns.md', language)
      .replaceAll('8080', `${port}`)
      .replaceAll('http://127.0.0.1:15672', origin);
  expect(example('python')).toContain(origin);
  writeFileSync(join(cwd, 'uploads.py'), example('python'));
  const handler = spawn(process.execPath, ['--input-type=module', '-e', example('js')]);
  onTestFinished(() => void handler.kill());
  let printed = '';
  handler.stdout.on('data', (chunk) => (printed += chunk));
  const commands = `
    npx() { shift; "${process.execPath}" "${join(root, 'node/warren.js')}" "$@" --http ${warren.httpUrl}; }
    python3() { "${python().command}" "$@"; }`;
  const env = { ...process.env, ...awsEnvironment(origin, { id: 'any', secret: 'any' }) };
  const run = async (lines: string) =>
    (await promisify(execFile)('bash', ['-ec', `${commands}\n${lines}`], { cwd, env })).stdout;

  await run(example('sh'));
  const promised = Array.from(example('sh').matchAll(/(\d+) in (\w+)/g), ([, count, name]) => [name, Number(count)]);
  const counts = async () => {
    const queues: { name: string; messages: number }[] = JSON.parse(await run('npx warren queues --json'));
    return queues.map(({ name, messages }) => [name, messages]).sort();
  };
  await expect.poll(counts, { interval: 500 }).toEqual(promised.sort());
  expect(await run('npx warren get failed')).toContain('broken.png');
  expect(printed.trim().split('\n').sort()).toEqual(['resize broken.png', 'resize broken.png', 'resize cat.png']);
});
