// Generated packets for every version of MQTT's door: with boundary values, in any order, damaged, with long lists, and many in one piece.

import { type Packet as Answer, generate as encode } from 'mqtt-packet';
import { beforeAll, expect, it } from 'vitest';
import { rounds } from '../../support/rounds.ts';
import { testSeed } from '../../support/seed.ts';
import { afterwards } from '../afterwards.ts';
import { Caller as AmqpCaller } from '../amqp/caller.ts';
import { generate as generateAmqp } from '../amqp/requests.ts';
import { guest, rightless, useBench } from '../bench.ts';
import { Dice, show } from '../dice.ts';
import { besideSubscribers, collectTopics, listenByMqtt } from '../subscribers.ts';
import { Caller } from './caller.ts';
import { acknowledgements, generate, type Level, type Name, names, type Packet, type Terms } from './packets.ts';

const oddRounds = rounds(20, 200);
const damageRounds = rounds(20, 300);
const floodRounds = rounds(2, 12);
const floodPackets = 500;
/** Connections at the same time. They take each other's sessions, and get each other's messages. */
const together = 4;
const bench = useBench();

const levels: readonly Level[] = [3, 4, 4, 5, 5, 5, 5];
const asking: readonly Name[] = ['PUBLISH', 'PUBLISH', 'PUBLISH', 'SUBSCRIBE', 'SUBSCRIBE', 'UNSUBSCRIBE', 'PUBREL'];

/** All that one connection sends. */
interface Talk {
  readonly port: number;
  readonly level: Level;
  readonly packets: readonly Packet[];
}

const bytesOf = (packets: readonly Packet[]) => Buffer.concat(packets.map(({ bytes }) => bytes));
const describe = ({ packets }: Talk) => `[${packets.slice(0, 12).map((packet) => packet.describe())}]`;

function createTalk(dice: Dice, more: Partial<Terms> = {}): Talk {
  const login = dice.chance(0.1) ? rightless : guest;
  const terms = { dice, level: dice.pick(levels), login, oddness: dice.pick([0, 0.02, 0.05, 0.2]), ...more };
  const pickName = () => dice.pick(dice.pick([asking, asking, asking, asking, asking, acknowledgements, names]));
  const last: Name[] = dice.pick([[], [], ['DISCONNECT'], ['AUTH', 'PUBLISH']]);
  const order = [dice.chance(0.97) ? 'CONNECT' : pickName(), ...dice.some(10, pickName), ...last];
  const port = bench().mqttPorts[dice.pick([0, 0, 0, 1, 2])]!;
  return { port, level: terms.level, packets: order.map((name) => generate(name, terms)) };
}

/** Answers a delivery rightly, wrongly, or not at all. */
const answerBy = (dice: Dice) => (packet: Answer) => {
  const { cmd, messageId } = packet;
  if (messageId === undefined || !/publish|pubrec|pubrel/.test(cmd) || dice.chance(0.2)) return null;
  const right = cmd === 'publish' ? (packet.qos === 1 ? 'puback' : 'pubrec') : cmd === 'pubrec' ? 'pubrel' : 'pubcomp';
  return encode({ cmd: dice.chance(0.9) ? right : dice.pick(['puback', 'pubrec', 'pubcomp'] as const), messageId });
};

/** Sends the packets one by one, or in one piece, or leaves before any answer. Returns the answers. */
async function talk({ port, level, packets }: Talk, dice: Dice): Promise<readonly string[]> {
  const manner = dice.pick(['steps', 'steps', 'piece', 'leaves']);
  const caller = new Caller(port, level, answerBy(dice));
  if (manner === 'leaves') await caller.sendAndLeave(bytesOf(packets), dice.pick([0, 5]));
  else if (manner === 'piece') await caller.send(bytesOf(packets));
  else for (const { bytes } of packets) await caller.send(bytes);
  caller.end();
  return caller.answers;
}

const judge = <T>(talks: readonly Talk[], send: (talk: Talk, at: number) => Promise<T>): Promise<T[]> =>
  bench().judgeTogether(talks, describe, bytesOf(talks.flatMap(({ packets }) => packets)).length, send);

const besideClients = (work: () => Promise<unknown>) => besideSubscribers(bench(), work);

beforeAll(() => collectTopics(bench()));

it('no packet with boundary values or in an odd order harms a node', () =>
  besideClients(async () => {
    const dice = new Dice(testSeed);
    const answers: string[] = [];
    for (let round = 0; round < oddRounds; round++) {
      const talks = Array.from({ length: together }, () => createTalk(dice));
      // Each connection has its own dice: the timing of answers must not change later rounds.
      answers.push(...(await judge(talks, (one) => talk(one, new Dice(dice.below(2 ** 32))))).flat());
    }
    const expected = ['publish', 'puback', 'pubrec', 'pubcomp', 'suback', 'unsuback', 'disconnect'];
    expect([...new Set(answers)]).toEqual(expect.arrayContaining(expected));
    expect(answers.filter((cmd) => cmd === 'connack').length).toBeGreaterThan((oddRounds * together) / 4);
  }));

