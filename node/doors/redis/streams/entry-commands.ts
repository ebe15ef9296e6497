// The commands that add to streams, trim and describe them, and read their ranges. No state.

import type { EntryAnswers } from '../../../../cluster/index.ts';
import type {
  EntryRequest,
  EntryStream,
  PlannedRequest,
  Span,
  Steps,
  StreamState,
} from '../../../broker/entries/api.ts';
import { Refusal, syntaxError, Unsupported, wrongArity } from '../errors.ts';
import type { Call, Client, Command } from '../service.ts';
import { integerOf, keyOf, nameOf, optionOf, type Subcommands, subcommandOf, type Words } from '../words.ts';
import type { Value } from '../writer.ts';
import { gather, loneCall, promptCall, usesOf, type Write, written } from './calls.ts';
import { encodeEntries, messageOf } from './fields.ts';
import { byName, noGroupFor } from './group-commands.ts';
import { firstId, idAfter, idOf, idText, startOf, stopOf } from './ids.ts';

interface Trimming {
  readonly trim: EntryRequest<'trim'> | null;
  /** The trim is by an id, and must be exact: the node may have to find that entry. */
  readonly mustLocate: boolean;
  readonly makesStream: boolean;
  /** The first word that is no option. */
  readonly end: number;
}

function readTrimming(words: Words, isAdding: boolean): Trimming {
  let bound: Pick<EntryRequest<'trim'>, 'keep' | 'id'> | null = null;
  let [isExact, makesStream, limit, at] = [true, true, -1, 1];
  for (; at < words.length; at++) {
    const [option, more] = [optionOf(words[at]), words.length - 1 - at];
    if ((option === 'MAXLEN' || option === 'MINID') && more > 0) {
      if (bound !== null)
        throw new Refusal('ERR syntax error, MAXLEN and MINID options at the same time are not compatible');
      if (more > 1 && /^[~=]$/.test(optionOf(words[at + 1]))) isExact = optionOf(words[++at]) === '=';
      bound = option === 'MINID' ? { id: idOf(words[++at]) } : { keep: countOf(option, words[++at]) };
    } else if (option === 'LIMIT' && more > 0) limit = countOf(option, words[++at]);
    else if (option === 'NOMKSTREAM' && isAdding) makesStream = false;
    else if (!isAdding) throw syntaxError();
    else {
      if (option !== '*') idOf(Buffer.from(words[at]!.toString('latin1', 0, 128).replace(/^(\d+)-\*$/, '$1')));
      break;
    }
  }
  if (limit > 0 && bound === null)
    throw new Refusal('ERR syntax error, LIMIT cannot be used without specifying a trimming strategy');
  if (!isAdding && bound === null) throw new Refusal('ERR syntax error, XTRIM must be called with a trimming strategy');
  if (limit >= 0 && isExact) throw new Refusal('ERR syntax error, LIMIT cannot be used without the special ~ option');
  const trim = bound && { kind: 'trim' as const, ...bound, limit: Math.max(0, limit) };
  return { trim, mustLocate: isExact && bound?.id !== undefined, makesStream, end: at };
}

function countOf(option: string, word: Buffer | undefined): number {
  const count = integerOf(word);
  if (count < 0) throw new Refusal(`ERR The ${option} argument must be >= 0.`);
  return count;
}

/** Returns how many entries it has removed. */
async function trimExactly({ login }: Client, key: string, trim: EntryRequest<'trim'>, steps: Steps | null) {
  const stream = await login.entries.open(key, 'trim', false, steps);
  const rough = await stream?.ask(trim);
  const offset = rough?.isExact === false ? (await stream!.locate([trim.id!]))?.offsets[0] : undefined;
  const rest = offset === undefined ? null : await stream!.ask({ kind: 'trim', offset, limit: 0 });
  return (rough?.removed ?? 0) + (rest?.removed ?? 0);
}

/** The requests of `trimExactly`. */
async function planExactTrim({ login }: Client, key: string, trim: EntryRequest<'trim'>): Promise<PlannedRequest[]> {
  const stream = await login.entries.open(key, 'trim', false, null);
  const offset = (await stream?.locate([trim.id!]))?.offsets[0] ?? 0;
  return [trim, { kind: 'trim', offset, limit: 0 } as const].map((request) => ({ key, use: 'trim', request }));
}

