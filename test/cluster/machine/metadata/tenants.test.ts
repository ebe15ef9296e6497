// Virtual hosts, users and their permissions, and parameters, through the machine's only interface.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { Refusal } from '../../../../cluster/machine/metadata/refusals.ts';
import type { MetadataCommand, ShardChange } from '../../../../cluster/machine/metadata-types.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { isInForce, since } from '../../../../cluster/machine/versions.ts';
import { Bench, bind, declareExchange, declareQueue, noHeaders, openNode, owner } from './support.ts';
import { deleteVhost, setPermission, setPolicy, setUser, setVhost, tenantsBench } from './tenants-support.ts';

const { ok, refused, notFound, inequivalent } = ResultCode;

describe('before their version is in force', () => {
  it('commands of tenants are refused, and their fields are ignored', () => {
    const [old, plain] = [new Bench(), new Bench()];
    old.version = plain.version = since.tenants - 1;
    expect(isInForce('tenants', old.version)).toBe(false);
    const before = old.machine.access.version;
    const commands = [
      setVhost('v'),
      setUser('u'),
      setPermission('u', '/'),
      setPolicy('p'),
      { kind: 'setParameter', vhost: null, component: '', name: 'n', value: 1 },
    ] as const;
    expect(old.run(...commands)).toEqual(commands.map(() => [refused, 0]));
    plain.run(...commands);
    expect([...old.machine.vhosts()]).toEqual(['/']);
    expect([old.machine.access.version, old.machine.access.hadUsers]).toEqual([before, false]);
    const policies = { version: 7, policy: 'p', operatorPolicy: null };
    expect(old.code(declareQueue('q', { policies }))).toBe(ok);
    plain.run(declareQueue('q'));
    expect(old.machine.stateHash()).toBe(plain.machine.stateHash());
  });

  it('an older state continues from its snapshot in the later version', () => {
    const [lived, restored] = [new Bench(), new Bench()];
    lived.version = since.tenants - 1;
    lived.run(openNode(1), declareQueue('q'), declareExchange('x', 'fanout'), bind('x', 'q'));
    restored.machine.restore(Buffer.concat(drain(lived.machine.snapshot())));
    Object.assign(restored, { index: lived.index, sequence: lived.sequence });
    for (const bench of [lived, restored]) {
      bench.version = since.tenants;
      expect(bench.run(setVhost('v'), declareQueue('q', { vhost: 'v' }))).toEqual([
        [ok, 2],
        [ok, 2],
      ]);
      expect(bench.route('x')).toEqual(['q']);
    }
    expect(restored.machine.stateHash()).toBe(lived.machine.stateHash());
  });
});

it('users lose their SCRAM keys when machine version 8 begins, and nothing else', () => {
  const [lived, restored] = [new Bench(), new Bench()];
  lived.version = 7;
  const password = { hash: 'h', algorithm: 'scrypt', scram: 'keys' };
  lived.run(openNode(1), setUser('u', { password, tags: ['administrator'] }), setUser('without'));
  expect(lived.machine.access.user('u')?.password).toEqual(password);
  restored.machine.restore(Buffer.concat(drain(lived.machine.snapshot())));
  Object.assign(restored, { index: lived.index, sequence: lived.sequence });
  for (const bench of [lived, restored]) {
    bench.version = 8;
    bench.run(setUser('later'));
    expect(bench.machine.access.user('u')).toMatchObject({
      password: { ...password, scram: null },
      tags: ['administrator'],
    });
  }
  expect(restored.machine.stateHash()).toBe(lived.machine.stateHash());
});

