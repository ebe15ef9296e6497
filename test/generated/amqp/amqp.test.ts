// Generated requests for every method of AMQP's door: with boundary values, damaged, with large tables, and many in one piece.

import { expect, it } from 'vitest';
import { fieldsOf, type MethodName, methodNames } from '../../../node/amqp-wire/methods.ts';
import { testSeed } from '../../support/seed.ts';
import { afterwards } from '../afterwards.ts';
import { guest, rightless, useBench } from '../bench.ts';
import { Dice, show } from '../dice.ts';
import { Caller, handshake, type Outcome, plain } from './caller.ts';
import { damage, exchanges, generate, queues, type Request } from './requests.ts';

const oddRounds = 400;
const floodRounds = 2;
const floodMethods = 1_000;
const bench = useBench();

/** The methods that ask something of a channel. The others end the connection, so they come less often. */
const asking = methodNames.filter((name) => !/^connection|^channel.(open|close)$|-ok$|empty|deliver|return/.test(name));
const storing: readonly MethodName[] = [
  'basic.publish',
  'basic.publish',
  'basic.publish',
  'basic.get',
  'queue.declare',
  'queue.bind',
];

const topology = Buffer.concat([
  ...exchanges.map((exchange) => plain('exchange.declare', { exchange, type: exchange })),
  ...queues.map((queue) => plain('queue.declare', { queue })),
  ...queues.flatMap((queue) => exchanges.map((exchange) => plain('queue.bind', { queue, exchange }))),
  plain('basic.publish', { exchange: 'fanout' }),
]);

/** What a new channel must do before it can accept these methods. */
const preludes: readonly (readonly [names: RegExp, bytes: Buffer])[] = [
  [/^tx/, Buffer.concat([plain('tx.select'), plain('basic.publish', { exchange: 'fanout' })])],
  [
    /ack|reject|recover/,
    Buffer.concat(
      ['publish', 'publish', 'get', 'get'].map((name) =>
        plain(`basic.${name}` as MethodName, { exchange: 'fanout', queue: 'queue-0' }),
      ),
    ),
  ],
];

const newCaller = (login = guest, vhost = '/') => new Caller(bench().node.amqpPort, login, vhost);
const describe = ({ name, values }: Request) => `${name} ${show(values)}`;

/** Makes again what requests have deleted. */
async function setScene(vhost = '/'): Promise<void> {
  const caller = newCaller(guest, vhost);
  await expect.poll(() => caller.send(topology)).toBe('accepted');
  caller.end();
}

function send(caller: Caller, requests: readonly Request[]): Promise<Outcome> {
  const bytes = Buffer.concat(requests.flatMap(({ frames }) => frames));
  const markers = requests.filter(({ name }) => name === 'access.request').length;
  return bench().judge(
    () => `${requests.length} × ${describe(requests[0]!)}`,
    bytes.length,
    () => caller.send(bytes, markers),
  );
}

it('no method with boundary values or damage harms a node', async () => {
  const dice = new Dice(testSeed);
  const callers = [newCaller(), newCaller(), newCaller(rightless)];
  const accepted: MethodName[] = [];
  for (let round = 0; round < oddRounds; round++) {
    if (round % 40 === 0) await setScene();
    const name = methodNames[round] ?? dice.pick(dice.pick([methodNames, asking, asking, asking, storing, storing]));
    const caller = callers[dice.pick([0, 0, 0, 0, 1, 1, 2])]!;
    const request = generate(name, { dice, oddness: dice.pick([0, 0.1, 0.2, 0.4]) });
    const prelude = preludes.find(([names]) => names.test(name))?.[1];
    if (dice.chance(0.7) && prelude !== undefined) {
      caller.end();
      await caller.send(prelude);
    }
    if (dice.chance(0.1)) {
      const bytes = damage(request, dice);
      await bench().judge(
        () => `${describe(request)} as ${show(bytes)}`,
        bytes.length,
        () => caller.sendAndLeave(bytes),
      );
    } else if ((await send(caller, [request])) === 'accepted') accepted.push(name);
  }
  for (const caller of callers) caller.end();
  expect(accepted.length).toBeGreaterThan(oddRounds / 4);
  expect(asking.filter((name) => accepted.includes(name)).length).toBeGreaterThan(0.7 * asking.length);
});

