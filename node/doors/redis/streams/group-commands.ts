// The commands of the consumer groups of streams, except XREADGROUP. No state.

import type { EntryAnswers, EntryId, EntryKind } from '../../../../cluster/index.ts';
import type { EntryRequest, EntryStream, PlannedRequest } from '../../../broker/entries/api.ts';
import { keyOfQueue } from '../databases.ts';
import { Refusal, syntaxError, Unsupported } from '../errors.ts';
import type { Call, Client, Command } from '../service.ts';
import { integerOf, keyOf, nameOf, optionOf, type Subcommands, subcommandOf, textOf, type Words } from '../words.ts';
import {
  chunksOf,
  existingIds,
  gather,
  loneCall,
  promptCall,
  spansOf,
  type Uses,
  type Write,
  written,
} from './calls.ts';
import { boundOf, idAfter, idOf, idText, readId, startOf, stopOf } from './ids.ts';

export const noGroupFor = (key: string, group: string): Refusal =>
  new Refusal(`NOGROUP No such consumer group '${group}' for key name '${keyOfQueue(key)}'`);
export const noKeyOrGroup = (key: string, group: string, where = ''): Refusal =>
  new Refusal(`NOGROUP No such key '${keyOfQueue(key)}' or consumer group '${group}'${where}`);

/** Ordered by the bytes of their names. */
export const byName = <Row extends readonly [string, ...unknown[]]>(rows: readonly Row[]): Row[] =>
  rows
    .map((row) => ({ row, name: Buffer.from(row[0]) }))
    .sort((a, b) => Buffer.compare(a.name, b.name))
    .map(({ row }) => row);

/** The operation of a command, or a function that finds it by reading the stream; null: there is no stream yet. */
type Operation<Kind extends EntryKind> =
  EntryRequest<Kind> | ((stream: EntryStream | null) => Promise<EntryRequest<Kind>>);

const requestOf = async <Kind extends EntryKind>(operation: Operation<Kind>, stream: EntryStream | null) =>
  typeof operation === 'function' ? operation(stream) : operation;

function groupUses({ login }: Client, key: string, operation: Operation<EntryKind>, makes = false): Uses {
  const planned = (request: EntryRequest): PlannedRequest[] => [{ key, use: 'read', makes, request }];
  const plan = () =>
    typeof operation === 'function'
      ? login.entries.open(key, 'read', false, null).then(operation).then(planned)
      : planned(operation);
  return { keys: [key], uses: ['read'], plan, creates: makes ? key : undefined };
}

const groupCall = <Kind extends EntryKind>(
  client: Client,
  [key, group]: readonly [string, string],
  operation: Operation<Kind>,
  reply: (answer: EntryAnswers[Kind], stream: EntryStream) => Promise<Write> | Write,
) =>
  loneCall(client, groupUses(client, key, operation as Operation<EntryKind>), async (steps) => {
    const stream = await client.login.entries.open(key, 'read', false, steps);
    const answer = stream && (await stream.ask(await requestOf(operation, stream)));
    if (answer === null) throw noKeyOrGroup(key, group);
    return reply(answer, stream!);
  });

// -- XGROUP -----------------------------------------------------------------------------------------------------------------------

/** How often MKSTREAM makes its stream again. */
const remakesMax = 8;

interface Change {
  readonly makes?: boolean;
  readonly operation: Operation<'create' | 'move' | 'destroy' | 'join' | 'leave'>;
}

function placing(kind: 'create' | 'move', group: string, [word, ...options]: Words, name: string): Change {
  let makes = false;
  for (let at = 0; at < options.length; at++) {
    const option = optionOf(options[at]);
    if (option === 'MKSTREAM' && kind === 'create') makes = true;
    else if (option !== 'ENTRIESREAD' || at + 1 === options.length)
      throw new Refusal(`ERR unknown subcommand or wrong number of arguments for '${name}'. Try XGROUP HELP.`);
    else if (integerOf(options[++at]) < -1) throw new Refusal('ERR value for ENTRIESREAD must be positive or -1');
  }
  const last = optionOf(word) === '$' ? null : kind === 'create' ? idOf(word) : boundOf(word);
  if (last === null) return { makes, operation: { kind, group, start: null } };
  const operation = async (stream: EntryStream | null) => {
    const next = (await stream?.locate([idAfter(last)]))?.offsets[0] ?? 0;
    return { kind, group, start: { last, next } };
  };
  return { makes, operation };
}

