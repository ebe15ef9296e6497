// Random commands on streams, groups and locks for two servers. Warren gets each pipeline first. redis-server then gets each XADD with the id that
// Warren has given, so both have the same ids, and an id that does not grow is refused.

import { createHash } from 'node:crypto';
import { fc } from '../support/fast-check.ts';
import { encodeCommand, replyReader } from '../support/resp.ts';
import { connectionsCount, type Server, type Step } from './redis-twin-channels.ts';
import { mostly, of, some } from './redis-twin-words.ts';

type Command = readonly string[];
type Shape = [weight: number, names: string, ...fc.Arbitrary<unknown>[]];

/** Times are either far below this or above it, so that the clocks of the servers decide nothing. */
const hour = 3_600_000;
const largest = '18446744073709551615';
const streams = ['s', 't', 'ü'];
const locks = ['k', 'l'];

const oneIn = (times: number, ...words: fc.Arbitrary<unknown>[]) =>
  fc.oneof({ arbitrary: fc.constant([]), weight: times - 1 }, fc.tuple(...words));
const maybe = (...words: fc.Arbitrary<unknown>[]) => oneIn(2, ...words);
const rarely = (...words: fc.Arbitrary<unknown>[]) => oneIn(6, ...words);
const oneOf = (shapes: Shape[]) =>
  fc
    .oneof(...shapes.map(([weight, names, ...words]) => ({ weight, arbitrary: fc.tuple(of(names), ...words) })))
    .map((words) => words.flat(5) as Command);

const group = mostly('g g g h', 'G ü ');
const consumer = mostly('a a b c', 'A ü ');
const oddNumbers = '-1 x 1.5  +1 01 9223372036854775807 9223372036854775808';
const count = mostly('1 2 3 100 0', oddNumbers);
const idle = mostly(`0 0 0 ${hour}`, oddNumbers);
/** `@2` is the id before the last two of the stream. A letter gives an id near it, see `resolve`. */
const stored = fc.tuple(of('@0 @0 @1 @1 @2 @3 @4 @6 @9'), of('          n p t T E L')).map((parts) => parts.join(''));
const fixed = of(`0 0 0-0 0-1 5 99999999999999 99999999999999-5 ${largest} ${largest}-${largest} 0-${largest}`);
const odd = of(`x  - + $ > ( (- (+ 1- -1 1-x 1-2-3 1.5 1-* 00-01 18446744073709551616 0-18446744073709551616`);
const id = fc.oneof({ arbitrary: stored, weight: 20 }, { arbitrary: fixed, weight: 3 }, odd);
// In XREADGROUP redis-server takes the largest id for `>`.
const belowLargest = id.filter((text) => text !== `${largest}-${largest}`);
const exclusive = id.map((text) => `(${text}`);
const bound = (usual: string) => fc.oneof(of(usual), of(usual), id, id, exclusive);
const ids = some(id, 1, 4);
const fields = some(fc.tuple(of('f f g body  ü \r\n'), of('x y  \r\n \0ÿ')), 1, 3);
const limit = oneIn(9, of('LIMIT'), of('0 1000 1000 -1 x'));
const threshold = fc.oneof(
  fc.tuple(of('MAXLEN maxlen'), maybe(of('= ~')), mostly('0 2 5 8 8 20 20', oddNumbers), limit),
  fc.tuple(of('MINID'), maybe(of('=')), id, limit),
  // With `~` Warren may keep more.
  fc.tuple(of('MINID'), of('~'), of('0 5-5 x'), limit),
);
const reading = fc.tuple(maybe(of('COUNT count'), count), rarely(of('BLOCK'), mostly('1', '-1 x 1.5')));
const claiming = fc.oneof(
  of('JUSTID justid FORCE FORCE'),
  fc.tuple(of('IDLE'), mostly(`0 ${2 * hour} ${2 * hour}`, '-5 x 9223372036854775807')),
  fc.tuple(of('TIME'), mostly('1 99999999999999', '-5 x')),
  fc.tuple(of('RETRYCOUNT'), mostly('0 7', '-1 x')),
  fc.tuple(of('LASTID'), id),
);
const entriesRead = rarely(of('ENTRIESREAD'), of('0 3 -1 -2 x'));
const surplus = oneIn(40, of('x COUNT NOACK LIMIT'));

