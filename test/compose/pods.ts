// The pods of the Helm chart as containers of their own, for test/compose.sh, which starts this program:
//
//   pods.js IMAGE      starts them with the environment, files and probes of the chart, lets Kafka's clients in from inside and outside, moves one
//                      pod to another address, replaces a node that lost its disk, and adds one
//
// Names, user, read-only files and missing rights are the chart's too. Removes all that it made. Exit code 0 only if everything was as it should
// be.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Agent, request } from 'undici';
import { leaveMilliseconds } from '../../node/kubernetes/before-stop.ts';
import { isHelmMissing, renderChart } from '../kubernetes/chart.ts';
import { backupOf, type Container, type Pod, type Probe, podsOf } from '../kubernetes/manifest.ts';
import { createAuthority, createCertificate } from '../support/certificates.ts';

if (isHelmMissing()) process.exit(0);

const run = promisify(execFile);
const docker = async (...args: string[]): Promise<string> => (await run('docker', args)).stdout.trim();
const network = 'warren-compose-test-pods';
const readyMillisecondsMax = 60_000;
/** A wait ends as soon as its state is there, so this limit only has to outlast a busy machine. */
const waitMinutesMax = 3;
const image = process.argv[2] ?? '';

const secret = {
  'cluster-secret': randomBytes(24).toString('hex'),
  user: 'admin',
  password: randomBytes(12).toString('hex'),
};
const folder = mkdtempSync(join(tmpdir(), 'warren-pods-'));
createAuthority(folder, 'authority');
const nodeNames = ['warren-0', 'warren-1', 'warren-1b', 'warren-2', 'warren-3'];
createCertificate(folder, 'nodes', { authority: 'authority', names: ['warren.default.svc', ...nodeNames] });
const read = (name: string): string => readFileSync(join(folder, name), 'utf8');
const tls = { 'tls.crt': read('nodes.pem'), 'tls.key': read('nodes.key'), 'ca.crt': read('authority.pem') };
const secrets = { warren: secret, tls };
const dispatcher = new Agent({ connect: { ca: tls['ca.crt'] } });

const outside = { port: 9192, nodePort: 31092 };
const values = {
  tls: { secret: 'tls' },
  peerTls: { secret: 'tls' },
  service: { kafkaNodePort: outside.nodePort },
  backup: { claim: 'backups' },
};
const documents = await renderChart(values);
const { pods, liveness, readiness, beforeStop, graceSeconds } = podsOf(documents, secrets);
/** An upgrade that closes the ports without TLS, gives the second pod a new node, and adds a pod. */
const upgraded = podsOf(
  await renderChart({
    tls: { secret: 'tls', plain: false },
    peerTls: values.peerTls,
    nodes: 4,
    newNodes: { 'warren-1': { name: 'warren-1b', replaces: 'warren-1' } },
  }),
  secrets,
);
const checkout = fileURLToPath(new URL('../../..', import.meta.url));
const wholeNameOf = (pod: Pod): string => `${pod.host}.default.svc`;
const containerOf = (pod: Pod): string => `${network}-${pod.name}`;

/** Returns the end of a `docker run`. `disk`: the volume or folder for the container's claim. */
function argumentsOf({ environment, args, user, mounts }: Container, disk: string): string[] {
  const variables = Object.entries(environment).flatMap(([name, value]) => ['--env', `${name}=${value}`]);
  const rights = ['--read-only', '--cap-drop', 'ALL', '--security-opt', 'no-new-privileges:true', '--user', user];
  const volumes = mounts.flatMap(({ path, files }) => {
    if (files === null) return ['--volume', `${disk}:${path}`];
    const source = join(mkdtempSync(join(folder, 'volume-')), 'files');
    mkdirSync(source);
    for (const [name, text] of Object.entries(files)) writeFileSync(join(source, name), text);
    return ['--volume', `${source}:${path}:ro`];
  });
  return ['--network', network, ...volumes, ...rights, ...variables, image, ...args];
}

