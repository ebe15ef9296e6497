// docker-compose.yml on a real engine. test/compose.sh does the work and prints its measurements; this test checks them. Runs only in CI and the soak:
// a user's `npm run test:all` should not build an image and start containers.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { isLong } from '../support/rounds.ts';

const script = fileURLToPath(new URL('../compose.sh', import.meta.url));
const secondsMax = 1200;

it(
  'the docker compose cluster starts, stops and survives',
  async (context) => {
    if (!process.env.CI && !isLong) context.skip('only in CI and the soak; test/compose.sh runs it anywhere');
    const child = spawn(script, isLong ? [] : ['--short'], {
      stdio: ['ignore', 'pipe', 'inherit'],
      signal: context.signal,
    });
    const closed = once(child, 'close');
    let skipped = '';
    const lines: string[] = [];
    for await (const line of createInterface(child.stdout)) {
      lines.push(line);
      if (line.startsWith('compose: ')) console.log(line);
      skipped = /^compose: skipped: (.*)/.exec(line)?.[1] ?? skipped;
    }
    const [code] = await closed;
    expect(code, lines.slice(-200).join('\n')).toBe(0);
    if (skipped !== '') context.skip(skipped);
  },
  secondsMax * 1000,
);