/** `adding` neither reads entries nor removes any. `excess` ends a subcommand. */
function streamShapes(
  key: fc.Arbitrary<unknown>,
  excess: fc.Arbitrary<unknown>,
): Record<'adding' | 'removing' | 'others', Shape[]> {
  const positions = (position: fc.Arbitrary<unknown>) =>
    some(fc.tuple(key, position), 1, 2).map((pairs) => [0, 1].map((at) => pairs.map((pair) => pair[at])));
  const start = fc.oneof(of('0 $'), id);
  return {
    adding: [
      [24, 'XADD XADD xadd', key, rarely(of('NOMKSTREAM')), of('*'), fields, surplus],
      [2, 'XLEN TYPE EXISTS', key],
      [5, 'XACK', key, group, ids],
    ],
    removing: [
      [2, 'XADD', key, threshold, rarely(threshold), of('*'), fields],
      [2, 'XTRIM', key, threshold, surplus],
    ],
    others: [
      [6, 'XDEL', key, ids],
      [4, 'XRANGE', key, bound('-'), bound('+'), maybe(of('COUNT'), count), surplus],
      [3, 'XREVRANGE', key, bound('+'), bound('-'), maybe(of('COUNT'), count), surplus],
      [4, 'XREAD', reading, surplus, of('STREAMS streams'), positions(start), surplus],
      [
        14,
        'XREADGROUP',
        ...[of('GROUP'), group, consumer, reading, rarely(of('NOACK')), of('STREAMS')],
        ...[positions(fc.oneof(of('>'), of('> > 0'), of('> > 0'), belowLargest)), surplus],
      ],
      [2, 'XPENDING', key, group, surplus],
      [5, 'XPENDING', key, group, rarely(of('IDLE'), idle), bound('-'), bound('+'), count, rarely(consumer)],
      [6, 'XCLAIM', key, group, consumer, idle, ids, some(claiming, 0, 2), surplus],
      [
        5,
        'XAUTOCLAIM',
        key,
        group,
        consumer,
        idle,
        bound('0'),
        maybe(
          of('COUNT'),
          count.filter((text) => text !== '9223372036854775807'),
        ),
        rarely(of('JUSTID')),
        surplus,
      ],
      [3, 'XGROUP', of('CREATE create'), key, group, start, maybe(of('MKSTREAM')), entriesRead, excess],
      [2, 'XGROUP', of('SETID'), key, group, start, entriesRead, excess],
      [1, 'XGROUP', of('DESTROY'), key, of('g h h G'), excess],
      [2, 'XGROUP', of('CREATECONSUMER DELCONSUMER'), key, group, consumer, excess],
      [4, 'XINFO', of('STREAM groups GROUPS'), key, excess],
      [2, 'XINFO', of('CONSUMERS'), key, group, excess],
      [1, 'XADD XLEN XRANGE XREAD XREADGROUP XACK XPENDING XCLAIM XAUTOCLAIM XTRIM XDEL', some(key, 0, 1)],
    ],
  };
}

const sha1 = (text: string) => createHash('sha1').update(text).digest('hex');

function lockShapes(key: fc.Arbitrary<unknown>, scripts: readonly string[]): Shape[] {
  const token = of('x x x y  \0ÿ');
  const time = fc.tuple(of('PX px EX'), mostly(`${hour}`, '0 -1 x 1.5  9223372036854775807'));
  const milliseconds = of(`${hour} ${hour} 0 -5`);
  const calls = [[], [milliseconds, of('0 1')], [milliseconds]].flatMap((rest, at): Shape[] => [
    [2, 'EVALSHA', fc.constant(sha1(scripts[at]!)), mostly('1', '-1 x 9'), key, token, ...rest],
    [1, 'EVAL', fc.constant(scripts[at]), of('1'), key, token, ...rest],
  ]);
  const unknown = sha1('');
  return [
    [5, 'SET set', key, token, of('NX nx'), maybe(time), oneIn(12, fc.oneof(time, of('PX x')))],
    [2, 'SET', key, token, time, of('NX')],
    [5, 'GET GET GET EXISTS TYPE', key],
    ...calls,
    [1, 'EVALSHA', of(unknown), of('1'), key, token],
    [1, 'SCRIPT', of('LOAD'), fc.constantFrom(...scripts)],
    [1, 'SCRIPT', of('EXISTS'), some(fc.constantFrom(unknown, ...scripts.map(sha1)), 1, 3)],
    [1, 'SET GET EVAL EVALSHA SCRIPT XGROUP XINFO'],
  ];
}

