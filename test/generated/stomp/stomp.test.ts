// Generated frames for every version of STOMP's door: with boundary values, in any order, damaged, with long lists, and many in one piece.

import { beforeAll, expect, it } from 'vitest';
import { versions } from '../../../node/doors/stomp/frames.ts';
import { rounds } from '../../support/rounds.ts';
import { testSeed } from '../../support/seed.ts';
import { afterwards } from '../afterwards.ts';
import { guest, rightless, useBench } from '../bench.ts';
import { Dice } from '../dice.ts';
import { readEverything } from '../reading.ts';
import { besideSubscribers, collectTopics } from '../subscribers.ts';
import { byTcp } from '../wires.ts';
import { Caller } from './caller.ts';
import { commands, Generator } from './frames.ts';
import { createTalk, describeTalk, framesOf, type Talk, talk } from './talks.ts';

const oddRounds = rounds(4, 60);
const floodRounds = rounds(1, 12);
const floodFrames = rounds(100, 500);
/** A slow machine must store a flood within the time for an answer. */
const repeatedBytesMax = 4e6;
/** Connections at the same time. They get each other's messages. */
const together = 8;
const queuesMax = rounds(3, 50);
/** A lost majority and a restart take seconds each. */
const isSoak = rounds(0, 1) > 0;
const bench = useBench();

const wireTo = (node: number) => byTcp(bench().stompPorts[node]!);

const judge = <T>(talks: readonly Talk[], send: (talk: Talk, at: number) => Promise<T>): Promise<T[]> =>
  bench().judgeTogether(
    talks,
    describeTalk,
    Buffer.concat(talks.flatMap(framesOf).map(({ bytes }) => bytes)).length,
    send,
  );

const talkAll = async (talks: readonly Talk[]) => (await judge(talks, (one) => talk(one, wireTo(one.node)))).flat();

beforeAll(() => collectTopics(bench()));

it('no frame with boundary values, in an odd order or damaged harms a node', async () => {
  const dice = new Dice(testSeed);
  const seen: string[] = [];
  const create = () => createTalk(dice, { queuesMax, login: dice.chance(0.1) ? rightless : guest });
  await besideSubscribers(bench(), async () => {
    for (let round = 0; round < oddRounds; round++)
      seen.push(...(await talkAll(Array.from({ length: together }, create))));
  });
  expect([...new Set(seen)]).toEqual(expect.arrayContaining(['MESSAGE', 'RECEIPT', 'ERROR', 'SEND', 'SUBSCRIBE']));
  expect(seen.filter((command) => command === 'CONNECTED').length).toBeGreaterThan((oddRounds * together) / 4);
  await bench().expectNothingLeft();
});

it('no list of the greatest length and no flood of one command harms a node', async () => {
  const dice = new Dice(testSeed);
  const seen: string[] = [];
  const manner = { node: 0, last: [], patienceMilliseconds: 0, readsOn: true };
  await besideSubscribers(bench(), async () => {
    for (let round = 0; round < floodRounds; round++) {
      const terms = { dice, version: dice.pick(versions), oddness: 0, queuesMax };
      const [scaled, plain] = [new Generator({ ...terms, isScaled: true }), new Generator(terms)];
      const order = ['CONNECT', 'SUBSCRIBE', 'SEND', 'UNSUBSCRIBE'] as const;
      seen.push(...(await talkAll([{ ...manner, pieces: order.map((command) => [scaled.next(command)]) }])));
      const start = [plain.next('CONNECT'), plain.next('SUBSCRIBE'), plain.next('SEND')];
      const command = round === 0 ? 'SEND' : dice.pick([...commands, 'SEND', 'SUBSCRIBE', 'SUBSCRIBE'] as const);
      const repeated = dice.chance(0.5) ? plain.next(command) : null;
      const length = Math.min(floodFrames, repeatedBytesMax / (repeated?.bytes.length ?? 1));
      const flood = Array.from({ length }, () => repeated ?? plain.next(command));
      seen.push(...(await talkAll([{ ...manner, pieces: [start, flood] }])));
    }
  });
  expect(seen).toContain('CONNECTED');
  await bench().expectNothingLeft();
});

it.runIf(isSoak)('no frame harms a node without a majority', async () => {
  const dice = new Dice(testSeed);
  const talks = Array.from({ length: 40 }, () => createTalk(dice, { queuesMax, oddness: 0 }));
  const callers = talks.map(() => new Caller(wireTo(0)));
  // A node without a majority lets no further client in. The others try it.
  const early = (one: Talk, at: number) => (at < 30 ? one.pieces.flat().slice(0, 4) : []);
  await judge(talks, async (one, at) => early(one, at).length > 0 && callers[at]!.send(early(one, at)));
  expect(callers.filter(({ seen }) => seen.has('CONNECTED')).length).toBeGreaterThan(10);
  // Half of the clients stay until the node has given up their changes.
  await bench().withoutMajority(async () => {
    await judge(talks, (one, at) =>
      callers[at]!.sendAndLeave(framesOf(one).slice(early(one, at).length), at % 2 === 0 ? 2_500 : 0),
    );
  });
  await bench().expectNothingLeft();
});

it('all that the frames have stored can be read through every door, in the soak also after a restart', async () => {
  await (isSoak ? afterwards(bench()) : readEverything(bench()));
  await bench().expectNoInternalErrors();
});
