// Generated requests for every operation and version of Kafka's door: with boundary values, damaged, and with long lists.

import { gzipSync } from 'node:zlib';
import { expect, it, vi } from 'vitest';
import { openConnection } from '../../../chaos/client.ts';
import type { Api } from '../../../node/doors/kafka/schemas/api.ts';
import { offsetFetch } from '../../../node/doors/kafka/schemas/groups.ts';
import { defaultSettings } from '../../../node/settings/index.ts';
import { rawBatch, rawRecord } from '../../support/batches.ts';
import { type KafkaSpeaker, requestOf } from '../../support/kafka-world.ts';
import { testSeed } from '../../support/seed.ts';
import { fetchOnce } from '../../support/transactional-client.ts';
import { afterwards } from '../afterwards.ts';
import { useBench } from '../bench.ts';
import { Dice, show } from '../dice.ts';
import { type Call, type Caller, call, connect, type Outcome } from './caller.ts';
import { describeGroup, forMembers, type GroupState, groupStates, withMembers } from './members.ts';
import { apis, generate, listsOf, type Scale, scaledPrefix, type Terms, versionsOf } from './requests.ts';
import { deleteAll, type Scene, setScene, speak } from './scene.ts';
import { forTransactions, protocolOf, type Step, states, withProducer } from './transactions.ts';

const oddRounds = 3;
/** Each round takes one list, so that other seeds take the others. */
const scaledRounds = 3;
const requestsPerState = 20;
const widePartitions = 50;
const bench = useBench({ 'kafka.request.partitions.max': `${widePartitions}` });

/** These wait for records or for other members, as long as the request says. */
const waiting = /^(Fetch|JoinGroup|SyncGroup|Produce)$/;
/** These need a group without members. */
const forEmptyGroups = /Delete/;
/** These act otherwise beside a transaction. */
const besideTransactions = /^(InitProducerId|Produce|Fetch|ListOffsets|Offset\w+|DeleteGroups|DeleteRecords)$/;
/** These act otherwise in a group with the consumer protocol. */
const besideMembers = /Group|^(Heartbeat|(Txn)?Offset\w+)$/;
const patienceMilliseconds = 10;

function createCall(name: string, api: Api, terms: Terms): Call & { readonly describe: () => string } {
  const { dice, version, oddness } = terms;
  const value = generate(api.request, name, terms);
  const whole = requestOf(api, version, value, 1);
  const text = () => `${name} ${version} ${show(value)}`;
  if (!dice.chance(oddness)) {
    const mayWait = oddness > 0 && waiting.test(name);
    return { api, version, bytes: whole, describe: text, ...(mayWait && { patienceMilliseconds }) };
  }
  const bytes = Buffer.from(dice.damage(whole, 4));
  bytes.writeInt32BE(dice.chance(0.9) ? bytes.length - 4 : Number(dice.boundary(32)));
  return { api, version, bytes, patienceMilliseconds, isDamaged: true, describe: () => `${text()} as ${show(bytes)}` };
}

const send = (port: number, caller: Caller, request: ReturnType<typeof createCall>): Promise<Outcome> =>
  bench().judge(
    () => `${caller}: ${request.describe()}`,
    request.bytes.length,
    async () => call(await connect(port, caller), request),
  );

/** Retries, because an election may be in progress. */
const addProducer = (scene: Scene, history: readonly Step[] = states['open again'], protocol: 1 | 2 = 1) =>
  vi.waitFor(() => withProducer(scene, history, protocol), { timeout: 60_000 });
/** Takes a topic of its own, because an open transaction hides later records from the readers of the last test. */
const leaveOpen = async () => addProducer(await setScene(bench(), 'left-open', 2, true));
/** Each attempt has a new group. */
const setMembers = (state: GroupState, topic = 'divided', partitions = 2) =>
  vi.waitFor(async () => withMembers(await setScene(bench(), topic, partitions, false), state), { timeout: 60_000 });

