// All that one connection sends to Redis's door, and the check that each command gets exactly its replies, in order.

import { commandNames } from '../../../node/doors/redis/commands.ts';
import { encodeCommand, replyReader } from '../../support/resp.ts';
import type { Login } from '../bench.ts';
import { type Dice, show } from '../dice.ts';
import type { OpenWire } from '../wires.ts';
import { type Command, commandOf, createCommand, fits } from './commands.ts';
import { isMessage, Subscriptions } from './subscriptions.ts';

export interface Talk {
  /** From 0. */
  readonly node: number;
  /** Each is sent when the one before it is answered. */
  readonly pipelines: readonly (readonly Command[])[];
  /** After `quit` and `broken` the node answers once and hangs up. Otherwise the client hangs up, and if `deaf` it reads no more before. */
  readonly ending: 'quit' | 'broken' | 'leave' | 'deaf';
  readonly last: Buffer;
  readonly patienceMilliseconds: number;
}

export const quitting = { ending: 'quit', last: encodeCommand('QUIT'), patienceMilliseconds: 0 } as const;
/** All commands after which a connection goes on. */
export const lasting = commandNames.filter((name) => name !== 'QUIT');
const brokenFrames = [
  ...[
    '*x\r\n',
    '*2147483648\r\n',
    '*2147483647\r\n',
    '*1\r\n:1\r\n',
    '*1\r\n\r\n',
    '*1\r\n$-1\r\n',
    '*1\r\n$999999999999\r\n',
  ],
  ...['*1\r\n$2\r\nPING\r\n', 'ECHO "open\r\n', 'n'.repeat(70_000)],
];
const answerMillisecondsMax = 30_000;
/** A larger command without a login ends its connection. */
const loginBytesMax = 16 * 1024;

/** Has fewer commands than the door takes without a login. */
export function createTalk(dice: Dice, { user, password }: Login): Talk {
  const oddness = dice.pick([0, 0.1, 0.4]);
  const named = (name: string) => createCommand(dice, name, oddness);
  const any = () => named(dice.pick(dice.chance(0.7) ? lasting : ['LPUSH', 'RPUSH', 'ECHO', 'ECHO', 'WATCH', 'HSET']));
  const pipeline = () =>
    dice.chance(0.3)
      ? [named('MULTI'), ...dice.some(4, any), named(dice.pick(['EXEC', 'EXEC', 'DISCARD']))]
      : dice.some(8, any);
  const pipelines = Array.from({ length: dice.below(6) }, pipeline);
  // Most commands on streams need a group.
  const ofGroup = () => named(dice.pick(['XREADGROUP', 'XPENDING', 'XCLAIM', 'XAUTOCLAIM']));
  if (dice.chance(0.5))
    pipelines.unshift([commandOf('XGROUP', 'CREATE', 's', 'g', 0, 'MKSTREAM'), named('XADD'), ofGroup()]);
  if (dice.chance(0.7)) pipelines.splice(dice.below(2), 0, [commandOf('AUTH', user, password)]);
  // Without this the first command would log in as guest.
  if (dice.chance(0.15)) pipelines.unshift([commandOf('AUTH', `nobody-${dice.below(1e6)}`, 'wrong')]);
  const start = { ...quitting, node: dice.below(3), pipelines };
  if (dice.chance(0.25)) return start;
  if (dice.chance(0.3)) return { ...start, ending: 'broken', last: Buffer.from(dice.pick(brokenFrames)) };
  const held = dice.pick([
    'BRPOP empty 0',
    'BLMOVE empty a LEFT LEFT 1e15',
    'BLPOP a b 0',
    'RPOP a 9',
    'XREAD BLOCK 0 STREAMS s t $ $',
    'XREADGROUP GROUP g x BLOCK 0 STREAMS s >',
    'MULTI',
    'POST /',
  ]);
  const frames = [...pipeline(), { bytes: encodeCommand(held) }, ...pipeline()];
  const last = Buffer.concat(frames.map(({ bytes }) => (dice.chance(oddness) ? dice.damage(bytes, 0) : bytes)));
  return { ...start, ending: dice.pick(['leave', 'deaf']), last, patienceMilliseconds: dice.pick([0, 2, 10, 50]) };
}

