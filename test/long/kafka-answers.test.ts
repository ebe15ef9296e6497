// Warren and a real broker of Kafka get the same requests. Their answers are the same, but for ids, times, addresses, the texts of errors, and the differences
// that the manual lists.

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { isDeepStrictEqual, promisify } from 'node:util';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { offsetFetch } from '../../node/doors/kafka/schemas/groups.ts';
import { initProducerId } from '../../node/doors/kafka/schemas/records.ts';
import { createTopics } from '../../node/doors/kafka/schemas/topics.ts';
import { classPath, KafkaBrokers } from '../bench/kafka-brokers.ts';
import { Dice } from '../generated/dice.ts';
import { awaitPartitions, describeGroup, type GroupState, withMembers } from '../generated/kafka/members.ts';
import { generate } from '../generated/kafka/requests.ts';
import { type Scene, setScene, speak } from '../generated/kafka/scene.ts';
import { describeId, protocolOf, states, withProducer } from '../generated/kafka/transactions.ts';
import { type Case, plainCases, rules } from '../interop/kafka-brokers/cases.ts';
import { memberCases } from '../interop/kafka-brokers/member-cases.ts';
import { transactionCases } from '../interop/kafka-brokers/transaction-cases.ts';
import { isMissing, source, useHarness } from '../interop/programs.ts';
import { rawBatch, rawRecord, splitBatches, threeRecords } from '../support/batches.ts';
import { GroupMember } from '../support/group-member.ts';

