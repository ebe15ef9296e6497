// The table of rights: a real node's HTTP port answers each route as the table says, whoever asks from wherever; and no door has an entry that the table
// lacks, or lacks one that the table has.

import { once } from 'node:events';
import { request } from 'node:http';
import { connect } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { isInForce, type TenantCommand, unknownFate } from '../../../cluster/index.ts';
import { KeySealer } from '../../../node/access/access-keys.ts';
import { Changes } from '../../../node/access/changes.ts';
import type { Logins } from '../../../node/access/logins.ts';
import {
  type Access,
  accessOf,
  type Operation,
  operations,
  type RequestKind,
} from '../../../node/access/operations.ts';
import { SignOuts, signOutsParameter } from '../../../node/access/sign-outs.ts';
import { methodNames } from '../../../node/amqp-wire/methods.ts';
import { BrokerError } from '../../../node/base/errors.ts';
import { Turns } from '../../../node/base/turns.ts';
import { Administration } from '../../../node/broker/admin/administration.ts';
import type { AuditEntry } from '../../../node/broker/api.ts';
import { SharedClients } from '../../../node/broker/shared-clients.ts';
import { commands } from '../../../node/cli/commands.ts';
import { defaultSettings } from '../../../node/config/config.ts';
import { routes as managementRoutes } from '../../../node/doors/amqp/amqp10/resources.ts';
import { amqpDoor } from '../../../node/doors/amqp/door.ts';
import { Context } from '../../../node/doors/http/api/context.ts';
import { SchemaRegistry } from '../../../node/doors/http/api/schema-registry.ts';
import { Authentication } from '../../../node/doors/http/authentication.ts';
import { Management } from '../../../node/doors/http/management.ts';
import { plainRoutes } from '../../../node/doors/http/plain-routes.ts';
import { Sessions } from '../../../node/doors/http/sessions.ts';
import { operations as sqsOperations } from '../../../node/doors/sqs/service.ts';
import { snsOperations } from '../../../node/doors/sqs/sns/service.ts';
import type { Overview } from '../../../node/http-answers/index.ts';
import { ProcessWatch } from '../../../node/observe/statistics/measures.ts';
import { OpenDoors } from '../../../node/server/open-doors.ts';
import { createStatistics } from '../../../node/server/statistics.ts';
import { createBroker } from '../../support/broker-client.ts';
import { strictBulkhead } from '../../support/bulkhead.ts';
import { openHttp } from '../../support/http-door.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { freeHttpPort } from '../../support/ports.ts';
import { quietLog } from '../doors/amqp/harness.ts';

const tags = ['', 'management', 'policymaker', 'monitoring', 'administrator'] as const;
/** By tag: the tags of the table that it is enough for. */
const enough: Readonly<Record<(typeof tags)[number], readonly Operation['who'][]>> = {
  '': ['user'],
  management: ['user', 'management'],
  policymaker: ['user', 'management', 'policymaker'],
  monitoring: ['user', 'management', 'monitoring'],
  administrator: ['user', 'management', 'policymaker', 'monitoring', 'administrator'],
};

interface Route {
  readonly method: string;
  readonly path: string;
  readonly access: Access;
}

let cluster: MemoryCluster;
let server: OpenDoors;
let port: number;
const registry = new SchemaRegistry(defaultSettings());
let metricsPort: number;
const watch = new ProcessWatch();
const processMeasures = watch.read();
watch.stop();
const lagOfTenant = '# HELP lag Lag.\n# TYPE lag gauge\nlag{vhost="tenant",topic="takeover"} 1\n';
let management: Management;
const failures: string[] = [];
const audit: AuditEntry[] = [];
let isOver = false;
let running: Promise<void>;

/** Everybody's password is `x`. */
const logins: Logins = {
  login: (user, password, _remoteAddress, reply) => {
    const record = cluster.node(1).cluster.metadata.access.user(user);
    if (record !== undefined && password === 'x')
      reply({ ok: true, value: { user, uid: record.uid, tags: record.tags } });
    else reply({ ok: false, error: new BrokerError('login-refused', 'wrong') });
  },
};

const change = (command: TenantCommand) =>
  new Promise((resolve) => cluster.node(1).cluster.changeMetadata(command, resolve));

