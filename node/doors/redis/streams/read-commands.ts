// XREAD and XREADGROUP, which read several streams and can wait. No state.

import type { EntryId } from '../../../../cluster/index.ts';
import type {
  Awaited,
  EntryStream,
  Plan,
  PlannedRequest,
  Selection,
  Span,
  Steps,
} from '../../../broker/entries/api.ts';
import { keyOfQueue } from '../databases.ts';
import { Refusal, syntaxError, Unsupported } from '../errors.ts';
import type { Call, Client, Command } from '../service.ts';
import { integerOf, keyOf, nameOf, optionOf, type Words } from '../words.ts';
import { gather, loneCall, spansOf, type Write, whenWritable, written } from './calls.ts';
import { noKeyOrGroup } from './group-commands.ts';
import { firstId, idAfter, idOf } from './ids.ts';

interface Terms {
  readonly client: Client;
  readonly count: number;
  /** Null for XREAD. */
  readonly member: { readonly group: string; readonly consumer: string; readonly isPending: boolean } | null;
}

/** One stream of a command. */
interface Source {
  readonly key: string;
  /** The entries after this id are wanted. Null: new ones, until that id is known; for a group always. */
  after: EntryId | null;
  stream: EntryStream | null;
  /** No entry before this offset is wanted. */
  next: number;
  /** For XREAD: all entries from `next` on are. */
  isPlaced: boolean;
}

interface Found {
  readonly source: Source;
  readonly spans: readonly Span[];
  /** Pending entries that were trimmed or deleted. */
  readonly removed: readonly EntryId[];
}

/** Each repeat of a stream would search and read it again. */
const repeatsMax = 8;

const reading = (isOfGroup: boolean): Command => ({
  arity: isOfGroup ? -7 : -4,
  call(words, client) {
    const { at, waitMilliseconds, ...terms } = readOptions(words, isOfGroup);
    const { keysMax } = client.service.options;
    const streams = (words.length - at) / 2;
    if (streams > keysMax)
      throw new Unsupported(`ERR a command cannot read more than ${keysMax} streams (redis.keys.max)`);
    const sources = words.slice(at, at + streams).map((word, place): Source => {
      return {
        key: keyOf(word, client),
        after: afterOf(words[at + streams + place], isOfGroup),
        stream: null,
        next: 0,
        isPlaced: false,
      };
    });
    const keys = sources.map(({ key }) => key);
    if (keys.length - new Set(keys).size > repeatsMax)
      throw new Refusal('ERR the command has too many duplicate stream keys: list each key once');
    const run = (steps: Steps | null, call: Call) =>
      read({ client, ...terms }, sources, steps, call.waitMilliseconds ?? 0);
    const plan: Plan = (earlier) =>
      isOfGroup
        ? planForGroup({ client, ...terms }, sources, earlier)
        : sources.map((source) => plannedSearch(client, source, terms.count));
    const call = loneCall(client, { keys, uses: ['read'], plan }, run);
    const takesEntries = isOfGroup && sources.some(({ after }) => after === null);
    return { ...call, waitMilliseconds, reads: keys, onlyReads: !isOfGroup, takesEntries };
  },
});

/** `at`: the first key. */
function readOptions(words: Words, isOfGroup: boolean) {
  let [count, isPending, at] = [0, true, 0];
  let waitMilliseconds: number | undefined;
  let names: Words = [];
  for (; ; at++) {
    const [option, more] = [optionOf(words[at]), words.length - 1 - at];
    if (option === 'STREAMS' && more > 0) break;
    if (!isOfGroup && ((option === 'GROUP' && more > 1) || option === 'NOACK'))
      throw new Refusal(`ERR The ${option} option is only supported by XREADGROUP. You called XREAD instead.`);
    if (option === 'BLOCK' && more > 0) waitMilliseconds = waitOf(words[++at]);
    else if (option === 'COUNT' && more > 0) count = integerOf(words[++at]);
    else if (option === 'GROUP' && more > 1) names = [words[++at]!, words[++at]!];
    else if (option === 'NOACK') isPending = false;
    else throw syntaxError();
  }
  if ((words.length - ++at) % 2 === 1) {
    const [name, sign] = isOfGroup ? ['xreadgroup', '>'] : ['xread', '$'];
    throw new Refusal(
      `ERR Unbalanced '${name}' list of streams: for each stream key an ID or '${sign}' must be specified.`,
    );
  }
  if (isOfGroup && names.length === 0) throw new Refusal('ERR Missing GROUP option for XREADGROUP');
  const member = isOfGroup
    ? { group: nameOf(names[0], 'group'), consumer: nameOf(names[1], 'consumer'), isPending }
    : null;
  return { at, waitMilliseconds, member, count: count > 0 ? count : Number.POSITIVE_INFINITY };
}

