// Shovels in the management API of a cluster in memory. No shovel runs here.

import { beforeAll, describe, expect, it } from 'vitest';
import { KeySealer } from '../../../../../node/access/access-keys.ts';
import { sealBridgesAnew } from '../../../../../node/access/sealing.ts';
import { partsOf, unseal } from '../../../../../node/bridges/sealed.ts';
import type { BridgeStatus } from '../../../../../node/bridges/status.ts';
import { usePushApi } from '../../../../support/push-api.ts';
import { quietLog } from '../../amqp/harness.ts';

const api = usePushApi();
const { call, get } = api;
const path = 'parameters/shovel/%2F/p';
const one = 'shovels/vhost/%2F/p';
const all = { configure: '.*', write: '.*', read: '.*' };
const plain = { 'src-uri': 'amqp://', 'src-queue': 'q', 'dest-uri': 'amqp://', 'dest-queue': 'to' };
const ofExchange = { 'src-queue': undefined, 'src-exchange': 'amq.topic', 'src-exchange-key': '#' };
const put = (more: object = {}, user?: string) => call('PUT', path, { value: { ...plain, ...more } }, user);
const stored = () => api.cluster().metadata.parameters.parameter('/', 'shovel', 'p');
const fields = () => Object(stored()!.value).fields;

beforeAll(async () => {
  await api.addUser('watcher', 'monitoring,policymaker');
  await call('PUT', 'vhosts/far', {});
  for (const where of ['far/guest', '%2F/ann']) await call('PUT', `permissions/${where}`, all);
  await call('PUT', 'exchanges/%2F/inner', { internal: true });
  await call('PUT', 'topics/%2F/parts', { partitions: 2 });
});

const own = 'amqp://own.test';
const toAddress = { 'dest-protocol': 'amqp10', 'dest-uri': 'amqp://other.test', 'dest-address': 'a', 'dest-queue': '' };
const fromAddress = { 'src-protocol': 'amqp10', 'src-uri': 'amqp://other.test', 'src-address': 'a', 'src-queue': '' };