const ofConsumer =
  (kind: 'join' | 'leave') =>
  (group: string, [word]: Words): Change => {
    const consumer = nameOf(word, 'consumer');
    return { operation: { kind, group, consumer } };
  };

const changes: Subcommands<(group: string, words: Words, name: string) => Change> = {
  CREATE: [3, Number.POSITIVE_INFINITY, (...given) => placing('create', ...given)],
  SETID: [3, Number.POSITIVE_INFINITY, (...given) => placing('move', ...given)],
  DESTROY: [2, 2, (group) => ({ operation: { kind: 'destroy', group } })],
  CREATECONSUMER: [3, 3, ofConsumer('join')],
  DELCONSUMER: [3, 3, ofConsumer('leave')],
};

function change(words: Words, client: Client): Call {
  const [read, key, group] = [
    subcommandOf('XGROUP', changes, words),
    keyOf(words[1], client),
    nameOf(words[2], 'group'),
  ];
  const { makes = false, operation } = read(group, words.slice(3), textOf(words[0]));
  const run = async (stream: EntryStream) => {
    const request = await requestOf(operation, stream);
    const answer = await stream.ask(request);
    if (request.kind !== 'create' && request.kind !== 'move') return answer;
    if (answer === false) throw new Refusal('BUSYGROUP Consumer Group name already exists');
    return answer && 'OK';
  };
  return loneCall(client, groupUses(client, key, operation, makes), async (steps) => {
    const stream = await client.login.entries.open(key, 'read', makes, steps);
    if (stream === null)
      throw new Refusal(
        'ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.',
      );
    let answer = await run(stream);
    // Another client has deleted the stream.
    for (let left = remakesMax; answer === null && makes && left > 0; left--)
      answer = await run((await client.login.entries.open(key, 'read', true, steps))!);
    if (answer === null) throw noGroupFor(key, group);
    return (writer) => (answer === 'OK' ? writer.status(answer) : writer.value(Number(answer)));
  });
}

// -- pending entries --------------------------------------------------------------------------------------------------------------

function acknowledge([word, name, ...words]: Words, client: Client): Call {
  const [key, group, ids] = [keyOf(word, client), nameOf(name, 'group'), words.map((id) => idOf(id))];
  const requests = Array.from(
    chunksOf(ids, client.service.options.pendingReplyMax),
    (some) => ({ kind: 'acknowledge', group, ids: some }) as const,
  );
  const plan = () => requests.map((request): PlannedRequest => ({ key, use: 'read', request }));
  return promptCall(client, 'XACK', { keys: [key], uses: ['read'], plan }, async (steps) => {
    const asked = requests.map((request) => client.login.entries.ask(key, 'read', request, steps));
    const count = (await Promise.all(asked)).reduce((sum: number, some) => sum + (some ?? 0), 0);
    return (writer) => writer.value(count);
  });
}

function summarise({ count, ends, consumers }: EntryAnswers['summary']): Write {
  return (writer) => {
    writer.array(4);
    for (const value of [count, ...(count === 0 ? [null, null] : ends.map(idText))]) writer.value(value);
    if (count === 0) writer.array(null);
    else writer.value(byName(consumers).map(([name, pending]) => [name, `${pending}`]));
  };
}

function listPending([word, name, ...words]: Words, client: Client): Call {
  const [key, group] = [keyOf(word, client), nameOf(name, 'group')];
  if (words.length === 0) return groupCall<'summary'>(client, [key, group], { kind: 'summary', group }, summarise);
  if (words.length < 3 || words.length > 6) throw syntaxError();
  const hasIdle = optionOf(words[0]) === 'IDLE';
  const idleMin = hasIdle ? Math.max(0, integerOf(words[1])) : 0;
  const [start, stop, most, owner] = words.slice(hasIdle ? 2 : 0);
  if (most === undefined) throw syntaxError();
  const { pendingReplyMax } = client.service.options;
  const count = Math.max(0, Math.min(integerOf(most), pendingReplyMax + 1));
  const search = { group, from: startOf(start), to: stopOf(stop), count, idleMin };
  const request = { kind: 'pending', ...search, ...(owner && { consumer: nameOf(owner, 'consumer') }) } as const;
  return groupCall<'pending'>(client, [key, group], request, (rows) => {
    if (rows.length > pendingReplyMax) throw tooMany(pendingReplyMax);
    return (writer) => writer.value(rows.map(([id, ...others]) => [idText(id), ...others]));
  });
}