/** The first cell of a row in the manual, and the differences that it stands for: `CASE PATH: WARREN, KAFKA`. */
const differences: readonly (readonly [row: string, pattern: RegExp])[] = [
  ['Produce before version 3', /^Produce [012] .*: an answer, disconnected$/],
  ['Produce without topics, up to version 7', /^Produce 7 \(no topics\) \.responses: 1 entries, 0 entries$/],
  ['Log start offset in a Produce response', /^Produce .*\.logStartOffset: -1, 0$/],
  ['Timestamp more than an hour ahead', /^Produce .*\(a day ahead\) .*\.errorCode: 0, 32$/],
  ['Several invalid records in a batch', /^Produce .*\.recordErrors: 1 entries, 2 entries$/],
  ['Fetch sessions', /^Fetch .*\(new session\) \.sessionId: 0, /],
  ['Request with a newer leader epoch', /^Fetch .*\(later epoch\) .*\.errorCode: 0, 75$/],
  ['Member commits to a missing group', /^(Txn)?OffsetCommit .*unknown group\) .*\.errorCode: 25, (22|69)$/],
  ['Commit with an empty group ID', /^OffsetCommit .*\(empty group id\) .*\.errorCode: 24, 69$/],
  ['Sole member rejoins with another protocol type', /^JoinGroup .*\(other type\) \.errorCode: 0, 23$/],
  ['Consumer without partitions', /^SyncGroup .*\.assignment: 0{20}, $/],
  [
    'Authorized operations',
    /^((DescribeGroups|ConsumerGroupDescribe) .*\.authorizedOperations: 328, 3400|DescribeCluster .*\.clusterAuthorizedOperations: 5376, 8096)$/,
  ],
  ['Topic ID from a validate-only CreateTopics', /^CreateTopics .*\(trial\) \.topics\.topicId: undefined, OTHER_ID$/],
  ['Null setting in CreateTopics', /^CreateTopics .*\(setting without a value\) .*\.errorCode: 0, 40$/],
  [
    'Default topic settings',
    /^CreateTopics .*\.configs\.((flush\.(messages|ms)|max\.message\.bytes|message\.timestamp\.after\.max\.ms|segment\.(index\.)?bytes)\.value|(min\.insync\.replicas|segment\.index\.bytes)\.configSource): /,
  ],
  [
    'Settings removed in Kafka 4',
    /\.configs\.message\.(downconversion\.enable|format\.version|timestamp\.difference\.max\.ms): an answer, undefined$/,
  ],
  ['Sizes in DescribeLogDirs', /^DescribeLogDirs .*\.(partitionSize: \d+|totalBytes: -1|usableBytes: -1), \d+$/],
  ['InitProducerId during an open transaction', /^InitProducerId 5 \((added|open).*\.errorCode: (0|90), 51$/],
  [
    'Timed-out transaction',
    /\(expired.*\.producerEpoch: (0, 1|1, 2)$|^EndTxn 5 \(expired, commit\) \.errorCode: 90, 48$/,
  ],
  ['AddPartitionsToTxn without partitions', /\(new, no topics\) \.stateAfter: Empty, Ongoing$/],
  [
    'Partition added but never written',
    /\(expired\) .*\.((highWatermark|lastStableOffset): 3, 4|records: 1 entries, 2 entries|activeProducers: 0 entries, 1 entries)$/,
  ],
  ['Timestamp returned for a duplicate batch', /^Produce .*, repeat\) .*\.logAppendTimeMs: -1, 1000$/],
  ['DeleteGroups with pending transactional offsets', /^DeleteGroups 2 \(open\) .*\.errorCode: 68, 0$/],
  ['DescribeProducers', /^DescribeProducers .*\.(coordinatorEpoch: -1, 0|lastTimestamp: NOW, 1000)$/],
  [
    "Epoch in a fenced producer's marker",
    /^(Fetch|DescribeProducers) \d+ \(fenced\) .*\.((producerEpoch|epoch): 0, 1|lastSequence: 1, -1)$/,
  ],
  ['DescribeTransactions', /^DescribeTransactions .*\.(topics: 1 entries, 2 entries|transactionStartTimeMs: -1, NOW)$/],
  [
    'ListTransactions with a duration filter',
    /^ListTransactions 1 \((new|committed), (an hour|any time)\) .*: 0 entries, 1 entries$/,
  ],
  [
    'First Produce 12 batch with a nonzero sequence after AddPartitionsToTxn',
    /^Produce 12 \(added, gap\) .*\.errorCode: 0, 45$/,
  ],
  [
    'Consumer joins with a different `group.protocol`',
    /^(ConsumerGroupHeartbeat 1 \(|JoinGroup \d \(group alone, )newcomer\) \.(errorCode: 0, 79|memberEpoch: 1|generationId: 0|leader:|assignment.topicPartitions: 0|groupAfter.members: 1)|^ConsumerGroupHeartbeat \d \(ordinary\) \.errorCode: 0, 69$/,
  ],
  ['DescribeGroups 6 for a missing group', /^DescribeGroups 6 \(unknown group\) .*\.errorCode: 0, 69$/],
  [
    'ConsumerGroupHeartbeat for a missing or classic group',
    /^ConsumerGroupHeartbeat \d \((group unused, (brief|leave)|.*unknown group)\) \.errorCode: (25|110), 69$/,
  ],
  ['ConsumerGroupHeartbeat interval', /\.heartbeatIntervalMs: [13]000, 5000$/],
  [
    'Target assignment',
    /^(LeaveGroup .*|.*, leave)\) \.groupAfter\.(groupState: Reconciling, Assigning|assignmentEpoch: 4, 3|members\.targetAssignment\..*: 2 entries, 1 entries)$/,
  ],
  [
    'Member rejoins a KIP-848 group with its member ID',
    /\(group (alone, instance joins\) \.errorCode: 42, 0|static, instance joins\) \.errorCode: 0, 111|pattern, join\) .*\.subscribedTopicRegex: , .+)$/,
  ],
  [
    'Group epochs and generations',
    /\(group unused, (no topics|empty pattern)\) .*Epoch: 2, 1$|^JoinGroup 3 \(group left, .*\.generationId: 4, 1$/,
  ],
  ['OffsetCommit before version 9 with `group.protocol=consumer`', /^OffsetCommit [28] \(group .*\.errorCode: 0, 35$/],
  [
    'OffsetFetch with an unknown member or wrong epoch',
    /^OffsetFetch 9 \(group shared, (unknown member|epoch 2)\) \.groups\.errorCode: 0, (25|113)$/,
  ],
  [
    'TxnOffsetCommit 5 with only unknown partitions',
    /^TxnOffsetCommit 5 .*unknown (topic|partition)\) \.stateAfter: Ongoing, Empty$/,
  ],
];

/** Fields with times, addresses or texts for people. */
const uncompared = /\.(errorMessage|batchIndexErrorMessage|host|clientHost|port|clusterId|logDir|documentation)$/;
/** Fields that count beside an error. */
const besideError =
  /^(errorCode|name|topic|resourceName|topicId|partitionIndex|partitionId|index|groupId|recordErrors|stateAfter|groupAfter)$/;
/** Fixed, because the table of differences is about these requests. */
const seed = 48;
const began = Date.now();
const cases = [...plainCases, ...transactionCases, ...memberCases];

