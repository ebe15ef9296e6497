// Topics in the metadata machine: each command is whole, and the groups of streams are told the limits that a topic shows.

import { describe, expect, it } from 'vitest';
import {
  type MetadataCommand,
  Refusal,
  ResultCode,
  retentionOf,
  type TopicSettings,
  topicBounds,
} from '../../../../cluster/index.ts';
import { kafkaDefaults } from '../../../../cluster/machine/metadata/topic-limits.ts';
import { createMemoryRandom } from '../../../support/memory-random.ts';
import { rounds } from '../../../support/rounds.ts';
import { testSeed } from '../../../support/seed.ts';
import { bind, declareExchange, declareQueue, deleteExchange } from './support.ts';
import { applyPolicies, deleteVhost, setPolicy, setVhost } from './tenants-support.ts';
import {
  bindPartition,
  configureTopic,
  createTopic,
  day,
  declareStream,
  declareSuperStream,
  growTopic,
  keeping,
  never,
  ofStream,
  TopicBench,
  unbindPartition,
  withoutRecords,
} from './topics-support.ts';

const refused = (refusal: Refusal) => [[ResultCode.refused, refusal]];
const forEver = { 'retention.ms': '-1' };

describe('createTopic', () => {
  it('makes the exchange, the streams and their bindings, and deals the streams to the groups in turn', () => {
    const bench = new TopicBench();
    bench.run(declareStream('other'), declareStream('another'), createTopic('t', 6, { 'retention.bytes': '500' }));
    expect(bench.topics()).toContain('t: t-0 t-1 t-2 t-3 t-4 t-5');
    expect(bench.route('t', '4')).toEqual(['t-4']);
    expect(bench.limits('t-5')).toEqual(keeping(7 * day, 500));
    const groups = bench.machine.topics.find('/', 't')!.partitions.map(({ stream }) => stream.shard);
    expect(groups.sort()).toEqual(bench.groups.flatMap((group) => [group, group]));
  });

  it.each<[string, MetadataCommand, Refusal]>([
    ['a topic', createTopic('t', 1), Refusal.topicExists],
    ['a plain stream', declareStream('t'), Refusal.topicExists],
    ['an exchange', declareExchange('t', 'direct'), Refusal.nameTaken],
    ['a stream with the name of a partition', declareStream('t-2'), Refusal.nameTaken],
    ['a queue with the name of a partition', declareQueue('t-2'), Refusal.nameTaken],
    ['max-queues', { kind: 'setVhostLimit', vhost: '/', name: 'max-queues', value: 2 }, Refusal.queueLimit],
    ['a policy that the node has not matched', setPolicy('p'), Refusal.stalePolicies],
  ])('changes nothing if %s is in the way', (_, obstacle, refusal) => {
    const bench = new TopicBench();
    bench.run(obstacle);
    const parts = () => [[...bench.machine.queues()], [...bench.machine.exchanges()], bench.topics()];
    const before = parts();
    expect(bench.run(createTopic('t', 3))).toEqual(refused(refusal));
    expect(parts()).toEqual(before);
  });

  it('uses an exchange again that an earlier topic has left, with its other bindings', () => {
    const bench = new TopicBench();
    bench.run(declareSuperStream('t'), declareQueue('copy'), bind('t', 'copy', '0'), createTopic('t', 1));
    expect(bench.route('t', '0')).toEqual(['copy', 't-0']);
  });

  it('lets a declared super stream hide a plain topic until it is deleted', () => {
    const bench = new TopicBench();
    bench.run(declareStream('t'), createTopic('t', 1, {}, { defaults: null }));
    expect(bench.machine.topics.find('/', 't')!.isPartitioned).toBe(true);
    bench.run({ kind: 'deleteTopic', id: bench.idOf('t') });
    expect(bench.topics()).toEqual(['t: t']);
  });

  it('is busy when the entry has done enough, and takes the command in the next one', () => {
    const bench = new TopicBench();
    const results = bench.run(createTopic('a', 1_000), createTopic('b', 1_000), createTopic('c', 1_000));
    expect(results.map(([code]) => code)).toEqual([ResultCode.ok, ResultCode.ok, ResultCode.refused]);
    expect(results[2]![1]).toBe(Refusal.busy);
    expect(bench.code(createTopic('c', 1_000))).toBe(ResultCode.ok);
  });

  it('refuses the topic beyond the limit aloud, and keeps the settings of all others', () => {
    const bench = new TopicBench();
    for (let made = 0; made < topicBounds.topics; made += 1_024)
      bench.run(...Array.from({ length: 1_024 }, (_, at) => createTopic(`t${made + at}`, 1, forEver)));
    expect(bench.run(createTopic('more', 1))).toEqual(refused(Refusal.tooManyTopics));
    expect(bench.limits(`t${topicBounds.topics - 1}-0`)).toEqual(keeping(never));
  });

  it.each<[string, object]>([
    ['a setting that streams cannot read', { settings: { 'retention.ms': 'soon' } }],
    ['a setting that is no text', { settings: { a: 1 } }],
    ['no partitions', { partitions: [] }],
    [
      'a key twice',
      {
        partitions: [
          [0, 'a'],
          [1, 'a'],
        ],
      },
    ],
    ['queues as partitions', { arguments: {} }],
    ['a name of the broker', { name: 'amq.t' }],
    ['policies for too few streams', { policies: [] }],
  ])('is malformed with %s', (_, wrong) => {
    expect(new TopicBench().run({ ...createTopic('t', 2), ...wrong })).toEqual([[ResultCode.refused, 0]]);
  });

  it('is unknown to the version before', () => {
    expect(new TopicBench(withoutRecords).run(createTopic('t', 1))).toEqual([[ResultCode.refused, 0]]);
  });
});

