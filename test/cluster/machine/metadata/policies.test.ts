// Policies and operator policies in the machine, and their effect on a queue.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { effectiveArguments, mergeDefinitions } from '../../../../cluster/machine/metadata/effective.ts';
import { Refusal } from '../../../../cluster/machine/metadata/refusals.ts';
import type { Arguments, JsonObject, ShardChange } from '../../../../cluster/machine/metadata-types.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { since } from '../../../../cluster/machine/versions.ts';
import { type Bench, declareExchange, declareQueue, owner } from './support.ts';
import { applyPolicies, deleteVhost, setPolicy, setVhost, tenantsBench } from './tenants-support.ts';

const { ok, refused, notFound } = ResultCode;

const rowsOf = ({ machine, index }: Bench, group = 1): ShardChange[] => machine.changes(group, 0, index);

describe('a declaration', () => {
  it('names the policies that it found, and is refused if they have changed since', () => {
    const bench = tenantsBench(1);
    const { policies } = bench.machine;
    expect(policies.versionOf('/')).toBe(0);
    bench.run(setPolicy('p', { definition: { 'max-length': 5 } }));
    const version = policies.versionOf('/');
    expect(version).toBe(bench.index);
    const found = { version, policy: 'p', operatorPolicy: null };
    expect(bench.run(declareQueue('q'), declareQueue('q', { policies: found }), declareQueue('q'))).toEqual([
      [refused, Refusal.stalePolicies],
      [ok, 1],
      // The queue exists, so its policies do not matter for this declaration.
      [ok, 1],
    ]);
    expect(rowsOf(bench)).toMatchObject([{ kind: 'create', arguments: { 'x-max-length': 5 } }]);
    expect(bench.machine.queue('/', 'q')!.arguments).toEqual({});
    expect(bench.machine.effectiveArguments(1)).toEqual({ 'x-max-length': 5 });
    expect(policies.appliedToQueue(1)).toEqual({ ...found, definition: { 'max-length': 5 } });
    bench.run(setPolicy('o', { isOperator: true }));
    expect(bench.run(declareQueue('r', { policies: found }))).toEqual([[refused, Refusal.stalePolicies]]);
    expect(bench.code(declareExchange('x', 'fanout', { policies: found }))).toBe(refused);
    // Other virtual hosts have versions of their own.
    bench.run(setVhost('v'));
    expect(bench.code(declareQueue('q', { vhost: 'v' }))).toBe(ok);
  });

  it('is told to delay retries by policy from machine version 7 on', () => {
    const bench = tenantsBench(1);
    const definition = { 'max-length': 5, 'delayed-retry-type': 'all', 'delayed-retry-min': 9 };
    bench.run(setPolicy('p', { definition }));
    const policies = { version: bench.index, policy: 'p', operatorPolicy: null };
    bench.run(declareQueue('old', { policies }));
    bench.version = since.workFeatures;
    bench.run(declareQueue('new', { policies }));
    const copy = tenantsBench(1);
    copy.machine.restore(Buffer.concat(drain(bench.machine.snapshot())));
    for (const { machine } of [bench, copy])
      expect(rowsOf({ ...bench, machine } as Bench)).toMatchObject([
        { kind: 'create', name: 'old', arguments: { 'x-max-length': 5 } },
        { kind: 'create', name: 'new', arguments: { 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 9 } },
      ]);
    expect(rowsOf(bench)[0]).not.toHaveProperty(['arguments', 'x-delayed-retry-type']);
    expect(copy.machine.effectiveArguments(2)).toEqual(bench.machine.effectiveArguments(2));
  });

  it('of an exchange gets its alternate by policy, unless it names one', () => {
    const bench = tenantsBench(1);
    bench.run(declareQueue('q'), setPolicy('p', { definition: { 'alternate-exchange': 'amq.fanout' } }));
    const policies = { version: bench.index, policy: 'p', operatorPolicy: null };
    bench.run(
      declareExchange('x', 'direct', { policies }),
      declareExchange('y', 'direct', { policies, arguments: { 'alternate-exchange': 'none' } }),
      {
        kind: 'bind',
        vhost: '/',
        source: 'amq.fanout',
        destination: { kind: 'queue', name: 'q' },
        routingKey: '',
        arguments: {},
      },
    );
    expect([bench.route('x', 'k'), bench.route('y', 'k')]).toEqual([['q'], []]);
    const copy = tenantsBench(1);
    copy.machine.restore(Buffer.concat(drain(bench.machine.snapshot())));
    expect([copy.route('x', 'k'), copy.route('y', 'k')]).toEqual([['q'], []]);
    bench.run({ kind: 'clearPolicy', vhost: '/', name: 'p', isOperator: false });
    bench.run(applyPolicies(bench, { exchanges: [['x', null, null]] }));
    expect(bench.route('x', 'k')).toEqual([]);
  });
});

