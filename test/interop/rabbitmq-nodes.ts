// A real RabbitMQ on loopback: by default Debian's package or the one that RABBITMQ_SERVER names, on free ports, with a temporary folder.
//
// State owned: the processes of the nodes and of their name server, and the folder; all of it is gone after `stop`.

import { type ChildProcess, exec, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { freePorts } from '../../chaos/free-ports.ts';

export const rabbitServer = process.env.RABBITMQ_SERVER ?? '/usr/lib/rabbitmq/bin/rabbitmq-server';
/** For each node. */
export const startMillisecondsMax = 90_000;
/** Idle schedulers of Erlang sleep instead of spinning. */
const erlangFlags = '+sbwt none +sbwtdcpu none +sbwtdio none -kernel inet_dist_use_interface {127,0,0,1}';

export class RabbitCluster {
  readonly nodes: { readonly url: string; readonly http: string; readonly mqtt: string; readonly pid: number }[] = [];
  readonly #folder = mkdtempSync(join(tmpdir(), 'warren-rabbitmq-'));
  readonly #children: ChildProcess[] = [];
  readonly #server: string;
  #environment: NodeJS.ProcessEnv | undefined;

  constructor(server = rabbitServer) {
    this.#server = server;
  }

  /** `plugins` come beside the management plugin, and `flags` go to Erlang. Call `stop` also if this rejects. */
  async start(count: number, plugins: readonly string[], flags = ''): Promise<void> {
    const [mapperPort, ...ports] = await freePorts(1 + 4 * count);
    const names = Array.from({ length: count }, (_, at) => `warren-test-${process.pid}-${at}@localhost`);
    const common = {
      ...process.env,
      HOME: this.#folder,
      // Another RabbitMQ may have its own Erlang beside it.
      PATH: `${dirname(this.#server)}${delimiter}${process.env.PATH}`,
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: `${erlangFlags} ${flags}`,
      ERL_EPMD_PORT: `${mapperPort}`,
      ERL_EPMD_ADDRESS: '127.0.0.1',
      RABBITMQ_MNESIA_BASE: join(this.#folder, 'data'),
      RABBITMQ_LOG_BASE: join(this.#folder, 'log'),
      RABBITMQ_ENABLED_PLUGINS_FILE: this.#write('plugins', `[${['rabbitmq_management', ...plugins]}].`),
    };
    // The port mapper is started here, because Erlang would start it as a daemon, which nobody ends.
    this.#children.push(spawn('epmd', { env: common, stdio: 'ignore' }));
    for (const [at, name] of names.entries()) {
      const [amqp, management, distribution, mqtt] = ports.slice(4 * at);
      const peers = at === 0 ? [] : names.slice(0, at + 1);
      const settings = [
        `listeners.tcp.default = 127.0.0.1:${amqp}`,
        'management.tcp.ip = 127.0.0.1',
        `management.tcp.port = ${management}`,
        ...(plugins.includes('rabbitmq_mqtt') ? [`mqtt.listeners.tcp.default = 127.0.0.1:${mqtt}`] : []),
        ...peers.map((peer, i) => `cluster_formation.classic_config.nodes.${i + 1} = ${peer}`),
      ];
      const own = {
        RABBITMQ_NODENAME: name,
        RABBITMQ_DIST_PORT: `${distribution}`,
        RABBITMQ_PID_FILE: join(this.#folder, `${at}.pid`),
        RABBITMQ_CONFIG_FILE: this.#write(`${at}.conf`, `${settings.join('\n')}\n`),
      };
      const http = `http://127.0.0.1:${management}`;
      this.#environment ??= { ...common, ...own };
      await this.#launch({ ...common, ...own }, http);
      const pid = Number(readFileSync(own.RABBITMQ_PID_FILE, 'utf8'));
      this.nodes.push({ url: `amqp://guest:guest@127.0.0.1:${amqp}`, http, mqtt: `mqtt://127.0.0.1:${mqtt}`, pid });
    }
  }

  /** Runs a shell command in which `rabbitmqctl` reaches the first node. Returns its output. */
  async shell(command: string): Promise<string> {
    return (await promisify(exec)(command, { env: this.#environment })).stdout;
  }

  async stop(): Promise<void> {
    for (const child of this.#children.splice(0).reverse()) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      // The server is a shell with an Erlang beneath it: both are in a process group of their own.
      process.kill(child.spawnfile === this.#server ? -child.pid! : child.pid!, 'SIGKILL');
      await once(child, 'exit');
    }
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 });
  }

  async #launch(env: NodeJS.ProcessEnv, http: string): Promise<void> {
    const path = join(this.#folder, 'output');
    const output = openSync(path, 'a');
    this.#children.push(spawn(this.#server, { env, stdio: ['ignore', output, output], detached: true }));
    closeSync(output);
    const headers = { authorization: `Basic ${btoa('guest:guest')}` };
    const isOk = async (route: string) => (await fetch(`${http}/api/${route}`, { headers }).catch(() => null))?.ok;
    for (const began = performance.now(); performance.now() - began < startMillisecondsMax; await sleep(100)) {
      // The overview can still fail when the health check has passed.
      if ((await isOk('health/checks/protocol-listener/amqp')) && (await isOk('overview'))) return;
    }
    throw new Error(`RabbitMQ did not start in time\n${readFileSync(path, 'utf8')}`);
  }

  #write(name: string, text: string): string {
    writeFileSync(join(this.#folder, name), text);
    return join(this.#folder, name);
  }
}
