// The launcher, with scripts instead of nodes.

import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { readConfig } from '../../../node/config/sources.ts';
import { type Launch, type LaunchTimes, launch } from '../../../node/dev-cluster/launch.ts';
import { type LaunchOptions, parseLaunchFlags } from '../../../node/dev-cluster/options.ts';
import { planNodes } from '../../../node/dev-cluster/plan.ts';
import { openDataFolder } from '../../../node/server/data-folder.ts';
import type { Key } from '../../../node/settings/index.ts';
import { addLineDoor } from '../../support/line-door.ts';
import { freeBasePort } from '../../support/ports.ts';

const script = fileURLToPath(new URL('fake-node.mjs', import.meta.url));
const quick: Partial<LaunchTimes> = { restart: 50, restartMax: 150, healthPoll: 20 };

let root: string;
let lines: string[];
let running: Launch | null;
let waiting: (() => void)[];

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'warren-test-'));
  lines = [];
  waiting = [];
  running = null;
});
afterEach(async () => {
  running?.stop();
  await running?.done;
  rmSync(root, { recursive: true, force: true });
});

interface Wishes {
  environment?: Record<string, string>;
  times?: Partial<LaunchTimes>;
  isTerminal?: boolean;
}

function start(options: LaunchOptions, { environment = {}, times = {}, isTerminal = false }: Wishes = {}): Launch {
  const print = (line: string) => {
    lines.push(line);
    for (const look of waiting) look();
  };
  running = launch(options, {
    script,
    environment,
    print,
    printError: print,
    isTerminal,
    colours: false,
    times: { ...quick, ...times },
  });
  return running;
}

/** Resolves with the first line that matches, now or later. */
function line(pattern: RegExp): Promise<string> {
  return new Promise((resolve) => {
    const look = () => {
      const found = lines.find((text) => pattern.test(text));
      if (found !== undefined) resolve(found);
    };
    waiting.push(look);
    look();
  });
}

const pidIn = (text: string): number => Number(/pid (\d+)/.exec(text)?.[1]);