describe('virtual hosts', () => {
  it('have exchanges, queues and bindings of their own', () => {
    const bench = tenantsBench();
    expect(bench.run(setVhost('v', { description: 'd', tags: ['t'], defaultQueueType: 'quorum' }))).toEqual([[ok, 2]]);
    expect(bench.machine.vhost('v')).toEqual({
      uid: 2,
      name: 'v',
      description: 'd',
      tags: ['t'],
      defaultQueueType: 'quorum',
      metadata: {},
      limits: {},
    });
    bench.run(declareQueue('q'), declareQueue('q', { vhost: 'v', durable: false }));
    const [here, there] = [bench.machine.queue('/', 'q')!, bench.machine.queue('v', 'q')!];
    expect([here.uid, there.uid]).toEqual([1, 2]);
    expect(bench.machine.exchange('v', 'amq.topic')).toMatchObject({ vhost: 'v', type: 'topic', predeclared: true });
    expect(bench.code({ ...bind('amq.topic', 'q', '#'), vhost: 'v' } as MetadataCommand)).toBe(ok);
    const queuesOf = (vhost: string) => bench.machine.route(vhost, 'amq.topic', 'k', noHeaders)?.shards;
    expect(queuesOf('/')).toEqual([]);
    expect(queuesOf('v')).toEqual([{ shard: there.shard, queues: [2] }]);
    expect(bench.code(declareQueue('q', { vhost: 'v' }))).toBe(inequivalent);
  });

  it('keep the settings that a change leaves out', () => {
    const bench = tenantsBench();
    bench.run(setVhost('v', { description: 'd', metadata: { a: 1 } }));
    expect(bench.run(setVhost('v', { tags: ['t'] }))).toEqual([[ok, 2]]);
    expect(bench.machine.vhost('v')).toMatchObject({ description: 'd', tags: ['t'], metadata: { a: 1 } });
    bench.run(setVhost('/', { description: 'first' }));
    expect(bench.machine.vhost('/')).toMatchObject({ uid: 1, description: 'first' });
  });

  it('have as many queues as max-queues allows', () => {
    const bench = tenantsBench();
    const limit = (value: number | null): MetadataCommand => ({
      kind: 'setVhostLimit',
      vhost: '/',
      name: 'max-queues',
      value,
    });
    bench.run(limit(2), declareQueue('a'), declareQueue('b', { exclusive: owner(1) }));
    expect(bench.run(declareQueue('c'), declareQueue('a'))).toEqual([
      [refused, Refusal.queueLimit],
      [ok, 1],
    ]);
    // Queues of an ended node do not count, though they are still being removed.
    const few = tenantsBench(3, { versions: Array(6).fill({ debtItemsPerEntry: 1, vhostItemsPerEntry: 1 }) });
    few.run(limit(3), ...['a', 'b', 'c'].map((name) => declareQueue(name, { exclusive: owner(1) })));
    few.runAs(1, 2, [openNode(2)]);
    few.runAs(1, 2, [declareQueue('d')], 2);
    expect(few.machine.queue('/', 'd')).toBeDefined();
    bench.run(limit(-1));
    expect(bench.code(declareQueue('c'))).toBe(ok);
    bench.run(limit(null));
    expect(bench.machine.vhost('/')!.limits).toEqual({});
  });

  it('are deleted at once with all they hold, and their names are free', () => {
    const bench = tenantsBench(1, { versions: Array(6).fill({ debtItemsPerEntry: 50, vhostItemsPerEntry: 3 }) });
    bench.run(setVhost('v'), setUser('u', { permissions: [{ vhost: 'v', configure: '', write: '', read: '' }] }));
    const names = Array.from({ length: 7 }, (_, i) => `q${i}`);
    bench.run(
      declareExchange('x', 'fanout', { vhost: 'v' }),
      ...names.flatMap((name) => [
        declareQueue(name, { vhost: 'v' }),
        { ...bind('x', name), vhost: 'v' } as MetadataCommand,
      ]),
      { kind: 'setParameter', vhost: 'v', component: 'c', name: 'n', value: 1 },
      declareQueue('other'),
    );
    const before = bench.machine.topologyVersion;
    bench.run(deleteVhost(bench, 'v'));
    expect(bench.machine.topologyVersion).toBeGreaterThan(before);
    expect([bench.machine.vhostExists('v'), bench.machine.queueByUid(5)]).toEqual([false, undefined]);
    expect(Array.from(bench.machine.queues(), ({ name }) => name)).toEqual(['other']);
    expect(bench.machine.status().queues).toBe(1);
    expect([...bench.machine.bindings(), ...bench.machine.access.permissions()]).toEqual([]);
    expect([...bench.machine.parameters.parameters()]).toEqual([]);
    expect(bench.code(declareQueue('q0', { vhost: 'v' }))).toBe(notFound);
    // A new virtual host takes the name while the queues of the first are being removed.
    expect(bench.machine.due).toBe(0);
    expect(bench.run(setVhost('v'), declareQueue('q0', { vhost: 'v' }))).toEqual([
      [ok, 3],
      [ok, 9],
    ]);
    const deleted = () => bench.machine.changes(1, 0, bench.index).filter(({ kind }) => kind === 'delete');
    let last = deleted().length;
    while (bench.machine.due === 0) {
      bench.run();
      expect(deleted().length - last).toBeLessThanOrEqual(3);
      last = deleted().length;
    }
    expect(deleted().map((row) => (row as { uid: number }).uid)).toEqual([1, 2, 3, 4, 5, 6, 7]);
    expect(bench.machine.queue('v', 'q0')?.uid).toBe(9);
    expect(bench.machine.status()).toMatchObject({ queues: 2, bindings: 0, queuesPerShard: [2] });
  });

  it('get no dead letters of an earlier one with the same name', () => {
    const bench = tenantsBench(1);
    bench.run(setVhost('v'), declareQueue('q', { vhost: 'v' }), declareQueue('here'));
    const vhostsOf = () =>
      bench.machine
        .changes(1, 0, bench.index)
        .filter((row): row is Extract<ShardChange, { kind: 'create' }> => row.kind === 'create')
        .map(({ vhost }) => vhost);
    const [first, root] = vhostsOf();
    expect(root).toBe('/');
    const letter = (vhost: string, name: string) => bench.machine.routeLetter(vhost, '', name, noHeaders)?.shards;
    expect(letter(first!, 'q')).toEqual([{ shard: 1, queues: [1] }]);
    expect(letter(root!, 'here')).toEqual([{ shard: 1, queues: [2] }]);
    bench.run(deleteVhost(bench, 'v'));
    bench.run(setVhost('v'), declareQueue('q', { vhost: 'v' }));
    expect(letter(first!, 'q')).toBeUndefined();
    expect(letter(vhostsOf()[2]!, 'q')).toEqual([{ shard: 1, queues: [3] }]);
  });

  it('get no messages for an earlier one with the same name', () => {
    const bench = tenantsBench(1);
    bench.run(setVhost('v'), declareQueue('q', { vhost: 'v', vhostUid: 2 }));
    expect(bench.machine.queue('v', 'q')).toBeDefined();
    bench.run(deleteVhost(bench, 'v'), setVhost('v'));
    const late = { vhost: 'v', vhostUid: 2 };
    const binding = { ...bind('amq.topic', 'q'), ...late } as MetadataCommand;
    expect(bench.run(declareQueue('q', late), declareExchange('x', 'fanout', late), binding)).toEqual(
      Array(3).fill([notFound, 0]),
    );
    expect(bench.run(declareQueue('q', { vhost: 'v', vhostUid: 3 }))).toEqual([[ok, 2]]);
  });

  it("can all be deleted, also the first one, and '/' can be created again", () => {
    const bench = tenantsBench(1);
    bench.run(declareQueue('q'), deleteVhost(bench, '/'));
    expect([...bench.machine.vhosts()]).toEqual([]);
    const copy = tenantsBench(1);
    copy.machine.restore(Buffer.concat(drain(bench.machine.snapshot())));
    expect([...copy.machine.vhosts()]).toEqual([]);
    expect(bench.run(setVhost('/'))).toEqual([[ok, 2]]);
    expect(bench.route('', 'q')).toEqual([]);
  });
});