const withValue =
  (value: Value): Write =>
  (writer) =>
    writer.value(value);

function add(words: Words, client: Client): Call {
  const key = keyOf(words[0], client);
  const { trim, mustLocate, makesStream, end } = readTrimming(words, true);
  const fields = words.slice(end + 1);
  if (fields.length === 0 || fields.length % 2 === 1) throw wrongArity('xadd');
  if (optionOf(words[end]) !== '*')
    throw new Unsupported("ERR Warren assigns entry IDs itself: call XADD with '*', and store your own ID in a field");
  const { properties, body } = messageOf(fields);
  const { entryBytesMax } = client.service.options;
  if (body.length > entryBytesMax) throw new Unsupported(`ERR an entry cannot be larger than ${entryBytesMax} bytes`);
  const entry = { properties, body, makesStream, trim };
  const run = async (steps: Steps | null) => {
    const id = await client.login.entries.add(key, entry, steps);
    if (mustLocate && id !== null) await trimExactly(client, key, trim!, steps);
    return withValue(id && idText(id));
  };
  const plan = () => {
    const adding: PlannedRequest = { key, use: 'add', makes: makesStream, entry };
    return mustLocate ? planExactTrim(client, key, trim!).then((trims) => [adding, ...trims]) : [adding];
  };
  const creates = makesStream ? key : undefined;
  const uses = { keys: [key], uses: trim === null ? (['add'] as const) : (['add', 'trim'] as const), plan, creates };
  return mustLocate ? loneCall(client, uses, run) : promptCall(client, 'XADD', uses, run);
}

function trim(words: Words, client: Client): Call {
  const key = keyOf(words[0], client);
  const { trim: request, mustLocate } = readTrimming(words, false);
  const uses = usesOf(key, 'trim', request!);
  if (mustLocate) {
    const plan = () => planExactTrim(client, key, request!);
    return loneCall(client, { ...uses, plan }, async (steps) =>
      withValue(await trimExactly(client, key, request!, steps)),
    );
  }
  const call = promptCall(client, 'XTRIM', uses, async (steps) =>
    withValue((await client.login.entries.ask(key, 'trim', request!, steps))?.removed ?? 0),
  );
  return request!.keep === 0 ? { ...call, empties: [key] } : call;
}

const plainState = { kind: 'state', bounds: [] } as const;

const lengthOf = ({ first, next, deleted }: EntryAnswers['state'] | StreamState): number =>
  next - first - (deleted?.count ?? 0);

function length([word]: Words, client: Client): Call {
  const key = keyOf(word, client);
  return promptCall(client, 'XLEN', usesOf(key, 'see', plainState), async (steps) => {
    const state = await client.login.entries.ask(key, 'see', plainState, steps);
    return withValue(state === null ? 0 : lengthOf(state));
  });
}

const range = (isBackwards: boolean): Command => ({
  arity: -4,
  call([word, one, other, ...options], client) {
    const [key, start, stop] = [
      keyOf(word, client),
      startOf(isBackwards ? other : one),
      stopOf(isBackwards ? one : other),
    ];
    let count = Number.POSITIVE_INFINITY;
    for (let at = 0; at < options.length; at += 2) {
      if (optionOf(options[at]) !== 'COUNT' || at + 1 === options.length) throw syntaxError();
      count = Math.max(0, integerOf(options[at + 1]));
    }
    const selection = { bounds: [start, idAfter(stop)], count, isBackwards };
    const call = loneCall(
      client,
      usesOf(key, 'read', client.login.entries.selectionRequest(selection)),
      async (steps) => {
        const stream = await client.login.entries.open(key, 'read', false, steps);
        const found = await stream?.select(selection);
        if (!found) return withValue([]);
        if (count === 0) return (writer) => writer.array(null);
        const entries = await gather(client, stream!, found.spans, { isBackwards });
        client.writer.array(entries.count);
        await entries.write();
        return written;
      },
    );
    return { ...call, reads: [key], onlyReads: true };
  },
});

/** How often XINFO STREAM begins again because the entries at its ends were trimmed. */
const attemptsMax = 3;

type Description = (stream: EntryStream, words: Words, client: Client) => Promise<Write | null>;