export const bytesOf = (commands: readonly Command[]): Buffer => Buffer.concat(commands.map(({ bytes }) => bytes));
export const describeTalk = ({ pipelines, ...rest }: Talk): string =>
  show({ ...rest, pipelines: pipelines.map((commands) => commands.map(({ name, words }) => [name, ...words])) });

/** Returns the commands that have succeeded, and the first words of errors. Rejects if a reply is missing, surplus or out of place. */
export async function talk({ pipelines, ending, last, patienceMilliseconds }: Talk, open: OpenWire): Promise<string[]> {
  const { wire, replies, state, awaitReplies } = call(open);
  const check = checker();
  const subscriptions = new Subscriptions();
  const seen: string[] = [];
  const take = async () => {
    await awaitReplies(1);
    return replies.shift();
  };
  try {
    for (const commands of pipelines) {
      wire.write(bytesOf(commands));
      for (const command of commands) {
        const raw = await take();
        seen.push(check(command, raw));
        if (seen.at(-1) === command.name) await subscriptions.check(command, raw!, take);
        if (raw!.startsWith('-NOAUTH') && command.bytes.length > loginBytesMax) return seen;
      }
      if (replies.length > 0) throw new Error(`surplus replies: ${show(replies)}`);
    }
    if (ending === 'deaf') wire.stopReading();
    wire.write(last);
    if (ending === 'leave' || ending === 'deaf') {
      if (patienceMilliseconds > 0) await awaitReplies(Number.POSITIVE_INFINITY, patienceMilliseconds);
      return seen;
    }
    await awaitReplies(Number.POSITIVE_INFINITY);
    const expected = ending === 'quit' ? /^\+OK/ : /^-(ERR Protocol error|NOAUTH)/;
    if (!state.isEnded || replies.length !== 1 || !expected.test(replies[0]!))
      throw new Error(`the last replies are ${show(replies)}, and the socket is ${state.isEnded ? 'closed' : 'open'}`);
    return [...seen, ending];
  } finally {
    wire.close();
  }
}

function call(open: OpenWire) {
  /** Replies that were not taken yet. */
  const replies: string[] = [];
  const state = { isEnded: false, fault: null as unknown };
  const read = replyReader((_, raw) => isMessage(raw) || replies.push(raw));
  let wake = () => {};
  const receive = (bytes: Buffer) => {
    try {
      read(bytes);
    } catch (error) {
      state.fault = error;
    }
    wake();
  };
  const wire = open(receive, () => {
    state.isEnded = true;
    wake();
  });
  /** Also resolves when the socket ends, or the time. */
  const awaitReplies = (count: number, milliseconds = answerMillisecondsMax) =>
    new Promise<void>((resolve, reject) => {
      const cancel = wire.after(milliseconds, resolve);
      wake = () => {
        if (state.fault !== null) reject(state.fault);
        else if (state.isEnded || replies.length >= count) resolve();
        else return;
        cancel();
      };
      wake();
    });
  return { wire, replies, state, awaitReplies };
}

/** Returns the function that takes a connection's replies in order, and names each. */
function checker(): (command: Command, raw: string | undefined) => string {
  /** Commands of the open transaction. */
  let queued: number | null = null;
  return (command, raw = 'no reply') => {
    const { name, words } = command;
    const error = /^-[A-Z]+(?= )/.exec(raw)?.[0];
    const count = queued;
    if (name === 'EXEC' || (['DISCARD', 'RESET'].includes(name) && words.length === 0)) queued = null;
    if (error !== undefined) return error;
    const isWhole = name !== 'EXEC' || [`*${count}`, '*-1', '_'].includes(raw.split('\r', 1)[0]!);
    if (!(queued === null ? fits(command, raw) && isWhole : raw === '+QUEUED\r\n'))
      throw new Error(`${show([name, ...words])} has got ${show(raw)}`);
    if (queued !== null) queued++;
    else if (name === 'MULTI') queued = 0;
    return queued ? 'QUEUED' : name;
  };
}