describe.skipIf(isMissing("Kafka's broker", { command: 'javap', args: [...classPath, 'kafka.Kafka'] }))(
  'Warren',
  async () => {
    const [port, ...ports] = await freePorts(4);
    useHarness({ nodes: 1, ports, settings: { 'kafka.port': `${port}`, 'kafka.group.delay.milliseconds': '0' } });

    test('answers as Kafka does, but for the differences in the manual', async () => {
      const ofWarren = answersOf(port!);
      const kafka = await KafkaBrokers.start(
        1,
        {
          'offsets.topic.num.partitions': 1,
          'transaction.state.log.num.partitions': 1,
          'transaction.abort.timed.out.transaction.cleanup.interval.ms': 100,
          // Otherwise it depends on the time which heartbeat gets a new target.
          'group.consumer.assignment.interval.ms': 0,
          'group.consumer.assignor.offload.enable': 'false',
          'log.cleaner.enable': 'false',
          // The records of the scenes are old, and must stay.
          'log.initial.task.delay.ms': 3_600_000,
          'log.index.size.max.bytes': 4096,
        },
        ['-Xmx300m', '-XX:TieredStopAtLevel=1'],
      );
      onTestFinished(() => kafka.stop());
      const [ours, theirs] = await Promise.all([ofWarren, answersOf(Number(kafka.servers[0]!.split(':')[1]))]);
      const found = cases.flatMap(({ title }, at) => [...compare(ours[at], theirs[at], `${title} `)]);
      expect(found.filter((line) => !differences.some(([, pattern]) => pattern.test(line))).join('\n')).toBe('');
      expect(differences.filter(([, pattern]) => !found.some((line) => pattern.test(line)))).toEqual([]);
    });

    test("refuses each operation that it lacks with an error that Kafka's classes read", async () => {
      const args = [...classPath, source('kafka-brokers/Lacking.java'), `${port}`];
      const lines = (await promisify(execFile)('java', args)).stdout.trim().split('\n');
      expect(lines.filter((line) => !/^\w+ \d+: 35$/.test(line))).toEqual([]);
      expect(lines).toEqual(expect.arrayContaining(['WriteTxnMarkers 1: 35']));
    });
  },
);

test('each difference from Kafka is a row of the manual', () => {
  const page = readFileSync(source('../../node/docs/reference/kafka-compatibility.md'), 'utf8');
  expect(differences.filter(([row]) => !page.includes(`\n| ${row} |`))).toEqual([]);
});

/** Each case has its own topic and group, so that no answer depends on how fast a broker applies an earlier change. */
async function answersOf(kafkaPort: number): Promise<unknown[]> {
  // Kafka makes its coordinator at the first use. A scene that waits for it repeats its batch.
  const early = await setScene({ kafkaPort }, 'first', 1, true, undefined, 60_000);
  // Kafka takes its first ids of producers from the controller, and refuses requests meanwhile.
  const producer = { transactionalId: null, transactionTimeoutMs: 0, producerId: -1n, producerEpoch: -1 };
  await expect
    .poll(() => speak(kafkaPort, (speaker) => speaker.ask(initProducerId, 0, producer)))
    .toMatchObject({ errorCode: 0 });
  // Kafka makes the coordinator of transactions at its first use too.
  await expect.poll(() => withProducer(early, states.committed, 1)).toBeDefined();
  const answers: unknown[] = [];
  for (let first = 0; first < cases.length; first += 20) {
    const some = cases.slice(first, first + 20);
    const scenes = await Promise.all(some.map((one, at) => sceneOf(one, kafkaPort, `topic-${first + at}`)));
    for (const [at, one] of some.entries()) answers.push(await ask(one, scenes[at]!));
  }
  return answers;
}

async function sceneOf(
  { title, operation, version, history, members }: Case,
  kafkaPort: number,
  name: string,
): Promise<Scene> {
  const isRuled = title.includes('ruled');
  if (isRuled) {
    const settings = Object.entries(rules).map(([key, value]) => ({ name: key, value }));
    const topics = [{ name, numPartitions: 1, replicationFactor: -1, assignments: [], configs: settings }];
    await speak(kafkaPort, (speaker) =>
      speaker.ask(createTopics, 7, { topics, timeoutMs: 30_000, validateOnly: false }),
    );
  }
  // After old records a marker begins a new segment in Kafka, and a Fetch reads one segment.
  const head = history && operation === 'Fetch' ? { time: began } : {};
  const batch = isRuled
    ? rawBatch(rawRecord({ key: 'k' }), 1, { time: Date.now() })
    : rawBatch(threeRecords(), 3, head);
  const protocolType = title.includes('workers') ? 'connect' : 'consumer';
  const scene = members
    ? await sceneWithMembers(kafkaPort, name, members)
    : await setScene({ kafkaPort }, name, 1, !operation.includes('Delete'), batch, 60_000, protocolType);
  return history === undefined ? scene : withProducer(scene, history, protocolOf(operation, version));
}

async function sceneWithMembers(kafkaPort: number, name: string, state: GroupState): Promise<Scene> {
  const scene = await setScene({ kafkaPort }, name, 2, false);
  // Kafka's coordinator may learn of the topic late, which raises the epoch of a group. So another group waits for it.
  const scout = { groupId: `scout-${name}`, memberId: 'scout', subscribedTopicNames: [name] };
  await speak(kafkaPort, (speaker) => awaitPartitions(new GroupMember(speaker, scout)));
  return withMembers(scene, state);
}

