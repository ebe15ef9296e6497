// Generated commands for Redis's door: with boundary values, in any order, damaged, with long lists, and many in one pipeline.

import { expect, it } from 'vitest';
import { governsNext, needsLogin } from '../../../node/doors/redis/commands.ts';
import { rounds } from '../../support/rounds.ts';
import { testSeed } from '../../support/seed.ts';
import { afterwards } from '../afterwards.ts';
import { guest, rightless, useBench } from '../bench.ts';
import { Dice } from '../dice.ts';
import { readEverything } from '../reading.ts';
import { byTcp } from '../wires.ts';
import { commandOf, createCommand, scalable } from './commands.ts';
import { bytesOf, createTalk, describeTalk, lasting, quitting, type Talk, talk } from './talks.ts';

const oddRounds = rounds(4, 60);
const floodCommands = rounds(100, 500);
/** The most keys of a pop, and nearly the most arguments of a command. */
const lengths = [1_024, rounds(5_000, 200_000)];
const together = 8;
/** A lost majority and a restart take seconds each. */
const isSoak = rounds(0, 1) > 0;
const bench = useBench();

async function talkAll(talks: readonly Talk[]): Promise<string[]> {
  const { length } = bytesOf(talks.flatMap(({ pipelines }) => pipelines.flat()));
  const send = (one: Talk) => talk(one, byTcp(bench().redisPorts[one.node]!));
  return (await bench().judgeTogether(talks, describeTalk, length, send)).flat();
}

it('no command with boundary values, in an odd order or damaged harms a node', async () => {
  const dice = new Dice(testSeed);
  const seen: string[] = [];
  const create = (_: unknown, at: number) => createTalk(dice, at < 2 ? rightless : guest);
  for (let round = 0; round < oddRounds; round++)
    seen.push(...(await talkAll(Array.from({ length: together }, create))));
  expect([...new Set(seen)]).toEqual(expect.arrayContaining(['LPUSH', 'EXEC', '-ERR', '-NOPERM', '-NOAUTH']));
  await bench().expectNothingLeft();
});

it('no long list and no flood of one command harms a node', async () => {
  const dice = new Dice(testSeed);
  for (let round = 0; round < rounds(1, 8); round++) {
    const [long, repeated] = round === 0 ? ['LPUSH', 'RPOP'] : [dice.pick(scalable), dice.pick(lasting)];
    const lists = lengths.map((length) => createCommand(dice, long, 0, length));
    const flood = Array.from({ length: floodCommands }, () => createCommand(dice, repeated, 0));
    // A flood of reads of long lists would take minutes.
    const trims = [...'abcd'].map((key) => commandOf('LTRIM', key, 0, 99));
    expect(await talkAll([{ ...quitting, node: 0, pipelines: [lists, trims, flood] }])).toContain('quit');
  }
  await bench().expectNothingLeft();
});

it.runIf(isSoak)('no command harms a node without a majority', async () => {
  const dice = new Dice(testSeed);
  const talks = lasting.map((name): Talk => {
    const command = createCommand(dice, name, 0);
    // The node hangs up on these if their login fails, so that the next commands cannot run without them.
    return governsNext(name) && needsLogin(name)
      ? { node: 0, pipelines: [], ending: 'leave', last: command.bytes, patienceMilliseconds: 5_000 }
      : { ...quitting, node: 0, pipelines: [[command]] };
  });
  await bench().withoutMajority(async () => expect(await talkAll(talks)).toContain('-LOADING'));
  await bench().expectNothingLeft();
});

it('all that the commands have stored can be read through every door, in the soak also after a restart', async () => {
  await (isSoak ? afterwards(bench()) : readEverything(bench()));
  await bench().expectNoInternalErrors();
});