beforeAll(async () => {
  cluster = new MemoryCluster(1, 91);
  await cluster.start();
  const row = cluster.node(1);
  const { metadata } = row.cluster;
  expect(await cluster.until(() => isInForce('tenants', metadata.machineVersion), 10_000)).toBe(true);
  running = (async () => {
    for (; !isOver; await new Promise((resolve) => setTimeout(resolve, 1))) await cluster.clock.run(5);
  })();
  await change({ kind: 'setVhost', name: 'elsewhere' });
  await change({ kind: 'setVhost', name: 'gone' });
  const all = { configure: '.*', write: '.*', read: '.*' };
  for (const tag of tags)
    for (const [name, vhost] of [
      [`own-${tag}`, '/'],
      [`strange-${tag}`, 'elsewhere'],
    ] as const) {
      await change({ kind: 'setUser', name, tags: tag === '' ? [] : [tag] });
      await change({ kind: 'setPermission', user: name, vhost, ...all });
    }
  await serve();
});

afterAll(async () => {
  expect(failures).toEqual([]);
  await server?.close();
  isOver = true;
  await running;
});

async function serve(): Promise<void> {
  const row = cluster.node(1);
  const broker = createBroker(row, cluster, 1000, logins);
  const access = () => row.cluster.metadata.access;
  const signOuts = new SignOuts(row.cluster, { after: (...given) => cluster.clock.after(...given), wall: () => 0 });
  const sessions = new Sessions({
    clusterId: 'c',
    secret: 's',
    idleMilliseconds: 60_000,
    wall: () => 0,
    access,
    signOuts,
  });
  const authentication = new Authentication(
    broker,
    sessions,
    ['own-administrator'],
    quietLog,
    null,
    (entry) => audit.push(entry),
    ['strange-administrator'],
  );
  const changes = new Changes(
    quietLog,
    () => 0,
    (entry) => audit.push(entry),
  );
  const clients = new SharedClients(broker, row.cluster, cluster.clock, { waitMilliseconds: 100 });
  const limits = {
    publishBytesMax: 1000,
    batchMessagesMax: 10,
    messageBytesMax: 1000,
    restoredPropertiesBytesMax: 1024,
    rawPropertiesBytesMax: 1024,
  };
  const options = {
    ...{
      bodyBytesMax: 1000,
      valueBytesMax: 500,
      valuesMax: 1000,
      depthMax: 100,
      findMilliseconds: 10_000,
      findMessagesMax: 700,
      findBytesMax: 1024 * 1024,
      importPartitionsMax: 2500,
      headerValuesMax: 100,
      recordPropertiesBytesMax: 1000,
      patternSizeMax: 1000,
      columnsMax: 9,
      snapshotMilliseconds: 0,
      passwords: { lengthMin: 1, pattern: '' },
      argumentsBytesMax: 1000,
      selectorLimits: { bytesMax: 4096, depthMax: 64, totalBytesMax: 1024 * 1024 },
    },
    ...{ queueMilliseconds: 100, queueMessages: 9 },
    ...{ product: 'Warren', version: '0' },
  };
  const { clock } = cluster;
  const settings = defaultSettings();
  const none = new OpenDoors([], settings, quietLog);
  const statistics = createStatistics(row.cluster, clock, broker, none, settings, '0', {
    bulkhead: strictBulkhead(),
    processes: () => null,
    refusedFiles: () => [],
    bridges: () => [],
  });
  const admin = new Administration(row.cluster, broker, changes, 100);
  const sealer = new KeySealer('s');
  const context = new Context(admin, options, new Turns(5), statistics.cluster, {
    sealer,
    bridgesMax: 9,
    linksMax: 0,
    refusal: () => null,
    wireRefusal: () => null,
    isOwnBroker: () => false,
  });
  management = new Management(context, authentication, { clients, publishLimits: limits, sealer, registry });
  port = await freeHttpPort();
  metricsPort = await freeHttpPort();
  server = await openHttp(
    {
      phase: () => 'running',
      status: () => ({ ready: true, groups: [] }),
      measures: () => ({ process: processMeasures, internalErrors: 0, cluster: null, clients: null }),
      findings: () => [],
      management: () => management,
      access: () => ({ authentication, changes }),
      view: async () => ({ ready: true, groups: [] }),
      process: () => 1,
      metricsOfOthers: async () => [{ process: 2, text: lagOfTenant }],
      others: () => [],
      formingWith: () => null,
      rebuild: async () => null,
      leave: async (node) => (node === 9 ? unknownFate : null),
      failed: (path, error) => failures.push(`${path}: ${error}`),
    },
    { 'http.port': port, 'prometheus.port': metricsPort, 'http.live.streams.login.max': 99 },
  );
}