const tooMany = (max: number): Refusal =>
  new Unsupported(
    `ERR a command cannot specify or return more than ${max} pending entries (redis.pending.reply.max): request fewer`,
  );

/** Reads claimed entries, and returns what writes their array. */
async function gatherClaimed(client: Client, stream: EntryStream, ids: readonly EntryId[], delivers: boolean) {
  const entries = delivers ? await gather(client, stream, spansOf(ids)) : null;
  return async () => {
    if (entries === null) return client.writer.value(ids.map(idText));
    client.writer.array(entries.count);
    await entries.write();
  };
}

function claim([word, name, owner, idle, ...words]: Words, client: Client): Call {
  const [key, group, consumer] = [keyOf(word, client), nameOf(name, 'group'), nameOf(owner, 'consumer')];
  const idleMin = Math.max(0, integerOf(idle, 'Invalid min-idle-time argument for XCLAIM'));
  const ids: EntryId[] = [];
  while (ids.length < words.length && readId(words[ids.length]) !== null) ids.push(idOf(words[ids.length]));
  if (ids.length > client.service.options.pendingReplyMax) throw tooMany(client.service.options.pendingReplyMax);
  let [forces, delivers] = [false, true];
  let when: Pick<EntryRequest<'claim'>, 'idle' | 'time'> = {};
  let others: Pick<EntryRequest<'claim'>, 'deliveries' | 'last'> = {};
  for (let at = ids.length; at < words.length; at++) {
    const [option, hasValue] = [optionOf(words[at]), at + 1 < words.length];
    if (option === 'FORCE') forces = true;
    else if (option === 'JUSTID') delivers = false;
    else if (option === 'LASTID' && hasValue) others = { ...others, last: idOf(words[++at]) };
    else if (!/^(IDLE|TIME|RETRYCOUNT)$/.test(option) || !hasValue)
      throw new Refusal(`ERR Unrecognized XCLAIM option '${textOf(words[at])}'`);
    else {
      const value = integerOf(words[++at], `Invalid ${option} option argument for XCLAIM`);
      if (option !== 'RETRYCOUNT') when = value < 0 ? {} : option === 'IDLE' ? { idle: value } : { time: value };
      else if (value >= 0) others = { ...others, deliveries: value };
    }
  }
  const request = { kind: 'claim', group, consumer, idleMin, delivers, ids, forced: [], ...when, ...others } as const;
  const forcing = async (stream: EntryStream | null) => ({
    ...request,
    forced: stream === null ? [] : await existingIds(stream, ids),
  });
  return groupCall<'claim'>(client, [key, group], forces ? forcing : request, async (claimed, stream) => {
    await (await gatherClaimed(client, stream, claimed, delivers))();
    return written;
  });
}

function claimFrom([word, name, owner, idle, start, ...options]: Words, client: Client): Call {
  const [key, group, consumer] = [keyOf(word, client), nameOf(name, 'group'), nameOf(owner, 'consumer')];
  const idleMin = Math.max(0, integerOf(idle, 'Invalid min-idle-time argument for XAUTOCLAIM'));
  const from = startOf(start);
  let [wanted, delivers] = [100, true];
  for (let at = 0; at < options.length; at++) {
    const option = optionOf(options[at]);
    if (option === 'JUSTID') delivers = false;
    else if (option === 'COUNT' && at + 1 < options.length) wanted = integerOf(options[++at], 'COUNT must be > 0', 1);
    else throw syntaxError();
  }
  const count = Math.min(wanted, client.service.options.pendingReplyMax);
  const request = { kind: 'claimFrom', group, consumer, idleMin, delivers, from, count } as const;
  return groupCall<'claimFrom'>(client, [key, group], request, async (claimed, stream) => {
    const write = await gatherClaimed(client, stream, claimed.ids, delivers);
    client.beginWriting().array(3);
    client.writer.value(idText(claimed.next));
    await write();
    return (writer) => writer.value(claimed.trimmed.map(idText));
  });
}

export const groupCommands: Readonly<Record<string, Command>> = {
  XGROUP: { arity: -2, subcommands: changes, call: change },
  XACK: { arity: -4, call: acknowledge },
  XPENDING: { arity: -3, call: listPending },
  XCLAIM: { arity: -6, call: claim },
  XAUTOCLAIM: { arity: -6, call: claimFrom },
};
