// Generated frames for the door of AMQP 1.0: with odd fields, in odd orders, repeated and damaged. Generated messages, which other doors then read.

import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { leaveConnection, openConnection } from '../../../chaos/client.ts';
import { isLong, rounds } from '../../support/rounds.ts';
import { testSeed } from '../../support/seed.ts';
import { afterwards } from '../afterwards.ts';
import { guest, rightless, useBench } from '../bench.ts';
import { Dice } from '../dice.ts';
import { readEverything } from '../reading.ts';
import { besideSubscribers } from '../subscribers.ts';
import { byTcp } from '../wires.ts';
import { Caller } from './caller.ts';
import { type Frame, Generator, type Name, queues } from './frames.ts';
import { createMessage } from './messages.ts';

interface Talk {
  /** From 0 on. */
  readonly node: number;
  readonly frames: readonly Frame[];
  /** The longest wait for an answer. 0: all frames go in one piece. */
  readonly patienceMilliseconds: number;
  /** False: the client closes its socket without a close frame. */
  readonly closes: boolean;
}

const messageRounds = rounds(1, 20);
const talkRounds = rounds(2, 80);
/** Connections at the same time. They get each other's messages. */
const together = 12;
const messagesEach = 4;
const bench = useBench();

const call = (node: number) => new Caller(byTcp(Number(new URL(bench().cluster.nodes[node]!.url).port)));
const describeFrames = (frames: readonly Frame[]) => [...new Set(frames)].map((frame) => frame.describe()).join(' ');
const bytesOf = (frames: readonly Frame[]) => Buffer.concat(frames.map(({ bytes }) => bytes));

function createTalk(dice: Dice): Talk {
  const generator = new Generator(dice, dice.pick([0, 0.003, 0.01, 0.04]));
  const frames = [
    ...generator.start(dice.chance(0.1) ? rightless : guest),
    ...dice.some(30, () => generator.next()).flat(),
  ];
  const place = () => dice.below(frames.length);
  if (dice.chance(0.2)) frames.splice(place(), 0, ...frames.splice(place(), 1));
  if (dice.chance(0.2)) frames.splice(place(), 0, ...new Array(dice.pick([1, 1, 200])).fill(dice.pick(frames)));
  const isDamaged = dice.chance(0.2);
  if (isDamaged) {
    const at = place();
    const bytes = dice.damage(frames[at]!.bytes, 0);
    frames[at] = { bytes, answer: null, describe: () => `damaged ${bytes.toString('hex', 0, 200)}` };
  }
  const patienceMilliseconds = frames.length > 200 ? 0 : dice.pick([0, 1, 20, 20]);
  return { node: dice.pick([0, 0, 1, 2]), frames, patienceMilliseconds, closes: !isDamaged && dice.chance(0.7) };
}

async function talk({ node, frames, patienceMilliseconds, closes }: Talk): Promise<Name[]> {
  const caller = call(node);
  const pieces = patienceMilliseconds === 0 ? [{ bytes: bytesOf(frames), answer: null }] : frames;
  for (const piece of pieces) await caller.offer(piece, patienceMilliseconds);
  await (closes ? caller.close() : caller.drop());
  return caller.seen;
}

async function talkAll(dice: Dice): Promise<Name[]> {
  const talks = Array.from({ length: together }, () => createTalk(dice));
  const { length } = bytesOf(talks.flatMap(({ frames }) => frames));
  return (await bench().judgeTogether(talks, ({ frames }) => describeFrames(frames), length, talk)).flat();
}

/** Each message must get an outcome, and leave its link open. */
async function publishAll(dice: Dice): Promise<Name[]> {
  const talks = Array.from({ length: together }, (_, at) => {
    const generator = new Generator(dice, 0);
    const start = [...generator.start(), generator.sender('/exchanges/amq.topic/a.b')];
    const messages = Array.from({ length: messagesEach }, () => createMessage(dice, [0, 0.02, 0.15][at % 3]!));
    return { start, transfers: messages.flatMap((message) => generator.transfer(message)) };
  });
  const seen = await bench().judgeTogether(
    talks,
    ({ transfers }) => describeFrames(transfers),
    0,
    async ({ start, transfers }) => {
      const caller = call(0);
      await caller.ask([...start, ...transfers]).finally(() => caller.close());
      return caller.seen;
    },
  );
  return seen.flat();
}