describe('users', () => {
  it('keep the fields that a change leaves out, and get another uid when they are created again', () => {
    const bench = tenantsBench();
    const password = { hash: 'h', algorithm: 'scrypt', scram: 's' };
    expect(bench.run(setUser('u', { password, tags: ['administrator'] }))).toEqual([[ok, 1]]);
    bench.run(setUser('u', { accessKeys: [{ id: 'k', sealed: 'x' }] }));
    bench.run({ kind: 'setUserLimit', user: 'u', name: 'max-channels', value: 3 });
    expect(bench.machine.access.user('u')).toEqual({
      uid: 1,
      name: 'u',
      password,
      tags: ['administrator'],
      limits: { 'max-channels': 3 },
      accessKeys: [{ id: 'k', sealed: 'x' }],
    });
    bench.run(setUser('u', { password: null }));
    expect(bench.machine.access.user('u')?.password).toBeNull();
    expect(bench.run(setUser('v', { accessKeys: [{ id: 'k', sealed: 'x' }] }))).toEqual([
      [refused, Refusal.accessKeyTaken],
    ]);
    expect(bench.machine.access.userByAccessKey('k')?.name).toBe('u');
    bench.run({ kind: 'deleteUser', uid: 1 });
    expect([bench.machine.access.user('u'), bench.machine.access.userByAccessKey('k')]).toEqual([undefined, undefined]);
    expect(bench.run(setUser('u'), { kind: 'deleteUser', uid: 1 })).toEqual([
      [ok, 2],
      [ok, 0],
    ]);
    expect(bench.machine.access.user('u')?.uid).toBe(2);
  });

  it('are created as first users only once, with their permissions', () => {
    const bench = tenantsBench();
    const all = { configure: '.*', write: '.*', read: '.*' };
    const first = (name: string, vhost: string) => setUser(name, { isFirst: true, permissions: [{ vhost, ...all }] });
    expect(bench.run(first('u', 'none'))).toEqual([[notFound, 0]]);
    expect(bench.machine.access.hadUsers).toBe(false);
    expect(bench.run(first('u', '/'), first('v', '/'))).toEqual([
      [ok, 1],
      [refused, Refusal.notFirst],
    ]);
    expect(bench.machine.access.permission('u', '/')).toEqual({ user: 'u', vhost: '/', ...all });
    bench.run({ kind: 'deleteUser', uid: 1 });
    expect(bench.run(first('v', '/'))).toEqual([[refused, Refusal.notFirst]]);
  });

  it('are deleted with their permissions, and so are virtual hosts', () => {
    const bench = tenantsBench();
    const { access } = bench.machine;
    const topic = (user: string, vhost: string, exchange: string): MetadataCommand => ({
      kind: 'setTopicPermission',
      user,
      vhost,
      exchange,
      write: 'w',
      read: 'r',
    });
    bench.run(setVhost('v'), setUser('a'), setUser('b'));
    expect(bench.run(setPermission('c', 'v'), setPermission('a', 'w'), topic('c', 'v', 'x'))).toEqual(
      Array(3).fill([notFound, 0]),
    );
    for (const user of ['a', 'b'])
      for (const vhost of ['/', 'v'])
        bench.run(setPermission(user, vhost), topic(user, vhost, 'x'), topic(user, vhost, 'y'));
    const rights = () => [[...access.permissions()].length, [...access.topicPermissions()].length];
    expect(rights()).toEqual([4, 8]);
    expect([...access.permissions({ user: 'a' })].map(({ vhost }) => vhost)).toEqual(['/', 'v']);
    expect([...access.topicPermissions({ vhost: 'v', user: 'b' })].map(({ exchange }) => exchange)).toEqual(['x', 'y']);
    bench.run({ kind: 'clearTopicPermission', user: 'a', vhost: '/', exchange: 'x' });
    expect(access.topicPermissionsOf('a', '/').map(({ exchange }) => exchange)).toEqual(['y']);
    bench.run(deleteVhost(bench, 'v'));
    expect(rights()).toEqual([2, 3]);
    bench.run({ kind: 'deleteUser', uid: access.user('a')!.uid });
    expect(rights()).toEqual([1, 2]);
    bench.run({ kind: 'clearTopicPermission', user: 'b', vhost: '/', exchange: null });
    expect(bench.run({ kind: 'clearPermission', user: 'b', vhost: '/' })).toEqual([[ok, 0]]);
    expect(rights()).toEqual([0, 0]);
    expect(bench.run({ kind: 'clearPermission', user: 'b', vhost: '/' })).toEqual([[notFound, 0]]);
  });

  it('have a version that changes with every change of permissions, and with nothing else', () => {
    const bench = tenantsBench();
    const { access } = bench.machine;
    const moves = (command: MetadataCommand): boolean => {
      const before = access.version;
      bench.run(command);
      return access.version !== before;
    };
    for (const command of [
      setVhost('v'),
      setUser('u'),
      setPermission('u', 'v'),
      { kind: 'clearPermission', user: 'u', vhost: 'v' },
      { kind: 'setUserLimit', user: 'u', name: 'max-connections', value: 1 },
      { kind: 'deleteUser', uid: 1 },
      { kind: 'deleteVhost', uid: 2 },
    ] as const)
      expect(moves(command), command.kind).toBe(true);
    for (const command of [declareQueue('q'), setPolicy('p'), setPermission('u', 'v')])
      expect(moves(command), command.kind).toBe(false);
  });
});