async function start(pod: Pod): Promise<void> {
  const ports = [5672, 5671, readiness.port, upgraded.readiness.port].flatMap((port) => [
    '--publish',
    `127.0.0.1::${port}`,
  ]);
  ports.push('--publish', `${pod.machine}:${outside.nodePort}:${outside.port}`);
  // The last two names are those of the service for clients.
  const aliases = [pod.host, wholeNameOf(pod), 'warren', 'warren.default.svc'];
  const names = [
    '--name',
    containerOf(pod),
    '--hostname',
    pod.name,
    ...aliases.flatMap((alias) => ['--network-alias', alias]),
  ];
  await docker('run', '--detach', ...names, ...ports, ...argumentsOf(pod, containerOf(pod)));
}

const published = async (pod: Pod, port: number): Promise<string> =>
  (await docker('port', containerOf(pod), `${port}/tcp`)).split('\n')[0]!;

/** Returns the status code; 0: no answer. */
async function probe(pod: Pod, { path, port, scheme }: Probe): Promise<number> {
  try {
    const answer = await request(`${scheme}://${await published(pod, port)}${path}`, {
      dispatcher,
      reset: true,
      headersTimeout: 2_000,
    });
    await answer.body.dump();
    return answer.statusCode;
  } catch {
    return 0;
  }
}

async function until(what: string, isSo: () => Promise<boolean>): Promise<void> {
  for (const end = performance.now() + waitMinutesMax * 60_000; !(await isSo()); await sleep(100))
    if (performance.now() > end) throw new Error(`not within ${waitMinutesMax} minutes: ${what}`);
}

const untilReady = (some: readonly Pod[], asked = readiness): Promise<unknown> =>
  Promise.all(some.map((pod) => until(`${pod.name} is ready`, async () => (await probe(pod, asked)) === 200)));

async function messages(pod: Pod, command: 'publish' | 'drain', ...batches: string[]): Promise<void> {
  const [scheme, port] = pod.environment.WARREN_AMQP_PORT === '0' ? ['amqps', 5671] : ['amqp', 5672];
  const url = `${scheme}://${secret.user}:${secret.password}@${await published(pod, port)}`;
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: join(folder, 'authority.pem') };
  await run(
    process.execPath,
    [fileURLToPath(new URL('messages.js', import.meta.url)), command, url, 'orders', ...batches],
    { env },
  );
}

/** A client of Kafka in another pod, and one outside that comes by the port of a machine. */
async function records(): Promise<void> {
  const program = 'dist/test/compose/records.js';
  const login = `${secret.user}:${secret.password}`;
  const asPod = ['--network', network, '--user', '0', '--volume', `${checkout}:/checkout:ro`, '--entrypoint', 'node'];
  const names = pods.map((pod) => `${wholeNameOf(pod)}:9092`);
  await docker('run', '--rm', ...asPod, image, `/checkout/${program}`, login, 'warren:9092', 'inside', ...names);
  const machines = pods.map(({ machine }) => `${machine}:${outside.nodePort}`);
  await run(process.execPath, [`${checkout}/${program}`, login, machines[1]!, 'outside', ...machines]);
  console.log("pods: Kafka's clients reach every node, from a pod and from outside");
}

const addressOf = (pod: Pod): Promise<string> =>
  docker('inspect', '--format', '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}', containerOf(pod));

/** True if `pod` has logged since `time` that its own connection to `other` is open. */
async function hasDialled(pod: Pod, other: Pod, time: number): Promise<boolean> {
  const lines = await docker('logs', '--since', new Date(time).toISOString(), containerOf(pod));
  return new RegExp(`"peer":${pods.indexOf(other) + 1},.*"peer connected"`).test(lines);
}

