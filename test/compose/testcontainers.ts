// Starts the images as the modules of Testcontainers for RabbitMQ do, for test/compose.sh: they set variables, copy a config file, wait for a line of
// the log, and log in once through a published port.
//
//   testcontainers.js IMAGE IMAGE_FOR_TESTS
//
// Exit code 0 only if everything is as expected. State owned: its containers and their network, which it removes.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'amqplib';

const [image = '', imageForTests = ''] = process.argv.slice(2);
const network = `warren-testcontainers-${process.pid}`;
const startMillisecondsMax = 60_000;
const folder = mkdtempSync(join(tmpdir(), 'warren-testcontainers-'));
const containers: string[] = [];

const docker = (...args: string[]): string => execFileSync('docker', args, { encoding: 'utf8' }).trim();

/** Returns HOST:PORT for AMQP, once the log has the line. */
async function start(name: string, port: number): Promise<string> {
  const variables = [
    'RABBITMQ_DEFAULT_USER=guest',
    'RABBITMQ_DEFAULT_PASS=guest',
    'RABBITMQ_CONFIG_FILE=/etc/custom.conf',
    'RABBITMQ_NODE_PORT=5700',
  ].flatMap((variable) => ['--env', variable]);
  const container = docker('create', '--network', network, '--publish', `127.0.0.1::${port}`, ...variables, name);
  containers.push(container);
  docker('cp', join(folder, 'custom.conf'), `${container}:/etc/custom.conf`);
  docker('start', container);
  const until = performance.now() + startMillisecondsMax;
  while (!docker('logs', container).includes('Server startup complete')) {
    assert(performance.now() < until, `${name} has not logged its start: ${docker('logs', container)}`);
    await sleep(100);
  }
  return docker('port', container, `${port}`);
}

docker('network', 'create', network);
try {
  writeFileSync(join(folder, 'custom.conf'), 'default_vhost = from-file\n', { mode: 0o644 });
  const [closed, open] = await Promise.all([start(image, 5672), start(imageForTests, 5700)]);
  await (await connect(`amqp://guest:guest@${open}/from-file`)).close();
  await assert.rejects(connect(`amqp://guest:guest@${closed}`), /403/);
} finally {
  if (containers.length > 0) docker('rm', '--force', '--volumes', ...containers);
  docker('network', 'rm', network);
  rmSync(folder, { recursive: true });
}