const as = (user: string): Record<string, string> => ({
  user,
  authorization: `Basic ${Buffer.from(`${user}:x`).toString('base64')}`,
});

/** Returns the status, and whether the request was let in. */
async function ask({ method, path }: Pick<Route, 'method' | 'path'>, headers: Record<string, string>) {
  const vhost = method === 'DELETE' && path === '/api/vhosts/{vhost}' ? 'gone' : '%2F';
  // Users may see and close their own connections.
  const own = path.replace('username/{user}', `username/${headers.user}`);
  const full = own.replaceAll('{vhost}', vhost).replaceAll(/\{\w+\}|:(?:group|node)/g, '3');
  return new Promise<{ status: number; isIn: boolean; cookie: string }>((resolve, reject) => {
    const body = method === 'GET' ? '' : '{}';
    const asked = { 'content-type': 'application/json', 'content-length': body.length, ...headers };
    request({ host: '127.0.0.1', port, method, path: full, headers: asked, agent: false }, (response) => {
      const status = response.statusCode!;
      resolve({ status, isIn: status !== 401 && status !== 403, cookie: `${response.headers['set-cookie']}` });
      response.destroy();
    })
      .on('error', (error) => reject(new Error(`${method} ${path}: ${error.message}`)))
      .end(body);
  });
}

/** The routes that the node serves, from its own description. */
async function runningRoutes(): Promise<Route[]> {
  const response = await fetch(`http://127.0.0.1:${port}/api/openapi`, { headers: as('own-management') });
  const { paths } = (await response.json()) as { readonly paths: Record<string, Record<string, object>> };
  const managed = Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((name) => {
      const method = name.toUpperCase();
      const entry = path.slice('/api/'.length).replaceAll(/\{(\w+)\}/g, ':$1');
      return { method, path, access: accessOf(`${method} ${entry}`, 'api', 'messages') };
    }),
  );
  return [...managed, ...plainRoutes];
}

/** Asks for every route, and returns those whose outcome is not the expected one. `isExpected`: null: it depends on what is there. */
async function surprises(
  headers: (route: Route) => Record<string, string>,
  isExpected: (route: Route) => boolean | null,
) {
  const routes = await runningRoutes();
  audit.length = 0;
  refused.length = 0;
  const outcomes = routes.map(async (route) => {
    const { isIn, status } = await ask(route, headers(route));
    if (!isIn) refused.push(route);
    return isIn === (isExpected(route) ?? isIn) ? [] : [`${route.method} ${route.path}: ${status}`];
  });
  return (await Promise.all(outcomes)).flat();
}

/** The routes that the last call of `surprises` was refused. */
const refused: Route[] = [];

/** Each of these refusals has its line in the audit log, with the user and the address, and there are no others. */
function expectRefusalsNoted(user: string): void {
  const lines = audit.filter(({ event }) => event === 'refused');
  const requests = refused.map(({ method, path }) => `${method} ${path.replaceAll(/\{(\w+)\}/g, ':$1')}`);
  expect(lines.map(({ details }) => details?.operation).sort()).toEqual(requests.sort());
  for (const line of lines) expect(line).toMatchObject({ user, remoteAddress: expect.stringContaining('127.0.0.1') });
}

const isOpen = ({ access }: Route) => access.who === 'anybody';