function waitOf(word: Buffer | undefined): number {
  const milliseconds = integerOf(word, 'timeout is not an integer or out of range');
  if (milliseconds < 0) throw new Refusal('ERR timeout is negative');
  return milliseconds || Number.POSITIVE_INFINITY;
}

function afterOf(word: Buffer | undefined, isOfGroup: boolean): EntryId | null {
  const text = optionOf(word);
  if (text === (isOfGroup ? '>' : '$')) return null;
  if (text === '$')
    throw new Refusal(
      'ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.',
    );
  if (text === '>')
    throw new Refusal(
      'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.',
    );
  return idOf(word);
}

async function read(terms: Terms, sources: Source[], steps: Steps | null, waitMilliseconds: number): Promise<Write> {
  const { client, member } = terms;
  let hasWaited = false;
  for (let [left, isFirst] = [waitMilliseconds, true]; ; isFirst = false) {
    await Promise.all(sources.map((source) => open(client, source, steps)));
    const found = member === null ? await findAfter(terms, sources) : await findForGroup(terms, sources, isFirst);
    if (found.length > 0 && (await write(client, found, member !== null))) return written;
    if (found.length > 0) continue;
    const awaited = sources.map(
      ({ key, stream, next }): Awaited => ({ key, stream, next, group: member?.group ?? null }),
    );
    if (left > 0) left = await park(client, client.login.entries.wait(awaited, left, !hasWaited));
    hasWaited = true;
    if (left === 0) return (writer) => writer.array(null);
  }
}

function park(client: Client, wait: Promise<number>): Promise<number> {
  client.setParked(true);
  return wait.finally(() => client.setParked(false));
}

async function open({ login }: Client, source: Source, steps: Steps | null): Promise<void> {
  const stream = await login.entries.open(source.key, 'read', false, steps);
  if (stream?.uid !== source.stream?.uid) Object.assign(source, { stream, isPlaced: false });
}

const selectionOf = ({ after }: Source, count: number): Selection => ({
  bounds: after === null ? [] : [idAfter(after)],
  count,
  isBackwards: false,
});

const plannedSearch = ({ login }: Client, source: Source, count: number): PlannedRequest => ({
  key: source.key,
  use: 'read',
  request: login.entries.selectionRequest(selectionOf(source, count)),
});

/** The request that gives the consumer its entries of one stream, out of `streams`. */
function requestFor({ client, count: wanted, member }: Terms, { after }: Source, streams: number) {
  const { group, consumer, isPending } = member!;
  const count = Math.min(wanted, Math.ceil(client.service.options.pendingReplyMax / streams));
  return after === null
    ? ({ kind: 'deliver', group, consumer, count, isPending } as const)
    : ({ kind: 'repeat', group, consumer, from: idAfter(after), count } as const);
}

/** The requests of `findForGroup`. As there, nothing is delivered unless all streams have the group. */
async function planForGroup(terms: Terms, sources: readonly Source[], earlier: readonly PlannedRequest[]) {
  const { client } = terms;
  const { group } = terms.member!;
  if (client.hasHungUp && sources.some(({ after }) => after === null)) return [];
  const requests = sources.map(
    (source): PlannedRequest => ({ key: source.key, use: 'read', request: requestFor(terms, source, sources.length) }),
  );
  if (sources.length === 1) return requests;
  const changesGroup = ({ request }: PlannedRequest) =>
    request?.kind === 'clear' ||
    ((request?.kind === 'create' || request?.kind === 'destroy') && request.group === group);
  const hasGroup = async ({ key }: Source) => {
    const change = earlier.findLast((planned) => planned.key === key && changesGroup(planned))?.request;
    return change ? change.kind === 'create' : client.login.entries.ask(key, 'read', { kind: 'check', group }, null);
  };
  const checks = sources.map(({ key }): PlannedRequest => ({ key, use: 'read', request: { kind: 'check', group } }));
  return (await Promise.all(sources.map(hasGroup))).every(Boolean) ? [...checks, ...requests] : checks;
}

