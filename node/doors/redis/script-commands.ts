// The Lua scripts that Warren recognizes by their SHA-1 and replaces with its own requests. It runs no Lua. PURE, without state.

import { createHash } from 'node:crypto';
import type { ListRequest } from '../../broker/lists/api.ts';
import { Refusal } from './errors.ts';
import { asNumber } from './list-commands.ts';
import { tokenOf } from './lock-commands.ts';
import type { Call, Client, Command } from './service.ts';
import { integerOf, keyOf, optionOf, type Subcommands, subcommandOf, type Words } from './words.ts';

/** Every script takes one key, and at least one argument. */
type Script = (key: string, words: Words, client: Client) => Call;

const noLua =
  "Warren supports only the scripts used by redis-py's Lock and Logstash's list input; see the Redis page of the Warren manual";

const lockCall = (request: ListRequest): Call => ({ requests: [request], reply: asNumber });

const releaseLock: Script = (key, [token], client) =>
  lockCall({ kind: 'unlock', keys: [key], token: tokenOf(token, client) });

const prolongLock =
  (what: 'extend' | 'reacquire', neverEnds: boolean): Script =>
  (key, [token, time, replaces], client) =>
    lockCall({
      kind: 'prolong',
      keys: [key],
      token: tokenOf(token, client),
      milliseconds: integerOf(time),
      adds: what === 'extend' && optionOf(replaces) === '0',
      ifTimed: what === 'extend',
      neverEnds,
    });

/** The script reads the elements from 0 to the given index, and trims them. A pop does the same, and returns them to the list if the reply is not sent. */
const takeBatch: Script = (key, [lastIndex]) => {
  const count = 1 + integerOf(lastIndex, "the argument of Logstash's script must be an integer of at least 0", 0);
  return {
    requests: [{ kind: 'pop', keys: [key], end: 'left', count }],
    reply: (writer, popped) => writer.array(popped ?? 0),
  };
};

const scripts = new Map<string, Script>([
  // redis-py 3.5 to 8.1.
  ['c3f8721cbb97f72bc19e972846bd7aaf91901658', releaseLock],
  ['a4e8783852e6b949f9ef3a97212805108459a890', prolongLock('extend', false)],
  ['1cac51482acf5858da00f6d685d68f886cd6b6b2', prolongLock('reacquire', false)],
  // redis-py 8.2, where these two never end a lock.
  ['f335028e570b0f7f958d558097d9857b8dd9b09b', prolongLock('extend', true)],
  ['86adac77e1e4eac7090cbbe12386ad98a2b4124c', prolongLock('reacquire', true)],
  // logstash-input-redis 2.0.3 to 3.2, and 3.4 to 3.7. The two texts differ only in their indentation.
  ['3236c446d3b876265fe40ac665cb6dc17e6242b0', takeBatch],
  ['b9af23c13eeefc2ae7a9375fe3d3645e2e9c9fc8', takeBatch],
]);

const givenSha = (word: Buffer | undefined): string => word!.toString('latin1', 0, 41).toLowerCase();

function knownSha(text: Buffer | undefined): string {
  const sha = createHash('sha1').update(text!).digest('hex');
  if (!scripts.has(sha)) throw new Refusal(`ERR ${noLua}`);
  return sha;
}

function evaluate(sha: string, [count, ...words]: Words, client: Client): Call {
  const [keys, script] = [integerOf(count), scripts.get(sha)];
  if (keys < 0) throw new Refusal("ERR Number of keys can't be negative");
  if (keys > words.length) throw new Refusal("ERR Number of keys can't be greater than number of args");
  if (script === undefined) throw new Refusal(`NOSCRIPT No matching script. ${noLua}`);
  if (keys !== 1 || words.length < 2)
    throw new Refusal('ERR this script requires exactly one key and at least one argument');
  return script(keyOf(words[0], client), words.slice(1), client);
}

const ofScripts: Subcommands<(words: Words, client: Client) => void> = {
  LOAD: [1, 1, ([text], { writer }) => writer.value(knownSha(text))],
  EXISTS: [1, 1_024, (shas, { writer }) => writer.value(shas.map((sha) => Number(scripts.has(givenSha(sha)))))],
};

export const scriptCommands: Readonly<Record<string, Command>> = {
  EVAL: { arity: -3, call: ([text, ...words], client) => evaluate(knownSha(text), words, client) },
  EVALSHA: { arity: -3, call: ([sha, ...words], client) => evaluate(givenSha(sha), words, client) },
  SCRIPT: {
    arity: -2,
    subcommands: ofScripts,
    call: (words, client) => ({
      requests: [],
      reply: () => subcommandOf('SCRIPT', ofScripts, words)(words.slice(1), client),
    }),
  },
};
