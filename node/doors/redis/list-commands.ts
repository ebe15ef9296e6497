// The commands on lists. PURE, without state.

import type { End, ListRequest } from '../../broker/lists/api.ts';
import { keyOfQueue } from './databases.ts';
import { Refusal, syntaxError, Unsupported, wrongArity } from './errors.ts';
import type { Call, Client, Command } from './service.ts';
import { endOf, integerOf, keyOf, optionOf, readOptions, timeoutOf, type Words } from './words.ts';

type Reply = Call['reply'];

export const asNumber: Reply = (writer, answer) => writer.value(answer);
export const asOk: Reply = (writer) => writer.status('OK');
const asArray: Reply = (writer, count) => writer.array(count);
const asOne: Reply = (writer, count) => void (count || writer.value(null));

const callOf = (request: ListRequest, reply: Reply, waitMilliseconds?: number): Call => ({
  requests: [request],
  reply,
  waitMilliseconds,
});

const push = (kind: 'push' | 'pushIfThere', end: End): Command => ({
  arity: -3,
  call: (words, client) => callOf({ kind, keys: [keyOf(words[0], client)], end, values: words.slice(1) }, asNumber),
});

const pop = (end: End): Command => ({
  arity: -2,
  call([key, count, further], client) {
    if (further !== undefined) throw wrongArity(end === 'left' ? 'lpop' : 'rpop');
    const wanted = count === undefined ? 1 : integerOf(count, 'value is out of range, must be positive', 0);
    return callOf(
      { kind: 'pop', keys: [keyOf(key, client)], end, count: wanted },
      count === undefined ? asOne : asArray,
    );
  },
});

function keysOf(words: Words, client: Client): string[] {
  const { keysMax } = client.service.options;
  if (words.length > keysMax)
    throw new Unsupported(`ERR a pop command cannot specify more than ${keysMax} keys (redis.keys.max)`);
  return words.map((word) => keyOf(word, client));
}

/** The reply names the list. Without a count its element is in no array. */
function popFirst(keys: readonly string[], end: End, count: number | null, waitMilliseconds?: number): Call {
  const reply: Reply = (writer, popped, list) => {
    if (popped === null) return writer.array(null);
    writer.array(2);
    writer.value(keyOfQueue(keys[list]!));
    if (count !== null) writer.array(popped);
  };
  return callOf({ kind: 'pop', keys, end, count: count ?? 1 }, reply, waitMilliseconds);
}

const blockingPop = (end: End): Command => ({
  arity: -3,
  call: (words, client) => popFirst(keysOf(words.slice(0, -1), client), end, null, timeoutOf(words.at(-1))),
});

function popMany(words: Words, client: Client, timeout?: Buffer): Call {
  const keys = integerOf(words[0], 'numkeys should be greater than 0', 1);
  const [where, option, value, further] = words.slice(1 + keys);
  const end = endOf(where);
  if (option !== undefined && (optionOf(option) !== 'COUNT' || value === undefined)) throw syntaxError();
  const count = value === undefined ? 1 : integerOf(value, 'count should be greater than 0', 1);
  if (further !== undefined) throw syntaxError();
  return popFirst(keysOf(words.slice(1, 1 + keys), client), end, count, timeout && timeoutOf(timeout));
}

/** A wait that ends has another null than a move that does not wait, also within a transaction. */
function asMoved(this: Call, ...[writer, count]: Parameters<Reply>): void {
  if (count !== null) return;
  if (this.waitMilliseconds === undefined) writer.value(null);
  else writer.array(null);
}

const move = ([source, target]: Words, client: Client, end: End, to: End, timeout?: Buffer): Call =>
  callOf(
    { kind: 'move', keys: [keyOf(source, client), keyOf(target, client)], end, to },
    asMoved,
    timeout && timeoutOf(timeout),
  );

const span = (kind: 'range' | 'trim', reply: Reply, [key, first, last = first]: Words, client: Client): Call =>
  callOf({ kind, keys: [keyOf(key, client)], first: integerOf(first), last: integerOf(last) }, reply);

function remove([key, given, value]: Words, client: Client): Call {
  const count = integerOf(given);
  return callOf(
    {
      kind: 'remove',
      keys: [keyOf(key, client)],
      end: count < 0 ? 'right' : 'left',
      count: Math.abs(count),
      value: value!,
    },
    asNumber,
  );
}

function find([key, value, ...options]: Words, client: Client): Call {
  let [rank, count, lengthMax] = [1, -1, 0];
  readOptions(options, {
    RANK(word) {
      rank = integerOf(word);
      if (rank !== 0) return;
      const hint =
        'use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list';
      throw new Refusal(`ERR RANK can't be zero: ${hint}`);
    },
    COUNT: (word) => (count = integerOf(word, "COUNT can't be negative", 0)),
    MAXLEN: (word) => (lengthMax = integerOf(word, "MAXLEN can't be negative", 0)),
  });
  const search = {
    end: rank < 0 ? 'right' : 'left',
    count: Math.abs(count),
    skip: Math.abs(rank) - 1,
    lengthMax,
  } as const;
  return callOf({ kind: 'find', keys: [keyOf(key, client)], value: value!, ...search }, count < 0 ? asOne : asArray);
}

export const listCommands: Readonly<Record<string, Command>> = {
  LPUSH: push('push', 'left'),
  RPUSH: push('push', 'right'),
  LPUSHX: push('pushIfThere', 'left'),
  RPUSHX: push('pushIfThere', 'right'),
  LPOP: pop('left'),
  RPOP: pop('right'),
  BLPOP: blockingPop('left'),
  BRPOP: blockingPop('right'),
  LMPOP: { arity: -4, call: (words, client) => popMany(words, client) },
  BLMPOP: { arity: -5, call: (words, client) => popMany(words.slice(1), client, words[0]) },
  LMOVE: { arity: 5, call: (words, client) => move(words, client, endOf(words[2]), endOf(words[3])) },
  BLMOVE: { arity: 6, call: (words, client) => move(words, client, endOf(words[2]), endOf(words[3]), words[4]) },
  RPOPLPUSH: { arity: 3, call: (words, client) => move(words, client, 'right', 'left') },
  BRPOPLPUSH: { arity: 4, call: (words, client) => move(words, client, 'right', 'left', words[2]) },
  LLEN: { arity: 2, call: ([key], client) => callOf({ kind: 'length', keys: [keyOf(key, client)] }, asNumber) },
  LRANGE: { arity: 4, call: (words, client) => span('range', asArray, words, client) },
  LINDEX: { arity: 3, call: (words, client) => span('range', asOne, words, client) },
  LTRIM: { arity: 4, call: (words, client) => span('trim', asOk, words, client) },
  LREM: { arity: 4, call: remove },
  LPOS: { arity: -3, call: find },
};