describe('a topic', () => {
  it('gives new partitions its settings, and refuses a number that it has', () => {
    const bench = new TopicBench();
    bench.run(createTopic('t', 2, forEver));
    bench.run(growTopic(bench.idOf('t'), 2, 3));
    expect(bench.limits('t-2')).toEqual(keeping(never));
    expect(bench.run(growTopic(bench.idOf('t'), 2, 5))).toEqual(refused(Refusal.partitionExists));
    expect(bench.topics()).toEqual(['t: t-0 t-1 t-2']);
  });

  it('takes two changes of different settings at once, and goes back to its defaults', () => {
    const bench = new TopicBench();
    bench.run(createTopic('t', 2));
    const id = bench.idOf('t');
    bench.run(configureTopic(id, { 'retention.ms': '1500' }), configureTopic(id, { 'retention.bytes': '9' }));
    expect(bench.limits('t-1')).toEqual(keeping(2_000, 9));
    bench.run(configureTopic(id, { 'retention.ms': null }));
    expect(bench.limits('t-1')).toEqual(keeping(7 * day, 9));
    bench.run(configureTopic(id, {}, true));
    expect(bench.limits('t-1')).toEqual(keeping(7 * day));
    expect(bench.run(configureTopic(id, { a: 'x'.repeat(4_096) }))).toEqual(refused(Refusal.settingsTooLarge));
  });

  it('refuses a change that was computed from a value which it no longer has', () => {
    const bench = new TopicBench();
    bench.run(createTopic('t', 1));
    const change = (value: string, from: string | null) =>
      Object.assign(configureTopic(bench.idOf('t'), { 'retention.ms': value }), { expects: { 'retention.ms': from } });
    const [first, second] = bench.run(change('1000', null), change('2000', null));
    expect([first![0], [second]]).toEqual([ResultCode.ok, refused(Refusal.settingsChanged)]);
    expect(bench.limits('t-0')).toEqual(keeping(1_000));
    bench.run(change('2000', '1000'));
    expect(bench.limits('t-0')).toEqual(keeping(2_000));
  });

  it('is missed by late commands for an earlier topic of its name', () => {
    const bench = new TopicBench();
    bench.run(createTopic('t', 1, forEver));
    const id = bench.idOf('t');
    bench.run({ kind: 'deleteTopic', id }, createTopic('t', 1));
    const late = bench.run({ kind: 'deleteTopic', id }, configureTopic(id, forEver), growTopic(id, 1, 2));
    expect(late.map(([code]) => code)).toEqual(new Array(3).fill(ResultCode.notFound));
    expect([bench.topics(), bench.limits('t-0')]).toEqual([['t: t-0'], keeping(7 * day)]);
  });

  it('has a gap after a deleted stream, is deleted with all that are left, and takes its settings along', () => {
    const bench = new TopicBench();
    bench.run(createTopic('t', 3, forEver));
    bench.run({ kind: 'deleteQueue', uid: bench.machine.queue('/', 't-0')!.uid });
    expect(bench.topics()).toEqual(['t: 1=t-1 2=t-2']);
    bench.run({ kind: 'deleteTopic', id: bench.idOf('t') });
    expect([[...bench.machine.queues()], bench.machine.exchange('/', 't'), bench.toldLimits().size]).toEqual([
      [],
      undefined,
      0,
    ]);
    bench.run(declareSuperStream('t'), declareStream('t-0'), bindPartition('t', 't-0', 0));
    expect(bench.machine.topics.find('/', 't')!.settings).toEqual({});
  });

  it('keeps a partition that it has made without its binding', () => {
    const bench = new TopicBench();
    bench.run(createTopic('t', 2), unbindPartition('t', 't-0', 0));
    const keys = Array.from(bench.machine.bindingsFrom('/', 't'), ({ routingKey }) => routingKey);
    expect([bench.topics(), keys]).toEqual([['t: t-0 t-1'], ['1']]);
  });

  it('leaves plain topics with the same limits when its exchange is deleted', () => {
    const bench = new TopicBench();
    bench.run(createTopic('t', 2, { 'retention.bytes': '9' }), deleteExchange('t'));
    expect(bench.topics()).toEqual(['t-0: t-0', 't-1: t-1']);
    expect(bench.machine.topics.retention(bench.idOf('t-1'))).toEqual(keeping(7 * day, 9));
  });

  it('refuses the commands of older versions that would change its limits past its record', () => {
    const bench = new TopicBench();
    bench.run(createTopic('t', 1));
    const { uid } = bench.machine.queue('/', 't-0')!;
    for (const command of [
      { kind: 'configureQueue', uid, arguments: ofStream() },
      { kind: 'setParameter', vhost: '/', component: 'kafka', name: 't', value: forEver },
    ] as const)
      expect(bench.run(command)).toEqual(refused(Refusal.topicHasRecord));
  });

  it('goes with its virtual host', () => {
    const [bench, empty] = [new TopicBench(), new TopicBench()];
    bench.run(setVhost('v'), createTopic('t', 3, forEver, { vhost: 'v' }));
    const { id } = bench.machine.topics.find('v', 't')!;
    bench.run(deleteVhost(bench, 'v'), setVhost('v'));
    expect([bench.machine.topics.withId(id), bench.toldLimits().size]).toEqual([undefined, 0]);
    expect(bench.snapshot().includes('isPartitioned')).toBe(empty.snapshot().includes('isPartitioned'));
  });
});