function lives(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

describe('the flags of warren start', () => {
  it('have defaults', () => {
    expect(parseLaunchFlags([])).toEqual({
      ok: true,
      options: { nodesCount: 3, port: 5672, dataFolder: './data' },
      printsJson: false,
    });
    expect(parseLaunchFlags(['--port', '0', '--json'])).toMatchObject({ options: { port: 0 }, printsJson: true });
    expect(parseLaunchFlags(['--ephemeral', '--nodes', '1'])).toMatchObject({
      options: { nodesCount: 1, dataFolder: null },
    });
    expect(parseLaunchFlags(['--data=~/of tests'])).toMatchObject({
      options: { dataFolder: join(homedir(), 'of tests') },
    });
  });

  it.each([
    [['--nodes', '4'], '--nodes = "4": must be one of 1, 3, 5'],
    [['--nodes'], '--nodes'],
    [['--port', '46000'], '--port = "46000": must be an integer from 1 to 45531'],
    [['--port', 'x'], '--port = "x": must be an integer'],
    [['--data', ''], '--data'],
    [['--data', 'x', '--ephemeral'], 'cannot be used together'],
    [['--colour'], "Unknown option '--colour'"],
    [['start'], 'Unexpected argument'],
  ])('refuse %o', (flags, message) => {
    const parsed = parseLaunchFlags(flags);
    expect(parsed.ok ? '' : parsed.error).toContain(message);
  });
});

describe('the settings of the nodes', () => {
  it.each([
    [{}, 'warn'],
    [{ WARREN_LOG_LEVEL: 'debug' }, 'debug'],
  ])('given %o, show log lines from %s on', (environment, level) => {
    const plan = planNodes({ nodesCount: 1, dataFolder: '.', port: 5672 }, '.', 'x'.repeat(16), environment);
    expect(plan.ok && plan.nodes[0]?.config.settings['log.level']).toBe(level);
    expect(plan.ok && plan.environment).toMatchObject({ WARREN_LOG_LEVEL: level });
  });

  it('may have their secret in a file', () => {
    const file = join(root, 'shared-secret');
    writeFileSync(file, `${'s'.repeat(16)}\n`);
    const environment = { WARREN_CLUSTER_SECRET_FILE: file };
    const plan = planNodes({ nodesCount: 3, dataFolder: '.', port: 5672 }, '.', 'x'.repeat(16), environment);
    expect(plan.ok && plan.nodes[2]?.config.settings['cluster.secret']).toBe('s'.repeat(16));
  });

  const kafkaOf = (environment: Readonly<Record<string, string>>, port = 5672, nodesCount = 3) => {
    const plan = planNodes({ nodesCount, dataFolder: '.', port }, '.', 'x'.repeat(16), environment);
    if (!plan.ok) return plan.error;
    return plan.nodes.map(({ config: { settings } }) => [settings['kafka.port'], settings['kafka.address']].join(' '));
  };

  it('have ports for Kafka from 9092 on, which follow those of AMQP, and addresses that follow the first one', () => {
    expect(kafkaOf({})).toEqual(['9092 ', '9093 ', '9094 ']);
    expect(kafkaOf({}, 6010)).toEqual(['9430 ', '9431 ', '9432 ']);
    expect(kafkaOf({ WARREN_KAFKA_PORT: '7000', WARREN_KAFKA_ADDRESS: 'me.example:70' })).toEqual([
      '7000 me.example:70',
      '7001 me.example:71',
      '7002 me.example:72',
    ]);
    expect(kafkaOf({ WARREN_KAFKA_PORT: '0' })).toEqual(['0 ', '0 ', '0 ']);
  });

  it('have no port for Kafka where the user has given it another use', () => {
    expect(kafkaOf({ WARREN_SQS_PORT: '9092' }, 5672, 1)).toEqual(['0 ']);
    const files = { WARREN_TLS_CERTIFICATE_FILE: 'c.pem', WARREN_TLS_KEY_FILE: 'k.pem' };
    const both = { WARREN_KAFKA_PORT: '9092', WARREN_KAFKA_TLS_PORT: '9093', ...files };
    expect(kafkaOf(both)).toBe(
      'port 9093 is used for both kafka.tls.port on n1 and kafka.port on n2, and the nodes share this machine: choose another port for one of the settings',
    );
    expect(kafkaOf({ ...both, WARREN_KAFKA_TLS_PORT: '9292' })).toEqual(['9092 ', '9093 ', '9094 ']);
  });

  const portsOf = (key: string, environment: Readonly<Record<string, string>>, port = 5672) => {
    const plan = planNodes({ nodesCount: 3, dataFolder: '.', port }, '.', 'x'.repeat(16), environment);
    return plan.ok ? plan.nodes.map(({ config }) => config.settings[key as Key]) : plan.error;
  };

  it('have ports of their own for every door that the user opens', () => {
    const files = { WARREN_TLS_CERTIFICATE_FILE: 'c.pem', WARREN_TLS_KEY_FILE: 'k.pem' };
    expect(portsOf('sqs.port', { WARREN_SQS_PORT: '9324' }, 6000)).toEqual([9324, 9325, 9326]);
    expect(portsOf('prometheus.port', { WARREN_PROMETHEUS_PORT: '15692' })).toEqual([15692, 15693, 15694]);
    expect(portsOf('http.tls.port', { WARREN_HTTP_TLS_PORT: '15671', ...files })).toEqual([15671, 15670, 15669]);
    // The address names this port, so it does not move with --port.
    const outside = { WARREN_KAFKA_OUTSIDE_ADDRESS: 'me.example:9192' };
    expect(portsOf('kafka.outside.port', outside, 6000)).toEqual([9192, 9193, 9194]);
  });

  it('have ports for Redis from 6379 on', () => {
    expect(portsOf('redis.port', {})).toEqual([6_379, 6_380, 6_381]);
  });

  it('have ports for STOMP from 61613 on', () => {
    expect(portsOf('stomp.port', {})).toEqual([61_613, 61_614, 61_615]);
  });

  it('have ports for MQTT from 1883 on, or above another --port, unless the user has closed or chosen them', () => {
    expect(portsOf('mqtt.port', {})).toEqual([1883, 1884, 1885]);
    expect(portsOf('mqtt.port', {}, 2000)).toEqual([18_000, 18_001, 18_002]);
    expect(portsOf('mqtt.port', { WARREN_MQTT_PORT: '1900' }, 2000)).toEqual([1900, 1901, 1902]);
    expect(portsOf('mqtt.port', { WARREN_MQTT_PORT: '0' })).toEqual([0, 0, 0]);
  });

  it('move the default port of a further door with --port, but not a chosen one', () => {
    onTestFinished(addLineDoor(1783));
    expect(portsOf('lines.port', {})).toEqual([1783, 1784, 1785]);
    expect(portsOf('lines.port', {}, 5772)).toEqual([1883, 1884, 1885]);
    expect(portsOf('kafka.port', { WARREN_KAFKA_PORT: '9092' }, 5772)).toEqual([9092, 9093, 9094]);
  });

  it('with a port for TLS have one each, different from all others', () => {
    const files = { WARREN_AMQP_TLS_CERTIFICATE_FILE: 'c.pem', WARREN_AMQP_TLS_KEY_FILE: 'k.pem' };
    const environment = { WARREN_AMQP_TLS_PORT: '5671', ...files };
    const plan = planNodes({ nodesCount: 3, dataFolder: '.', port: 5672 }, '.', 'x'.repeat(16), environment);
    expect(plan.ok && plan.nodes.map(({ config }) => config.settings['amqp.tls.port'])).toEqual([5671, 5670, 5669]);
  });
});

describe('a launcher', () => {
  it('starts three nodes, prints their addresses, and stops them cleanly', async () => {
    const port = await freeBasePort();
    const { done, stop } = start({ nodesCount: 3, dataFolder: root, port });
    await line(/^ready/);
    const first = lines.findIndex((text) => text.startsWith('n1 '));
    for (const [at, name] of ['n1', 'n2', 'n3'].entries()) {
      expect(lines[first + at]).toMatch(
        new RegExp(
          `^${name}  pid \\d+  amqp 127.0.0.1:${port + at}  http 127.0.0.1:${port + 10000 + at}  kafka 127.0.0.1:${port + 3420 + at}  mqtt 127.0.0.1:${port + 16_000 + at}  stomp 127.0.0.1:${port + 13_000 + at}  redis 127.0.0.1:${port + 7_000 + at}  peers 127.0.0.1:${port + 20000 + at}  data ${join(root, name)}$`,
        ),
      );
    }
    expect(await line(/^ready/)).toContain(`amqp://guest:guest@127.0.0.1:${port} `);
    expect(await line(/opens the web UI/)).toContain(`  http://127.0.0.1:${port + 10000}/ `);
    // The nodes' own lines are printed unchanged. All nodes have the same secret, which only the user may read.
    expect(JSON.parse(await line(/^\{.*"node":"n2"/))).toMatchObject({ msg: 'the fake runs' });
    const secret = readFileSync(join(root, 'secret'), 'utf8').trim();
    expect(await (await fetch(`http://127.0.0.1:${port + 10001}/health`)).json()).toMatchObject({
      secret: secret.length,
    });
    expect(statSync(join(root, 'secret')).mode & 0o777).toBe(0o600);
    const pids = ['n1', 'n2', 'n3'].map((name) => pidIn(lines.find((text) => text.startsWith(`${name}  `)) ?? ''));
    expect(pids.every(lives)).toBe(true);
    stop();
    stop();
    expect(await done).toBe(0);
    expect(pids.some(lives)).toBe(false);
  });

  it('stops cleanly while its nodes are starting', async () => {
    const { done, stop } = start({ nodesCount: 3, dataFolder: root, port: await freeBasePort() });
    await line(/^n3 {2}pid/);
    stop();
    expect(await done).toBe(0);
    expect(lines.filter((text) => text.includes('did not stop'))).toEqual([]);
  });

  it('does not restart a node that has left the cluster for good', async () => {
    const port = await freeBasePort();
    const { done, stop } = start({ nodesCount: 3, dataFolder: root, port }, { environment: { FAKE_LEFT: 'n2' } });
    await line(/^ready/);
    expect(lines.filter((text) => text.includes('n2 has permanently left the cluster'))).toHaveLength(1);
    expect(lines.some((text) => text.startsWith('n2 died'))).toBe(false);
    stop();
    expect(await done).toBe(0);
  });

  it('restarts a node that died, after a longer wait each time', async () => {
    const port = await freeBasePort();
    const { done, stop } = start({ nodesCount: 1, dataFolder: root, port });
    await line(/^ready/);
    process.kill(pidIn(await line(/^n1 {2}pid/)), 'SIGKILL');
    expect(await line(/^n1 died/)).toMatch(
      /^n1 died \(pid \d+, signal SIGKILL, after \d+\.\d s\): restarting in 0.05 s$/,
    );
    const back = await line(/^n1 is back/);
    process.kill(pidIn(back), 'SIGTERM');
    expect(await line(/^n1 died .*exit code 0/)).toContain('in 0.1 s');
    await line(new RegExp(`^n1 is back \\(pid (?!${pidIn(back)})`));
    fetch(`http://127.0.0.1:${port + 10000}/die`).catch(() => {});
    expect(await line(/^n1 died .*exit code 7/)).toContain('in 0.15 s');
    // The launcher is stopped while no node runs.
    stop();
    expect(await done).toBe(0);
    expect(lines.filter((text) => text.startsWith('ready'))).toHaveLength(1);
  });

  it('ends with an error when a node cannot start at all', async () => {
    const port = await freeBasePort();
    const { done } = start({ nodesCount: 3, dataFolder: root, port }, { environment: { FAKE_REFUSE: 'n2' } });
    expect(await done).toBe(1);
    expect(await line(/^n2: /)).toBe('n2: warren: something that n2 cannot start with');
    expect(await line(/^warren:/)).toBe('warren: n2 cannot start; stopping all nodes');
    expect(lines.some((text) => text.startsWith('ready'))).toBe(false);
  });

  it('kills a node that does not stop', async () => {
    const port = await freeBasePort();
    const environment = { FAKE_STUBBORN: 'n1', WARREN_STOP_MILLISECONDS: '150', WARREN_HAND_OVER_MILLISECONDS: '10' };
    const { done, stop } = start({ nodesCount: 1, dataFolder: root, port }, { environment, times: { stopSlack: 0 } });
    await line(/^ready/);
    stop();
    expect(await done).toBe(1);
    expect(lines.slice(-2)).toEqual([
      'n1 did not stop in time; killing it',
      'n1 did not stop cleanly (signal SIGKILL)',
    ]);
  });

  it('changes nothing when a port is busy', async () => {
    const port = await freeBasePort();
    const blocker = createServer();
    await new Promise<void>((resolve) => blocker.listen(port + 10001, '127.0.0.1', resolve));
    expect(await start({ nodesCount: 3, dataFolder: join(root, 'data'), port }).done).toBe(1);
    blocker.close();
    expect(lines).toEqual([
      expect.stringMatching(
        new RegExp(
          `^warren: port ${port + 10001} on 127.0.0.1 is in use by another program, but n2 needs it \\(http\\.port\\); try other ports: warren start --port \\d+$`,
        ),
      ),
    ]);
    expect(readdirSync(root)).toEqual([]);
  });

  it('changes nothing when a setting is invalid, or a data folder is in use or belongs to another cluster', async () => {
    const port = await freeBasePort();
    const options = { nodesCount: 3, dataFolder: root, port };
    expect(await start(options, { environment: { WARREN_LOG_LEVEL: 'loud' } }).done).toBe(1);
    expect(lines.pop()).toContain('log.level = "loud" (environment variable WARREN_LOG_LEVEL): must be one of');
    const single = readConfig({ flags: ['--data.folder', root], environment: {} });
    const opened = single.ok ? openDataFolder(single.config) : single;
    if (!opened.ok) throw new Error(opened.error);
    opened.folder.commit({ clusterId: 'c'.repeat(32), nodes: [{ node: 1, name: 'n1', uuid: 'u'.repeat(32) }] });
    expect(await start({ ...options, nodesCount: 1 }).done).toBe(1);
    expect(lines.pop()).toContain(`in use by process ${process.pid}`);
    opened.folder.release();
    expect(await start(options).done).toBe(1);
    expect(lines.pop()).toContain('belongs to a cluster with the nodes 1=n1, not 1=n1,2=n2,3=n3');
    expect(readdirSync(root)).toEqual(['n1']);
  });

  it('removes the folder of --ephemeral in every case', async () => {
    const port = await freeBasePort();
    const { done, stop } = start({ nodesCount: 1, dataFolder: null, port });
    await line(/^ready/);
    const folder = /data (\S+)\/n1$/.exec(await line(/^n1 {2}pid/))?.[1] ?? '';
    expect(existsSync(join(folder, 'secret'))).toBe(true);
    stop();
    expect(await done).toBe(0);
    expect(existsSync(folder)).toBe(false);
  });

  it('formats log lines for people on a terminal', async () => {
    const port = await freeBasePort();
    start({ nodesCount: 1, dataFolder: root, port }, { isTerminal: true });
    expect(await line(/the fake runs/)).toMatch(/^n1 \[\d\d:\d\d:\d\d\.\d{3}\] INFO: the fake runs$/);
  });

  it('with --port 0 is not ready while a healthy node does not advertise the addresses', async () => {
    start({ nodesCount: 1, dataFolder: root, port: 0 }, { times: { patience: 2_000 } });
    // On a busy machine the reason may still be that the node does not answer.
    expect(await line(/^ready|is not ready yet/)).toMatch(
      /^n1 is not ready yet: (waiting for the addresses of n1|not responding)$/,
    );
  });

  it('prints the reasons while nodes do not become ready', async () => {
    const port = await freeBasePort();
    start({ nodesCount: 1, dataFolder: root, port }, { times: { patience: 1 } });
    expect(await line(/not ready/)).toBe('n1 is not ready yet: not responding');
  });
});