/** The second pod is dead, and loses its disk. Meanwhile Kubernetes wants to stop the first one. */
async function replaceAndAdd(): Promise<void> {
  const [, replacement, , added] = upgraded.pods as [Pod, Pod, Pod, Pod];
  const hook = docker('exec', containerOf(pods[0]!), ...beforeStop).then(
    () => 'ended',
    (error) => `failed: ${error}`,
  );
  const hookAfter = (milliseconds: number) => Promise.race([hook, sleep(milliseconds, 'waits', { ref: false })]);
  const [early] = await Promise.all([hookAfter(leaveMilliseconds + 2_000), messages(pods[2]!, 'publish', 'third:300')]);
  if (early !== 'waits') throw new Error(`preStop has ${early} while another node is dead`);
  await docker('rm', containerOf(replacement));
  await docker('volume', 'rm', containerOf(replacement));
  await Promise.all([replacement, added].map(start));
  await untilReady([replacement, added], upgraded.readiness);
  await messages(added, 'drain', 'third:300');
  const late = await hookAfter(readyMillisecondsMax);
  if (late !== 'ended') throw new Error(`preStop ${late}, though all nodes are ready`);
  if ((await probe(added, upgraded.liveness)) !== 200) throw new Error(`${added.name} would be restarted`);
  console.log('pods: one node replaced and one added, with TLS alone; preStop has waited for them; nothing lost');
}

/** Runs the containers of the nightly backup. */
async function backUp(): Promise<void> {
  const disk = mkdtempSync(join(folder, 'backups-'));
  chmodSync(disk, 0o777);
  const said = [];
  for (const container of backupOf(documents, secrets))
    said.push(await docker('run', '--rm', ...argumentsOf(container, disk)));
  if (!/ 300 messages in 1 queue, .*1 backup kept/s.test(said.join()))
    throw new Error(`the nightly backup said: ${said}`);
  console.log('pods: the nightly backup has saved 300 messages');
}

async function test(): Promise<void> {
  const [first, second, third] = pods as [Pod, Pod, Pod];
  await docker('network', 'create', network);
  const begun = performance.now();
  await Promise.all(pods.map(start));
  await untilReady(pods);
  console.log(`pods: ready after ${Math.round(performance.now() - begun)} ms`);
  await messages(first, 'publish', 'first:300');
  await records();
  await backUp();

  const before = await addressOf(third);
  await docker('stop', '--time', `${graceSeconds}`, containerOf(third));
  const code = await docker('inspect', '--format', '{{.State.ExitCode}}', containerOf(third));
  if (code !== '0') throw new Error(`${third.name} ended with exit code ${code}`);
  await docker('rm', containerOf(third));
  // Another container takes the removed container's address.
  await docker(
    'run',
    '--detach',
    '--name',
    `${network}-other`,
    '--network',
    network,
    '--entrypoint',
    'node',
    image,
    '-e',
    'setTimeout(() => {}, 300_000)',
  );
  const movedAt = Date.now();
  await start(third);
  await untilReady([third]);
  if ((await addressOf(third)) === before) throw new Error(`${third.name} has its old address`);
  // The other two nodes dial the third one by its name, and need it once one of them is gone. It can be ready earlier, with one of them as a relay.
  for (const pod of [first, second])
    await until(`${pod.name} has found ${third.name} by its name`, () => hasDialled(pod, third, movedAt));
  await docker('kill', containerOf(second));
  await messages(third, 'publish', 'second:300');
  await messages(third, 'drain', 'first:300', 'second:300');
  if ((await probe(first, liveness)) !== 200) throw new Error(`${first.name} would be restarted`);
  console.log('pods: one that moved is found by its name; nothing lost');
  await replaceAndAdd();
}

try {
  await test();
} catch (error) {
  process.exitCode = 1;
  console.error(`pods: ${(error as Error).message}`);
  for (const pod of upgraded.pods)
    console.error(await docker('logs', '--tail', '15', containerOf(pod)).catch(() => ''));
}
const names = [...upgraded.pods.map(containerOf), `${network}-other`];
await docker('rm', '--force', '--volumes', ...names).catch(() => {});
await docker('volume', 'rm', '--force', ...upgraded.pods.map(containerOf)).catch(() => {});
await docker('network', 'rm', network).catch(() => {});
rmSync(folder, { recursive: true });