async function findAfter({ count }: Terms, sources: readonly Source[]): Promise<Found[]> {
  const find = async (source: Source): Promise<Found[]> => {
    const { stream } = source;
    const end = source.isPlaced ? await stream!.end() : null;
    let spans: readonly Span[] =
      end !== null && end > source.next ? [[source.next, Math.min(end, source.next + count)]] : [];
    if (end === null) {
      const found = await stream?.select(selectionOf(source, count));
      source.after ??= found?.state.last ?? firstId;
      if (!found) return [];
      const { state } = found;
      // Further entries can have ids before one of the future.
      source.isPlaced = (source.after[0] - state.last[0] || source.after[1] - state.last[1]) <= 0;
      [source.next, spans] = [state.next, found.spans];
    }
    if (spans.length === 0) return [];
    // If all of these are trimmed before they are read, the next ones must be found.
    source.isPlaced = false;
    return [{ source, spans, removed: [] }];
  };
  return (await Promise.all(sources.map(find))).flat();
}

async function findForGroup(terms: Terms, sources: readonly Source[], isFirst: boolean) {
  const { group } = terms.member!;
  const known = <T>({ key }: Source, answer: T | null | undefined): T => {
    if (answer === null || answer === undefined) throw noKeyOrGroup(key, group, ' in XREADGROUP with GROUP option');
    return answer;
  };
  if (isFirst && sources.length > 1) {
    const checks = await Promise.all(sources.map(({ stream }) => stream?.ask({ kind: 'check', group })));
    for (const [at, source] of sources.entries()) known(source, checks[at]);
  }
  const find = async (source: Source): Promise<Found[]> => {
    const request = requestFor(terms, source, sources.length);
    if (request.kind === 'repeat') {
      const { ids, first, deleted } = known(source, await source.stream?.ask(request));
      const offsets = new Set(deleted);
      const { removed = [], kept = [] } = Object.groupBy(ids, ([, offset]) =>
        offset < first || offsets.has(offset) ? 'removed' : 'kept',
      );
      return [{ source, spans: spansOf(kept), removed }];
    }
    const { first, next, spans = [[first, next]] } = known(source, await source.stream?.ask(request));
    source.next = next;
    return next > first ? [{ source, spans, removed: [] }] : [];
  };
  // Entries that the consumer has got must reach it, whatever has become of another stream.
  const outcomes = await Promise.allSettled(sources.map(find));
  const found = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? outcome.value : []));
  const failure = outcomes.find((outcome) => outcome.status === 'rejected');
  if (failure !== undefined && found.every(({ spans }) => spans.length === 0)) throw failure.reason;
  return found;
}

/** False: nothing was written, because the new entries of all streams were trimmed meanwhile. */
async function write(client: Client, found: readonly Found[], isOfGroup: boolean): Promise<boolean> {
  const { writer } = client;
  for (const [at, { source, spans, removed }] of found.entries()) {
    if (client.isWriting) await whenWritable(client);
    const entries = await gather(client, source.stream!, spans, { removed });
    const isHistory = isOfGroup && source.after !== null;
    if (!client.isWriting && entries.count === 0 && !isHistory) continue;
    if (!client.isWriting) client.beginWriting().pairs(found.length - at);
    if (writer.version === 2) writer.array(2);
    writer.value(keyOfQueue(source.key));
    writer.array(entries.count);
    await entries.write();
  }
  return client.isWriting;
}

export const readCommands: Readonly<Record<string, Command>> = { XREAD: reading(false), XREADGROUP: reading(true) };
