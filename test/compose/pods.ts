// The pods of node/kubernetes as containers of their own, for test/compose.sh, which starts this program:
//
//   pods.js IMAGE      starts them with the environment, arguments and probes of the manifest, lets Kafka's clients in from
//                      inside and outside, and moves one pod to another address
//
// Names, user, read-only files and missing rights are the manifest's too. Removes all that it made. Exit code 0 only if everything was as it should
// be.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { request } from 'undici';
import { type Pod, type Probe, podsOf, readManifestForOutside } from '../kubernetes/manifest.ts';

const run = promisify(execFile);
const docker = async (...args: string[]): Promise<string> => (await run('docker', args)).stdout.trim();
const network = 'warren-compose-test-pods';
const readyMillisecondsMax = 60_000;
const image = process.argv[2] ?? '';

const secret = {
  'cluster-secret': randomBytes(24).toString('hex'),
  user: 'admin',
  password: randomBytes(12).toString('hex'),
};
const documents = readManifestForOutside();
const { pods, liveness, readiness, graceSeconds } = podsOf(documents, secret);
const [outside] = documents.at(-1)!.spec.ports as [{ readonly port: number; readonly nodePort: number }];
const checkout = fileURLToPath(new URL('../../..', import.meta.url));
const wholeNameOf = (pod: Pod): string => `${pod.host}.default.svc`;
const containerOf = (pod: Pod): string => `${network}-${pod.name}`;

async function start(pod: Pod): Promise<void> {
  const ports = [5672, readiness.port].flatMap((port) => ['--publish', `127.0.0.1::${port}`]);
  ports.push('--publish', `${pod.machine}:${outside.nodePort}:${outside.port}`);
  const variables = Object.entries(pod.environment).flatMap(([name, value]) => ['--env', `${name}=${value}`]);
  const rights = ['--read-only', '--cap-drop', 'ALL', '--security-opt', 'no-new-privileges:true', '--user', pod.user];
  // The last name is that of the service for clients.
  const names = [pod.host, wholeNameOf(pod), 'warren'].flatMap((alias) => ['--network-alias', alias]);
  const place = ['--network', network, ...names, '--volume', `${containerOf(pod)}:${pod.volumePath}`];
  const name = ['--name', containerOf(pod), '--hostname', pod.name];
  await docker('run', '--detach', ...name, ...place, ...rights, ...ports, ...variables, image, ...pod.args);
}

const published = async (pod: Pod, port: number): Promise<string> =>
  (await docker('port', containerOf(pod), `${port}/tcp`)).split('\n')[0]!;

/** Returns the status code; 0: no answer. */
async function probe(pod: Pod, { path, port }: Probe): Promise<number> {
  try {
    const answer = await request(`http://${await published(pod, port)}${path}`, { reset: true, headersTimeout: 2_000 });
    await answer.body.dump();
    return answer.statusCode;
  } catch {
    return 0;
  }
}

async function until(what: string, isSo: () => Promise<boolean>): Promise<void> {
  for (const end = performance.now() + readyMillisecondsMax; !(await isSo()); await sleep(100))
    if (performance.now() > end) throw new Error(`not within a minute: ${what}`);
}

const untilReady = (some: readonly Pod[]): Promise<unknown> =>
  Promise.all(some.map((pod) => until(`${pod.name} is ready`, async () => (await probe(pod, readiness)) === 200)));

async function messages(pod: Pod, command: 'publish' | 'drain', ...batches: string[]): Promise<void> {
  const url = `amqp://${secret.user}:${secret.password}@${await published(pod, 5672)}`;
  await run(process.execPath, [
    fileURLToPath(new URL('messages.js', import.meta.url)),
    command,
    url,
    'orders',
    ...batches,
  ]);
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

async function test(): Promise<void> {
  const [first, second, third] = pods as [Pod, Pod, Pod];
  await docker('network', 'create', network);
  const begun = performance.now();
  await Promise.all(pods.map(start));
  await untilReady(pods);
  console.log(`pods: ready after ${Math.round(performance.now() - begun)} ms`);
  await messages(first, 'publish', 'first:300');
  await records();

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
}

try {
  await test();
} catch (error) {
  process.exitCode = 1;
  console.error(`pods: ${(error as Error).message}`);
  for (const pod of pods) console.error(await docker('logs', '--tail', '15', containerOf(pod)).catch(() => ''));
}
const names = [...pods.map(containerOf), `${network}-other`];
await docker('rm', '--force', '--volumes', ...names).catch(() => {});
await docker('volume', 'rm', '--force', ...pods.map(containerOf)).catch(() => {});
await docker('network', 'rm', network).catch(() => {});