describe('a sweep', () => {
  it('updates the arguments of each queue, and reports its end', () => {
    const bench = tenantsBench(1);
    const { policies } = bench.machine;
    bench.run(declareQueue('a'), declareQueue('b', { arguments: { 'x-max-length': 3 } }));
    bench.run(setPolicy('p', { definition: { 'max-length': 5 } }));
    expect([...policies.unswept()]).toEqual(['/']);
    const before = rowsOf(bench).length;
    bench.run(
      applyPolicies(bench, {
        queues: [
          [1, 'p', null],
          [2, 'p', null],
          [9, 'p', null],
        ],
      }),
    );
    expect(rowsOf(bench).slice(before)).toMatchObject([
      { kind: 'configure', uid: 1, arguments: { 'x-max-length': 5 } },
      { kind: 'configure', uid: 2, arguments: { 'x-max-length': 3 } },
    ]);
    expect([...policies.unswept()]).toEqual(['/']);
    bench.run(applyPolicies(bench, { isLast: true }));
    expect([...policies.unswept()]).toEqual([]);
    // An equal policy starts no sweep.
    bench.run(setPolicy('p', { definition: { 'max-length': 5 } }));
    expect([...policies.unswept()]).toEqual([]);
    bench.run({ kind: 'clearPolicy', vhost: '/', name: 'p', isOperator: false });
    bench.run(applyPolicies(bench, { isLast: true, queues: [[1, null, null]] }));
    expect(rowsOf(bench).at(-1)).toMatchObject({ kind: 'configure', uid: 1, arguments: {} });
    expect(policies.appliedToQueue(1)).toMatchObject({ policy: null, definition: {} });
  });

  it('of an earlier version, or of a deleted virtual host, has no effect', () => {
    const bench = tenantsBench(1);
    bench.run(setVhost('v'), declareQueue('q', { vhost: 'v' }), setPolicy('p', { vhost: 'v' }));
    const step = applyPolicies(bench, {
      vhost: 2,
      version: bench.machine.policies.versionOf('v'),
      isLast: true,
      queues: [[1, 'p', null]],
    });
    bench.run(setPolicy('o', { vhost: 'v', isOperator: true }));
    const before = rowsOf(bench).length;
    expect(bench.run(step)).toEqual([[refused, Refusal.stalePolicies]]);
    expect([...bench.machine.policies.unswept()]).toEqual(['v']);
    bench.run(deleteVhost(bench, 'v'));
    expect(bench.run(step)).toEqual([[notFound, 0]]);
    expect(
      rowsOf(bench)
        .slice(before)
        .every(({ kind }) => kind === 'delete'),
    ).toBe(true);
    expect([...bench.machine.policies.unswept(), ...bench.machine.policies.policies(true)]).toEqual([]);
  });

  it('reaches exclusive queues, and queues of the same virtual host only', () => {
    const bench = tenantsBench(1);
    bench.run(setVhost('v'), declareQueue('mine', { exclusive: owner(1) }), declareQueue('q', { vhost: 'v' }));
    const { shard } = bench.machine.queue('/', 'mine')!;
    bench.run(setPolicy('p', { definition: { expires: 9 } }));
    bench.run(
      applyPolicies(bench, {
        queues: [
          [1, 'p', null],
          [2, 'p', null],
        ],
      }),
    );
    expect(rowsOf(bench, shard).at(-1)).toMatchObject({ kind: 'configure', uid: 1, arguments: { 'x-expires': 9 } });
    expect(rowsOf(bench).filter(({ kind }) => kind === 'configure')).toEqual([]);
  });
});

