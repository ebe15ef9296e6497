// The commands on keys. A key exists while its queue has a ready message, or it names a stream or a lock. PURE, without state.

import { KeyType, type ListRequest, type NamesPage } from '../../broker/lists/api.ts';
import { keyOfQueue, suffixOfQueue } from './databases.ts';
import { errorText, syntaxError, Unsupported } from './errors.ts';
import { flushCommand } from './flush-command.ts';
import type { Call, Client, Command, Done } from './service.ts';
import { globOf, integerOf, keyOf, optionOf, readOptions, type Words } from './words.ts';
import type { Value } from './writer.ts';

/** Queues that one step of a search looks at. */
const pageKeys = 1_000;
const typeNames = Object.keys(KeyType);

export function requestsOf(kind: 'type' | 'delete' | 'watch', keys: Words, client: Client): ListRequest[] {
  const { transactionCommandsMax: keysMax } = client.service.options;
  if (keys.length > keysMax)
    throw new Unsupported(`ERR a command cannot specify more than ${keysMax} keys (redis.transaction.commands.max)`);
  return keys.map((key) => ({ kind, keys: [keyOf(key, client)] }));
}

const counting = (kind: 'type' | 'delete'): Command => ({
  arity: -2,
  call: (keys, client) => ({
    requests: requestsOf(kind, keys, client),
    isDivisible: true,
    ...(kind === 'delete' && { empties: keys.map((key) => keyOf(key, client)) }),
    reply: (writer, count) => writer.value(Math.min(count!, keys.length)),
  }),
});

interface Search {
  readonly isWanted: (key: string) => boolean;
  readonly isWhole: boolean;
  /** Absent: any. */
  readonly type?: string | undefined;
  reply(keys: readonly string[], next: number): Value;
}

function search(client: Client, cursor: number, terms: Search, done: Done, found: string[] = []): void {
  client.login.lists!.names(cursor, pageKeys, (outcome) =>
    outcome.ok ? searchPage(client, outcome.value, terms, done, found) : done(errorText(outcome.error)),
  );
}

function searchPage(client: Client, { names, next }: NamesPage, terms: Search, done: Done, found: string[]): void {
  let problem: string | null = null;
  const callOf = (name: string): Call => ({
    requests: [{ kind: 'type', keys: [name] }],
    reply: (_, type) =>
      void (type && (terms.type ?? typeNames[type]) === typeNames[type] && found.push(keyOfQueue(name))),
    fail: (error) => void (problem = errorText(error)),
  });
  const isWanted = (name: string) => suffixOfQueue(name) === client.login.keySuffix && terms.isWanted(keyOfQueue(name));
  // A page can take milliseconds, and a pipeline can ask for many: other clients need their turns between them.
  const goOn = () => {
    if (client.login.lists === null) return;
    if (problem === null && terms.isWhole && next > 0) return search(client, next, terms, done, found);
    if (problem === null) client.writer.value(terms.reply(found, next));
    done(problem);
  };
  client.ask([...names.filter(isWanted).map(callOf), { requests: [], reply: () => void client.host.after(0, goOn) }]);
}

function scan([from, ...options]: Words, client: Client, done: Done): void {
  const cursor = integerOf(from, 'invalid cursor', 0);
  let matches = (_key: string) => true;
  let type: string | undefined;
  readOptions(options, {
    MATCH: (word) => (matches = globOf(word)),
    TYPE: (word) => (type = optionOf(word).toLowerCase()),
    COUNT(word) {
      if (integerOf(word) < 1) throw syntaxError();
    },
  });
  search(client, cursor, { isWanted: matches, type, isWhole: false, reply: (keys, next) => [`${next}`, keys] }, done);
}

export const keyCommands: Readonly<Record<string, Command>> = {
  DEL: counting('delete'),
  UNLINK: counting('delete'),
  EXISTS: counting('type'),
  TYPE: {
    arity: 2,
    call: (keys, client) => ({
      requests: requestsOf('type', keys, client),
      reply: (writer, type) => writer.status(typeNames[type!]!),
    }),
  },
  FLUSHDB: flushCommand,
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
