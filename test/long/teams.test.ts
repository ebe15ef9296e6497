// Teams that share a cluster, each with a user and a virtual host of its own, made by the calls of the management API: programs of several languages
// work there as they do alone. What the programs print also holds for RabbitMQ (TEST_URLS).

import { join } from 'node:path';
import process from 'node:process';
import { expect, test } from 'vitest';
import { uniqueName } from '../interop/brokers.ts';
import { cacheFolder, type Harness, isMissing, source, useHarness } from '../interop/programs.ts';

const harness = useHarness();
const everything = { configure: '.*', write: '.*', read: '.*' };
const onlyRead = { configure: '^$', write: '^$', read: '.*' };

async function ask(path: string, { method = 'GET', body = null as object | null, user = 'guest' } = {}) {
  const response = await fetch(`${harness().http.at(-1)}/api/${path}`, {
    method,
    headers: { authorization: `Basic ${btoa(`${user}:${user}`)}`, 'content-type': 'application/json' },
    ...(body === null ? {} : { body: JSON.stringify(body) }),
  });
  expect([path, response.status]).toEqual([path, expect.toSatisfy((status) => status >= 200 && status < 300)]);
  return method === 'GET' ? response.json() : null;
}

const put = (path: string, body: object) => ask(path, { method: 'PUT', body });

/** Makes a virtual host, and users whose passwords are their names. */
async function makeTeam(vhost: string, users: Readonly<Record<string, typeof everything>>): Promise<void> {
  await put(`vhosts/${vhost}`, {});
  for (const [user, permissions] of Object.entries(users)) {
    await put(`users/${user}`, { password: user, tags: 'management' });
    await put(`permissions/${vhost}/${user}`, permissions);
  }
}

const hostOf = ({ urls }: Harness, node: number) => new URL(urls[node % urls.length]!).host;

test.skipIf(isMissing('Ruby', { command: 'ruby', args: ['-e', "require 'bunny'"] }))(
  "bunny's users have the rights that they were given",
  async () => {
    const name = uniqueName('bunny');
    await makeTeam(name, { [`${name}-owner`]: everything, [`${name}-reader`]: onlyRead });
    const args = [source('ruby/tenants.rb'), `amqp://${hostOf(harness(), 0)}`, name, `${name}-owner`, `${name}-reader`];
    expect(await harness().start({ command: 'ruby', args }).finished()).toEqual([
      'owner confirmed',
      'reader got first',
      'reader declares: AccessRefused',
      'reader deletes: AccessRefused',
      'reader binds: AccessRefused',
      'reader elsewhere: NotAllowedError',
      'wrong password: AuthenticationFailureError',
      'no such virtual host: NotAllowedError',
    ]);
  },
);

const rascal = join(cacheFolder, 'rascal');
const loading = `require('node:module').createRequire(${JSON.stringify(join(rascal, 'x.js'))})('rascal')`;
test.skipIf(isMissing('Rascal', { command: process.execPath, args: ['-e', loading] }))(
  'rascal makes and deletes the virtual host that its configuration names',
  async () => {
    const { urls, http, start } = harness();
    const args = [source('rascal/tenants.mjs'), rascal, urls[0]!, http[0]!, uniqueName('rascal')];
    expect(await start({ command: process.execPath, args }).finished()).toEqual([
      'status 404',
      'found',
      'received {"order":1}',
      'status 404',
    ]);
  },
);

const python = join(cacheFolder, 'python', 'bin', 'python');
const classPath = ['-cp', join(cacheFolder, 'java', '*')];
test.skipIf(
  isMissing('Celery', { command: python, args: ['-c', 'import celery'] }) ||
    isMissing('Spring Boot', { command: 'javap', args: [...classPath, 'org.springframework.boot.SpringApplication'] }),
)('Celery and Spring Boot use queues of the same name, and do not notice each other', async () => {
  const [celery, spring] = [uniqueName('celery'), uniqueName('spring')];
  for (const team of [celery, spring]) await makeTeam(team, { [team]: everything });
  const environment = {
    BROKERS: `amqp://${celery}:${celery}@${hostOf(harness(), 0)}/${celery}`,
    NAME: 'orders',
    QUEUE_TYPE: 'quorum',
    PYTHONPATH: source('python'),
    PYTHONDONTWRITEBYTECODE: '1',
  };
  const worker = harness().start({
    command: python,
    args: ['-m', 'celery', '--app=celery_tasks', 'worker', '--pool=threads', '--concurrency=2', '--loglevel=INFO'],
    environment,
  });
  const settings = { addresses: hostOf(harness(), 1), 'virtual-host': spring, username: spring, password: spring };
  const application = harness().start({
    command: 'java',
    args: [
      '-XX:TieredStopAtLevel=1',
      ...classPath,
      source('java/Orders.java'),
      ...Object.entries(settings).map(([key, value]) => `--spring.rabbitmq.${key}=${value}`),
      '--spring.main.banner-mode=off',
      '--queue=orders',
    ],
  });
  const sums = 'from celery_tasks import add\nfor number in range(20): print(add.delay(number, 1).get(timeout=20))';
  const client = harness().start({ command: python, args: ['-c', sums], environment });
  expect(await client.finished()).toEqual(Array.from({ length: 20 }, (_, i) => `${i + 1}`));
  expect(await application.finished()).toEqual(['received spring 1, spring 2, spring 3', 'then null']);
  expect(worker.isRunning).toBe(true);
  for (const user of [celery, spring]) {
    const queues = (await ask('queues', { user })) as readonly { name: string; vhost: string }[];
    expect(new Set(queues.map(({ vhost }) => vhost))).toEqual(new Set([user]));
    expect(queues.map(({ name }) => name)).toContain('orders');
  }
});
