// Warren and a real Artemis get the same generated steps by STOMP, AMQP 1.0 and Qpid JMS. Their clients see the same, except for the differences that the
// manual lists.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { withArtemis } from '../bench/artemis.ts';
import { Peer } from '../interop/artemis/clients.ts';
import { generateScenes, type Seen, workerQueue } from '../interop/artemis/scenes.ts';
import { isMissing, source, useHarness } from '../interop/programs.ts';
import { jarsOf } from '../interop/redis-clients.ts';

/** A page of the manual, the first cell of its row, and the differences that the row stands for: `SCENE .FIELD: WARREN, ARTEMIS`. */
const differences: readonly (readonly [page: string, row: string, pattern: RegExp])[] = [
  [
    'stomp',
    'A name without a prefix or routing type',
    /^from stomp (N to \w+ N .*: 1|(\/topic\/|topic:\/\/)N to \w+ N .*: 0) delivered, 2 delivered$/,
  ],
  [
    'amqp10',
    'An address without a prefix or capability, such as `orders`',
    /^from amqp N to \w+ N \.result: 1 delivered, 2 delivered$/,
  ],
  [
    'stomp',
    'The same unprefixed name for a queue and a topic',
    /^from (stomp N MULTICAST to \w+ N|\w+ N to stomp N MULTICAST) \.result: send rejected, /,
  ],
  [
    'amqp10',
    'Sending to a topic without a prefix or capability',
    /^from amqp (topic:\/\/N|N topic) to \w+ N \.result: send rejected, /,
  ],
  [
    'stomp',
    '`address::queue`, and wildcards for queues',
    /^from stomp (N::q|queue:\/\/N\.#) .*: subscription rejected, /,
  ],
  ['amqp10', '`address::queue`, and wildcards for queues', /^from amqp queue:\/\/N\.# .*: subscription rejected, /],
  ['stomp', '`MULTICAST` with `/queue/`', /^from stomp \/queue\/N MULTICAST .*: subscription rejected, /],
  ['stomp', 'The group header in MESSAGE', /\.groupHeader: JMSXGroupID, _AMQ_GROUP_ID$/],
  ['stomp', 'A message without an expiry or a priority', /\.(expires: absent, 0|priority: absent, 4)$/],
  [
    'stomp',
    'A JMS `TextMessage` in STOMP 1.2',
    /^text (from amqp to stomp|through Qpid JMS .*) \.isText: true, false$/,
  ],
  ['amqp10', 'A text message from STOMP', /^text from stomp to amqp \.section: data, string$/],
  ['stomp', 'ACK and NACK in a transaction', /^N?ACK with \S+ and (ABORT|no end) \.left: 1234, /],
  ['stomp', 'NACK without `requeue`', /^NACK with \S+( and COMMIT)? \.left: 1234, /],
];

/** With these prefixes Artemis reads the addresses of ActiveMQ Classic. */
const acceptor = 'protocols=AMQP,STOMP;anycastPrefix=/queue/,queue://;multicastPrefix=/topic/,topic://';
/** Fixed, because each row of `differences` must occur. */
const scenes = generateScenes(1);
const scenesAtOnce = 60;

const hasNoArtemis = isMissing('Artemis with STOMP', {
  command: 'javap',
  args: [...jarsOf('artemis'), 'org.apache.activemq.artemis.core.protocol.stomp.Stomp'],
});

describe.skipIf(hasNoArtemis)('Warren', async () => {
  const [stomp, ...ports] = await freePorts(4);
  const harness = useHarness({ nodes: 1, ports, settings: { 'stomp.port': `${stomp}` } });

  test('behaves as Artemis does, except for the differences in the manual', async () => {
    const portOf = (url: string) => Number(new URL(url).port);
    const ours = await seenAt({ stomp: stomp!, amqp: portOf(harness().urls[0]!) });
    const theirs = await withArtemis(({ url }) => seenAt({ stomp: portOf(url), amqp: portOf(url) }), acceptor);
    const found = [...new Set(scenes.flatMap(({ title }, at) => compare(title, ours[at]!, theirs[at]!)))];
    expect(found.filter((line) => !differences.some(([, , pattern]) => pattern.test(line))).join('\n')).toBe('');
    expect(differences.filter(([, , pattern]) => !found.some((line) => pattern.test(line)))).toEqual([]);
  });
});

test('each difference from Artemis is a row of the manual', () => {
  const textOf = (page: string) => readFileSync(source(`../../node/docs/protocols/${page}.md`), 'utf8');
  expect(differences.filter(([page, row]) => !textOf(page).includes(`\n| ${row} |`))).toEqual([]);
});

async function seenAt(ports: ConstructorParameters<typeof Peer>[0]): Promise<Seen[]> {
  const worker = await startWorker(ports.amqp);
  const peer = new Peer(ports);
  onTestFinished(() => peer.closeAll());
  const seen: Seen[] = [];
  for (let first = 0; first < scenes.length; first += scenesAtOnce) {
    const some = scenes.slice(first, first + scenesAtOnce);
    const run = some.map(({ title, run }, at) =>
      run(peer, `scene${first + at}`).catch((cause) => Promise.reject(new Error(title, { cause }))),
    );
    seen.push(...(await Promise.all(run)));
    peer.closeAll();
  }
  worker.kill('SIGKILL');
  return seen;
}

async function startWorker(port: number): Promise<ChildProcess> {
  const args = [...jarsOf('artemis'), source('artemis/Worker.java'), `amqp://127.0.0.1:${port}`, workerQueue];
  const quiet = ['--enable-native-access=ALL-UNNAMED', '--sun-misc-unsafe-memory-access=allow'];
  const worker = spawn('java', [...quiet, ...args], { stdio: ['pipe', 'pipe', 'inherit'] });
  onTestFinished(() => void worker.kill('SIGKILL'));
  const [first] = await Promise.race([once(worker.stdout, 'data'), once(worker, 'exit')]);
  expect(`${first}`.trim()).toBe('ready');
  return worker;
}

/** A field that is null counts as absent. */
function compare(title: string, ours: Seen, theirs: Seen): string[] {
  const textOf = (value: unknown) => `${value ?? 'absent'}` || 'empty';
  return Object.keys({ ...ours, ...theirs })
    .filter((field) => textOf(ours[field]) !== textOf(theirs[field]))
    .map((field) => `${title} .${field}: ${textOf(ours[field])}, ${textOf(theirs[field])}`);
}