it('parameters are kept by virtual host, component and name', () => {
  const bench = tenantsBench();
  const { parameters } = bench.machine;
  const set = (vhost: string | null, component: string, value: unknown): MetadataCommand =>
    ({ kind: 'setParameter', vhost, component, name: 'n', value }) as MetadataCommand;
  expect(bench.run(set('/', 'c', { a: [1, null] }), set('/', 'd', 2), set(null, '', 'g'), set('w', 'c', 1))).toEqual([
    [ok, 0],
    [ok, 0],
    [ok, 0],
    [notFound, 0],
  ]);
  expect(parameters.parameter('/', 'c', 'n')?.value).toEqual({ a: [1, null] });
  expect([...parameters.parameters()].map(({ value }) => value)).toEqual([{ a: [1, null] }, 2]);
  expect([...parameters.parameters(null)].map(({ value }) => value)).toEqual(['g']);
  const clear: MetadataCommand = { kind: 'clearParameter', vhost: '/', component: 'c', name: 'n' };
  expect(bench.run(clear, clear)).toEqual([
    [ok, 0],
    [notFound, 0],
  ]);
});

it('clears a parameter with `expects` only while it has that value', () => {
  const bench = tenantsBench();
  const place = { vhost: '/', component: 'c', name: 'n' };
  const clear = (expects: { a: number } | null) => bench.run({ kind: 'clearParameter', ...place, expects })[0]![0];
  bench.run({ kind: 'setParameter', ...place, value: { a: 1 } });
  expect([{ a: 2 }, null, { a: 1 }, { a: 1 }].map(clear)).toEqual([notFound, notFound, ok, notFound]);
});