/** Each episode begins with the same keys. `scripts`: those with which redis-py releases, extends and renews a lock. */
export async function createEpisodes(seed: number, numRuns: number, scripts: readonly string[]): Promise<Step[][]> {
  const [stream, lock] = [of('s s s s s t t ü'), of('k k l')];
  // A transaction queues a subcommand with a wrong number of arguments.
  const { adding, removing, others } = streamShapes(stream, fc.constant([]));
  const onStreams = (key: fc.Arbitrary<unknown>) => Object.values(streamShapes(key, surplus)).flat();
  const onLocks = lockShapes(lock, scripts);
  const deleting: Shape = [2, 'DEL UNLINK', some(lock, 1, 2)];
  const alone = fc.oneof(
    { weight: 40, arbitrary: oneOf([...onStreams(stream), [1, 'DEL', of('s t t ü ü'), maybe(lock)]]) },
    { weight: 6, arbitrary: oneOf([...onLocks, deleting, [1, 'XGROUP XINFO SCRIPT', of('x x EXISTS')]]) },
    // WRONGTYPE differs in a transaction, for SET of a stream, and for commands on streams that name a lock.
    oneOf(onStreams(of('list'))),
    oneOf([...lockShapes(of('list stream'), scripts), [8, 'LLEN LPOP', of('held stream')]]).filter(
      ([name, key]) => !/^set$/i.test(name!) || key !== 'stream',
    ),
  );
  const transaction = (...parts: fc.Arbitrary<Command[]>[]) =>
    fc.tuple(fc.tuple(...parts), mostly('EXEC', 'DISCARD')).map(([inner, end]) => [['MULTI'], ...inner.flat(), [end]]);
  const withLists = oneOf([...onLocks, deleting, [6, 'RPUSH', of('list'), of('x')]]);
  const watching = fc
    .tuple(lock, some(withLists, 0, 2), transaction(some(withLists, 0, 4)))
    .map(([key, between, rest]) => [['WATCH', key], ...between, ...rest]);
  const commands = fc.oneof(
    { weight: 16, arbitrary: some(alone, 1, 4) },
    // A transaction must not remove entries after it has read some.
    {
      weight: 3,
      arbitrary: transaction(some(oneOf([...adding, ...removing]), 0, 3), some(oneOf([...adding, ...others]), 0, 3)),
    },
    transaction(some(oneOf([...adding, ...others, ...onLocks, ...onLocks]), 1, 4)),
    watching,
  );
  const step = fc.record({ connection: fc.nat(connectionsCount - 1), commands });
  const first = [
    ['DEL', ...streams, ...locks, 'list', 'held', 'stream'],
    ...['RPUSH list x', 'SET held x NX', 'XADD stream * f x'].map((text) => text.split(' ')),
    ...['s g', 's h', 't g'].map((names) => `XGROUP CREATE ${names} 0 MKSTREAM`.split(' ')),
    ...scripts.map((script) => ['SCRIPT', 'LOAD', script]),
  ];
  const episodes = await fc.sample<Step[]>(some(step, 60, 60), { seed, numRuns, plugins: [fc.unbiased()] });
  return episodes.map((steps) => [{ connection: 0, commands: first }, ...steps]);
}

export interface Outcome {
  readonly command: Command;
  readonly ours: string;
  readonly theirs: string;
}

/** Returns each command with the replies of both servers, up to the first pipeline in which they differ. */
export async function runEpisode(warren: Server, redis: Server, steps: readonly Step[]): Promise<Outcome[]> {
  const added = new Map(streams.map((key) => [key, [] as string[]]));
  const outcomes: Outcome[] = [];
  for (const { connection, commands: patterns } of steps) {
    const commands = patterns.map((words) => words.map((word) => resolve(word, added.get(keyOf(words)) ?? [])));
    const ours = await ask(warren, connection, commands);
    const twins = commands.map((words, at) => {
      const id = /^xadd$/i.test(words[0]!) && /\n(\d+-\d+)\r\n$/.exec(ours[at]!)?.[1];
      if (!id) return [words, ...consumersOf(words, ours[at]!)];
      added.get(words[1]!)?.unshift(id);
      return [words.map((word) => (word === '*' ? id : word))];
    });
    const theirs = await ask(redis, connection, twins.flat());
    for (const [at, command] of commands.entries()) {
      const [reply] = theirs.splice(0, twins[at]!.length);
      if (!hasTwoFaults(command, ours[at]!, reply!))
        outcomes.push({ command, ours: mask(ours[at]!), theirs: mask(reply!) });
    }
    if (outcomes.some(({ ours, theirs }) => ours !== theirs)) return outcomes;
  }
  return [...outcomes, ...(await compareLags(warren, redis, steps))];
}

/** The lag of a group in Warren must be the number of entries that redis-server has behind its last delivered id. */
async function compareLags(warren: Server, redis: Server, steps: readonly Step[]): Promise<Outcome[]> {
  // The lag can be too high after LASTID, or after an id of the future.
  const mayOvershoot = (words: Command) =>
    words.includes('LASTID') || (words[0] === 'XGROUP' && /^(@\d[nTL]|\d{14})/.test(words[4] ?? ''));
  const inexact = steps.flatMap(({ commands }) => commands.filter(mayOvershoot));
  const outcomes: Outcome[] = [];
  for (const key of streams) {
    const command = ['XINFO', 'GROUPS', key];
    const [groups] = await ask(warren, 0, [command]);
    for (const fields of groups!
      .split('\nname\r\n')
      .slice(1)
      .map((text) => text.split('\r\n'))) {
      const name = Buffer.from(fields[1]!, 'latin1').toString();
      const [id, lag] = [fields[fields.indexOf('last-delivered-id') + 2], fields[fields.indexOf('lag') + 1]!];
      const [entries] = await ask(redis, 0, [['XRANGE', key, `(${id}`, '+']]);
      // Nothing is behind the largest id, for which XRANGE gives an error.
      const left = Number(/^\*(\d+)/.exec(entries!)?.[1] ?? 0);
      const isExcused =
        Number(lag.slice(1)) > left && inexact.some((words) => words.includes(key) && words.includes(name));
      if (!isExcused) outcomes.push({ command, ours: `lag of ${name}${lag}`, theirs: `lag of ${name}:${left}` });
    }
  }
  return outcomes;
}

