// A real RabbitMQ for tests that move things between it and Warren: Debian's package or the one that RABBITMQ_SERVER names, on free ports, with a temporary folder.
//
// State owned: the processes of the broker and of its name server, and the folder; all of it is gone afterwards.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { until } from './brokers.ts';

const server = process.env.RABBITMQ_SERVER ?? '/usr/lib/rabbitmq/bin/rabbitmq-server';
const startMillisecondsMax = 90_000;

/** True if RabbitMQ is not installed, for `describe.skipIf`. CI skips nothing. */
export function isRabbitMissing(): boolean {
  if (existsSync(server) || process.env.CI) return false;
  console.log(`skipped: there is no ${server}; .ci/toolchains installs it`);
  return true;
}

/** Call the result after the broker has started: the address of its management API. */
export function useRabbit(): () => string {
  let http = '';
  let folder = '';
  const children: ChildProcess[] = [];

  beforeAll(async () => {
    const [amqp, management, distribution, names] = await freePorts(4);
    folder = mkdtempSync(join(tmpdir(), 'warren-rabbitmq-'));
    const inFolder = (name: string, text: string) => {
      writeFileSync(join(folder, name), text);
      return join(folder, name);
    };
    const environment = {
      ...process.env,
      HOME: folder,
      // Another RabbitMQ may have its own Erlang beside it.
      PATH: `${dirname(server)}${delimiter}${process.env.PATH}`,
      // The lists of the management API follow the queues quickly, so that tests wait less. Idle schedulers of Erlang sleep instead of spinning.
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS:
        '+sbwt none +sbwtdcpu none +sbwtdio none -rabbit collect_statistics_interval 500 -rabbit quorum_tick_interval 500',
      ERL_EPMD_PORT: `${names}`,
      ERL_EPMD_ADDRESS: '127.0.0.1',
      RABBITMQ_NODENAME: `warren-test-${process.pid}@localhost`,
      RABBITMQ_DIST_PORT: `${distribution}`,
      RABBITMQ_MNESIA_BASE: join(folder, 'data'),
      RABBITMQ_LOG_BASE: join(folder, 'log'),
      RABBITMQ_ENABLED_PLUGINS_FILE: inFolder('plugins', '[rabbitmq_management].'),
      RABBITMQ_CONFIG_FILE: inFolder(
        'rabbitmq.conf',
        `listeners.tcp.default = 127.0.0.1:${amqp}\nmanagement.tcp.ip = 127.0.0.1\nmanagement.tcp.port = ${management}\n`,
      ),
    };
    // The port mapper is started here, because Erlang would start it as a daemon, which nobody ends.
    children.push(spawn('epmd', { env: environment, stdio: 'ignore' }));
    const output = openSync(join(folder, 'output'), 'w');
    children.push(spawn(server, { env: environment, stdio: ['ignore', output, output], detached: true }));
    closeSync(output);
    http = `http://127.0.0.1:${management}`;
    const isUp = () =>
      fetch(`${http}/api/overview`).then(
        () => true,
        () => false,
      );
    await until(isUp, startMillisecondsMax).catch((error: Error) => {
      throw new Error(`${error.message}\n${readFileSync(join(folder, 'output'), 'utf8')}`);
    });
  }, startMillisecondsMax + 5_000);

  afterAll(async () => {
    for (const child of children.reverse()) {
      const isOver = child.exitCode === null && child.signalCode === null ? once(child, 'exit') : null;
      // The server is a shell with an Erlang beneath it: both are in a process group of their own.
      if (child.spawnfile === server) process.kill(-child.pid!, 'SIGKILL');
      else child.kill('SIGKILL');
      await isOver;
    }
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  });
  return () => http;
}
