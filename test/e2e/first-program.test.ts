// The README's first program works as described, on nodes as `npm start` runs them.

import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { useCluster } from './support.ts';

const cluster = useCluster();
const root = fileURLToPath(new URL('../../', import.meta.url));

test('the first program ships ten orders through another node', () => {
  const readme = readFileSync(`${root}README.md`, 'utf8');
  const program = /```js\n([\s\S]*?)```/.exec(readme)![1]!;
  const { urls } = cluster();
  const ported = program.replace(/amqp:\/\/guest:guest@127\.0\.0\.1:567(\d)/g, (_, digit) => urls[Number(digit) - 2]!);
  expect(ported).not.toBe(program);
  // The program runs in the checkout, where it finds amqplib.
  const file = `${root}first-${process.pid}.mjs`;
  writeFileSync(file, ported);
  try {
    const printed = execFileSync(process.execPath, [file], { encoding: 'utf8', timeout: 60_000 });
    expect(printed.trim().split('\n')).toEqual(Array.from({ length: 10 }, (_, i) => `ship order ${i + 1}`));
  } finally {
    rmSync(file);
  }
});

test('the first commands of the README publish through one node, and receive through another after the first has died', async () => {
  const lines = readFileSync(`${root}README.md`, 'utf8')
    .split('\n')
    .filter((line) => line.startsWith('ask'));
  const [definition, ...commands] = lines.map((line) =>
    line.replace(/http:\/\/127\.0\.0\.1:1567(\d)/g, (_, digit) => cluster().nodes[Number(digit) - 2]!.http),
  );
  const run = (some: readonly string[]) =>
    execFileSync('sh', ['-ec', [definition, ...some].join('\n')], { encoding: 'utf8', stdio: 'pipe', timeout: 60_000 });
  run(commands.slice(0, -1));
  await cluster().nodes[0]!.kill();
  await expect.poll(() => run(commands.slice(-1))).toContain('world');
});