const keyOf = (words: Command) => words.find((word) => streams.includes(word)) ?? '';

/** `ids`: those of the stream, the last first. */
function resolve(word: string, ids: readonly string[]): string {
  return word.replace(/@(\d)(\w?)/, (_, age, letter) => {
    const [time, offset] = (ids[Number(age) % ids.length] ?? '7-7').split('-').map(Number) as [number, number];
    const near: Record<string, string> = {
      ...{ n: `${time}-${offset + 1}`, p: `${time}-${Math.max(0, offset - 1)}`, t: `${time}`, T: `${time + 1}` },
      ...{ E: `${time - 1}-${offset}`, L: `${time + 1}-${offset}` },
    };
    return near[letter] ?? `${time}-${offset}`;
  });
}

function splitReplies(text: string): string[] {
  const replies: string[] = [];
  replyReader((_, raw) => replies.push(raw))(Buffer.from(text, 'latin1'));
  return replies;
}

/** Returns a reply for each command. The results of a transaction are moved behind the `QUEUED` of their commands. */
async function ask(server: Server, connection: number, commands: readonly Command[]): Promise<string[]> {
  server.write(connection, Buffer.concat([...commands, ['PING', 'drained']].map(encodeCommand)));
  const text = await server.read(connection, 'drained\r\n');
  const replies = splitReplies(text).slice(0, -1);
  const header = commands.at(-1)![0] === 'EXEC' && /^\*\d+\r\n/.exec(replies.at(-1)!)?.[0];
  if (!header) return replies;
  const results = splitReplies(replies.pop()!.slice(header.length));
  const merged = replies.map((reply) => (reply === '+QUEUED\r\n' ? reply + results.shift() : reply));
  return [...merged, `surplus results: ${results}`];
}

/** Redis 7.2 makes the consumer of a read or a claim also if that finds no entry. Returns the commands with which 7.0 does the same. */
function consumersOf(words: Command, reply: string): Command[] {
  if (/^(\+QUEUED\r\n)?(-|$)/.test(reply)) return [];
  if (/^X(AUTO)?CLAIM$/.test(words[0]!)) return [['XGROUP', 'CREATECONSUMER', ...words.slice(1, 4)]];
  const keys = words[0] === 'XREADGROUP' ? words.slice(4).filter((word) => streams.includes(word)) : [];
  return keys.map((key) => ['XGROUP', 'CREATECONSUMER', key, words[2]!, words[3]!]);
}

/** Warren checks the words of a command before its key and its group, and redis-server often after them. */
function hasTwoFaults([name]: Command, ours: string, theirs: string): boolean {
  const isOfState =
    /^-(NOGROUP|WRONGTYPE|ERR The XGROUP)/m.test(theirs) || (/^X(ACK|DEL)$/.test(name!) && /^:0/m.test(theirs));
  return isOfState && /^-ERR (Invalid|Unrecognized|The \$ ID)/m.test(ours);
}

const bulk = String.raw`\$\d+\r\n[^\r]*\r\n`;
const idleTime = new RegExp(String.raw`(?<=\*4\r\n\$\d+\r\n\d+-\d+\r\n${bulk}:|\nidle\r\n:)\d+`, 'g');

function mask(reply: string): string {
  return (
    reply
      .replace(idleTime, (milliseconds) => (Number(milliseconds) < hour ? 'short' : 'long'))
      // The manual lists these.
      .replace(/(?<=\n(radix-tree-keys|radix-tree-nodes|entries-read|lag)\r\n).*/g, '')
      // Warren ends these errors with hints of its own.
      .replace(/(?<=wrong kind of value|No matching script\.).*/, '')
      .replace(/(?<=unknown subcommand .*?'\.).*/, '')
      // Redis 7.2 has added a field of XINFO CONSUMERS, and changed a text.
      .replace(/[*%]\d(?=\r\n\$4\r\nname\r\n.*\r\n.*\r\n\$7\r\npending)|\$8\r\ninactive\r\n:-?\d+\r\n/g, '')
      .replace(/Unbalanced '?xread(group)?'? (.*)'[$>]'/i, 'Unbalanced $2')
  );
}
