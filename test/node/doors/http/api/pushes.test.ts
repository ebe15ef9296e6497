// Pushes in the management API and in definitions: what is refused, who sees and keeps secrets, and what lists say.

import * as v from 'valibot';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { machineVersions } from '../../../../../cluster/machine/versions.ts';
import { KeySealer } from '../../../../../node/access/access-keys.ts';
import { sealBridgesAnew } from '../../../../../node/access/sealing.ts';
import { partsOf, unseal } from '../../../../../node/bridges/sealed.ts';
import type { BridgeStatus } from '../../../../../node/bridges/status.ts';
import { Push } from '../../../../../node/http-answers/index.ts';
import { HttpWorld } from '../../../../support/http-world.ts';
import { plain, secret, usePushApi } from '../../../../support/push-api.ts';
import { quietLog } from '../../amqp/harness.ts';

const { world, cluster, call, get, put, plant, stored, inClear, addUser, clear } = usePushApi(3);
const refusal = (text: string, status = 400) => ({ status, body: { reason: expect.stringContaining(text) } });
const item = (value: unknown, name = 'p') => ({ vhost: '/', component: 'push', name, value });
const take = (parameters: readonly object[], query = '') => call('POST', `definitions${query}`, { parameters });
const exported = async (query = '') => (await get(`definitions${query}`)).parameters;
const shown = async (user?: string) => (await get('parameters/push/%2F/p', user)).value;