it('no method before or within the login harms a node', async () => {
  const dice = new Dice(testSeed);
  for (const [steps, [expected]] of handshake.entries())
    for (let round = 0; round < 20; round++) {
      const name = dice.chance(0.7) ? expected : dice.pick(methodNames);
      const request = generate(name, { dice, oddness: 0.4, isScaled: dice.chance(0.1) });
      const first = dice.chance(0.3) ? damage(request, dice) : Buffer.concat(request.frames);
      const bytes = Buffer.concat([first, ...handshake.slice(steps + 1).map(([next]) => plain(next))]);
      const text = () => `after ${steps} steps: ${describe(request)} as ${show(first)}`;
      await bench().judge(text, bytes.length, () => newCaller().sendAndLeave(bytes, steps));
    }
});

it('no table of the greatest size harms a node', async () => {
  const dice = new Dice(testSeed);
  const caller = newCaller();
  const withTables = asking.filter((name) => fieldsOf(name).some(([, type]) => type === 'table'));
  const outcomes: Outcome[] = [];
  await setScene();
  for (const name of [...withTables, ...new Array<MethodName>(5).fill('basic.publish')]) {
    const given = /declare/.test(name)
      ? { queue: `large-${outcomes.length}`, exchange: `large-${outcomes.length}`, type: 'headers' }
      : {};
    outcomes.push(await send(caller, [generate(name, { dice, oddness: 0, isScaled: true, given })]));
  }
  caller.end();
  expect(outcomes.filter((outcome) => outcome === 'accepted').length).toBeGreaterThan(2);
});

it('no flood of one method harms a node', async () => {
  const dice = new Dice(testSeed);
  await bench().insist('PUT', '/api/vhosts/floods');
  await bench().insist('PUT', '/api/permissions/floods/guest', { configure: '.*', write: '.*', read: '.*' });
  const outcomes: Outcome[] = [];
  const names = [...asking];
  for (let round = 0; round < floodRounds; round++) {
    await setScene('floods');
    const name = round === 0 ? 'basic.publish' : names.splice(dice.below(names.length), 1)[0]!;
    const field = fieldsOf(name).findLast(([, type]) => type === 'shortstr')?.[0] ?? '';
    const isRepeated = dice.chance(0.5);
    const seed = dice.below(2 ** 32);
    const create = (_: unknown, at: number) =>
      generate(name, { dice: new Dice(seed), oddness: 0, given: isRepeated ? {} : { [field]: `${at + 1}` } });
    const caller = newCaller(guest, 'floods');
    outcomes.push(await send(caller, Array.from({ length: floodMethods }, create)));
    caller.end();
  }
  expect(outcomes).toContain('accepted');
  await bench().insist('DELETE', '/api/vhosts/floods');
});

it('no method harms a node without a majority', async () => {
  const dice = new Dice(testSeed);
  await setScene();
  const requests = [...asking, ...asking, ...storing].map((name) =>
    generate(name, { dice, oddness: dice.pick([0, 0.1]) }),
  );
  // A node without a majority lets no further client in.
  const callers = requests.map(() => newCaller());
  for (const caller of callers) expect(await caller.send(plain('confirm.select'))).toBe('accepted');
  // The clients stay until the node has given up their changes.
  const stay = ({ frames }: Request, at: number) => callers[at]!.sendAndLeave(Buffer.concat(frames), undefined, 2_500);
  await bench().withoutMajority(async () => {
    await bench().judge(
      () => `all at once: ${requests.map(describe)}`,
      0,
      () => Promise.all(requests.map(stay)),
    );
  });
});

it('all that the methods have stored can be read through every door, also after a restart', () => afterwards(bench()));
