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
const [byStream, never] = [/^[*%_]/, /^$/];
const confirmation = /^[*>]3\r\n/;
/** The scripts of redis-py's Lock. */
const release = 'c3f8721cbb97f72bc19e972846bd7aaf91901658';
const extend = 'a4e8783852e6b949f9ef3a97212805108459a890';
const renew = '1cac51482acf5858da00f6d685d68f886cd6b6b2';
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
  ['DEL UNLINK EXISTS', integer, 'key+', 'key+', 'any+'],
  ['EXPIRE PEXPIRE EXPIREAT PEXPIREAT', integer, 'key count', 'key count XX GT', 'any index NX'],
  ['TTL PTTL EXPIRETIME PEXPIRETIME PERSIST', integer, 'key', 'any'],
  ['TYPE', /^\+(list|stream|string|none)/, 'any'],
  [
    'XADD',
    bulk,
    'stream * value value',
    'stream * value+',
    'stream NOMKSTREAM MAXLEN ~ count LIMIT count * value value',
    'stream MINID id * value value',
  ],
  ['XLEN', integer, 'stream'],
  ['XDEL', integer, 'stream id+'],
  ['XACKDEL', array, 'stream group IDS 1 id', 'stream group ACKED IDS 2 id id', 'stream group DELREF IDS 1 id'],
  ['XSETID', never, 'stream id'],
  ['XTRIM', integer, 'stream MAXLEN count', 'stream MINID id', 'stream MINID ~ id LIMIT count'],
  ['XRANGE XREVRANGE', array, 'stream bound bound', 'stream bound bound COUNT count'],
  ['XREAD', byStream, 'STREAMS stream+ start+', 'COUNT count BLOCK 1 STREAMS stream start'],
  [
    'XREADGROUP',
    byStream,
    'GROUP group value STREAMS stream+ next+',
    'GROUP group value BLOCK 20 STREAMS stream next',
    'GROUP group value COUNT count NOACK STREAMS stream next',
  ],
  ['XACK', integer, 'stream group id+'],
  [
    'XPENDING',
    array,
    'stream group',
    'stream group bound bound count',
    'stream group IDLE count bound bound count value',
  ],
  [
    'XCLAIM',
    array,
    'stream group value 0 id+',
    'stream group value count id IDLE count TIME count RETRYCOUNT count FORCE JUSTID LASTID id',
  ],
  ['XAUTOCLAIM', array, 'stream group value 0 bound', 'stream group value count bound COUNT count JUSTID'],
  [
    'XGROUP',
    /^(:|\+OK)/,
    'CREATE stream group start MKSTREAM',
    'SETID stream group start ENTRIESREAD count',
    'DESTROY stream group',
    'CREATECONSUMER stream group value',
    'DELCONSUMER stream group value',
  ],
  ['XINFO', /^[*%]/, 'STREAM stream', 'GROUPS stream', 'CONSUMERS stream group'],
  ['SET', /^(\+OK|\$-1|_)/, 'lock value NX', 'lock value NX PX count', 'lock value EX count NX'],
  ['GET', bulk, 'lock'],
  ['EVAL', integer, 'value 1 lock value+'],
  [
    'EVALSHA',
    integer,
    `${release} 1 lock value`,
    `${extend} 1 lock value count 0`,
    `${extend} 1 lock value count 1`,
    `${renew} 1 lock value count`,
  ],
  ['SCRIPT', /^[*$]/, `EXISTS ${release} value+`, 'LOAD value'],
  ['KEYS', array, 'pattern'],
  ['SCAN', array, '0', 'count MATCH pattern COUNT count TYPE LIST'],
  ['DBSIZE', integer, ''],
  ['FLUSHDB', ok, '', 'ASYNC'],
  ['WATCH', ok, 'key+', 'any+'],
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

const ids = ['0', '0-1', '5-5', '99999999999999', '99999999999999-1', `${2n ** 64n - 1n}-${2n ** 64n - 1n}`];
const goodWords: Readonly<Record<string, (dice: Dice) => Word>> = {
  key: (dice) => dice.pick(['a', 'a', 'b', 'c', 'd']),
  stream: (dice) => dice.pick(['s', 's', 's', 's', 't']),
  lock: (dice) => dice.pick(['k', 'l']),
  any: (dice) => dice.pick(['a', 's', 't', 'k', 'l']),
  group: (dice) => dice.pick(['g', 'g', 'g', 'g', 'h']),
  id: (dice) => dice.pick(ids),
  start: (dice) => dice.pick(['0', '0', '$', '$', dice.pick(ids)]),
  next: (dice) => dice.pick(['>', '>', '>', '0', dice.pick(ids)]),
  bound: (dice) => dice.pick(['-', '+', dice.pick(ids), `(${dice.pick(ids)}`]),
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
  if (dice.chance(0.15)) return `${dice.boundary(65)}-${dice.boundary(65)}`;
  if (dice.chance(0.1)) return goodWords.any!(dice);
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
  const blockAt = words.indexOf('BLOCK') + 1;
  const milliseconds = Number(`${words[blockAt]}`);
  if (blockAt > 0 && (milliseconds === 0 || (milliseconds > 20 && milliseconds < 1e19))) words[blockAt] = 10;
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