describe('a definition', () => {
  beforeAll(async () => {
    await call('PUT', 'queues/%2F/single', { durable: true, arguments: { 'x-single-active-consumer': true } });
    await call('PUT', 'topics/%2F/t', { partitions: 2 });
  });

  it.each<[object, string]>([
    [{ retry_min: 1 }, 'retry_min is unknown: did you mean retry-min?'],
    [{ sealed: '' }, 'unknown field sealed'],
    [{ url: undefined }, 'url must be a URL'],
    [{ concurrency: 1001 }, 'concurrency must be a whole number from 1 to 1000'],
    [{ format: 'lambda', batch: 0 }, 'batch must be'],
    [{ batch: 2 }, 'batch requires the format lambda'],
    [{ timeout: 901 }, 'timeout must be'],
    [{ 'retry-max': 43_201 }, 'retry-max must be'],
    [{ 'retry-min': 301 }, 'retry-min is greater than retry-max'],
    [{ rate: 0 }, 'rate must be'],
    [{ tries: 0 }, 'tries must be'],
    [{ offset: null }, 'offset must be'],
    [{ paused: 'no' }, 'paused must be'],
    [{ 'dead-letter-queue': 'q' }, 'dead-letter-queue is the same as the source'],
    [{ url: 'ftp://target.test' }, 'url must be a valid URL that starts with http'],
    [{ url: 'http://a:SECRET@target.test' }, 'url must not contain a user'],
    [{ url: 'http://target.test/#SECRET' }, 'url has a space'],
    [{ headers: { 'a: SECRET': '' } }, 'headers has an invalid name'],
    [{ headers: { a: 'SECRET\r\nb: c' } }, 'headers.a must be one line'],
    [{ headers: { a: '', A: '' } }, 'headers.A is given twice'],
    ...['Host', 'via', 'Webhook-Id', 'warren-handle', 'ce-id'].map((name): [object, string] => [
      { headers: { [name]: '' } },
      `headers.${name} is reserved by`,
    ]),
    [{ ...secret, headers: { authorization: '' } }, 'headers.authorization is reserved for the AWS signature'],
    [{ keys: ['SECRET'] }, 'keys[0] must be whsec_'],
    [{ keys: new Array(3).fill(secret.keys[0]) }, 'keys must be a list of at most 2'],
    [{ 'aws-region': 'eu-west-1' }, 'aws-access-key-id is missing'],
  ])('with %j is refused by PUT and by an import, which repeat no secret', async (fields, text) => {
    const answers = [await put({ ...plain, ...fields }), await take([item({ ...plain, ...fields })])];
    expect(answers).toMatchObject([refusal(text), refusal(text)]);
    expect(JSON.stringify(answers)).not.toContain('SECRET');
    expect(stored()).toBeUndefined();
  });

  it.each([
    [{ queue: 'none' }, "queue: there is no queue or stream 'none'"],
    [{ queue: 'single' }, 'uses single active consumer'],
    [{ queue: 't' }, 'one push for each of its streams: t-0, t-1'],
    [{ queue: 's', concurrency: 2 }, 'concurrency: a stream'],
    [{ tries: 3 }, 'tries applies only to streams'],
    [{ queue: 's', 'dead-letter-queue': 'none' }, 'dead-letter-queue: there is no queue'],
    [{ queue: 's', 'dead-letter-queue': 'q', user: 'ann' }, "user: 'ann' needs write permission"],
    [{ queue: 's', 'dead-letter-queue': 't-0' }, "dead-letter-queue: 't-0' is a stream"],
    [{ queue: 't-0', user: 'ann' }, "user: 'ann' needs read permission"],
    [{ url: 'http://refused.test' }, 'url: it is not allowed'],
  ])('with %j is refused by PUT, and imported with a warning', async (fields, text) => {
    expect(await put({ ...plain, ...fields })).toMatchObject(refusal(text));
    expect(stored()).toBeUndefined();
    expect((await take([item({ ...plain, ...fields })])).body.warnings).toEqual([expect.stringContaining(text)]);
    expect(await inClear()).toMatchObject(fields);
  });

  it('is not undone by a pause of the same moment, and neither is a deletion', async () => {
    await put(plain);
    await Promise.all([put({ ...plain, rate: 5 }), call('POST', 'pushes/%2F/p/pause')]);
    expect(await shown()).toMatchObject({ rate: 5 });
    await call('POST', 'pushes/%2F/p/resume');
    await Promise.all([call('DELETE', 'parameters/push/%2F/p'), call('POST', 'pushes/%2F/p/pause')]);
    expect(stored()).toBeUndefined();
  });

  it('may have a name of 250 bytes, and headers for the type and the source', async () => {
    const headers = { 'Content-Type': 'text/plain', 'ce-type': 'a', 'ce-source': 'b' };
    expect((await put({ ...plain, headers }, 'ann', 'é'.repeat(125))).status).toBe(201);
    expect(await put(plain, 'ann', 'é'.repeat(126))).toMatchObject(refusal('1 to 250 bytes'));
  });

  it('is refused while a node runs an earlier release', async () => {
    const { shard, metadata } = machineVersions;
    const old = await HttpWorld.start(1, 54, {}, 5, { shard: shard.slice(0, 26), metadata: metadata.slice(0, 26) });
    onTestFinished(() => old.close());
    expect(await old.ask('PUT', '../../parameters/push/%2F/p', { value: plain })).toMatchObject(refusal('a push'));
  });

  it('has its author as its user, unless an administrator names another', async () => {
    expect((await put({ ...plain, user: 'guest' }, 'ann')).status).toBe(401);
    expect(await put({ ...plain, user: 'nobody' })).toMatchObject(refusal("no user 'nobody'"));
    await put({ ...plain, user: 'bob' });
    expect(await inClear()).toEqual({ ...plain, user: 'bob' });
    await put(plain, 'ann');
    expect(await inClear()).toEqual({ ...plain, user: 'ann' });
  });

  it("is refused from a token that has a user's name", () => {
    const token = { user: 'ann', uid: -1, tags: ['policymaker'] };
    const read = (value: object) => () => world().contexts[0]!.bridges.read(token, item(null), value, 'value');
    expect(read(plain)).toThrow('is not a user stored in the cluster');
    expect(read({ ...plain, user: 'ann' })).toThrow('only an administrator');
  });
});