it('no request with boundary values or damage harms a node', async () => {
  const dice = new Dice(testSeed);
  const accepted = new Map(apis.map(([name]) => [name, 0]));
  let [oddSent, oddAccepted] = [0, 0];
  for (const [name, api] of apis) {
    const known = forTransactions.test(name)
      ? await leaveOpen()
      : forMembers.test(name)
        ? await setMembers('shared')
        : await setScene(bench(), `topic-${dice.below(3)}`, 2, !forEmptyGroups.test(name));
    for (const version of versionsOf(api)) {
      const outcome = await send(known.port, 'guest', createCall(name, api, { dice, known, version, oddness: 0 }));
      if (outcome === 'accepted') accepted.set(name, accepted.get(name)! + 1);
    }
    for (const version of versionsOf(api))
      for (let round = 0; round < oddRounds; round++, oddSent++) {
        const caller = dice.chance(0.8) ? 'anonymous' : dice.pick(['rightless', 'rightless', 'unfinished'] as const);
        const request = createCall(name, api, { dice, known, version, oddness: dice.pick([0.1, 0.2, 0.4]) });
        if ((await send(known.port, caller, request)) === 'accepted') oddAccepted++;
      }
  }
  const alwaysRefused = ['DescribeAcls', 'CreateAcls', 'DeleteAcls', 'ElectLeaders', 'AlterPartitionReassignments'];
  // A token without its handshake is refused too. A moving coordinator may refuse some more.
  const neverAccepted = [...accepted]
    .filter(([name, count]) => count === 0 && !alwaysRefused.includes(name))
    .map(([name]) => name);
  expect(neverAccepted.length, `${neverAccepted}`).toBeLessThanOrEqual(4);
  expect(oddAccepted).toBeGreaterThan(oddSent / 10);
});

it('no request in any state of a transaction harms a node, or keeps the next producer from ending it', async () => {
  const dice = new Dice(testSeed);
  const chosen = apis.filter(([name]) => forTransactions.test(name) || besideTransactions.test(name));
  const writes: Outcome[] = [];
  for (const protocol of [1, 2] as const)
    for (const [state, history] of Object.entries(states)) {
      const scene = await setScene(bench(), 'ended', 2, dice.chance(0.5));
      const known = await addProducer(scene, history, protocol);
      for (let round = 0; round < requestsPerState; round++) {
        const [name, api] = dice.pick(chosen);
        const fitting = versionsOf(api).filter((version) => protocolOf(name, version) === protocol);
        const version = dice.pick(fitting.length > 0 && dice.chance(0.8) ? fitting : versionsOf(api));
        const request = createCall(name, api, { dice, known, version, oddness: dice.pick([0, 0.1, 0.2]) });
        const describe = () => `after ${state} in version ${protocol}: ${request.describe()}`;
        const outcome = await send(known.port, 'anonymous', { ...request, describe });
        if (/Txn|^Produce/.test(name)) writes.push(outcome);
      }
      await vi.waitFor(() => expectNothingOpen(known), { timeout: 60_000 });
    }
  expect(writes.filter((outcome) => outcome === 'accepted').length).toBeGreaterThan(writes.length / 10);
});

/** Starts a new producer with the scene's transactional id. */
async function expectNothingOpen(scene: Scene): Promise<void> {
  const { port, topics, group } = await withProducer(scene, states.new, 1);
  await speak(port, async (speaker) => {
    for (const partition of [0, 1]) {
      const { highWatermark } = await fetchOnce(speaker, topics[0]!, { partition });
      const end = await fetchOnce(speaker, topics[0]!, { partition, fetchOffset: highWatermark });
      expect(end).toMatchObject({ errorCode: 0, lastStableOffset: highWatermark });
    }
    const asked = [{ name: topics[0]!, partitionIndexes: [0, 1] }];
    const offsets = await speaker.ask(offsetFetch, 7, {
      groupId: group,
      topics: asked,
      groups: [],
      requireStable: true,
    });
    expect(offsets).toMatchObject({ errorCode: 0, topics: [{ partitions: [{ errorCode: 0 }, { errorCode: 0 }] }] });
  });
}

it('no request in any state of a group with the consumer protocol harms a node, or gives a partition to two members', async () => {
  const dice = new Dice(testSeed);
  const others = apis.filter(([name]) => besideMembers.test(name));
  const beat = apis.find(([name]) => name === 'ConsumerGroupHeartbeat')!;
  const join = { [`${beat[0]}.memberEpoch`]: 0, [`${beat[0]}.topicPartitions`]: [] };
  const beats: Outcome[] = [];
  for (const state of Object.keys(groupStates) as GroupState[]) {
    const scene = await addProducer(await setMembers(state), states.new, 2);
    let known = scene;
    for (let round = 0; round < requestsPerState; round++) {
      const [name, api] = dice.chance(0.6) ? beat : dice.pick(others);
      const [version, given] = [dice.pick(versionsOf(api)), dice.chance(0.3) ? join : {}];
      const request = createCall(name, api, { dice, known, version, given, oddness: dice.pick([0.02, 0.1, 0.2]) });
      const describe = () => `after ${state}: ${request.describe()}`;
      const outcome = await send(known.port, 'anonymous', { ...request, describe });
      if (api === beat[1]) beats.push(outcome);
      const { members } = await describeGroup(scene);
      const held = members
        .flatMap(({ assignment }) => assignment.topicPartitions)
        .flatMap(({ topicId, partitions }) => partitions.map((partition) => `${topicId} ${partition}`));
      expect(held, describe()).toEqual([...new Set(held)]);
      const member = dice.pick(['ann', 'ann', 'bob']);
      known = { ...scene, member, generation: members.find(({ memberId }) => memberId === member)?.memberEpoch ?? 1 };
    }
  }
  expect(beats.filter((outcome) => outcome === 'accepted').length).toBeGreaterThan(beats.length / 10);
});

