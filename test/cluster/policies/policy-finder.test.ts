// Which of many policies applies, and how a declaration finds the latest ones.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../cluster/machine/commands.ts';
import { Refusal } from '../../../cluster/machine/metadata/refusals.ts';
import type { MetadataCommand, PolicyMatch } from '../../../cluster/machine/metadata-types.ts';
import type { PolicySubject } from '../../../cluster/policies/applicability.ts';
import { changeWithPolicies, PolicyFinder, queueSubject } from '../../../cluster/policies/policies.ts';
import { declareQueue } from '../machine/metadata/support.ts';
import { setPolicy, setVhost, tenantsBench } from '../machine/metadata/tenants-support.ts';

describe('of the matching policies', () => {
  const bench = tenantsBench();
  bench.run(
    setVhost('v'),
    setPolicy('everything', { priority: -1 }),
    setPolicy('b', { pattern: '^orders', priority: 5, applyTo: 'queues' }),
    setPolicy('a', { pattern: '^orders\\.eu', priority: 5, applyTo: 'queues' }),
    setPolicy('higher', { pattern: '^orders\\.eu\\.1$', priority: 6 }),
    setPolicy('unreadable', { pattern: '(', priority: 9 }),
    setPolicy('elsewhere', { vhost: 'v', priority: 9 }),
    setPolicy('quorum', { pattern: '^typed', applyTo: 'quorum_queues' }),
    setPolicy('streams', { pattern: '^typed', applyTo: 'streams', definition: { 'max-age': '1D' } }),
    setPolicy('classic', { pattern: '^typed', applyTo: 'classic_queues' }),
    setPolicy('exchanges', { pattern: '^orders', applyTo: 'exchanges' }),
    setPolicy('o', { pattern: 'eu', isOperator: true }),
  );
  const finder = new PolicyFinder(bench.machine.policies, '/');

  it.each<[PolicySubject, string, string | undefined, string | undefined]>([
    ['classic_queues', 'anything', 'everything', undefined],
    ['classic_queues', 'orders.us', 'b', undefined],
    ['quorum_queues', 'orders.eu', 'a', 'o'],
    ['classic_queues', 'orders.eu.1', 'higher', 'o'],
    ['exchanges', 'orders.us', 'exchanges', undefined],
    ['exchanges', 'orders.eu.1', 'higher', 'o'],
    ['quorum_queues', 'typed', 'quorum', undefined],
    ['classic_queues', 'typed', 'classic', undefined],
    ['streams', 'typed', 'streams', undefined],
    ['exchanges', '', undefined, undefined],
  ])('the first by priority and name applies: %s %s', (subject, name, policy, operatorPolicy) => {
    const found = finder.find(subject, name);
    expect([found.policy?.name, found.operatorPolicy?.name]).toEqual([policy, operatorPolicy]);
  });

  it('those for its type apply to a queue', () => {
    const subjects = [{}, { 'x-queue-type': 'classic' }, { 'x-queue-type': 'quorum' }, { 'x-queue-type': 'stream' }];
    expect(subjects.map(queueSubject)).toEqual(['classic_queues', 'classic_queues', 'quorum_queues', 'streams']);
  });
});

describe('the keys of a policy', () => {
  const size = { 'max-length-bytes': 1_000 };

  it.each([
    [{ ...size, overflow: 'reject-publish' }, 'tested', 'tested', 'lower'],
    [{ 'dead-letter-exchange': 'dead' }, 'tested', 'tested', 'lower'],
    [{ 'ha-mode': 'all' }, 'tested', 'lower', 'lower'],
    [{ 'queue-mode': 'lazy', 'message-ttl': 5 }, 'tested', 'lower', 'lower'],
    [{ 'queue-mode': 'lazy', 'dead-letter-exchange': 'dead' }, 'tested', 'tested', 'lower'],
    [{ ...size, 'target-group-size': 3 }, 'lower', 'tested', 'lower'],
    [{ 'delivery-limit': 5 }, 'lower', 'tested', 'lower'],
    [{ 'delivery-limit': 5, 'dead-letter-exchange': 'dead' }, 'tested', 'tested', 'lower'],
    [{ ...size, 'stream-filter-size-bytes': 32 }, 'tested', 'tested', 'tested'],
    [{ 'delayed-retry-min': 5 }, 'tested', 'tested', 'lower'],
    [{ 'max-age': '1D', 'dead-letter-exchange': 'dead' }, 'tested', 'tested', 'lower'],
    [{ 'max-age': '1D', 'message-ttl': 5 }, 'lower', 'lower', 'lower'],
    [{ ...size, 'max-age': '1D' }, 'lower', 'lower', 'tested'],
    [{ ...size, 'stream-max-segment-size-bytes': 500 }, 'lower', 'lower', 'tested'],
    [{ ...size, 'initial-cluster-size': 3 }, 'lower', 'lower', 'tested'],
    [size, 'tested', 'tested', 'tested'],
  ])(
    '%j give a classic queue the policy %s, a quorum queue %s, and a stream %s',
    (definition, ofClassic, ofQuorum, ofStream) => {
      const bench = tenantsBench();
      for (const isOperator of [false, true])
        bench.run(
          setPolicy('lower', { definition: size, isOperator }),
          setPolicy('tested', { definition, priority: 1, applyTo: 'queues', isOperator }),
        );
      const finder = new PolicyFinder(bench.machine.policies, '/');
      const namesFor = (subject: PolicySubject) => Object.values(finder.find(subject, 'q')).map(({ name }) => name);
      expect(namesFor('classic_queues')).toEqual([ofClassic, ofClassic]);
      expect(namesFor('quorum_queues')).toEqual([ofQuorum, ofQuorum]);
      expect(namesFor('streams')).toEqual([ofStream, ofStream]);
    },
  );
});

it('a policy that names a type of queues applies to that type, whatever its keys are', () => {
  const bench = tenantsBench();
  bench.run(setPolicy('p', { definition: { 'delivery-limit': 5 }, applyTo: 'classic_queues' }));
  expect(new PolicyFinder(bench.machine.policies, '/').find('classic_queues', 'q').policy?.name).toBe('p');
});

describe('a declaration', () => {
  it('is repeated when policies have changed meanwhile, and fails after several changes', () => {
    const bench = tenantsBench();
    const { machine } = bench;
    const named: (PolicyMatch | undefined)[] = [];
    let changes = 3;
    const change = (command: MetadataCommand, reply: (result: never) => void) => {
      named.push((command as { readonly policies?: PolicyMatch }).policies);
      if (changes-- > 0) bench.run(setPolicy(`p${changes}`));
      const [[code, value]] = bench.run(command) as [[number, number]];
      reply({ code, value, extra: 0 } as never);
    };
    const view = {
      policies: machine.policies,
      topics: machine.topics,
      machineVersion: 6,
      queue: () => undefined,
      queueByUid: () => undefined,
      vhost: (name: string) => machine.vhost(name),
    };
    const codes: unknown[] = [];
    const declare = (name: string) =>
      changeWithPolicies(view, declareQueue(name), change, (result) => void codes.push([result?.code, result?.value]));
    declare('q');
    expect(codes).toEqual([[ResultCode.ok, 1]]);
    expect(named.map((match) => match?.policy)).toEqual([undefined, 'p2', 'p1', 'p0']);
    changes = 1_000;
    declare('r');
    expect(codes[1]).toEqual([ResultCode.refused, Refusal.stalePolicies]);
    expect(named.length).toBeLessThan(50);
  });
});
