// Real clients of STOMP on three nodes of two processes, of which one is killed. `stomp-program.ts` tells what their programs do.

import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as StompJs from '@stomp/stompjs';
import stompit from 'stompit';
import { afterAll, beforeAll, describe, expect, onTestFailed, onTestFinished, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { openConnection } from '../../chaos/client.ts';
import { freePorts } from '../../chaos/free-ports.ts';
import type { LocalCluster } from '../../chaos/local-cluster.ts';
import { killWholeNode } from '../e2e/whole-nodes.ts';
import { createAuthority, createCertificate } from '../support/certificates.ts';
import { hasNoBrowser, servePage, useBrowser } from '../ui/browser.ts';
import { useBalancer } from './balancer.ts';
import {
  type Command,
  cacheFolder,
  isMissing,
  manualExample,
  python,
  source,
  startProgram,
  untouchedNodes,
} from './programs.ts';
import { startSixProcesses } from './six-processes.ts';
import { roundOf, type Script, type Setup } from './stomp-program.ts';
import { runStompit } from './stompit-round.ts';
import { runStompjs } from './stompjs-round.ts';

const jars = ['-cp', join(cacheFolder, 'spring-relay', '*')];
const hasNoSpring = isMissing("Spring's relay", { command: 'javap', args: [...jars, 'reactor.netty.tcp.TcpClient'] });
const hasNoStompPy = isMissing('stomp-py', python('-c', 'import stomp'));
/** The user of the manual's web page. */
const login = { login: 'shop', passcode: 'secret' };
const folder = mkdtempSync(join(tmpdir(), 'warren-stomp-'));
const [tlsPort, ...ports] = await freePorts(4);
const children = new Set<ChildProcess>();
const visitors = hasNoBrowser ? null : useBrowser();
let cluster: LocalCluster;

const start = (command: Command) => startProgram(command, untouchedNodes, children);
const webSocketUrls = () => cluster.nodes.map(({ http }) => `${http.replace('http', 'ws')}/ws`);
const openPage = async () =>
  visitors!().open(`http://127.0.0.1:${await servePage('@stomp/stompjs/bundles/stomp.umd.min.js')}/`);

/** Asks the management API of a node that stays. */
async function ask(path: string, method = 'GET', body?: object): Promise<Response> {
  const headers = { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' };
  const response = await fetch(`${cluster.nodes[2]!.http}/api/${path}`, {
    method,
    headers,
    body: body ? JSON.stringify(body) : null,
  });
  if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
  return response;
}

beforeAll(async () => {
  createAuthority(folder, 'authority');
  for (const name of ['node', 'device']) createCertificate(folder, name, { authority: 'authority' });
  const tls = {
    ...{ 'tls.certificate.file': join(folder, 'node.pem'), 'tls.key.file': join(folder, 'node.key') },
    ...{
      'tls.ca.file': join(folder, 'authority.pem'),
      'stomp.tls.port': `${tlsPort}`,
      'stomp.certificate.login': 'on',
    },
  };
  const settingsOf = (node: number) => ({ 'stomp.port': `${ports[node - 1]}`, ...(node === 3 ? tls : {}) });
  cluster = await startSixProcesses({ 'websocket.http.protocols': 'mqtt,stomp' }, settingsOf);
  for (const user of [login.login, 'CN=device']) {
    await ask(`users/${user}`, 'PUT', { password: login.passcode, tags: '' });
    await ask(`permissions/%2F/${user}`, 'PUT', { configure: '.*', write: '.*', read: '.*' });
  }
}, 240_000);

afterAll(async () => {
  for (const child of children) child.kill();
  await cluster?.stop();
  rmSync(folder, { recursive: true, force: true });
});

test.skipIf(hasNoStompPy)("the manual's example in Python runs", async () => {
  const script = manualExample('protocols/stomp.md', 'python').replace(
    /6161\d/g,
    (port) => `${ports[Number(port) - 61_613]}`,
  );
  expect(await start(python('-c', script)).finished()).toEqual(['paid']);
});

test.skipIf(hasNoBrowser)("the manual's example for a web page runs", async () => {
  const page = await openPage();
  const logged: string[] = [];
  page.on('console', (message) => logged.push(message.text()));
  await page.addScriptTag({
    content: manualExample('protocols/stomp.md', 'js').replace('15672', new URL(cluster.nodes[0]!.http).port),
  });
  // The example does not tell when it has subscribed.
  const news = { routing_key: 'news', payload: 'sale', payload_encoding: 'string', properties: {} };
  await expect.poll(() => ask('exchanges/%2F/amq.topic/publish', 'POST', news).then(() => logged)).toContain('sale');
});

test('a client with TLS logs in by its certificate', async () => {
  const [ca, cert, key] = ['authority.pem', 'device.pem', 'device.key'].map((name) => readFileSync(join(folder, name)));
  const client = await new Promise<stompit.Client>((resolve, reject) =>
    stompit.connect({ host: 'localhost', port: tlsPort, ssl: true, ca, cert, key }, (error, client) =>
      error ? reject(error) : resolve(client),
    ),
  );
  onTestFinished(() => void client.disconnect());
  await expect
    .poll(async () => (await ask('connections')).json())
    .toContainEqual(expect.objectContaining({ protocol: 'STOMP 1.2', user: 'CN=device', ssl: true }));
});

test('stompit tells its program why it is refused', async () => {
  const connectHeaders = { ...login, passcode: 'wrong' };
  const error = await new Promise((resolve) =>
    stompit.connect({ host: 'localhost', port: ports[2]!, connectHeaders }, resolve),
  );
  expect(error).toMatchObject({ message: expect.stringContaining('the login was rejected') });
});

describe('when the node of all clients is killed', () => {
  let reachable = [1];
  const balancer = useBalancer(() => reachable.map((node) => `stomp://127.0.0.1:${ports[node - 1]}`));

  /** What a client has printed so far. `wrote` fails with the client's output. */
  interface Output {
    readonly lines: readonly string[];
    wrote(text: string): Promise<void>;
  }

  const stops: (() => unknown)[] = [];
  const inThisProcess =
    (script: Script) =>
    async (setup: Setup): Promise<Output> => {
      const lines: string[] = [];
      const stopping = script(setup, (line) => lines.push(line)).catch((error) => void lines.push(`error ${error}`));
      void stopping.then((stop) => stop && stops.push(stop));
      const wrote = (text: string) =>
        vi.waitFor(() => expect(lines.join('\n'), setup.name).toContain(text), { timeout: 90_000 });
      return { lines, wrote };
    };

  const stompjsInNode: Script = (setup, print) =>
    runStompjs(StompJs, (url, protocols) => new WebSocket(url, protocols), setup, print);

  const stompjsInChromium: Script = async (setup, print) => {
    const page = await openPage();
    page.on('console', (message) => print(message.text()));
    await page.evaluate(
      `(${runStompjs})(StompJs, (...all) => new WebSocket(...all), ${JSON.stringify(setup)}, console.log)`,
    );
    return () => page.close();
  };

  const stompPy = async (setup: Setup) => start(python(source('python/stomp_round.py'), JSON.stringify(setup)));

  async function springRelay({ name }: Setup): Promise<Output> {
    const given = [name, balancer().split(':')[1]!, login.login, login.passcode];
    return start({
      command: 'java',
      args: ['-XX:TieredStopAtLevel=1', ...jars, source('spring-relay/Relay.java'), ...given],
    });
  }

  const client = (
    name: string,
    run: (setup: Setup) => Promise<Output>,
    isAbsent = false,
    versions = ['1.0', '1.1', '1.2'],
  ) => versions.map((version) => ({ name: `${name}-${version}`, version, run, isAbsent, round: roundOf(version) }));
  const clients = [
    client('spring', springRelay, hasNoSpring, ['1.2']).map((one) => ({
      ...one,
      round: ['available true', 'welcomed', 'heart-beat'],
    })),
    client('stomp-py', stompPy, hasNoStompPy),
    client('stompit', inThisProcess(runStompit)),
    client('stompjs', inThisProcess(stompjsInNode)),
    client('chromium', inThisProcess(stompjsInChromium), hasNoBrowser, ['1.2']),
  ].flat();
  const present = clients.filter(({ isAbsent }) => !isAbsent);

  const printed = (lines: readonly string[], word: string) =>
    lines.filter((line) => line.startsWith(`${word} `)).map((line) => line.slice(word.length + 1));

  async function temporaryQueues() {
    const queues = (await (await ask('queues')).json()) as {
      durable: boolean;
      exclusive: boolean;
      auto_delete: boolean;
    }[];
    return queues.filter((queue) => queue.exclusive || queue.auto_delete);
  }

  /** Starts a client, checks its round, and waits until it counts. */
  async function doRound({ name, version, run, round }: (typeof clients)[number]) {
    const { lines, wrote } = await run({ name, version, login, ports, webSocketUrls: webSocketUrls() });
    onTestFailed(() => console.log(`${name}: ${lines.slice(-40).join(', ')}`));
    await wrote('receipt ');
    expect(lines.slice(0, round.length + 1), name).toEqual([...round, 'connected']);
    return { name, lines };
  }

  // A page lasts for one test, so this is one.
  test('each client continues at another node, no message with a receipt is lost, and temporary queues go', async () => {
    onTestFinished(async () => void (await Promise.all(stops.map((stop) => stop()))));
    onTestFailed(() => console.log(cluster.output()));
    // No client reads this queue before the kill.
    const connection = await openConnection(cluster.nodes[1]!.url, 10);
    onTestFinished(() => connection.close());
    const channel = await connection.createChannel();
    await channel.assertQueue('witness', { durable: true });
    await channel.bindQueue('witness', 'amq.topic', 'count.#');

    const running = [];
    // Java takes longest to start, and more so beside clients that already count.
    for (const group of [
      present.filter(({ run }) => run === springRelay),
      present.filter(({ run }) => run !== springRelay),
    ])
      running.push(...(await Promise.all(group.map(doRound))));
    // Ten of Spring's visitors have stayed, with three subscriptions each.
    await expect.poll(temporaryQueues).toHaveLength(hasNoSpring ? 0 : 30);

    reachable = [2, 3];
    await killWholeNode(cluster.nodes[0]!);
    for (const { name, lines } of running) {
      const sinceReconnect = () =>
        lines.indexOf('connected') < lines.lastIndexOf('connected') ? lines.slice(lines.lastIndexOf('connected')) : [];
      await expect.poll(() => printed(sinceReconnect(), 'receipt').length, { message: name }).toBeGreaterThan(10);
    }

    const witnessed = new Set<string>();
    const receipts = running.map(({ lines }) => printed(lines, 'receipt'));
    await channel.consume('witness', (message) => witnessed.add(`${message?.fields.routingKey} ${message?.content}`), {
      noAck: true,
    });
    for (const [at, { name, lines }] of running.entries()) {
      const missing = (has: (body: string) => boolean) => () => receipts[at]!.filter((body) => !has(body)).join();
      await expect
        .poll(
          missing((body) => witnessed.has(`count.${name} ${body}`)),
          { message: `lost by the witness of ${name}` },
        )
        .toBe('');
      await expect
        .poll(
          missing((body) => lines.includes(`got ${body}`)),
          { message: `lost by ${name}` },
        )
        .toBe('');
      expect(printed(lines, 'error'), name).toEqual([]);
    }
    // Each visitor has one durable auto-delete queue, which outlasts the death of its consumer's node for five minutes.
    await expect
      .poll(temporaryQueues)
      .toMatchObject(Array(hasNoSpring ? 0 : 10).fill({ durable: true, exclusive: false }));
    // The system connection was idle for most of the time: heart-beats kept it, and only the kill ended it.
    if (!hasNoSpring) expect(printed(running[0]!.lines, 'available')).toEqual(['true', 'false', 'true']);
  });
});
