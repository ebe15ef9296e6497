// The README's first commands and the manual's first AMQP program work as described, on nodes as `npm start` runs them.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { useCluster } from './support.ts';

const cluster = useCluster();
const root = fileURLToPath(new URL('../../', import.meta.url));

test('the program on the page for RabbitMQ clients publishes and receives an order', () => {
  const page = readFileSync(`${root}node/docs/protocols/rabbitmq.md`, 'utf8');
  const program = /```js\n([\s\S]*?)```/.exec(page)![1]!;
  const input = program.replace('amqp://guest:guest@localhost:5672', cluster().urls[0]!);
  expect(input).not.toBe(program);
  // The program runs in the checkout, where it finds amqplib.
  const options = { cwd: root, input, encoding: 'utf8', timeout: 60_000 } as const;
  expect(execFileSync(process.execPath, ['--input-type=module'], options)).toBe('paid\n');
});

test('the first commands of the README publish through one node, and receive through another after the first has died', async () => {
  const lines = readFileSync(`${root}README.md`, 'utf8')
    .split('\n')
    .filter((line) => line.startsWith('api'));
  const [definition, ...commands] = lines.map((line) =>
    line.replace(/http:\/\/127\.0\.0\.1:1567(\d)/g, (_, digit) => cluster().nodes[Number(digit) - 2]!.http),
  );
  const run = (some: readonly string[]) =>
    execFileSync('sh', ['-ec', [definition, ...some].join('\n')], { encoding: 'utf8', stdio: 'pipe', timeout: 60_000 });
  run(commands.slice(0, -1));
  await cluster().nodes[0]!.kill();
  await expect.poll(() => run(commands.slice(-1))).toContain('world');
});
