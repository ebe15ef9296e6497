// The steps of a policy sweep, with the real metadata machine and without a cluster.

import { expect, test } from 'vitest';
import { PolicySweep } from '../../../cluster/leading/policy-sweep.ts';
import type { ResultCode } from '../../../cluster/machine/commands.ts';
import type { MetadataCommand } from '../../../cluster/machine/metadata-types.ts';
import { stepMax } from '../../../cluster/policies/policies.ts';
import { declareExchange, declareQueue } from '../machine/metadata/support.ts';
import { setPolicy, tenantsBench } from '../machine/metadata/tenants-support.ts';

test('a policy sweep changes everything that matches in bounded steps, and a full step has queues of one shard', () => {
  const bench = tenantsBench();
  const { machine } = bench;
  const exchanges = Array.from({ length: stepMax + 10 }, (_, i) => declareExchange(`limited-${i}`, 'direct'));
  bench.run(...exchanges);
  for (let from = 0; from < 2_000; from += 500)
    bench.run(
      ...Array.from({ length: 500 }, (_, i) => declareQueue(`${i % 5 === 0 ? 'other' : 'limited'}-${from + i}`)),
    );
  bench.run(setPolicy('p', { pattern: '^limited-' }));

  const steps: Extract<MetadataCommand, { kind: 'applyPolicies' }>[] = [];
  const turns: (() => void)[] = [];
  const sweep = new PolicySweep({
    metadata: machine,
    clock: {
      now: () => 0,
      after: (_, run) => ({ cancel() {}, fired: turns.push(run) }),
      nextTurn: (run) => turns.push(run),
    },
    pauseMilliseconds: 5,
    term: () => 1,
    change(command, reply) {
      if (command.kind === 'applyPolicies') steps.push(command);
      const [[code, value]] = bench.run(command) as [[ResultCode, number]];
      reply({ code, value, extra: 0 });
    },
  });
  sweep.drive();
  for (let turn = turns.shift(); turn !== undefined; turn = turns.shift()) turn();

  expect([...machine.policies.unswept()]).toEqual([]);
  for (const { name, uid } of machine.queues())
    expect(machine.effectiveArguments(uid), name).toEqual(name.startsWith('limited') ? { 'x-max-length': 10 } : {});
  for (const { name } of machine.exchanges())
    expect(machine.policies.appliedToExchange('/', name).policy, name).toBe(name.startsWith('limited') ? 'p' : null);
  expect(steps.filter(({ isLast }) => isLast)).toEqual([steps.at(-1)]);
  const shardsOf = (step: (typeof steps)[number]) =>
    new Set(step.queues.map(([uid]) => machine.queueByUid(uid)!.shard));
  const full = steps.filter(({ queues }) => queues.length === stepMax);
  expect(full.length).toBe(12);
  for (const step of full) expect(shardsOf(step).size).toBe(1);
  expect(Math.max(...steps.map(({ queues, exchanges: some }) => Math.max(queues.length, some.length)))).toBe(stepMax);
});