describe('a binding with a number', () => {
  it('makes a stream a partition with the settings of the topic, until it ends', () => {
    const bench = new TopicBench();
    bench.run(
      createTopic('t', 1, forEver),
      declareStream('t-eu', { 'x-max-age': '1D' }),
      bindPartition('t', 't-eu', 1),
    );
    expect([bench.topics(), bench.limits('t-eu')]).toEqual([['t: t-0 t-eu'], keeping(never)]);
    bench.run(unbindPartition('t', 't-eu', 1));
    expect([bench.topics(), bench.limits('t-eu')]).toEqual([['t-eu: t-eu', 't: t-0'], keeping(never)]);
    bench.run(bindPartition('t', 't-eu', 1));
    expect(bench.topics()).toEqual(['t: t-0 t-eu']);
  });

  it('is refused for a stream with other settings', () => {
    const bench = new TopicBench();
    bench.run(createTopic('t', 1), declareStream('t-1'));
    bench.run(configureTopic(bench.idOf('t-1'), forEver));
    expect(bench.run(bindPartition('t', 't-1', 1))).toEqual(refused(Refusal.otherSettings));
    // The key names no partition, so it is hashed to the only one.
    expect(bench.route('t', '1')).toEqual(['t-0']);
  });

  it('only routes if the number is taken, or the stream is not named after the topic', () => {
    const bench = new TopicBench();
    bench.run(createTopic('t', 1), declareStream('t-x'), declareStream('other'));
    bench.run(bindPartition('t', 't-x', 0), bindPartition('t', 'other', 1));
    expect([bench.topics(), bench.route('t', '0')]).toEqual([
      ['other: other', 't-x: t-x', 't: t-0'],
      ['t-0', 't-x'],
    ]);
  });

  it("does not shorten a stream's retention by founding a topic of Kafka", () => {
    const bench = new TopicBench();
    bench.run(
      declareSuperStream('t', true),
      declareStream('t-0', { 'x-max-age': '30D' }),
      bindPartition('t', 't-0', 0),
    );
    expect(bench.machine.topics.find('/', 't')!.settings).toEqual({ 'retention.ms': `${30 * day}` });
  });
});