describe('every route of the HTTP port', () => {
  it('takes a login, unless anybody may call it', async () => {
    expect(await surprises(() => ({}), isOpen)).toEqual([]);
    expect(await surprises(() => as('nobody'), isOpen)).toEqual([]);
  });

  it.each(tags)('lets a user with the tag "%s" do what the table says', async (tag) => {
    const headers = { ...as(`own-${tag}`), host: '127.0.0.1' };
    const isExpected = (route: Route) => isOpen(route) || enough[tag].includes(route.access.who);
    expect(await surprises(() => headers, isExpected)).toEqual([]);
    expectRefusalsNoted(`own-${tag}`);
  });

  it.each(tags)('hides a virtual host from strangers with the tag "%s", unless they see or change all', async (tag) => {
    const seesAll = tag === 'monitoring' || tag === 'administrator';
    const isExpected = (route: Route) => {
      if (isOpen(route)) return true;
      const mayEnter = route.method === 'GET' ? seesAll : tag === 'administrator';
      // A user who is let in may still lack the permission for a single queue or exchange (`rights.test.ts`).
      if (mayEnter && Object.keys(route.access.on).length > 0) return null;
      return enough[tag].includes(route.access.who) && (mayEnter || !route.path.includes('{vhost}'));
    };
    expect(await surprises(() => as(`strange-${tag}`), isExpected)).toEqual([]);
    expectRefusalsNoted(`strange-${tag}`);
  });

  it('is refused to pages of other sites, unless it only shows something', async () => {
    const headers = { ...as('own-administrator'), host: '127.0.0.1', origin: 'http://elsewhere.example' };
    expect(
      await surprises(
        () => headers,
        ({ access }) => access.isOpenToPages,
      ),
    ).toEqual([]);
  });

  it('is refused to users of loopback.users under a name that DNS gives', async () => {
    // Browsers send the origin with requests that change something, but not when a page reads from its own site.
    const headers = ({ method }: Route): Record<string, string> => ({
      ...as('own-administrator'),
      host: 'rebound.example',
      ...(method === 'GET' ? {} : { origin: 'http://rebound.example' }),
    });
    expect(await surprises(headers, isOpen)).toEqual([]);
  });
});

it('metrics name the objects of tenants only for a monitoring user, or on the metrics port', async () => {
  const namesTenant = async (at: number, headers: Record<string, string>) => {
    const text = await (await fetch(`http://127.0.0.1:${at}/metrics`, { headers })).text();
    expect(text).toContain('warren_healthy');
    return text.includes('takeover');
  };
  for (const headers of [{}, as('nobody'), as('own-management')]) expect(await namesTenant(port, headers)).toBe(false);
  expect(await namesTenant(port, as('strange-monitoring'))).toBe(true);
  expect(await namesTenant(metricsPort, {})).toBe(true);
  expect((await fetch(`http://127.0.0.1:${metricsPort}/metrics/per-object`)).status).toBe(200);
});

it.each([
  ['rebound.example:15672', false],
  ['rebound.example.', false],
  ['node1:15672', true],
  ['host.docker.internal', true],
  ['[::1]:15672', true],
])('a user of websocket.local.users at the host %s gets in: %s', async (host, isIn) => {
  const route = { method: 'GET', path: '/api/users' };
  expect(await ask(route, { ...as('strange-administrator'), host })).toMatchObject({ isIn });
});

it('a user of one virtual host gets neither the totals nor the schemas of the others', async () => {
  const call = (user: string, path: string, method = 'GET') =>
    fetch(`http://127.0.0.1:${port}/api/${path}`, { method, headers: as(user), body: method === 'GET' ? null : '{}' });
  await call('own-management', 'queues/%2F/counted', 'PUT');
  await call('strange-management', 'queues/elsewhere/only', 'PUT');
  const totalsOf = async (user: string) => ((await (await call(user, 'overview')).json()) as Overview).object_totals;
  const listed = (await (await call('strange-management', 'queues')).json()) as unknown[];
  expect((await totalsOf('strange-management')).queues).toBe(listed.length);
  expect((await totalsOf('strange-monitoring')).queues).toBeGreaterThan(listed.length);
  vi.spyOn(registry, 'serves').mockReturnValue(true);
  vi.spyOn(registry, 'fetchSchema').mockResolvedValue({ format: 'AVRO', texts: ['"int"'] });
  onTestFinished(() => void vi.restoreAllMocks());
  expect((await call('strange-management', 'queues/elsewhere/only/schemas/1')).status).toBe(403);
  expect((await call('strange-monitoring', 'queues/elsewhere/only/schemas/1')).status).toBe(200);
});

async function signIn(user: string): Promise<{ readonly status: number; readonly cookie: string }> {
  const url = `http://127.0.0.1:${port}/ui/session`;
  const response = await fetch(url, { method: 'POST', body: JSON.stringify({ user, password: 'x' }) });
  return { status: response.status, cookie: `${response.headers.get('set-cookie')}`.split(';')[0]! };
}

