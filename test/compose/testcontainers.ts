// Starts the image as the modules of Testcontainers for RabbitMQ do, for test/compose.sh: they set variables, wait for a line of the log, and log in
// once through a published port.
//
//   testcontainers.js IMAGE
//
// Exit code 0 only if everything is as expected. State owned: its containers and their network, which it removes.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'amqplib';

const [image = ''] = process.argv.slice(2);
const network = `warren-testcontainers-${process.pid}`;
const startMillisecondsMax = 60_000;
const containers: string[] = [];

const docker = (...args: string[]): string => execFileSync('docker', args, { encoding: 'utf8' }).trim();

/** Returns the URL for guest, once the log has the line. */
async function start(...variables: string[]): Promise<string> {
  const environment = variables.flatMap((variable) => ['--env', variable]);
  const container = docker('create', '--network', network, '--publish', '127.0.0.1::5672', ...environment, image);
  containers.push(container);
  docker('start', container);
  const until = performance.now() + startMillisecondsMax;
  while (!docker('logs', container).includes('Server startup complete')) {
    assert(performance.now() < until, `${image} has not logged its start: ${docker('logs', container)}`);
    await sleep(100);
  }
  return `amqp://guest:guest@${docker('port', container, '5672')}`;
}

docker('network', 'create', network);
try {
  const password = 'RABBITMQ_DEFAULT_PASS=guest';
  const [open, closed] = await Promise.all([
    start('RABBITMQ_DEFAULT_USER=guest', password),
    start('WARREN_DEFAULT_PASSWORD=guest'),
  ]);
  await (await connect(open)).close();
  await assert.rejects(connect(closed), /403/);
} finally {
  if (containers.length > 0) docker('rm', '--force', '--volumes', ...containers);
  docker('network', 'rm', network);
}