describe('the definition of a shovel', () => {
  it.each<[object, string]>([
    [{ 'src-uri': [] }, 'src-uri is missing'],
    [{ 'src-uri': 5 }, 'src-uri must be a URI'],
    [{ 'src-uri': ['amqp://', 'amqp:///far'] }, 'src-uri refers to more than one vhost'],
    [{ 'src-uri': 'amqp://ann@', 'dest-uri': 'amqp://bob:SECRET@' }, 'dest-uri contains a different user'],
    [{ 'dest-uri': 'amqp:///none' }, "dest-uri: user 'guest' does not have permission to use vhost 'none'"],
    [{ 'dest-address': 'a' }, 'dest-address applies only to AMQP 1.0'],
    [{ 'dest-protocol': 'amqp10' }, 'dest-address is missing'],
    [{ ...toAddress, 'dest-uri': 'amqp://' }, 'dest-uri needs a host'],
    [{ ...toAddress, 'dest-queue': 'a' }, 'dest-queue cannot be used with AMQP 1.0'],
    [{ ...toAddress, 'dest-properties': { subject: 'a' } }, 'dest-properties is not supported'],
    [
      { ...toAddress, 'dest-publish-properties': { priority: 1 } },
      'dest-publish-properties cannot be used with AMQP 1.0',
    ],
    [{ ...toAddress, 'dest-unroutable': 'drop' }, "dest-unroutable cannot be 'drop'"],
    [{ ...toAddress, 'dest-predeclared': false }, 'dest-predeclared cannot be false'],
    [{ ...fromAddress, 'src-delete-after': 'queue-length' }, 'cannot be queue-length'],
    [{ ...fromAddress, 'src-consumer-args': { 'x-priority': 1 } }, 'can only contain x-stream-offset'],
    [{ ...fromAddress, ...toAddress }, 'dest-address leads back'],
    [{ 'src-queue': '' }, 'src-queue is missing'],
    [{ 'src-queue': 'x'.repeat(256) }, 'src-queue is longer'],
    [{ 'src-queue': 'a\nb' }, 'src-queue has a line break'],
    [{ 'src-queue': 'parts' }, "src-queue: 'parts' is a partitioned topic"],
    [{ 'src-exchange': 'e' }, 'src-queue and src-exchange cannot be used together'],
    [{ 'dest-exchange': 'e' }, 'dest-queue and dest-exchange cannot be used together'],
    [{ 'dest-queue': 'amq.new' }, 'prefix amq. is reserved'],
    [{ 'dest-queue': 'amq.rabbitmq.reply-to' }, 'is an internal queue'],
    [{ 'dest-queue': '', 'dest-exchange': 'inner' }, "dest-exchange: 'inner' is internal"],
    [{ 'dest-queue': 'q' }, 'dest-queue leads back'],
    [{ ...ofExchange, 'dest-queue': null }, 'dest-exchange leads back'],
    [{ 'src-uri': own, 'dest-queue': 'q' }, 'dest-queue leads back'],
    [{ 'src-uri': own, 'dest-uri': `${own}/%2F`, 'dest-queue': 'q' }, 'dest-queue leads back'],
    [{ 'dest-uri': 'amqp://other.test', 'dest-protocol': 'local', 'dest-queue': 'q' }, 'dest-queue leads back'],
    [{ ...ofExchange, 'src-uri': own, 'dest-queue': null }, 'dest-exchange leads back'],
    [{ ...toAddress, 'dest-uri': own, 'dest-address': '/queues/q' }, 'dest-address leads back'],
    [{ ...fromAddress, 'src-uri': own, 'src-address': '/queues/to' }, 'dest-queue leads back'],
    [{ ...fromAddress, 'src-uri': own, 'src-address': '/topic/q.*' }, 'could not detect a loop'],
    [{ ...toAddress, 'dest-uri': own, 'dest-address': '/exchange/amq.fanout' }, 'could not detect a loop'],
    [{ 'src-delete-after': -1 }, 'src-delete-after must be never'],
    [{ 'prefetch-count': true }, 'prefetch-count must be a whole number'],
    [{ 'dest-publish-properties': { priority: 256 } }, 'properties.priority must be'],
    [{ 'dest-publish-properties': { delivery_mode: 3 } }, 'delivery_mode must be 1 or 2'],
    [{ 'publish-properties': { expiration: '1h' } }, 'expiration must be a string with a number of milliseconds'],
    [{ 'publish-properties': { headers: { a: 1 } } }, 'headers cannot be set'],
    [{ 'publish-properties': { user_id: 'ann' } }, 'impersonator'],
    [{ 'dest-queue-args': { 'x-max-length': -1 } }, "dest-queue-args: invalid arg 'x-max-length'"],
    [{ 'src-consumer-args': { 'x-stream-offset': 0 } }, 'x-stream-offset applies only to streams'],
    [{ 'src-queue': 's', 'src-consumer-args': { 'x-stream-offset': 'soon' } }, 'x-stream-offset must be first'],
    [{ ...ofExchange, 'src-queue-args': { 'x-queue-type': 'stream' } }, 'cannot be a stream'],
    [{ 'dest-qeue': 'a' }, 'did you mean dest-queue?'],
    [{ serial: 'a' }, 'serial'],
    [{ 'own-queue': 's' }, 'own-queue'],
    [{ user: 'bob' }, "dest-queue: user 'bob' does not have permission to write"],
  ])('is refused with %j', async (more, reason) => {
    const { status, body } = await put(more);
    expect([status, body.reason, stored()]).toEqual([400, expect.stringContaining(reason), undefined]);
    expect(body.reason).not.toContain('SECRET');
  });

  it("can have one queue name at both ends if the cluster's own address names another vhost", async () => {
    expect((await put({ 'src-uri': `${own}/far`, 'dest-queue': 'q' })).status).toBe(201);
  });

  it('reads back as it was written, without empty fields and passwords', async () => {
    const kept = { 'src-uri': ['amqp://'], 'dest-queue-args': { a: { b: [1] } }, 'ack-mode': 'no-ack' };
    const empty = {
      'src-exchange': '',
      'dest-exchange': '',
      'src-address': '',
      'src-queue-args': [],
      'prefetch-count': '',
    };
    expect((await put({ ...kept, ...empty, 'delete-after': '7', 'dest-uri': 'amqp://ann:SECRET@/%2F' })).status).toBe(
      201,
    );
    expect((await get(`${path}?secrets=true`)).value).toEqual({
      ...plain,
      ...kept,
      'delete-after': 7,
      'dest-uri': 'amqp://ann@/%2F',
      user: 'ann',
    });
  });

  it('is not written again unchanged, and keeps its own queue through a change', async () => {
    await put({ ...ofExchange, 'src-queue-args': { a: { b: 1 } } });
    const [first, { serial, 'own-queue': own }] = [stored(), fields()];
    const exported = await get('definitions/%2F');
    expect(JSON.stringify(exported)).not.toContain(serial);
    expect((await call('PUT', path, await get(path))).status).toBe(204);
    expect((await call('POST', 'definitions/%2F', exported)).status).toBe(200);
    expect(stored()).toBe(first);
    await put({ ...ofExchange, 'src-queue-args': { a: { b: 1 } }, 'src-prefetch-count': 5 });
    expect([fields().serial === serial, fields()['own-queue']]).toEqual([false, own]);
  });

  it('names another user only for an administrator, also in a URI', async () => {
    for (const more of [{ user: 'guest' }, { 'src-uri': 'amqp://guest:guest@' }])
      expect((await put(more, 'ann')).status).toBe(401);
    expect((await put({}, 'ann')).status).toBe(201);
  });

  it('is neither shown to nor changed by a user without permissions at one of its ends', async () => {
    await put({ 'src-uri': 'amqp:///far' });
    const first = stored();
    for (const list of ['shovels', 'shovels/%2F', 'parameters', 'parameters/shovel', 'parameters/shovel/%2F'])
      expect([
        JSON.stringify(await get(list, 'ann')).includes('far'),
        JSON.stringify(await get(list)).includes('far'),
      ]).toEqual([false, true]);
    expect((await call('GET', path, undefined, 'ann')).status).toBe(404);
    expect((await call('DELETE', path, undefined, 'ann')).status).toBe(401);
    for (const [method, end] of [
      ['GET', ''],
      ['DELETE', ''],
      ['DELETE', '/restart'],
      ['POST', '/pause'],
      ['POST', '/resume'],
    ] as const) {
      expect((await call(method, one + end, undefined, 'ann')).status).toBe(404);
      expect((await call(method, one + end, undefined, 'watcher')).status).toBe(method === 'GET' ? 200 : 401);
    }
    expect((await put({}, 'ann')).status).toBe(401);
    expect(stored()).toBe(first);
  });
});