it('the web UI removes a node for an administrator, and no other page does with the same cookie', async () => {
  const leave = { method: 'POST', path: '/cluster/nodes/:node/leave' };
  const own = `http://127.0.0.1:${port}`;
  const statusFor = async (user: string, headers: Record<string, string>) =>
    (await ask(leave, { cookie: (await signIn(user)).cookie, host: `127.0.0.1:${port}`, ...headers })).status;
  expect(await statusFor('own-administrator', { origin: own })).toBe(202);
  expect(await statusFor('own-monitoring', { origin: own })).toBe(401);
  expect(await statusFor('own-administrator', { origin: 'http://elsewhere.example' })).toBe(403);
  expect(await statusFor('own-administrator', {})).toBe(403);
});

it('a sign-out is stored in the metadata, where the management API can neither show nor undo it', async () => {
  const { cookie } = await signIn('strange-administrator');
  expect((await ask({ method: 'DELETE', path: '/ui/session' }, { cookie })).status).toBe(204);
  expect(cluster.node(1).cluster.metadata.parameters.parameter(null, '', signOutsParameter)).toBeDefined();
  const headers = as('strange-administrator');
  for (const path of ['global-parameters', 'definitions'])
    expect(await (await fetch(`http://127.0.0.1:${port}/api/${path}`, { headers })).text()).not.toContain(
      signOutsParameter,
    );
  expect((await ask({ method: 'DELETE', path: `/api/global-parameters/${signOutsParameter}` }, headers)).status).toBe(
    400,
  );
  expect((await ask({ method: 'GET', path: '/api/users' }, { cookie })).status).toBe(401);
});

it('the removal of a node that no quorum confirms has a line in the audit log', async () => {
  await ask({ method: 'POST', path: '/cluster/nodes/9/leave' }, as('own-administrator'));
  expect(audit.at(-1)).toMatchObject({ event: 'removeNode', result: 'outcome unknown', details: { node: 9 } });
});

it('an export of definitions has a line in the audit log', async () => {
  await ask({ method: 'GET', path: '/api/definitions' }, { ...as('own-administrator'), host: '127.0.0.1' });
  expect(audit.at(-1)).toMatchObject({ event: 'exportDefinitions', user: 'own-administrator' });
});

it('a sign-in without the tag, and a refusal within a list of operations, have lines in the audit log', async () => {
  await change({ kind: 'setUser', name: 'idle', tags: [] });
  await change({ kind: 'setPermission', user: 'idle', vhost: '/', configure: '', write: '', read: '' });
  const queue = `http://127.0.0.1:${port}/api/queues/%2F/listed`;
  const json = { 'content-type': 'application/json' };
  await fetch(queue, { method: 'PUT', headers: { ...json, ...as('own-management') }, body: '{}' });
  audit.length = 0;
  expect((await signIn('idle')).status).toBe(403);
  const body = JSON.stringify({ messages: [{ payload: 'x' }] });
  const sent = await fetch(`${queue}/messages?batch=true`, {
    method: 'POST',
    headers: { ...json, ...as('idle') },
    body,
  });
  expect(sent.status).toBe(403);
  expect(
    audit.filter(({ event }) => event === 'refused').map(({ user, details }) => [user, details?.operation]),
  ).toEqual([
    ['idle', 'open the web UI'],
    ['idle', 'POST /api/queues/:vhost/:queue/messages'],
  ]);
});

it('a sign-in that breaks off is no internal error', async () => {
  const socket = connect(port, '127.0.0.1');
  const headers = 'host: 127.0.0.1\r\ncontent-length: 100\r\nexpect: 100-continue';
  socket.write(`POST /ui/session HTTP/1.1\r\n${headers}\r\n\r\n{"user"`);
  await once(socket, 'data');
  socket.resetAndDestroy();
  expect((await signIn('own-management')).status).toBe(200);
  expect(failures).toEqual([]);
});

it('live figures take the tag of the table', async () => {
  const watch = { method: 'GET', path: '/ui/live?path=/cluster' };
  expect((await ask(watch, as('own-monitoring'))).isIn).toBe(false);
  for (const tag of tags) {
    const { status, cookie } = await signIn(`own-${tag}`);
    const isEnough = enough[tag].includes(accessOf('GET /ui/live', 'http').who);
    expect([tag, status === 200, (await ask(watch, { cookie })).isIn]).toEqual([tag, isEnough, isEnough]);
  }
});

