// The steps of a policy sweep, with the real metadata machine and without a cluster.

import { expect, test } from 'vitest';
import { PolicySweep } from '../../../cluster/leading/policy-sweep.ts';
import type { ResultCode } from '../../../cluster/machine/commands.ts';
import type { MetadataCommand } from '../../../cluster/machine/metadata-types.ts';
import { since } from '../../../cluster/machine/versions.ts';
import { stepMax } from '../../../cluster/policies/policies.ts';
import { type Bench, declareExchange, declareQueue } from '../machine/metadata/support.ts';
import { applyPolicies, setPolicy, tenantsBench } from '../machine/metadata/tenants-support.ts';
import { declareStream, keeping, never, TopicBench } from '../machine/metadata/topics-support.ts';

/** Runs a new leader's sweep to its end, and returns its steps. */
function sweepOf(bench: Bench) {
  const steps: Extract<MetadataCommand, { kind: 'applyPolicies' }>[] = [];
  const turns: (() => void)[] = [];
  const sweep = new PolicySweep({
    metadata: bench.machine,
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
  return steps;
}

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

  const steps = sweepOf(bench);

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

test('after an upgrade, a stream loses the queue policy that release 0.3 gave it, unless that would shorten its retention', () => {
  const bench = new TopicBench(35);
  const { machine } = bench;
  const definition = { 'max-length-bytes': 1_000, overflow: 'reject-publish' };
  bench.run(declareStream('cut'), declareStream('displaced'), declareQueue('queue'));
  bench.run(setPolicy('p', { priority: 1, definition }));
  bench.run(setPolicy('short', { pattern: '^displaced', definition: { 'max-age': '1m' } }));
  const uids = Array.from(machine.queues(), ({ uid }) => uid);
  bench.run(applyPolicies(bench, { isLast: true, queues: uids.map((uid) => [uid, 'p', null]) }));
  const policies = () => uids.map((uid) => machine.policies.appliedToQueue(uid).policy);

  expect(sweepOf(bench)).toEqual([]);
  bench.upgrade(since.streamsWithoutQueuePolicies);
  expect(sweepOf(bench)).toHaveLength(1);
  expect(policies()).toEqual([null, 'p', 'p']);
  expect(machine.topics.retention(uids[0]!)).toEqual(keeping(never, never));
  expect(sweepOf(bench)).toEqual([]);
});
