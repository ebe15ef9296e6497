// The first entry of machine version 14 gives every topic a record. It deletes no stream, and no record goes that a shown setting keeps.

import { expect, it } from 'vitest';
import type { Arguments, JsonValue, MetadataCommand } from '../../../../cluster/index.ts';
import { applyPolicies, setPolicy } from './tenants-support.ts';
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
  unbindPartition,
  withoutRecords,
  withRecords,
} from './topics-support.ts';

const week = { 'x-max-age': '604800s' };
const compacted = { 'x-compact-after': 0, 'x-tombstone-age': day };
const parameter = (name: string, value: JsonValue): MetadataCommand => ({
  kind: 'setParameter',
  vhost: '/',
  component: 'kafka',
  name,
  value,
});

/** A topic `t` as older versions made it, with a stream for each table of arguments. */
function oldTopic(isOfKafka: boolean, shown: JsonValue | null, ...streams: readonly Arguments[]): TopicBench {
  const bench = new TopicBench(withoutRecords);
  bench.run(declareSuperStream('t', isOfKafka), ...(shown === null ? [] : [parameter('t', shown)]));
  for (const [order, table] of streams.entries())
    bench.run(declareStream(`t-${order}`, table), bindPartition('t', `t-${order}`, order));
  return bench;
}