describe('the limits of a stream', () => {
  const [short, long] = [{ 'max-age': '1D' }, { 'max-age': '90D' }];
  const month = { 'retention.ms': `${30 * day}` };
  const compact = { after: 0, tombstones: day };
  it.each([
    ['a declared argument', {}, null, {}, {}, keeping(10 * day)],
    ["Kafka's default before the argument", {}, kafkaDefaults, {}, {}, keeping(7 * day)],
    ['a longer policy before the argument', {}, null, long, {}, keeping(90 * day)],
    ['a longer policy before the default', {}, kafkaDefaults, long, {}, keeping(90 * day)],
    ['a setting before a longer policy', month, null, long, {}, keeping(30 * day)],
    ['a shorter policy before a setting', month, null, short, {}, keeping(day)],
    ['an argument before a longer operator policy', {}, null, {}, long, keeping(10 * day)],
    ['a shorter operator policy before all', forEver, null, long, short, keeping(day)],
    ['a size by policy', {}, null, { 'max-length-bytes': 7 }, {}, keeping(10 * day, 7)],
    [
      'no policy if it is only compacted',
      { 'cleanup.policy': 'compact' },
      null,
      short,
      short,
      keeping(never, never, compact),
    ],
    [
      'a policy if it also deletes',
      { 'cleanup.policy': 'compact,delete' },
      null,
      short,
      {},
      keeping(day, never, compact),
    ],
    ['a second for no time', { 'retention.ms': '0' }, null, {}, {}, keeping(1_000)],
  ])('follow %s', (_, settings, defaults, policy, operatorPolicy, expected) => {
    expect(retentionOf({ settings, defaults }, ofStream({ 'x-max-age': '10D' }), policy, operatorPolicy)).toEqual(
      expected,
    );
  });

  it('reach the group without other arguments, except the window of deduplication', () => {
    const bench = new TopicBench();
    bench.run(declareStream('s', { 'x-max-age': '1D', 'x-deduplication-window': 5, note: 'x'.repeat(1_000) }));
    const rows = bench.machine.changes(bench.machine.queue('/', 's')!.shard, 0, bench.index);
    expect(rows.flatMap((row) => (row.kind === 'create' ? [row.arguments] : []))).toEqual([
      { 'x-deduplication-window': 5, 'x-max-age': '86400s' },
    ]);
  });
});

it('groups are told what topics show, and snapshots restore it, after any commands before and after the conversion', () => {
  for (let round = 0; round < rounds(10, 30); round++) {
    const random = createMemoryRandom(testSeed + round);
    const pick = <T>(...from: readonly T[]): T => from[random.integer(from.length)]!;
    const bench = new TopicBench(withoutRecords);
    const { machine } = bench;
    const commandOf = (): MetadataCommand => {
      const [topic, order] = [pick('a', 'b', 'a-1'), random.integer(3)];
      const stream = pick(`${topic}-${order}`, `${topic}-${order}`, `${topic}-x`, topic);
      const [id, uid] = [machine.topics.find('/', pick(topic, stream))?.id ?? 0, machine.queue('/', stream)?.uid ?? 0];
      const age = pick(
        {},
        { 'x-max-age': '1D' },
        { 'x-max-age': '30D' },
        { 'x-compact-after': 5, 'x-tombstone-age': 9 },
      );
      const settings = pick<TopicSettings>({}, forEver, { 'cleanup.policy': 'compact' }, { 'retention.bytes': '99' });
      const policies = { version: machine.policies.versionOf('/'), policy: null, operatorPolicy: null };
      return pick<MetadataCommand>(
        { ...declareSuperStream(topic, pick(true, false), pick(true, false, false)), policies } as MetadataCommand,
        { ...declareStream(stream, age), policies },
        { ...declareStream(stream, age), policies },
        bindPartition(topic, stream, order),
        bindPartition(topic, stream, order),
        unbindPartition(topic, stream, order),
        pick(deleteExchange(topic), { kind: 'deleteQueue', uid }, { kind: 'deleteTopic', id }),
        { kind: 'configureQueue', uid, arguments: ofStream(age) },
        { kind: 'setParameter', vhost: '/', component: 'kafka', name: topic, value: settings },
        createTopic(topic, 2, settings, { policies: [policies, policies, policies] }),
        { ...growTopic(id, order, order + 1), policies: [policies, policies] } as MetadataCommand,
        configureTopic(id, settings, pick(true, false)),
        applyPolicies(bench, { queues: [[uid, pick('p', null), null]] }),
      );
    };
    bench.run(setPolicy('p', { definition: { 'max-age': '10D' } }));
    for (let step = 0; step < 200; step++) {
      const before = bench.toldLimits();
      if (step === 100) bench.upgrade();
      else bench.run(commandOf());
      const told = bench.toldLimits();
      const shown = new Map(Array.from(machine.queues(), ({ uid }) => [uid, machine.topics.retention(uid)]));
      if (step >= 100) expect(told).toEqual(shown);
      if (step === 100) {
        expect([...told.keys()]).toEqual([...before.keys()]);
        const isShorter = ([uid, { age, bytes }]: [number, { age: number; bytes: number }]) =>
          age < before.get(uid)!.age || bytes < before.get(uid)!.bytes;
        expect([...told].filter(isShorter)).toEqual([]);
      }
      if (step >= 100) {
        const inTopics = [...machine.topics.all('/')].flatMap(({ partitions }) => partitions.map(({ uid }) => uid));
        expect(inTopics.sort()).toEqual([...told.keys()].sort());
      }
      if (step % 10 !== 9) continue;
      const [bytes, topics] = [bench.snapshot(), [...machine.topics.all('/')]];
      machine.restore(bytes);
      expect([bench.snapshot().equals(bytes), [...machine.topics.all('/')]]).toEqual([true, topics]);
    }
  }
});