describe('the secrets of a push', () => {
  it("appear only on an administrator's request, which the audit log notes", async () => {
    await put(secret, 'ann');
    const paths = [
      'parameters',
      'parameters/push',
      'parameters/push/%2F',
      'parameters/push/%2F/p',
      'pushes',
      'definitions',
      'definitions/%2F',
    ];
    for (const answer of [...(await Promise.all(paths.map((path) => get(path)))), world().audit]) {
      expect(JSON.stringify(answer)).toContain('target.test');
      expect(JSON.stringify(answer)).not.toContain('SECRET');
    }
    expect(JSON.stringify(stored())).not.toMatch(/SECRET|target\.test/);
    const origin = { url: 'https://target.test' };
    expect(await get('pushes', 'eve')).toMatchObject([{ ...origin, definition: origin }]);
    expect((await call('GET', 'parameters/push/%2F/p?secrets=true', undefined, 'ann')).status).toBe(401);
    expect(await inClear()).toEqual({ ...secret, user: 'ann' });
    expect(world().audit.at(-1)).toMatchObject({ event: 'showSecrets', user: 'guest', object: 'p' });
  });

  it('stay hidden in a change only for its user or an administrator, and the same address', async () => {
    await put(secret, 'ann');
    const value = await shown('bob');
    expect((await put(value, 'bob')).status).toBe(401);
    expect(await put({ ...value, user: 'bob' }, 'bob')).toMatchObject(refusal('belongs to another user'));
    for (const url of ['https://other.test/in?(hidden)', 'https://target.test/in', `${value.url}&a`])
      expect(await put({ ...value, url })).toMatchObject(refusal('the URL has changed'));
    expect(await put({ ...value, headers: { constructor: '(hidden)' } })).toMatchObject(refusal('no such secret'));
    for (const [rate, user] of [
      [1, 'ann'],
      [2, 'guest'],
    ] as const) {
      await put({ ...value, rate }, user);
      expect(await inClear()).toEqual({ ...secret, user: 'ann', rate });
    }
  });

  it('and its user outlast a pause by another user', async () => {
    await put(secret, 'ann');
    await call('POST', 'pushes/%2F/p/pause', {}, 'bob');
    expect(await inClear()).toEqual({ ...secret, user: 'ann', paused: true });
    await call('POST', 'pushes/%2F/p/resume', {}, 'bob');
    expect(await inClear()).toEqual({ ...secret, user: 'ann' });
    expect((await call('POST', 'pushes/%2F/none/pause')).status).toBe(404);
  });

  it('do not pass to a later user of the same name', async () => {
    await addUser('kim', 'policymaker');
    await put({ ...secret, paused: true }, 'kim');
    const { uid } = cluster().metadata.access.user('kim')!;
    await call('DELETE', 'users/kim');
    expect((await take([item(await shown())])).body.skipped).toEqual([expect.stringContaining("no user 'kim'")]);
    await addUser('kim', 'policymaker');
    expect(await put(await shown(), 'kim')).toMatchObject(refusal('belongs to another user'));
    expect((await call('POST', 'pushes/%2F/p/resume', {}, 'kim')).status).toBe(204);
    expect((await take(await exported())).body.skipped).toEqual([expect.stringContaining('inactive')]);
    expect(unseal(new KeySealer('secret'), stored()!)?.userUid).toBe(uid);
  });

  it('are sealed anew with a new cluster secret; a node without that secret still shows the push', async () => {
    await put(secret);
    await sealBridgesAnew(cluster(), new KeySealer('next', null, ['secret']), partsOf, quietLog);
    expect(unseal(new KeySealer('next'), stored()!)?.definition).toEqual({ ...secret, user: 'guest' });
    expect(await get('pushes', 'eve')).toMatchObject([{ queue: 'q', url: '(hidden)' }]);
    expect(await call('POST', 'pushes/%2F/p/pause')).toMatchObject(refusal('different cluster secret'));
    expect((await take(await exported())).body.skipped).toEqual([expect.stringContaining('inactive')]);
  });
});