it('no damaged packet harms a node', () =>
  besideClients(async () => {
    const dice = new Dice(testSeed);
    const damaged = (whole: Talk): Talk => {
      const at = dice.below(whole.packets.length);
      const packet = whole.packets[at]!;
      const bytes = dice.damage(packet.bytes, dice.pick([0, 2, 2]));
      const describe = () => `${packet.describe()} as ${show(bytes)}`;
      return { ...whole, packets: whole.packets.toSpliced(at, 1, { bytes, describe }) };
    };
    for (let round = 0; round < damageRounds; round++) {
      const create = (_: unknown, at: number) => damaged(createTalk(dice, { oddness: 0, clientId: `damaged-${at}` }));
      await judge(Array.from({ length: 2 * together }, create), ({ port, packets }) =>
        new Caller(port, null).sendAndLeave(bytesOf(packets), 30),
      );
    }
  }));

it('no list of the greatest length and no flood of one packet harms a node', () =>
  besideClients(async () => {
    const dice = new Dice(testSeed);
    const answers: string[] = [];
    for (let round = 0; round < floodRounds; round++) {
      const terms = { dice, level: round === 0 ? 5 : dice.pick(levels), oddness: 0, clientId: 'flood' } as const;
      const name = round === 0 ? 'PUBLISH' : dice.pick([...asking, ...acknowledgements, 'PINGREQ'] as const);
      const scaled = (['CONNECT', 'SUBSCRIBE', 'PUBLISH', 'UNSUBSCRIBE'] as const).map((each) =>
        generate(each, { ...terms, isScaled: true }),
      );
      const repeated = dice.chance(0.5) ? generate(name, terms) : null;
      const flood = Array.from({ length: floodPackets }, () => repeated ?? generate(name, terms));
      for (const packets of [scaled, [generate('CONNECT', terms), ...flood]]) {
        const one = { port: bench().mqttPorts[0]!, level: terms.level, packets };
        answers.push(...(await judge([one], () => talk(one, new Dice(dice.below(2 ** 32))))).flat());
      }
    }
    expect(answers).toContain('connack');
  }));

it('no message of AMQP with boundary values harms a subscriber', () =>
  besideClients(async () => {
    const dice = new Dice(testSeed);
    const caller = new AmqpCaller(bench().node.amqpPort, guest, '/');
    let accepted = 0;
    for (let round = 0; round < oddRounds; round++) {
      const terms = { dice, oddness: dice.pick([0.1, 0.2, 0.4]), given: { exchange: 'amq.topic' } };
      const { frames, values } = generateAmqp('basic.publish', terms);
      const bytes = Buffer.concat(frames);
      const outcome = await bench().judge(
        () => show(values),
        bytes.length,
        () => caller.send(bytes),
      );
      if (outcome === 'accepted') accepted++;
    }
    caller.end();
    expect(accepted).toBeGreaterThan(oddRounds / 4);
  }));

it('no packet harms a node without a majority', async () => {
  const dice = new Dice(testSeed);
  const port = bench().mqttPorts[0]!;
  const create = (_: unknown, at: number) => createTalk(dice, { oddness: 0, clientId: `alone-${at % 30}` });
  const talks = Array.from({ length: 40 }, create);
  const callers = talks.map(({ level }) => new Caller(port, level));
  // A node without a majority lets no further client in. The last ten try it, with the client ids of others.
  const isEarly = (at: number) => at < 30;
  await judge(talks, async ({ packets }, at) => isEarly(at) && callers[at]!.send(packets[0]!.bytes));
  expect(callers.filter(({ answers }) => answers.includes('connack')).length).toBeGreaterThan(10);
  // The clients stay until the node has given up their changes.
  await bench().withoutMajority(async () => {
    await judge(talks, ({ packets }, at) =>
      callers[at]!.sendAndLeave(bytesOf(packets.slice(isEarly(at) ? 1 : 0)), 2_500),
    );
  });
});

it('all that the packets have stored can be read through every door, also after a restart', async () => {
  const proof = await besideClients(async () => {});
  await afterwards(bench());
  const { client, heard, errors } = await listenByMqtt(bench(), 5, 0);
  await expect.poll(() => errors[0] ?? heard.includes(`proof ${proof}`)).toBe(true);
  await client.endAsync();
  await bench().expectNoInternalErrors();
});