it.each<[string, boolean, JsonValue | null, Arguments[], object, object, string[] | undefined]>([
  ['no settings', true, null, [week, week], {}, keeping(7 * day), undefined],
  [
    'settings that apply',
    true,
    { 'retention.ms': '1500', 'flush.ms': 5 },
    [{ 'x-max-age': '2s' }],
    { 'retention.ms': '1500', 'flush.ms': '5' },
    keeping(2_000),
    undefined,
  ],
  [
    'compaction that applies',
    true,
    { 'cleanup.policy': 'compact' },
    [compacted],
    { 'cleanup.policy': 'compact' },
    keeping(never, never, { after: 0, tombstones: day }),
    undefined,
  ],
  ['a declared age', false, null, [{ 'x-max-age': '3D' }], {}, keeping(3 * day), undefined],
  ['a longer shown age', true, { 'retention.ms': '-1' }, [week], { 'retention.ms': '-1' }, keeping(never), []],
  [
    'a shorter shown age',
    true,
    { 'retention.ms': '1000' },
    [week],
    { 'retention.ms': `${7 * day}` },
    keeping(7 * day),
    ['retention.ms'],
  ],
  [
    'lost settings',
    true,
    null,
    [{ 'x-max-age': '30D', 'x-max-length-bytes': 5 }],
    { 'retention.ms': `${30 * day}` },
    keeping(30 * day),
    ['retention.ms'],
  ],
  [
    'a smaller shown size',
    true,
    { 'retention.bytes': '5' },
    [{ ...week, 'x-max-length-bytes': 9 }],
    { 'retention.bytes': '9' },
    keeping(7 * day, 9),
    ['retention.bytes'],
  ],
  [
    'streams that differ',
    false,
    null,
    [{ 'x-max-age': '1D' }, { 'x-max-age': '2D' }],
    { 'retention.ms': `${2 * day}` },
    keeping(2 * day),
    ['retention.ms'],
  ],
  [
    'shown compaction against seven days',
    true,
    { 'cleanup.policy': 'compact' },
    [week],
    { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': `${7 * day}`, 'delete.retention.ms': `${7 * day}` },
    keeping(never, never, { after: 7 * day, tombstones: 7 * day }),
    ['min.compaction.lag.ms', 'delete.retention.ms'],
  ],
  [
    'shown seven days against compaction',
    true,
    null,
    [compacted],
    { 'retention.ms': '-1' },
    keeping(never),
    ['retention.ms'],
  ],
  [
    'unreadable settings',
    true,
    { 'retention.ms': 'soon', 'cleanup.policy': ['compact'], long: 'x'.repeat(5_000) },
    [week],
    {},
    keeping(7 * day),
    undefined,
  ],
])('a topic with %s', (_, isOfKafka, shown, streams, settings, limits, adjusted) => {
  const bench = oldTopic(isOfKafka, shown, ...streams);
  bench.upgrade();
  const topic = bench.machine.topics.find('/', 't')!;
  expect([topic.settings, topic.adjusted]).toEqual([settings, adjusted]);
  for (const { stream } of topic.partitions) expect(bench.limits(stream.name)).toEqual(limits);
  expect([...bench.machine.parameters.parameters()]).toEqual([]);
  bench.run(configureTopic(topic.id, {}));
  expect(bench.machine.topics.find('/', 't')!.adjusted).toBeUndefined();
});

it('a stream keeps the limits that replaced its declared ones', () => {
  const bench = oldTopic(true, { 'retention.ms': '-1' }, week);
  bench.run(declareStream('plain', { 'x-max-age': '1D' }), parameter('plain', { 'retention.ms': '-1' }));
  for (const { uid } of [...bench.machine.queues()]) bench.run({ kind: 'configureQueue', uid, arguments: ofStream() });
  bench.upgrade();
  expect(['t-0', 'plain'].map((stream) => bench.limits(stream))).toEqual([keeping(never), keeping(never)]);
  expect([...bench.machine.topics.all('/')].map(({ adjusted }) => adjusted)).toEqual([undefined, undefined]);
});

it('half-made and half-deleted topics keep every stream', () => {
  const bench = oldTopic(true, null, week, week, week, week);
  bench.run({ kind: 'deleteQueue', uid: bench.machine.queue('/', 't-0')!.uid }, unbindPartition('t', 't-3', 3));
  bench.run(
    declareSuperStream('alone', true),
    parameter('alone', { 'retention.ms': '1' }),
    parameter('none', { a: 'b' }),
  );
  const topics = ['t-3: t-3', 't: 1=t-1 2=t-2'];
  expect(bench.topics()).toEqual(topics);
  bench.upgrade();
  expect(bench.topics()).toEqual(topics);
  bench.run({ kind: 'deleteTopic', id: bench.idOf('t') }, createTopic('alone', 1), createTopic('none', 1));
  expect(bench.topics()).toEqual(['alone: alone-0', 'none: none-0', 't-3: t-3']);
  expect(bench.limits('alone-0')).toEqual(keeping(7 * day));
});

it('a stream that two topics have bound goes to the one with the longer name', () => {
  const bench = oldTopic(false, null, {});
  bench.run(
    declareSuperStream('t-a'),
    declareStream('t-a-0'),
    bindPartition('t', 't-a-0', 1),
    bindPartition('t-a', 't-a-0', 0),
  );
  bench.upgrade();
  expect(bench.topics()).toEqual(['t-a: t-a-0', 't: t-0']);
});

it('a policy that lengthens the retention begins to apply', () => {
  const bench = oldTopic(true, null, week);
  bench.run(setPolicy('p', { definition: { 'max-age': '30D' } }));
  bench.run(applyPolicies(bench, { queues: [[bench.machine.queue('/', 't-0')!.uid, 'p', null]] }));
  expect(bench.limits('t-0')).toEqual(keeping(7 * day));
  bench.upgrade();
  expect(bench.limits('t-0')).toEqual(keeping(30 * day));
});

it('the machine asks for the entry that converts, also after a restore, and converts once', () => {
  const bench = oldTopic(true, null, week);
  const { machine } = bench;
  bench.run({ kind: 'raiseVersion', version: withRecords });
  machine.restore(bench.snapshot());
  expect([machine.topics.hasRecords, machine.due]).toEqual([false, 0]);
  bench.upgrade();
  const id = bench.idOf('t');
  machine.restore(bench.snapshot());
  bench.run(declareStream('later'));
  expect([machine.topics.hasRecords, machine.due, bench.idOf('t')]).toEqual([true, never, id]);
});

it('a stream whose number is taken is a plain topic before the conversion too', () => {
  const bench = oldTopic(false, null, {});
  bench.run(declareStream('t-x', {}), bindPartition('t', 't-x', 0));
  const names = () => Array.from(bench.machine.topics.all('/'), ({ name }) => name);
  expect(names()).toEqual(['t', 't-x']);
  bench.run(unbindPartition('t', 't-0', 0));
  expect(names()).toEqual(['t', 't-0']);
});

it('a hidden stream does not show the settings of the topic that hides it', () => {
  const bench = oldTopic(false, { 'retention.ms': '-1' }, {});
  bench.run(declareStream('t', {}));
  expect(Array.from(bench.machine.topics.all('/'), ({ settings }) => settings)).toEqual([{ 'retention.ms': '-1' }, {}]);
});
