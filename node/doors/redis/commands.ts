// Makes calls of the commands of one connection, and gathers those between MULTI and EXEC. PURE.
//
// State owned: the open transaction, and whether the client watches keys.

import type { ListRequest, ListTransaction } from '../../broker/lists/api.ts';
import { channelCommands } from './channel-commands.ts';
import { connectionCommands } from './connection-commands.ts';
import { asAbort, errorText, Refusal, Unsupported, wrongArity } from './errors.ts';
import { keyCommands, requestsOf } from './key-commands.ts';
import { asOk, listCommands } from './list-commands.ts';
import { lockCommands } from './lock-commands.ts';
import { scriptCommands } from './script-commands.ts';
import type { Call, Client, Command, Done } from './service.ts';
import { deleteCommands } from './streams/delete-commands.ts';
import { entryCommands } from './streams/entry-commands.ts';
import { groupCommands } from './streams/group-commands.ts';
import { readCommands } from './streams/read-commands.ts';
import { transactionCalls } from './streams/transactions.ts';
import { timeoutCommands } from './timeout-commands.ts';
import { optionOf, subcommandOf, textOf, type Words } from './words.ts';

const table = new Map<string, Command>(
  Object.entries({
    ...connectionCommands,
    ...keyCommands,
    ...timeoutCommands,
    ...listCommands,
    ...channelCommands,
    ...entryCommands,
    ...deleteCommands,
    ...groupCommands,
    ...readCommands,
    ...lockCommands,
    ...scriptCommands,
  }),
);
const ownArities = new Map(Object.entries({ MULTI: 1, EXEC: 1, DISCARD: 1, WATCH: -2, UNWATCH: 1 }));
const forSubscribers = new Set(['PING', 'QUIT', 'RESET']);
const besideStreams = new Set<ListRequest['kind']>(['type', 'delete', 'lock', 'token', 'unlock', 'prolong', 'timeout']);

export const commandNames: readonly string[] = [...table.keys(), ...ownArities.keys()];
export const weightOf = (name: string): number => table.get(name)?.weight ?? 1;
export const changesSubscriptions = (name: string): boolean => table.get(name)?.changesSubscriptions === true;
/** The commands behind such a one mean something else without it. */
export const governsNext = (name: string): boolean => name === 'MULTI' || name === 'WATCH' || name === 'SELECT';
export const needsLogin = (name: string): boolean => table.get(name)?.needsNoLogin !== true;

export const refused = (text: string): Call => ({ requests: [], reply: (writer) => writer.error(text) });
const ok: Call = { requests: [], reply: asOk };
const queued: Call = { requests: [], reply: (writer) => writer.status('QUEUED') };

/** Takes what commands have become, in order. */
export interface CallSink {
  /** The requests of `transaction` are those of this call and the ones that it covers. */
  add(call: Call, transaction?: ListTransaction | null): void;
  runAlone(run: (done: Done) => void): void;
}

export class Commands {
  /** Memory of the open transaction. */
  heldBytes = 0;
  readonly #client: Client & CallSink;
  /** Null: no transaction is open. `failed`: one of its commands was refused. */
  #queued: Call[] | 'failed' | null = null;
  /** Commands of the open transaction, each counted once for each key. */
  #weight = 0;
  /** `lost`: in an earlier session, or a WATCH was refused. */
  #watches: 'none' | 'some' | 'lost' = 'none';

  constructor(client: Client & CallSink) {
    this.#client = client;
  }

