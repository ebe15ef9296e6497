// Upstreams, links and shovels between brokers in the management API of a cluster in memory. Nothing runs or connects here.

import { afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { since } from '../../../../../cluster/machine/versions.ts';
import { KeySealer } from '../../../../../node/access/access-keys.ts';
import { sealBridgesAnew } from '../../../../../node/access/sealing.ts';
import { partsOf, unseal } from '../../../../../node/bridges/sealed.ts';
import type { BridgeStatus } from '../../../../../node/bridges/status.ts';
import { usePushApi } from '../../../../support/push-api.ts';
import { quietLog } from '../../amqp/harness.ts';

const api = usePushApi();
const { call, get } = api;
const [upstream, set, pattern] = ['federation-upstream', 'federation-upstream-set', 'federation-upstream-pattern'];
const uri = 'amqps://app:SECRET@other.test/v?pass%77ord=SECRET&heartbeat=5';
const masked = uri.replaceAll('SECRET', '(hidden)');
const shovel = { 'src-uri': 'amqp://', 'src-queue': 'q', 'dest-uri': 'amqp://', 'dest-queue': 'to' };
const put = (component: string, value: unknown, user?: string, name = 'p') =>
  call('PUT', `parameters/${component}/%2F/${name}`, { value }, user);
const setPolicy = (definition: object, names = '^(q|amq.topic)$') =>
  call('PUT', 'policies/%2F/f', { pattern: names, definition });
const stored = (component: string) => api.cluster().metadata.parameters.parameter('/', component, 'p');
const item = (component: string, value: unknown) => ({ vhost: '/', component, name: 'p', value });
const policy = (definition: object, more = {}) => ({ vhost: '/', name: 'f', pattern: '^none$', definition, ...more });

async function expectRefusal(answer: ReturnType<typeof call>, reason: string) {
  const { status, body } = await answer;
  expect([status, body?.reason]).toEqual([400, expect.stringContaining(reason)]);
  expect(body.reason).not.toContain('SECRET');
}

beforeAll(async () => {
  await call('PUT', 'permissions/%2F/ann', { configure: '.*', write: '.*', read: '.*' });
  await call('PUT', 'users/stranger', { password: 'stranger', tags: 'policymaker' });
});
afterEach(async () => {
  vi.restoreAllMocks();
  await call('DELETE', 'policies/%2F/f');
});

/** Without a status, each definition of a shovel would wait for its start. */
function setStatuses(...links: Partial<BridgeStatus>[]) {
  const all = [{ component: 'shovel', name: 'p', state: 'running' }, ...links];
  api.world().pushes.set(
    1,
    all.map((one) => ({ vhost: '/', component: 'federation-link', since: 0, ...one }) as BridgeStatus),
  );
}
beforeAll(() => setStatuses());

describe.each([
  ['shovel', 'src-uri', shovel],
  ['shovel', 'dest-uri', shovel],
  [upstream, 'uri', {}],
])('in a %s, the %s of another broker', (component, field, rest) => {
  const path = `parameters/${component}/%2F/p`;
  const define = (uris: unknown, user?: string) => put(component, { ...rest, [field]: uris }, user);

  it.each<[unknown, string]>([
    ['amqp://a:SECRET/@other.test', 'must be a URI such as amqp://USER:PASSWORD@HOST:PORT/VHOST, with special'],
    ['a:SECRET@other.test', 'must be a URI such as amqp://USER:PASSWORD@HOST:PORT/VHOST, with special'],
    [[uri, 'amqp://a:SECRET@refused.test/v'], `${field}: it is not allowed`],
    [[uri, 'amqp://other.test/w'], 'more than one vhost'],
    [[uri, 'amqp://'], 'host'],
    [new Array(17).fill('amqp://other.test'), 'more than 16'],
    [[[uri]], 'must be a URI'],
    [masked, 'the cluster has no stored value for it'],
    ['BROKER_URI', 'placeholder'],
  ])('is refused (%#)', (uris, reason) => expectRefusal(define(uris), reason));

  it('shows its passwords only to an administrator who asks', async () => {
    await define([uri], 'ann');
    await setPolicy({ [set]: 'all' });
    const answers = await Promise.all(
      ['parameters', 'shovels', 'federation-links', 'definitions'].map((one) => get(one)),
    );
    expect(JSON.stringify([answers, api.world().audit, stored(component)])).not.toContain('SECRET');
    expect(api.world().audit.findLast(({ event }) => event.startsWith('define'))!.details).toMatchObject({
      [field]: 'amqps://other.test/v',
    });
    expect((await get(path, 'bob')).value[field]).toEqual([masked]);
    expect((await call('GET', `${path}?secrets=true`, undefined, 'ann')).status).toBe(401);
    expect((await get(`${path}?secrets=true`)).value[field]).toEqual([uri]);
    expect((await get('definitions?secrets=true')).parameters[0].value[field]).toEqual([uri]);
  });

  it('keeps hidden passwords only for the same URI and its own user', async () => {
    await define([uri, uri.replace('SECRET', 'SECRET2')], 'ann');
    const first = stored(component);
    expect((await define([masked, masked], 'ann')).status).toBe(204);
    expect((await call('POST', 'definitions/%2F', await get('definitions/%2F'))).status).toBe(200);
    for (const changed of [
      masked.replace('other', 'third'),
      masked.replace('amqps', 'amqp'),
      `${masked}&verify=verify_none`,
    ])
      await expectRefusal(define(changed, 'ann'), 'the URI has changed');
    await expectRefusal(define(masked, 'bob'), 'belongs to another user');
    expect(stored(component)).toBe(first);
  });

  it('is sealed anew with a new cluster secret', async () => {
    await define(uri);
    await sealBridgesAnew(api.cluster(), new KeySealer('next', null, ['secret']), partsOf, quietLog);
    expect(unseal(new KeySealer('next'), stored(component)!)?.definition).toMatchObject({ [field]: uri });
    expect((await get(path)).value[field]).toBe('(hidden)');
  });

  it.each(['BROKER_URI', `\${URI}`])('is imported as %s with a warning', async (word) => {
    const { body } = await call('POST', 'definitions', { parameters: [item(component, { ...rest, [field]: word })] });
    expect(body.warnings).toEqual([expect.stringContaining(`${field}: the URI is a placeholder`)]);
    expect((await get(path)).value[field]).toBe(word);
  });
});

describe('a shovel between brokers', () => {
  it("needs no permission for a remote end, whose names and arguments are not Warren's", async () => {
    const far = { 'dest-uri': uri, 'dest-queue': 'amq.gen-1', 'dest-queue-args': { 'x-queue-type': 'other' } };
    expect((await put('shovel', { ...shovel, ...far }, 'bob')).status).toBe(201);
    const [row] = await get('shovels', 'eve');
    expect([row.src_vhost, row.dest_vhost, row.dest_uri]).toEqual(['/', undefined, 'amqps://other.test/v']);
    await expectRefusal(put('shovel', { ...shovel, 'src-uri': masked }, 'bob'), 'the URI has changed');
    await expectRefusal(put('shovel', { ...shovel, 'src-uri': uri }, 'bob'), 'does not have permission to write');
  });

  it('has one queue at both ends only with two brokers, and no limit with a stream', async () => {
    const same = { ...shovel, 'src-uri': uri, 'dest-queue': 'q' };
    expect((await put('shovel', { ...same, 'dest-uri': 'amqp://third.test/v' })).status).toBe(201);
    await expectRefusal(put('shovel', { ...same, 'dest-uri': uri }), 'leads back');
    await expectRefusal(
      put('shovel', { ...same, 'delete-after': 1, 'src-consumer-args': { 'x-stream-offset': 0 } }),
      'cannot be used when the source is a stream',
    );
  });
});

describe('federation', () => {
  it.each<[string, unknown, string]>([
    [upstream, {}, 'uri is missing'],
    [upstream, { uri: 'amqp:///none' }, "cannot access vhost 'none'"],
    [upstream, { uri: 'amqp://bob@', user: 'ann' }, 'contains a different user'],
    [upstream, { uri, 'max-hops': 32_768 }, 'max-hops must be'],
    [upstream, { uri, 'trust-user-id': true, user: 'ann' }, 'impersonator'],
    [upstream, { uri, user: 'stranger' }, 'needs permissions'],
    [upstream, { uri, qeue: 'q' }, 'did you mean queue?'],
    [set, { upstream: 'p' }, 'must be a list'],
    [set, new Array(257).fill({}), 'at most 256'],
    [set, [{ upstream: 'p', uri }], 'unknown field uri'],
    [set, [{ upstream: 'p', user: 'guest' }], 'unknown field user'],
    [set, [{ queue: 'q' }], 'upstream must be a string'],
  ])('refuses a faulty %s (%#), which stops no import that skips', async (component, value, reason) => {
    await expectRefusal(put(component, value), reason);
    const { status, body } = await call('POST', 'definitions?skip=unsupported', {
      parameters: [item(component, value)],
    });
    expect([status, JSON.stringify(body)]).toEqual([200, expect.stringContaining(reason)]);
  });

  it.each<[object, string]>([
    [{ [upstream]: 'p', [set]: 'all' }, 'cannot be used together'],
    [{ [upstream]: 5 }, 'must be a string'],
    [{ [set]: '' }, 'is empty'],
    [{ [pattern]: '(' }, `${pattern}: `],
  ])('refuses the policy %j, whose other settings an import can take', async (definition, reason) => {
    await expectRefusal(setPolicy(definition), reason);
    const policies = [policy({ ...definition, 'max-length': 9 }), policy({ [set]: 'all' }, { priority: 'high' })];
    await expectRefusal(call('POST', 'definitions', { policies }), reason);
    expect((await call('POST', 'definitions?skip=unsupported', { policies })).body.skipped).toHaveLength(2);
    expect((await get('policies/%2F/f')).definition).toEqual({ 'max-length': 9 });
  });

  it('takes an upstream without a host, which only an administrator gives another user', async () => {
    expect((await put(upstream, { uri: 'amqp://guest@' }, 'ann')).status).toBe(401);
    await put(upstream, { uri: 'amqp://ann:SECRET@', 'max-hops': 3 });
    expect((await get(`parameters/${upstream}/%2F/p?secrets=true`)).value).toEqual({
      uri: 'amqp://ann@',
      'max-hops': 3,
      user: 'ann',
    });
  });

  it("takes the fields of an upstream in a set, but no change of a link's queue", async () => {
    const member = { upstream: 'p', 'prefetch-count': 10, 'max-hops': 2, expires: 1_000 };
    await put(upstream, { uri });
    expect((await put(set, [member])).status).toBe(201);
    await setPolicy({ [set]: 'p' });
    await expect.poll(() => get('federation-links')).toHaveLength(2);
    await expectRefusal(put(set, [{ ...member, expires: 2_000 }]), 'value[0].expires cannot be changed');
    expect((await put(set, [{ ...member, 'max-hops': 3 }])).status).toBe(204);
  });

  it('takes the empty fields and the texts of tools', async () => {
    await put(upstream, {
      uri,
      queue: '',
      exchange: null,
      expires: 0,
      'message-ttl': 0,
      'max-hops': '1',
      'trust-user-id': 'false',
    });
    expect((await get(`parameters/${upstream}/%2F/p`)).value).toEqual({
      uri: masked,
      'max-hops': 1,
      'trust-user-id': false,
      user: 'guest',
    });
  });

  it('lists links to the users of their vhost, and lets its policymakers control them', async () => {
    await put(upstream, { uri, queue: 'far' });
    await put(set, [{ upstream: 'p' }]);
    await setPolicy({ [set]: 'p' });
    setStatuses({ name: 'queue "q" from "p"', state: 'down', reason: 'no answer', delivered: 3 });
    const links = await get('federation-links/%2F', 'eve');
    expect(links).toMatchObject([
      { type: 'exchange', exchange: 'amq.topic', upstream_exchange: 'amq.topic', status: 'starting' },
      {
        queue: 'q',
        upstream_queue: 'far',
        upstream: 'p',
        status: 'error',
        error: 'no answer',
        node: 'n1',
        forwarded: 3,
      },
    ]);
    expect([await get('federation-links/state/down'), await get('federation-links', 'stranger')]).toEqual([
      [links[1]],
      [],
    ]);
    const restart = async (id: string, user?: string) =>
      (await call('DELETE', `federation-links/vhost/%2F/${id}/n1/restart`, undefined, user)).status;
    const [first, { id }] = [stored(upstream), links[1]];
    expect([
      await restart(id, 'eve'),
      await restart(id, 'stranger'),
      await restart('none'),
      await restart(id, 'ann'),
    ]).toEqual([401, 401, 404, 204]);
    expect(stored(upstream)).not.toBe(first);
    for (const verb of ['pause', 'resume']) {
      await call('POST', `federation-upstreams/%2F/p/${verb}`);
      expect((await get('federation-links'))[0].paused).toBe(verb === 'pause');
    }
  });

  it('finds a policy without an upstream, and too many links', async () => {
    const kinds = async () => (await get('findings')).findings.map(({ kind }: { kind: string }) => kind);
    await setPolicy({ [pattern]: '^p' }, '.');
    expect(await kinds()).toEqual(['federation-upstream-missing']);
    await put(upstream, { uri });
    expect(await kinds()).toEqual(['federation-links-too-many']);
    await setPolicy({ [pattern]: '^p' });
    expect(await kinds()).toEqual([]);
  });

  it('gives an imported upstream a user who may write', async () => {
    const permission = (user: string, write: string) => ({ vhost: 'new', user, write, configure: '', read: '' });
    await call('POST', 'definitions', {
      vhosts: [{ name: 'new' }],
      permissions: [permission('guest', ''), permission('bob', '.*')],
      parameters: [{ ...item(upstream, { uri: 'BROKER_URI' }), vhost: 'new' }],
    });
    expect((await get(`parameters/${upstream}/new/p`)).value.user).toBe('bob');
  });
});

it('nothing of this is stored while a node runs an earlier release', async () => {
  vi.spyOn(api.cluster().metadata, 'machineVersion', 'get').mockReturnValue(since.remoteBridges - 1);
  const parameters = [
    ...[{ 'src-uri': uri }, { 'dest-uri': 'URI' }, { 'max-hops': 1 }, { 'trust-user-id': false }].map((more) =>
      item('shovel', { ...shovel, ...more }),
    ),
    item(upstream, { uri }),
    item(set, []),
  ];
  for (const { component, value } of parameters) await expectRefusal(put(component, value), 'release');
  await expectRefusal(setPolicy({ [set]: 'all' }), 'release');
  const { body } = await call('POST', 'definitions?skip=unsupported', {
    parameters,
    policies: [policy({ [set]: 'all' })],
  });
  expect(body.skipped).toHaveLength(7);
});

it('stores no definition that release 0.3 would misread while a node runs it', async () => {
  vi.spyOn(api.cluster().metadata, 'machineVersion', 'get').mockReturnValue(35);
  for (const [component, value] of [
    [upstream, { uri: 'amqp://' }],
    [upstream, { uri, 'max-hops': 2 }],
    [set, [{ upstream: 'p', expires: 1 }]],
    ['shovel', { ...shovel, internal: true }],
    ['shovel', { ...shovel, 'dest-protocol': 'amqp10', 'dest-uri': uri, 'dest-address': 'a', 'dest-queue': '' }],
  ] as const)
    await expectRefusal(put(component, value), 'release');
});

it('an internal shovel is deleted only as a parameter', async () => {
  setStatuses();
  const value = { ...shovel, internal: true, internal_owner: { virtual_host: '/', kind: 'queue', name: 'q' } };
  await put('shovel', value);
  expect((await get('parameters/shovel/%2F/p')).value).toMatchObject(value);
  await expectRefusal(call('DELETE', 'shovels/vhost/%2F/p'), 'is protected');
  expect((await call('DELETE', 'parameters/shovel/%2F/p')).status).toBe(204);
});

it('the arguments of a queue at another broker cannot change', async () => {
  await put(upstream, { uri, expires: 1 });
  expect((await put(upstream, { uri, expires: 2 })).status).toBe(204);
  await setPolicy({ [upstream]: 'p' });
  await expect.poll(() => get('federation-links')).toHaveLength(2);
  await expectRefusal(put(upstream, { uri, exchange: 'amq.topic' }), 'value.expires cannot be changed');
  expect((await put(upstream, { uri, expires: 2, 'queue-type': 'classic' })).status).toBe(204);
  const bound = { ...shovel, 'src-uri': uri, 'src-queue': undefined, 'src-exchange': 'x' };
  setStatuses();
  await put('shovel', bound);
  await expectRefusal(
    put('shovel', { ...bound, 'src-queue-args': { 'x-expires': 1 } }),
    'src-queue-args cannot be changed',
  );
});
