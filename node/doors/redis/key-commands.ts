// The commands on keys. A key exists while its queue has a ready message. PURE, without state.

import type { ListRequest } from '../../broker/lists/api.ts';
import { errorText, Refusal, syntaxError } from './errors.ts';
import type { Call, Client, Command, Done } from './service.ts';
import { globOf, integerOf, keyOf, optionOf, readOptions, type Words } from './words.ts';
import type { Value } from './writer.ts';

/** Queues that one step of a search looks at. */
const pageKeys = 1_000;

export function requestsOf(kind: 'length' | 'delete' | 'watch', keys: Words, { service }: Client): ListRequest[] {
  const { transactionCommandsMax: keysMax } = service.options;
  if (keys.length > keysMax)
    throw new Refusal(`ERR a command may name ${keysMax} keys (redis.transaction.commands.max)`);
  return keys.map((key) => ({ kind, keys: [keyOf(key)] }));
}

const counting = (kind: 'length' | 'delete'): Command => ({
  arity: -2,
  call: (keys, client) => ({
    requests: requestsOf(kind, keys, client),
    isDivisible: true,
    reply: (writer, count) => writer.value(Math.min(count!, keys.length)),
  }),
});

interface Search {
  readonly isWanted: (key: string) => boolean;
  readonly isWhole: boolean;
  reply(keys: readonly string[], next: number): Value;
}

function search(client: Client, cursor: number, terms: Search, done: Done, found: string[] = []): void {
  const { names, next } = client.login.lists!.names(cursor, pageKeys);
  let problem: string | null = null;
  const callOf = (name: string): Call => ({
    requests: [{ kind: 'length', keys: [name] }],
    reply: (_, length) => void (length && found.push(name)),
    fail: (error) => void (problem = errorText(error)),
  });
  // A page can take milliseconds, and a pipeline can ask for many: other clients need their turns between them.
  const goOn = () => {
    if (client.login.lists === null) return;
    if (problem === null && terms.isWhole && next > 0) return search(client, next, terms, done, found);
    if (problem === null) client.writer.value(terms.reply(found, next));
    done(problem);
  };
  client.ask([
    ...names.filter(terms.isWanted).map(callOf),
    { requests: [], reply: () => void client.host.after(0, goOn) },
  ]);
}

function scan([from, ...options]: Words, client: Client, done: Done): void {
  const cursor = integerOf(from, 'invalid cursor', 0);
  let matches = (_key: string) => true;
  let type = 'LIST';
  readOptions(options, {
    MATCH: (word) => (matches = globOf(word)),
    TYPE: (word) => (type = optionOf(word)),
    COUNT(word) {
      if (integerOf(word) < 1) throw syntaxError();
    },
  });
  const isWanted = (key: string) => type === 'LIST' && matches(key);
  search(client, cursor, { isWanted, isWhole: false, reply: (keys, next) => [`${next}`, keys] }, done);
}

export const keyCommands: Readonly<Record<string, Command>> = {
  DEL: counting('delete'),
  UNLINK: counting('delete'),
  EXISTS: counting('length'),
  TYPE: {
    arity: 2,
    call: (keys, client) => ({
      requests: requestsOf('length', keys, client),
      reply: (writer, length) => writer.status(length ? 'list' : 'none'),
    }),
  },
  SCAN: { arity: -2, alone: scan },
  KEYS: {
    arity: 2,
    alone: ([pattern], client, done) =>
      search(client, 0, { isWanted: globOf(pattern!), isWhole: true, reply: (keys) => keys }, done),
  },
  DBSIZE: {
    arity: 1,
    alone: (_, client, done) =>
      search(client, 0, { isWanted: () => true, isWhole: true, reply: ({ length }) => length }, done),
  },
};