describe('an import', () => {
  it('writes nothing for an unchanged push, and needs the secrets to restore one', async () => {
    await put(secret, 'ann');
    const [before, hidden, whole] = [stored(), await exported(), await exported('?secrets=true')];
    for (const file of [hidden, whole]) expect((await take(file)).status).toBe(200);
    expect(stored()).toBe(before);
    await clear();
    expect(await take(hidden)).toMatchObject(refusal('--secrets'));
    expect((await take(hidden, '?skip=unsupported')).body.skipped).toHaveLength(1);
    await take(whole);
    expect(await inClear()).toEqual({ ...secret, user: 'ann' });
  });

  it('makes a push after its virtual host, user, permission and queue', async () => {
    const { body } = await call('POST', 'definitions', {
      parameters: [{ ...item({ ...plain, user: 'new' }), vhost: 'shop' }],
      queues: [{ vhost: 'shop', name: 'q' }],
      permissions: [{ vhost: 'shop', user: 'new', configure: '', write: '', read: 'q' }],
      users: [{ name: 'new', tags: [] }],
      vhosts: [{ name: 'shop' }],
    });
    expect(body).toEqual({ imported: expect.objectContaining({ parameters: 1 }), skipped: [] });
    expect(await get('pushes/shop')).toMatchObject([{ user: 'new' }]);
    expect(await get('pushes', 'ann')).toEqual([]);
  });

  it('never starts a parameter that an earlier release has stored', async () => {
    const value = { ...plain, user: 'guest' };
    await plant(value);
    const file = await exported();
    expect([await shown('ann'), file[0].value, await get('pushes')]).toEqual([value, value, []]);
    expect((await take([item(value)])).body.skipped).toHaveLength(1);
    expect((await call('DELETE', 'parameters/push/%2F/p')).status).toBe(204);
    expect((await take(file)).body.skipped).toHaveLength(1);
    expect(stored()).toBeUndefined();
  });
});

describe('the list of pushes', () => {
  it('has the waiting messages or the lag, and says that no process runs a push', async () => {
    await put(plain);
    await put({ ...plain, queue: 's', offset: 1 }, 'ann', 'of-stream');
    for (const queue of ['q', 's', 's', 's']) await world().ask('POST', `${queue}/messages`, 'a');
    await expect
      .poll(() => get('pushes?sort=waiting'), { timeout: 30_000 })
      .toMatchObject([
        { waiting: 1, stream: false, state: 'unknown', reason: expect.stringContaining('has not started it yet') },
        { waiting: 2, stream: true },
      ]);
    expect(await get('pushes?queue=s&columns=name')).toEqual([{ name: 'of-stream' }]);
    expect(await get('queues/%2F/q')).toMatchObject({ consumers: 0, pushes: 1 });
  });

  it('joins as many pushes as are allowed with their statuses, which take several answers', async () => {
    const names = Array.from({ length: 150 }, (_, at) => `${at}`.padEnd(250, '.'));
    const items = names.map((name) => item(plain, name));
    expect(await take([...items, item(plain)])).toMatchObject(refusal('bridges.max'));
    await take(items);
    expect(await put(plain)).toMatchObject(refusal('bridges.max'));
    expect((await put({ ...plain, rate: 1 }, 'guest', names[0])).status).toBe(204);
    const statusOf = (name: string, delivered: number): BridgeStatus => ({
      ...{ vhost: '/', component: 'push', name, state: 'down', since: 1, reason: 'status 503', hint: 'wait' },
      ...{ delivered, failed: 0, failedInRow: 0, skipped: 0, skippedAt: null, dropped: 0, inFlight: 0 },
      lastAnswer: { at: 2, status: 503, text: 'status 503' },
    });
    world().pushes.set(2, names.map(statusOf));
    onTestFinished(() => world().pushes.clear());
    const rows = await get('pushes?sort=delivered');
    expect(rows).toMatchObject(names.map((name, delivered) => ({ name, delivered, node: 'n2', state: 'down' })));
    expect(v.parse(Push, await get(`pushes/%2F/${names[7]}`))).toEqual(rows[7]);
    const { answers } = await cluster().ask('pushes', { after: '' }, { milliseconds: 60_000, nodes: [2] });
    expect(answers).toMatchObject([{ value: { hasMore: true } }]);
  });
});