it('a pause, a restart and a definition that only resumes keep the count and the own queue', async () => {
  await put(ofExchange);
  const first = fields();
  await call('POST', `${one}/pause`);
  const paused = stored();
  await call('DELETE', `${one}/restart`);
  expect([stored() === paused, fields()]).toEqual([false, { ...first, paused: true }]);
  await put(ofExchange);
  expect(fields()).toEqual(first);
  const events = api.world().audit.flatMap(({ event }) => (event.endsWith('Shovel') ? event : []));
  expect(events.slice(-3)).toEqual(['pauseShovel', 'restartShovel', 'defineShovel']);
  expect([(await call('DELETE', one)).status, stored()]).toEqual([204, undefined]);
});

it('a shovel is sealed anew with a new cluster secret; a node without that secret cannot tell who may see it', async () => {
  await put();
  await sealBridgesAnew(api.cluster(), new KeySealer('next', null, ['secret']), partsOf, quietLog);
  expect(unseal(new KeySealer('next'), stored()!)?.definition).toMatchObject(plain);
  expect([await get('shovels'), await get('shovels', 'ann')]).toMatchObject([[{ src_uri: '(hidden)' }], []]);
});

it('a push and a shovel of one name each have their own status', async () => {
  await put();
  await api.put({ queue: 'q', url: 'https://target.test/' });
  const status = (component: string, state: string) =>
    ({ vhost: '/', name: 'p', component, state, since: 0, lastAnswer: null }) as BridgeStatus;
  api.world().pushes.set(1, [status('push', 'running'), status('shovel', 'blocked')]);
  expect(await get('pushes')).toMatchObject([{ state: 'running' }]);
  expect(await get('shovels?queue=to', 'eve')).toMatchObject([
    {
      state: 'terminated',
      status: 'blocked',
      type: 'dynamic',
      node: 'n1',
      timestamp: '1970-01-01 00:00:00',
      src_queue: 'q',
      waiting: 0,
    },
  ]);
  expect(await get('shovels?queue=to&queue_vhost=far')).toEqual([]);
});

describe('an import', () => {
  const item = (more: object, name = 'p') => ({ vhost: '/', component: 'shovel', name, value: { ...plain, ...more } });

  it('gives a shovel a user who has its permissions, and can skip a faulty one', async () => {
    const definitions = {
      vhosts: [{ name: 'new' }],
      permissions: [{ vhost: 'new', user: 'ann', ...all }],
      parameters: [item({ 'dest-uri': 'amqp:///new' }), item({ 'dest-protocol': 'amqp10' }, 'remote')],
    };
    expect((await call('POST', 'definitions', definitions)).status).toBe(400);
    expect((await call('POST', 'definitions?skip=unsupported', definitions)).body).toMatchObject({
      skipped: [expect.stringContaining('parameters[1].value.dest-address')],
      warnings: ["shovel 'p' does not specify a user, so it runs as 'ann'"],
    });
    await call('POST', 'definitions', { parameters: [item({})] });
    expect(fields().user).toBe('ann');
  });

  it('counts pushes and shovels together', async () => {
    await api.put({ queue: 'q', url: 'https://target.test/' });
    const parameters = Array.from({ length: 150 }, (_, at) => item({}, `s${at}`));
    expect((await call('POST', 'definitions', { parameters })).body.reason).toContain(
      'parameters[149]: the cluster is limited to 150',
    );
  });
});