  sessionChanged(): void {
    if (this.#watches === 'some') this.#watches = 'lost';
  }

  reset(): void {
    [this.#queued, this.#watches, this.heldBytes] = [null, 'none', 0];
  }

  /** `name`: the first word in capitals. `bytes`: the command's memory. */
  take(name: string, all: Words, bytes: number): void {
    const command = table.get(name);
    const arity = command?.arity ?? ownArities.get(name);
    if (Array.isArray(this.#queued)) this.heldBytes += bytes;
    if (all.length === 0) return;
    if (arity === undefined)
      return this.#refuse(
        `ERR unknown command '${textOf(all[0])}': Warren supports only lists, channels and streams; see the Redis page of the Warren manual`,
      );
    if (name === 'EXEC' && all.length > 1) return this.#end(refused(asAbort(wrongArity(name).message)));
    if (arity < 0 ? all.length < -arity : all.length !== arity) return this.#refuse(wrongArity(name).message);
    const words = all.slice(1);
    if (this.#client.isSubscriberOnly && !changesSubscriptions(name) && !forSubscribers.has(name))
      this.#refuse(notForSubscribers(name, command, words));
    else if (command === undefined) this.#takeOwn(name, words);
    else if (
      this.#queued !== null &&
      ('call' in command ? command.changesSubscriptions : name !== 'QUIT' && name !== 'RESET')
    )
      this.#refuse(`ERR ${name} is not allowed inside a transaction`);
    else if ('call' in command) {
      const call = attempt(() => command.call(words, this.#client));
      if (call instanceof Unsupported) this.#refuse(call.message);
      else this.#add(call, command.weight);
    } else this.#client.runAlone((done) => command.alone(words, this.#client, done));
  }

  #refuse(text: string): void {
    if (this.#queued !== null) [this.#queued, this.heldBytes] = ['failed', 0];
    this.#client.add(refused(text));
  }

  #add(call: Call, weight = 1): void {
    if (this.#queued === null) return this.#client.add(call);
    if (this.#queued === 'failed') return this.#client.add(queued);
    const { transactionBytesMax, transactionCommandsMax } = this.#client.service.options;
    this.#weight += call.requests.reduce((sum, { keys }) => sum + keys.length, 0) || (call.reads?.length ?? weight);
    if (this.#weight > transactionCommandsMax)
      return this.#refuse(
        `ERR a transaction cannot have more than ${transactionCommandsMax} commands or keys (redis.transaction.commands.max)`,
      );
    if (this.heldBytes > transactionBytesMax)
      return this.#refuse(
        `ERR a transaction cannot be larger than ${transactionBytesMax} bytes (redis.transaction.bytes.max)`,
      );
    let error = call.refusal?.() ?? null;
    for (const request of call.requests) error ??= this.#client.login.lists!.refusal(request);
    if (error !== null) return this.#refuse(errorText(error));
    this.#queued.push(call.waitMilliseconds === undefined ? call : { ...call, waitMilliseconds: undefined });
    this.#client.add(queued);
  }

  #takeOwn(name: string, words: Words): void {
    const client = this.#client;
    if (this.#queued !== null) {
      if (name === 'EXEC') this.#execute(this.#queued);
      else if (name === 'DISCARD') this.#end(ok);
      else if (name === 'UNWATCH') this.#add(ok);
      else
        client.add(
          refused(name === 'MULTI' ? 'ERR MULTI calls can not be nested' : 'ERR WATCH inside MULTI is not allowed'),
        );
    } else if (name === 'MULTI') {
      [this.#queued, this.#weight] = [[], 0];
      client.add(ok);
    } else if (name === 'WATCH') {
      const watch = attempt(() => ({ requests: requestsOf('watch', words, client), reply: asOk }));
      const call = watch instanceof Unsupported ? refused(watch.message) : watch;
      if (this.#watches !== 'lost') this.#watches = call.requests.length > 0 ? 'some' : 'lost';
      client.add(call);
    } else if (name === 'UNWATCH') this.#end(ok);
    else client.add(refused(`ERR ${name} without MULTI`));
  }

  /** Ends the transaction and the watches, with this reply. */
  #end(call: Call): void {
    this.#client.add(this.#watches === 'none' ? call : { ...call, requests: [{ kind: 'unwatch', keys: [] }] });
    this.reset();
  }

  #execute(calls: readonly Call[] | 'failed'): void {
    if (calls === 'failed') return this.#end(refused('EXECABORT Transaction discarded because of previous errors.'));
    if (this.#watches === 'lost') return this.#end({ requests: [], reply: (writer) => writer.array(null) });
    const lists = this.#client.login.lists!;
    if (calls.some((call) => call.isOfStreams || call.requests.some((request) => lists.isOfStream(request))))
      return this.#executeOnStreams(calls);
    const covers = calls.length;
    const check: Call = {
      requests: [{ kind: 'check', keys: [] }],
      covers,
      reply: (writer, answer) => writer.array(answer === null ? null : covers),
    };
    this.#client.add(check, { requests: [check, ...calls].flatMap(({ requests }) => requests) });
    for (const call of calls) this.#client.add(call, null);
    this.reset();
  }

  #executeOnStreams(calls: readonly Call[]): void {
    const problem = this.#watches === 'none' ? problemOfSteps(calls) : 'WATCH cannot be used with stream commands';
    if (problem !== null) return this.#end(refused(asAbort(`ERR ${problem}; see the Redis page of the Warren manual`)));
    for (const call of transactionCalls(this.#client, calls)) this.#client.add(call);
    this.reset();
  }
}

/** Why a transaction with streams cannot be carried out, or null. */
function problemOfSteps(calls: readonly Call[]): string | null {
  const read = new Set<string>();
  for (const { requests, reads = [], empties = [] } of calls) {
    if (requests.some(({ kind }) => kind === 'expire' || kind === 'persist'))
      return 'a transaction that uses a stream cannot set or remove the expiry of any key. Streams cannot expire, so use MAXLEN or MINID to remove old entries';
    if (requests.some(({ kind }) => !besideStreams.has(kind)))
      return 'stream commands and list commands cannot be in the same transaction';
    const emptied = empties.find((key) => read.has(key));
    if (emptied !== undefined)
      return `reading and then emptying stream '${emptied}' could delete entries before they are read, because other clients can add entries between the two commands. Trim the stream with MINID instead`;
    for (const key of reads) read.add(key);
  }
  return null;
}

function notForSubscribers(name: string, command: Command | undefined, words: Words): string {
  const subcommands = words.length > 0 ? command?.subcommands : undefined;
  try {
    if (subcommands !== undefined) subcommandOf(name, subcommands, words);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return error.message;
  }
  const whole = subcommands === undefined ? name : `${name}|${optionOf(words[0])}`;
  const text = `ERR Can't execute '${whole.toLowerCase()}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`;
  return name === 'EXEC' ? asAbort(text) : text;
}

/** Bad arguments are told in the place of their command's reply, also within a transaction. */
function attempt(make: () => Call): Call | Unsupported {
  try {
    return make();
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return error instanceof Unsupported ? error : refused(error.message);
  }
}