const describeStream: Description = async (stream, [, option], client) => {
  if (optionOf(option) === 'FULL')
    throw new Refusal('ERR Warren does not support XINFO STREAM FULL: use XINFO GROUPS, XINFO CONSUMERS and XPENDING');
  if (option !== undefined)
    throw new Refusal("ERR unknown subcommand or wrong number of arguments for 'STREAM'. Try XINFO HELP.");
  for (let attempt = 1; ; attempt++) {
    const state = await stream.locate([]);
    if (state === null) return null;
    const { first, next, last, groups, deleted } = state;
    const end = deleted?.end ?? next;
    const ends: Span[] =
      first === next
        ? []
        : [
            [first, first + 1],
            [end - 1, end],
          ];
    const entries = [];
    for await (const piece of stream.read(ends)) entries.push(...piece.entries);
    // Trimmed meanwhile.
    if (entries.length < ends.length && attempt < attemptsMax) continue;
    const [oldest, newest = oldest] = entries;
    const figures = {
      length: lengthOf(state),
      'radix-tree-keys': 0,
      'radix-tree-nodes': 0,
      'last-generated-id': idText(last),
      'max-deleted-entry-id': idText(deleted?.highest ?? firstId),
      'entries-added': next,
      'recorded-first-entry-id': idText(oldest === undefined ? firstId : [oldest.time, oldest.offset]),
      groups,
    };
    return (writer) => {
      writer.map(Object.keys(figures).length + 2);
      for (const value of Object.entries(figures).flat()) writer.value(value);
      for (const [name, entry] of [
        ['first-entry', oldest],
        ['last-entry', newest],
      ] as const) {
        writer.value(name);
        if (entry === undefined) writer.value(null);
        else client.writeEntries(encodeEntries([entry]));
      }
    };
  }
};

const tableOf = (names: readonly string[], rows: readonly (readonly [string, ...Value[]])[]): Write =>
  withValue(byName(rows).map((row) => new Map(names.map((name, at) => [name, row[at] as Value]))));

const describeGroups: Description = async (stream) => {
  const groups = await stream.ask({ kind: 'groups' });
  const rows = groups?.map(
    ([name, consumers, pending, last, next, lag]) => [name, consumers, pending, idText(last), next, lag] as const,
  );
  return rows === undefined
    ? null
    : tableOf(['name', 'consumers', 'pending', 'last-delivered-id', 'entries-read', 'lag'], rows);
};

const describeConsumers: Description = async (stream, [key, word], client) => {
  const group = nameOf(word, 'group');
  const consumers = await stream.ask({ kind: 'consumers', group });
  if (consumers === null) throw noGroupFor(keyOf(key, client), group);
  return tableOf(['name', 'pending', 'idle', 'inactive'], consumers);
};

/** Each with the request that it makes, given the name of a group. */
const descriptions: Subcommands<readonly [Description, (group: Buffer | undefined) => EntryRequest]> = {
  STREAM: [1, Number.POSITIVE_INFINITY, [describeStream, () => plainState]],
  GROUPS: [1, 1, [describeGroups, () => ({ kind: 'groups' })]],
  CONSUMERS: [2, 2, [describeConsumers, (group) => ({ kind: 'consumers', group: nameOf(group, 'group') })]],
};

function describe(words: Words, client: Client): Call {
  const [[run, requestOf], key] = [subcommandOf('XINFO', descriptions, words), keyOf(words[1], client)];
  return loneCall(client, usesOf(key, 'read', requestOf(words[2])), async (steps) => {
    const stream = await client.login.entries.open(key, 'read', false, steps);
    const write = stream && (await run(stream, words.slice(1), client));
    if (write === null) throw new Refusal('ERR no such key');
    return write;
  });
}

const refused = (arity: number, text: string): Command => ({
  arity,
  call() {
    throw new Unsupported(`ERR ${text}`);
  },
});

export const entryCommands: Readonly<Record<string, Command>> = {
  XADD: { arity: -5, call: add },
  XTRIM: { arity: -4, call: trim },
  XLEN: { arity: 2, call: length },
  XRANGE: range(false),
  XREVRANGE: range(true),
  XINFO: { arity: -2, subcommands: descriptions, call: describe },
  XSETID: refused(-3, 'Warren does not support XSETID, because it assigns entry IDs itself'),
};