it('sets a parameter with `expects: null` only while there is none', () => {
  const bench = tenantsBench();
  const place = { vhost: '/', component: 'c', name: 'n' };
  const set = (value: number) => bench.run({ kind: 'setParameter', ...place, value, expects: null })[0]![0];
  const clear = (expects: number) => bench.run({ kind: 'clearParameter', ...place, expects })[0]![0];
  expect([set(0), set(1), clear(0), set(2)]).toEqual([ok, notFound, ok, ok]);
});

describe('invalid commands of tenants', () => {
  const [long, deep] = ['x'.repeat(5_000), JSON.parse(`${'['.repeat(40)}${']'.repeat(40)}`)];
  const policy = setPolicy('p');
  it.each<[string, object]>([
    ['a virtual host without a name', { kind: 'setVhost', name: '' }],
    ['a name that is too long', { kind: 'setVhost', name: 'v'.repeat(256) }],
    ['a description that is too long', { ...setVhost('v'), description: long }],
    ['tags that are none', { ...setVhost('v'), tags: 'administrator' }],
    ['metadata that are no object', { ...setVhost('v'), metadata: [1] }],
    ['metadata that are too deep', { ...setVhost('v'), metadata: { deep } }],
    ['a limit of another name', { kind: 'setVhostLimit', vhost: '/', name: 'max-channels', value: 1 }],
    ['a limit that is no whole number', { kind: 'setVhostLimit', vhost: '/', name: 'max-queues', value: 1.5 }],
    ['a password without its algorithm', { ...setUser('u'), password: { hash: 'h' } }],
    ['a password as a text', { ...setUser('u'), password: 'secret' }],
    ['an access key without an id', { ...setUser('u'), accessKeys: [{ id: '', sealed: 's' }] }],
    ['a change of a key that is none', { ...setUser('u'), keyChange: { kind: 'copy', id: 'i', sealed: 's' } }],
    ['too many access keys', { ...setUser('u'), accessKeys: Array(17).fill({ id: 'i', sealed: 's' }) }],
    ['a permission without a pattern', { kind: 'setPermission', user: 'u', vhost: '/', configure: '', write: '' }],
    ['a pattern that is too long', { ...setPermission('u', '/'), read: long }],
    ['a policy for something else', { ...policy, applyTo: 'bindings' }],
    ['a policy without a definition', { ...policy, definition: null }],
    ['a priority that is a text', { ...policy, priority: '1' }],
    [
      'an endless number',
      JSON.parse(JSON.stringify({ ...policy, definition: { a: 0 } }).replace('"a":0', '"a":1e999')),
    ],
    [
      'a step of a sweep that is too long',
      {
        kind: 'applyPolicies',
        vhost: 1,
        version: 0,
        isLast: true,
        queues: Array(257).fill([1, null, null]),
        exchanges: [],
      },
    ],
    ['a parameter of no component', { kind: 'setParameter', vhost: '/', component: '', name: 'n', value: 1 }],
    ['a global parameter of a component', { kind: 'setParameter', vhost: null, component: 'c', name: 'n', value: 1 }],
    ['a parameter without a value', { kind: 'setParameter', vhost: '/', component: 'c', name: 'n' }],
    ['a declaration with half a policy', { ...declareQueue('q'), policies: { version: 0 } }],
  ])('are refused: %s', (_, command) => {
    const bench = tenantsBench();
    bench.run(setUser('u'));
    const text = JSON.stringify(command, (_key, value) => (value === Number.POSITIVE_INFINITY ? 'endless' : value));
    expect(bench.code(text.replace('"endless"', '1e999'))).toBe(refused);
    expect([[...bench.machine.vhosts()], [...bench.machine.access.permissions()]]).toEqual([['/'], []]);
  });
});
