// Ports that are handed out stay reserved, also against other processes, until their process ends.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, test } from 'vitest';
import { freePorts, reservePorts } from '../../chaos/free-ports.ts';

const program = `
  const { freePorts } = await import('${new URL('../../dist/chaos/free-ports.js', import.meta.url)}');
  console.log(JSON.stringify(await freePorts(25)));
  process.stdin.resume();
`;

test('ports that nobody has bound yet are not handed out twice', async () => {
  const all = (await Promise.all(Array.from({ length: 100 }, () => freePorts(12)))).flat();
  expect(new Set(all).size).toBe(1200);
});

test('the ports of another process are reserved until it dies', async () => {
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  try {
    const ports = JSON.parse(String((await once(child.stdout, 'data'))[0])) as number[];
    for (const port of ports) expect(await reservePorts([port]), `port ${port}`).toBe(false);
    child.kill('SIGKILL');
    await once(child, 'close');
    expect(await reservePorts(ports)).toBe(true);
  } finally {
    child.kill('SIGKILL');
  }
});

test('a port with a listener is refused, and its block stays available', async () => {
  // Neither the system nor `freePorts` hands this port out.
  const port = 11_995;
  const server = createServer().listen(port, '127.0.0.1');
  await once(server, 'listening');
  expect(await reservePorts([port])).toBe(false);
  await once(server.close(), 'close');
  expect(await reservePorts([port])).toBe(true);
});