it('live figures are shared by users who see the same, and messages by nobody', () => {
  const { metadata } = cluster.node(1).cluster;
  const audience = (name: string, path: string) => {
    const { uid, tags: has } = metadata.access.user(name)!;
    return management.audienceOf({ user: name, uid, tags: has }, path);
  };
  const isShared = (path: string, tag: string) => audience(`own-${tag}`, path) === audience(`strange-${tag}`, path);
  expect(isShared('/api/queues?page=1', 'monitoring')).toBe(true);
  expect(isShared('/api/queues?page=1', 'management')).toBe(false);
  for (const path of ['/api/queues/%2F/q/messages?count=9', '/api/queues/%2F/q/mess%61ges', '/api/queues/%/q'])
    expect([path, isShared(path, 'administrator')]).toEqual([path, false]);
});

describe('the table', () => {
  const entriesOf = (kind: RequestKind): string[] =>
    Object.values<Operation>(operations)
      .flatMap(({ requests }) => requests[kind] ?? [])
      .sort();

  it('has no entry twice', () => {
    for (const kind of ['api', 'messages', 'http', 'sqs', 'sns', 'cli'] as const) {
      const entries = entriesOf(kind);
      expect(entries.filter((entry, at) => entry === entries[at + 1])).toEqual([]);
    }
  });

  it('has the routes that the node serves, and no others', async () => {
    const served = (await runningRoutes()).map(({ method, path }) =>
      `${method} ${path}`.replace(' /api/', ' ').replaceAll(/\{(\w+)\}/g, ':$1'),
    );
    const ofUi = ['GET /', 'GET /ui/live'];
    expect([...served, ...ofUi].sort()).toEqual(
      [...entriesOf('api'), ...entriesOf('messages'), ...entriesOf('http')].sort(),
    );
  });

  it('has an operation for each method of AMQP that clients send', () => {
    const ofServers =
      /^(connection\.(start|secure|tune|blocked|unblocked)|basic\.(return|deliver|get-empty)|(exchange|queue|tx|confirm)\..*-ok|(connection\.(open|update-secret)|channel\.open|access\.request|basic\.(qos|consume|get|recover))-ok)$/;
    const ofAmqp10 =
      'open,begin,attach (sender),attach (receiver),attach (browser),flow,transfer,disposition,detach,end,close'.split(
        ',',
      );
    expect(Object.values(amqpDoor.rights).flat().sort()).toEqual(
      [...methodNames.filter((name) => !ofServers.test(name)), ...ofAmqp10, ...Object.keys(managementRoutes)].sort(),
    );
  });

  it('has the operations of Amazon SQS', () => {
    expect(entriesOf('sqs')).toEqual(Object.keys(sqsOperations).sort());
    expect(entriesOf('sns')).toEqual(Object.keys(snsOperations).sort());
  });

  it('has the commands that ask a node', () => {
    const asking = Object.entries(commands).filter(([, { asksNode }]) => asksNode === true);
    const names = asking.flatMap(([name, { actions }]) =>
      Object.keys(actions).map((action) => `${name} ${action}`.trim()),
    );
    expect(entriesOf('cli')).toEqual(names.sort());
  });
});

it.each([
  ['queues/elsewhere/redriven', (notes: object) => ({ durable: true, arguments: { 'x-sqs': JSON.stringify(notes) } })],
  ['parameters/sqs/elsewhere/redriven', (notes: object) => ({ value: { uid: 1, notes } })],
])('a redrive policy of Amazon SQS needs the right on its dead-letter queue, also by PUT %s', async (path, bodyOf) => {
  const statusFor = async (account: number) => {
    const RedrivePolicy = JSON.stringify({
      deadLetterTargetArn: `arn:aws:sqs:r:${account}:letters`,
      maxReceiveCount: 1,
    });
    const headers = { ...as('strange-policymaker'), 'content-type': 'application/json' };
    const body = JSON.stringify(bodyOf({ attributes: { RedrivePolicy } }));
    const response = await fetch(`http://127.0.0.1:${port}/api/${path}`, { method: 'PUT', headers, body });
    return [response.ok, /write access to its dead-letter queue 'letters'/.test(await response.text())];
  };
  expect(await statusFor(0)).toEqual([false, true]);
  expect(await statusFor(cluster.node(1).cluster.metadata.vhost('elsewhere')!.uid)).toEqual([true, false]);
});
