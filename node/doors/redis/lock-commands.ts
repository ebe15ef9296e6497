// The commands on locks, and the scripts with which redis-py changes them. PURE, without state.

import { createHash } from 'node:crypto';
import type { ListRequest } from '../../broker/lists/api.ts';
import { Refusal, syntaxError } from './errors.ts';
import { asNumber } from './list-commands.ts';
import type { Call, Client, Command } from './service.ts';
import { integerOf, keyOf, optionOf, type Subcommands, subcommandOf, type Words } from './words.ts';

type Script = (key: string, token: Buffer, words: Words) => ListRequest;

const noLua = "Warren runs no scripts but those of redis-py's Lock; see its manual, Redis";

const prolonging =
  (what: 'extend' | 'reacquire', neverEnds: boolean): Script =>
  (key, token, [time, replaces]) => ({
    kind: 'prolong',
    keys: [key],
    token,
    milliseconds: integerOf(time),
    adds: what === 'extend' && optionOf(replaces) === '0',
    ifTimed: what === 'extend',
    neverEnds,
  });

/** By SHA-1: release; extend and reacquire of redis-py 3.5 to 8.1; the same of 8.2, which end no lock. */
const scripts = new Map<string, Script>([
  ['c3f8721cbb97f72bc19e972846bd7aaf91901658', (key, token) => ({ kind: 'unlock', keys: [key], token })],
  ['a4e8783852e6b949f9ef3a97212805108459a890', prolonging('extend', false)],
  ['1cac51482acf5858da00f6d685d68f886cd6b6b2', prolonging('reacquire', false)],
  ['f335028e570b0f7f958d558097d9857b8dd9b09b', prolonging('extend', true)],
  ['86adac77e1e4eac7090cbbe12386ad98a2b4124c', prolonging('reacquire', true)],
]);

const givenSha = (word: Buffer | undefined): string => word!.toString('latin1', 0, 41).toLowerCase();

function knownSha(text: Buffer | undefined): string {
  const sha = createHash('sha1').update(text!).digest('hex');
  if (!scripts.has(sha)) throw new Refusal(`ERR ${noLua}`);
  return sha;
}

function tokenOf(word: Buffer | undefined, { service }: Client): Buffer {
  const { tokenBytesMax } = service.options;
  if (word!.length > tokenBytesMax) throw new Refusal(`ERR the token of a lock has ${tokenBytesMax} bytes at most`);
  return word!;
}

function evaluate(sha: string, [count, ...words]: Words, client: Client): Call {
  const [key, token, ...others] = words;
  const [keys, script] = [integerOf(count), scripts.get(sha)];
  if (keys < 0) throw new Refusal("ERR Number of keys can't be negative");
  if (keys > words.length) throw new Refusal("ERR Number of keys can't be greater than number of args");
  if (script === undefined) throw new Refusal(`NOSCRIPT No matching script. ${noLua}`);
  if (keys !== 1 || token === undefined) throw new Refusal('ERR this script takes one key, and then a token');
  return { requests: [script(keyOf(key, client), tokenOf(token, client), others)], reply: asNumber };
}

function set([key, token, ...options]: Words, client: Client): Call {
  let [isNew, unit, time] = [false, '', options[0]];
  for (let at = 0; at < options.length; at++) {
    const option = optionOf(options[at]);
    if (option === 'NX') isNew = true;
    else if (/^(XX|GET|KEEPTTL|EXAT|PXAT)$/.test(option)) throw notLock();
    else if (!/^[EP]X$/.test(option) || at + 1 === options.length || (unit || option) !== option) throw syntaxError();
    else [unit, time] = [option, options[++at]];
  }
  const milliseconds = unit === '' ? 0 : integerOf(time) * (unit === 'EX' ? 1_000 : 1);
  if (unit !== '' && (milliseconds <= 0 || milliseconds >= 2 ** 48))
    throw new Refusal("ERR invalid expire time in 'set' command");
  if (!isNew) throw notLock();
  return {
    requests: [{ kind: 'lock', keys: [keyOf(key, client)], token: tokenOf(token, client), milliseconds }],
    reply: (writer, answer) => (answer === null ? writer.value(null) : writer.status('OK')),
  };
}

const notLock = (): Refusal =>
  new Refusal('ERR Warren keeps no strings, only locks: SET takes NX, with PX or EX for a time; see its manual, Redis');

const ofScripts: Subcommands<(words: Words, client: Client) => void> = {
  LOAD: [1, 1, ([text], { writer }) => writer.value(knownSha(text))],
  EXISTS: [1, 1_024, (shas, { writer }) => writer.value(shas.map((sha) => Number(scripts.has(givenSha(sha)))))],
};

export const lockCommands: Readonly<Record<string, Command>> = {
  SET: { arity: -3, call: set },
  GET: {
    arity: 2,
    call: ([key], client) => ({
      requests: [{ kind: 'token', keys: [keyOf(key, client)] }],
      reply: (writer, count) => void (count || writer.value(null)),
    }),
  },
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