describe('by the rules of RabbitMQ', () => {
  it.each<[string, JsonObject | null, JsonObject | null, JsonObject]>([
    ['nothing', null, null, {}],
    ['one alone', { a: 1 }, null, { a: 1 }],
    ['the operator alone', null, { 'max-length': 1 }, { 'max-length': 1 }],
    ['both, of different things', { expires: 1 }, { 'max-length': 2 }, { expires: 1, 'max-length': 2 }],
    ['the lower limit of the operator', { 'max-length': 9 }, { 'max-length': 2 }, { 'max-length': 2 }],
    ['the lower limit of the user', { 'message-ttl': 1 }, { 'message-ttl': 2 }, { 'message-ttl': 1 }],
    [
      'a limit on deliveries rather than none',
      { 'delivery-limit': -1 },
      { 'delivery-limit': 5 },
      { 'delivery-limit': 5 },
    ],
    [
      'the overflow of the operator',
      { overflow: 'drop-head' },
      { overflow: 'reject-publish' },
      { overflow: 'reject-publish' },
    ],
    [
      'the delay of retries that the operator allows',
      { 'delayed-retry-type': 'all', 'delayed-retry-min': 5, 'delayed-retry-max': 50, 'delayed-retry-multiplier': 2 },
      {
        'delayed-retry-type': 'failed',
        'delayed-retry-min': 9,
        'delayed-retry-max': 40,
        'delayed-retry-multiplier': 3,
      },
      {
        'delayed-retry-type': 'failed',
        'delayed-retry-min': 9,
        'delayed-retry-max': 40,
        'delayed-retry-multiplier': 3,
      },
    ],
  ])('two policies combine to %s', (_, policy, operatorPolicy, expected) => {
    expect(mergeDefinitions(policy, operatorPolicy)).toEqual(expected);
  });

  it.each<[string, Arguments, JsonObject, Arguments]>([
    ['a limit where there was none', {}, { 'max-length': 5 }, { 'x-max-length': 5 }],
    ['the lower limit', { 'x-max-length': 3 }, { 'max-length': 5 }, { 'x-max-length': 3 }],
    ['the lower limit of the policy', { 'x-expires': { int64: '9' } }, { expires: 5 }, { 'x-expires': 5 }],
    ['a long number as it was', { 'x-expires': { int64: '4' } }, { expires: 5 }, { 'x-expires': { int64: '4' } }],
    [
      'its own dead-letter exchange',
      { 'x-dead-letter-exchange': 'a' },
      { 'dead-letter-exchange': 'b' },
      { 'x-dead-letter-exchange': 'a' },
    ],
    ['the dead-letter exchange of the policy', {}, { 'dead-letter-exchange': 'b' }, { 'x-dead-letter-exchange': 'b' }],
    ['its own overflow', { 'x-overflow': 'a' }, { overflow: 'b' }, { 'x-overflow': 'a' }],
    [
      'the overflow of the policy, for a quorum queue',
      { 'x-overflow': 'a', 'x-queue-type': 'quorum' },
      { overflow: 'b' },
      { 'x-overflow': 'b', 'x-queue-type': 'quorum' },
    ],
    [
      'no limit on deliveries gives way',
      { 'x-delivery-limit': -1 },
      { 'delivery-limit': 5 },
      { 'x-delivery-limit': 5 },
    ],
    [
      'the delay of retries of the policy, and the shorter limits',
      { 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 5, 'x-delayed-retry-multiplier': 2 },
      {
        'delayed-retry-type': 'failed',
        'delayed-retry-min': 9,
        'delayed-retry-max': 40,
        'delayed-retry-multiplier': 3,
      },
      {
        ...{ 'x-delayed-retry-type': 'failed', 'x-delayed-retry-min': 5 },
        ...{ 'x-delayed-retry-max': 40, 'x-delayed-retry-multiplier': 3 },
      },
    ],
    ['nothing of what only its declaration can say', { a: 1 }, { 'max-priority': 5, 'ha-mode': 'all' }, { a: 1 }],
    ['no limit that is a text', {}, { 'max-length': '5' }, {}],
  ])('a queue gets %s', (_, declared, definition, expected) => {
    expect(effectiveArguments(declared, definition)).toEqual(expected);
  });
});