it('no request with a list of the greatest length harms a node', async () => {
  const dice = new Dice(testSeed);
  const itemsMax = defaultSettings()['kafka.request.items.max'];
  const lists = apis.flatMap(([name, api]) =>
    versionsOf(api).flatMap((version) =>
      listsOf(api.request, name, version).map((list) => ({ ...list, name, api, version })),
    ),
  );
  const paths = [...new Set(lists.map(({ path }) => path))];
  let answered = 0;
  for (let round = 0; round < scaledRounds; round++) {
    const path = paths.splice(dice.below(paths.length), 1)[0]!;
    const { name, api, version, items } = dice.pick(lists.filter((list) => list.path === path));
    const scene = forMembers.test(name)
      ? await setMembers('revoking', `${scaledPrefix}wide`, widePartitions)
      : await setScene(bench(), `${scaledPrefix}wide`, widePartitions, !forEmptyGroups.test(name));
    const known = forTransactions.test(name) ? await addProducer(scene) : scene;
    const names = dice.pick(['distinct', 'distinct', 'repeated', 'repeated', 'long'] as const);
    const scale: Scale = { path, names, count: names === 'long' ? 100 : Math.floor((itemsMax - 10) / items) };
    const request = createCall(name, api, { dice, known, version, oddness: 0, scale });
    // This client leaves in the middle of its request.
    if (round === 0) await send(known.port, 'guest', { ...request, patienceMilliseconds });
    if ((await send(known.port, dice.chance(0.8) ? 'guest' : 'rightless', request)) !== 'ended') answered++;
  }
  expect(answered).toBeGreaterThanOrEqual(scaledRounds - 1);
  await deleteAll(bench(), scaledPrefix);
});

it('readers by AMQP that wait within a large batch do not each hold it', async () => {
  const value = 'v'.repeat(100_000);
  const records = Buffer.concat(Array.from({ length: 300 }, (_, place) => rawRecord({ place, value })));
  const batch = rawBatch(gzipSync(records, { level: 1 }), 300, { codec: 'gzip' });
  await setScene(bench(), `${scaledPrefix}packed`, 1, false, batch);
  const connection = await openConnection(bench().node.url, 0);
  const channel = await connection.createChannel();
  await channel.prefetch(1);
  const terms = { arguments: { 'x-stream-offset': 'first' } };
  const read = () => new Promise((resolve) => void channel.consume(`${scaledPrefix}packed-0`, resolve, terms));
  await bench().judge(
    () => '20 readers of a batch of 30 MB',
    0,
    () => Promise.all(Array.from({ length: 20 }, read)),
  );
  await connection.close();
  await deleteAll(bench(), scaledPrefix);
});

it('no request harms a node without a majority', async () => {
  const dice = new Dice(testSeed);
  const plain = await setScene(bench(), 'topic-0', 2, true);
  const open = await leaveOpen();
  const revoking = await setMembers('revoking');
  const requests = apis.flatMap(([name, api]) =>
    versionsOf(api).map((version) => {
      const usual = forMembers.test(name) ? revoking : plain;
      const known = forTransactions.test(name) || (besideTransactions.test(name) && dice.chance(0.5)) ? open : usual;
      return createCall(name, api, { dice, known, version, oddness: dice.pick([0, 0.1]) });
    }),
  );
  // A node without a majority lets no further client in.
  const speakers: KafkaSpeaker[] = [];
  for (const _ of requests) speakers.push(await connect(bench().kafkaPort, 'guest'));
  const describe = () => `all at once: ${requests.map((request) => request.describe())}`;
  // The clients stay until the node has given up their changes.
  const stay = (request: Call, at: number) => call(speakers[at]!, { ...request, patienceMilliseconds: 2_500 });
  await bench().withoutMajority(async () => {
    expect(await bench().judge(describe, 0, () => Promise.all(requests.map(stay)))).toContain('refused');
  });
});

it('all that the requests have stored can be read through every door, also after a restart', () => afterwards(bench()));
