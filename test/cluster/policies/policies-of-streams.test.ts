// A stream whose limits change before the sweep has reached it gets no limit that neither the old nor the new policies give it.

import { expect, it } from 'vitest';
import { type MetadataCommand, ResultCode } from '../../../cluster/index.ts';
import { retentionIn } from '../../../cluster/machine/metadata/topic-limits.ts';
import { changeWithPolicies } from '../../../cluster/policies/policies.ts';
import { applyPolicies, setPolicy } from '../machine/metadata/tenants-support.ts';
import {
  bindPartition,
  configureTopic,
  createTopic,
  day,
  declareStream,
  declareSuperStream,
  keeping,
  never,
  ofStream,
  TopicBench,
} from '../machine/metadata/topics-support.ts';

const month = setPolicy('p', { pattern: '^t', definition: { 'max-age': '30D' } });
const edit = setPolicy('p', { pattern: '^other', definition: { 'max-age': '1m' } });
const swap: MetadataCommand[] = [
  { ...month, name: 'next', priority: 1 },
  { kind: 'clearPolicy', vhost: '/', name: 'p', isOperator: false },
];
const size = { 'retention.bytes': '1000' };

/** The streams that `commands` make have the policy `month`. */
function swept(version: number, ...commands: MetadataCommand[]): TopicBench {
  const bench = new TopicBench(version);
  bench.run(...commands, month);
  for (const { uid } of [...bench.machine.queues()]) bench.run(applyPolicies(bench, { queues: [[uid, 'p', null]] }));
  bench.run(applyPolicies(bench, { isLast: true }));
  return bench;
}

/** Returns the ages that groups were told from then on. `meanwhile`: each is applied just before a command of the node. */
function ask(bench: TopicBench, command: MetadataCommand, ...meanwhile: MetadataCommand[]): number[] {
  const after = bench.index;
  const codes: unknown[] = [];
  changeWithPolicies(
    bench.machine,
    command,
    (one, reply) => {
      if (meanwhile.length > 0) bench.run(meanwhile.shift()!);
      const [[code, value]] = bench.run(one) as [[ResultCode, number]];
      reply({ code, value, extra: 0 });
    },
    (result) => void codes.push(result?.code),
  );
  expect(codes).toEqual([ResultCode.ok]);
  const rows = bench.groups.flatMap((group) => bench.machine.changes(group, after, bench.index));
  return [...new Set(rows.flatMap((row) => (row.kind === 'configure' ? retentionIn(row.arguments).age : [])))];
}

it.each([1, 300])('a topic of %i partitions does not get the age of a policy that has left it', (count) => {
  const bench = swept(18, createTopic('t', count, { 'retention.ms': '-1' }));
  bench.run(edit);
  expect(ask(bench, configureTopic(bench.idOf('t'), size))).toEqual([never]);
  expect([...bench.toldLimits().values()]).toEqual(Array(count).fill(keeping(never, 1000)));
});

it('a topic does not fall back to its default while its policy is replaced by another node', () => {
  const bench = swept(18, createTopic('t', 2));
  expect(ask(bench, configureTopic(bench.idOf('t'), size), ...swap)).toEqual([30 * day]);
  expect(bench.machine.policies.appliedToQueue(bench.machine.queue('/', 't-1')!.uid).policy).toBe('next');
});

it('a first policy takes the place of a setting that is removed', () => {
  const bench = new TopicBench(18);
  bench.run(createTopic('t', 1, { 'retention.ms': '-1' }));
  expect(ask(bench, configureTopic(bench.idOf('t'), { 'retention.ms': null }), month)).toEqual([30 * day]);
});

it('a stream that becomes a partition has the present policies', () => {
  const bench = swept(18, createTopic('t', 1, { 'retention.ms': '-1', ...size }), declareStream('t-1'));
  expect(ask(bench, bindPartition('t', 't-1', 1), edit)).toEqual([never]);
});

it('so has a stream that is changed while an upgrade is held', () => {
  const bench = swept(11, declareStream('t'));
  bench.run(edit);
  const { uid } = bench.machine.queue('/', 't')!;
  expect(ask(bench, { kind: 'configureQueue', uid, arguments: ofStream({ 'x-max-length-bytes': 9 }) })).toEqual([
    never,
  ]);
});

it('the conversion leaves a stream to the sweep if its policy has changed', () => {
  const bench = swept(11, declareStream('t', { 'x-max-length-bytes': 1000 }));
  bench.run({ ...edit, definition: { 'max-age': '1m', 'max-length-bytes': 2000 } });
  bench.upgrade(18);
  expect(bench.limits('t')).toEqual(keeping(30 * day, 1000));
});

it('the first stream of a topic keeps the age that its policy has lengthened', () => {
  const bench = swept(18, declareSuperStream('t', true), declareStream('t-0', { 'x-max-age': '10D' }));
  ask(bench, bindPartition('t', 't-0', 0));
  expect(bench.limits('t-0')).toEqual(keeping(30 * day));
});
