// Generates the commands of Redis's door, with good and odd words, and knows what their replies look like.

import { commandNames } from '../../../node/doors/redis/commands.ts';
import { encodeCommand, type Word } from '../../support/resp.ts';
import type { Dice } from '../dice.ts';

export interface Command {
  readonly name: string;
  readonly words: readonly Word[];
  readonly bytes: Buffer;
}

const [ok, integer, bulk, array] = [/^\+OK/, /^:/, /^[$_]/, /^[*_]/];
const confirmation = /^[*>]3\r\n/;
/** Names, the beginning of their replies, and the forms of their arguments. A word with `+` can be repeated. */
const table: readonly (readonly [string, RegExp, ...string[]])[] = [
  ['LPUSH RPUSH LPUSHX RPUSHX', integer, 'key value+'],
  ['LPOP RPOP', /^[$*_]/, 'key', 'key count'],
  ['BLPOP BRPOP', array, 'key+ timeout'],
  ['LMPOP', array, '1 key end', '2 key key end COUNT count'],
  ['BLMPOP', array, 'timeout 1 key end', 'timeout 2 key key end COUNT count'],
  ['LMOVE', bulk, 'key key end end'],
  ['BLMOVE', /^([$_]|\*-1)/, 'key key end end timeout'],
  ['RPOPLPUSH', bulk, 'key key'],
  ['BRPOPLPUSH', /^([$_]|\*-1)/, 'key key timeout'],
  ['LLEN', integer, 'key'],
  ['LRANGE', array, 'key index index'],
  ['LINDEX', bulk, 'key index'],
  ['LTRIM', ok, 'key index index'],
  ['LREM', integer, 'key index value'],
  ['LPOS', /^([:*_]|\$-1)/, 'key value', 'key value RANK index COUNT count MAXLEN count'],
  ['DEL UNLINK EXISTS', integer, 'key+'],
  ['TYPE', /^\+(list|none)/, 'key'],
  ['KEYS', array, 'pattern'],
  ['SCAN', array, '0', 'count MATCH pattern COUNT count TYPE LIST'],
  ['DBSIZE', integer, ''],
  ['WATCH', ok, 'key+'],
  ['MULTI DISCARD UNWATCH QUIT', ok, ''],
  ['EXEC TIME', array, ''],
  ['PUBLISH SPUBLISH', integer, 'channel value'],
  ['SUBSCRIBE SSUBSCRIBE', confirmation, 'channel+'],
  ['UNSUBSCRIBE SUNSUBSCRIBE', confirmation, '', 'channel+'],
  ['PSUBSCRIBE', confirmation, 'pattern+'],
  ['PUNSUBSCRIBE', confirmation, '', 'pattern+'],
  [
    'PUBSUB',
    /^[*:]/,
    'NUMPAT',
    'CHANNELS',
    'CHANNELS pattern',
    'SHARDCHANNELS pattern',
    'NUMSUB channel+',
    'SHARDNUMSUB channel+',
  ],
  ['HELLO', /^[*%]/, '', '2', '3', '3 AUTH guest guest SETNAME value'],
  ['AUTH', ok, 'guest', 'guest guest', '/:guest guest'],
  ['SELECT', ok, '0', '0', 'index'],
  ['RESET', /^\+RESET/, ''],
  ['PING', /^(\+PONG|\$|\*2\r\n\$4\r\npong)/, '', 'value'],
  ['ECHO', bulk, 'token'],
  ['INFO', /^[$=]/, '', 'SERVER+'],
  ['CONFIG', /^[*%]/, 'GET pattern+'],
  ['COMMAND', /^[*%]/, 'DOCS value+'],
  ['CLIENT', /^([:$=_]|\+OK)/, 'ID', 'GETNAME', 'SETNAME value', 'SETINFO LIB-NAME value', 'INFO', 'LIST'],
];
const shapes = new Map(
  table.flatMap(([names, reply, ...forms]) => names.split(' ').map((name) => [name, { reply, forms }] as const)),
);
const lacking = commandNames.filter((name) => !shapes.has(name));
if (lacking.length > 0) throw new Error(`the generator needs a line in its table for ${lacking}`);

/** The commands with a list of any length. */
export const scalable = commandNames.filter((name) => shapes.get(name)!.forms.join().includes('+'));
const canWait = (name: string): boolean => shapes.get(name)?.forms[0]?.includes('timeout') === true;
export const commandOf = (name: string, ...words: Word[]): Command => ({
  name,
  words,
  bytes: encodeCommand([name, ...words]),
});

/** Whether this reply, which is no error, can belong to the command. */
export function fits({ name, words }: Command, raw: string): boolean {
  if (name === 'ECHO') return `*1\r\n${raw}` === encodeCommand(words).toString('latin1');
  return shapes.get(name)?.reply.test(raw) === true;
}

const goodWords: Readonly<Record<string, (dice: Dice) => Word>> = {
  key: (dice) => dice.pick(['a', 'a', 'b', 'c', 'd']),
  channel: (dice) => dice.pick(['a', 'a', 'b', 'a.b', 'a.*', '#']),
  value: (dice) => dice.pick(['x', 'y', 'z'.repeat(40)]),
  count: (dice) => dice.pick([1, 2, 100]),
  index: (dice) => dice.pick([0, 1, 5, -1, -2]),
  end: (dice) => dice.pick(['LEFT', 'right']),
  timeout: (dice) => dice.pick([0.001, 0.02]),
  pattern: (dice) => dice.pick(['*', '[a-c]', '[^', '?\\', `${'*n'.repeat(60)}x`]),
  token: (dice) => dice.below(1e9),
};

function oddWord(dice: Dice): Word {
  if (dice.chance(0.4)) return `${dice.boundary(65)}`;
  if (dice.chance(0.7)) return dice.oddText(100_000);
  return dice.pick([Buffer.of(0xff, 0xc3), '\r\n+OK\r\n', 'nan', 'inf', '0x10', '-0', '1e-400']);
}

/** `oddness`: the share of odd words. `length`: of a list. The command waits only briefly. */
export function createCommand(dice: Dice, name: string, oddness: number, length = 1 + dice.below(4)): Command {
  const words = dice
    .pick(shapes.get(name)?.forms ?? ['key'])
    .split(' ')
    .filter((kind) => kind !== '')
    .flatMap((kind) => (kind.endsWith('+') ? Array<string>(length).fill(kind.slice(0, -1)) : kind))
    .map((kind) => (dice.chance(oddness) ? oddWord(dice) : (goodWords[kind]?.(dice) ?? kind)));
  if (dice.chance(oddness / 2))
    words.splice(dice.below(words.length + 1), dice.below(3), ...dice.some(1, () => oddWord(dice)));
  const timeoutAt = name === 'BLMPOP' ? 0 : words.length - 1;
  const seconds = Number(`${words[timeoutAt]}`);
  if (canWait(name) && (seconds === 0 || (seconds > 0.02 && seconds < 1e16))) words[timeoutAt] = 0.01;
  const all = [dice.chance(0.1) ? name.toLowerCase() : name, ...words];
  const isInline = dice.chance(0.1) && all.length < 20 && all.every((word) => /^[\w.-]{1,300}$/.test(`${word}`));
  // An empty command gets no reply.
  const empty = dice.chance(oddness / 2) ? dice.pick(['\r\n', '*0\r\n', '*-1\r\n']) : '';
  return {
    name,
    words,
    bytes: Buffer.concat([Buffer.from(empty), isInline ? Buffer.from(`${all.join(' ')}\n`) : encodeCommand(all)]),
  };
}