async function ask({ operation, api, version, given: fields, mistake, members }: Case, scene: Scene): Promise<unknown> {
  const { producer } = scene;
  const known = producer ? { ...scene, producer: { ...producer, ...mistake?.(producer) } } : scene;
  const own = Object.entries(fields).map(([path, value]) => [path, value === 'TOPIC_ID' ? known.id : value]);
  const given = {
    'CreateTopics.topics.name': `new-${known.topics[0]}`,
    'FindCoordinator.coordinatorKeys': [known.group],
    ...Object.fromEntries(own),
  };
  const request = generate(api.request, operation, { dice: new Dice(seed), known, version, oddness: 0, given });
  const answer = await speak(known.port, (speaker) => speaker.ask(api, version, request));
  const stateAfter =
    producer && (await speak(known.port, (speaker) => describeId(speaker, producer.transactionalId))).transactionState;
  const groupAfter = members && (await describeStoredGroup(known));
  const names = new Map<unknown, string>([
    [known.producer?.transactionalId, 'TRANSACTIONAL_ID'],
    [known.group, 'GROUP'],
    [known.member || null, 'MEMBER'],
    [known.id, 'TOPIC_ID'],
  ]);
  const replace = (key: string, value: unknown) => {
    if (typeof value === 'bigint')
      return value < 0 ? `${value}` : value === producer?.producerId ? 'PRODUCER' : 'OTHER_ID';
    if (producer && key === 'records') return splitBatches(value as Buffer[]).map(describeBatch);
    if (producer && typeof value === 'number' && value >= began) return 'NOW';
    if (key === 'resultsByPartition') return Object.fromEntries((value as object[]).map(Object.values));
    if (key === 'transactionStates')
      return (value as { transactionalId: string }[]).filter(({ transactionalId }) => names.has(transactionalId));
    if (Object(value).type === 'Buffer') return Buffer.from(Object(value).data).toString('hex');
    // The list has the groups of all cases.
    if (operation === 'ListGroups' && key === 'groups')
      return (value as { groupId: string }[]).filter(({ groupId }) => groupId === known.group);
    // Kafka lists members in the order of their hashes.
    if (members && key === 'members') return (value as { memberId: string }[]).toSorted((a, b) => rank(a) - rank(b));
    if (key === 'configs' && Array.isArray(value)) return Object.fromEntries(value.map((one) => [one.name, one]));
    if (typeof value !== 'string' || value === '') return value;
    return names.get(value) ?? (/^(topicId|memberId|leader)$/.test(key) ? 'OTHER_ID' : value);
  };
  return answer === null
    ? 'disconnected'
    : JSON.parse(JSON.stringify({ ...Object(answer), stateAfter, groupAfter }, replace));
}

/** Kafka may answer JoinGroup before it has stored the change, and describes only what is stored. A fetch of stable offsets waits for earlier writes. */
async function describeStoredGroup(scene: Scene) {
  const asked = { groupId: scene.group, topics: [], groups: [], requireStable: true };
  expect(await speak(scene.port, (speaker) => speaker.ask(offsetFetch, 7, asked))).toMatchObject({ errorCode: 0 });
  return describeGroup(scene);
}

const rank = ({ memberId }: { memberId: string }) => ['ann', 'bob', 'cy'].indexOf(memberId);

/** The producer's id and a marker's time differ, and so does the checksum. */
function describeBatch(batch: Buffer) {
  const head = Buffer.from(batch.subarray(0, 61)).fill(0, 17, 21).fill(0, 27, 53);
  return { head: head.toString('hex'), epoch: batch.readInt16BE(51), body: batch.toString('hex', 61) };
}

function* compare(ours: unknown, theirs: unknown, path: string): Generator<string> {
  if (uncompared.test(path) || isDeepStrictEqual(ours, theirs)) return;
  const [left, right] = [Object(ours), Object(theirs)];
  if (left !== ours || right !== theirs || left.length !== right.length) {
    const show = (value: unknown) =>
      Array.isArray(value)
        ? `${value.length} entries`
        : value === Object(value)
          ? 'an answer'
          : `${value}`.slice(0, 40);
    return yield `${path}: ${show(ours)}, ${show(theirs)}`;
  }
  const keys = left.errorCode === right.errorCode ? Object.keys({ ...left, ...right }) : ['errorCode'];
  for (const key of keys.filter((key) => !left.errorCode || besideError.test(key)))
    yield* compare(left[key], right[key], Array.isArray(left) ? path : `${path}.${key}`);
}