/** Reads the queue by AMQP 0-9-1 and rejects each message. Then receives the dead letters by AMQP 1.0, and leaves them in their queue. Returns the rejects. */
async function passThroughDeadLetters(dice: Dice): Promise<number> {
  const connection = await openConnection(`${bench().node.url}?frameMax=0`, 0);
  // A pending call of amqplib fails without the node's reason.
  connection.on('error', (error) => expect.soft(Object(error).code, error.message).toBeUndefined());
  onTestFinished(() => leaveConnection(connection));
  const channel = await connection.createChannel();
  await channel.purgeQueue(queues.dead);
  let count = 0;
  for (let message = await channel.get(queues.quorum); message; message = await channel.get(queues.quorum), count++)
    channel.reject(message, false);
  await expect.poll(async () => (await channel.checkQueue(queues.dead)).messageCount).toBeGreaterThanOrEqual(count);
  const [generator, caller] = [new Generator(dice, 0), call(1)];
  await caller
    .ask([...generator.start(), generator.receiver(`/queues/${queues.dead}`), generator.flow(1000, true)])
    .finally(() => caller.close());
  expect(caller.count('transfer')).toBeGreaterThanOrEqual(count);
  return count;
}

beforeAll(async () => {
  const deadLetters = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': queues.dead };
  await bench().insist('PUT', `/api/queues/%2F/${queues.quorum}`, { durable: true, arguments: deadLetters });
  await bench().store(queues.dead, 'quorum', 'first');
  await bench().store(queues.stream, 'stream', 'first');
  for (const name of [queues.quorum, queues.stream])
    await bench().insist('POST', `/api/bindings/%2F/e/amq.topic/q/${name}`, { routing_key: '#' });
});

it('an odd message is rejected, or can be read by other protocols and as a dead letter', async () => {
  const dice = new Dice(testSeed);
  const seen: Name[] = [];
  await besideSubscribers(bench(), async () => {
    for (let round = 0; round < messageRounds; round++) {
      seen.push(...(await publishAll(dice)));
      expect(
        await bench().judge(
          () => 'dead letters',
          0,
          () => passThroughDeadLetters(dice),
        ),
      ).toBeGreaterThan(0);
    }
  });
  expect([...new Set(seen)]).toEqual(expect.arrayContaining(['accepted', 'rejected']));
});

it('no frame with odd fields, in an odd order, repeated or damaged harms a node', async () => {
  const dice = new Dice(testSeed);
  const seen: Name[] = [];
  for (let round = 0; round < talkRounds; round++) seen.push(...(await talkAll(dice)));
  expect([...new Set(seen)]).toEqual(expect.arrayContaining(['begin', 'attach', 'flow', 'error', 'close']));
  await bench().expectNothingLeft();
});

it.runIf(isLong)('no frame harms a node without a majority', async () => {
  const dice = new Dice(testSeed);
  // A node without a majority lets no further client in.
  const clients = Array.from({ length: 30 }, () => ({ generator: new Generator(dice, 0), caller: call(0) }));
  const address = `/queues/${queues.quorum}`;
  for (const { generator, caller } of clients)
    await caller.ask([...generator.start(), generator.sender(address), generator.receiver(address)]);
  const talks = clients.map(({ generator }) => dice.some(20, () => generator.next()).flat());
  // Half of the clients stay until the node has given up their changes.
  await bench().withoutMajority(async () => {
    await bench().judgeTogether(talks, describeFrames, 0, async (frames, at) => {
      await clients[at]!.caller.offer({ bytes: bytesOf(frames), answer: 'close' }, at % 2 === 0 ? 2_500 : 0);
      clients[at]!.caller.drop();
    });
  });
  await bench().expectNothingLeft();
});

it('all that the frames have stored can be read through every door, in the soak also after a restart', async () => {
  await (isLong ? afterwards(bench()) : readEverything(bench()));
  await bench().expectNoInternalErrors();
});
