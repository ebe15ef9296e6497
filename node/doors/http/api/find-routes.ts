// Routes that find messages in a queue or a topic, and replay chosen ones.
//
// Stateless: a request does one step of a search, and its answer has the cursor for the next one.

import { readTime, timesAllowed } from '../../../base/quantities.ts';
import type { StoredMessage } from '../../../broker/api.ts';
import type { Criteria, Match, MessageId, Position, SearchResult } from '../../../broker/search/api.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { type Answer, ok, type Route, route } from '../../http-kit/routes.ts';
import { badRequest, type Description } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { originOf } from './dead-letter-routes.ts';
import { describeMessage, readExtent } from './message-rows.ts';

/** The search for bytes takes linear time up to this length. */
const textBytesMax = 250;
const replayedMax = 1000;
const parameters = ['text', 'key', 'header', 'since', 'until', 'cursor', 'count', 'truncate', 'encoding', 'columns'];

/** Where a search begins. The order of the fields is that of a cursor. */
const start: Position = {
  ...{ uid: 0, index: 0, ordinal: 0, partition: 0, offset: 0, end: 0 },
  ...{ passed: 0, total: 0, leased: 0, delayed: 0, unreadable: 0 },
};
const fields = Object.keys(start) as (keyof Position)[];

export function findRoutes(context: Context): Route[] {
  const takes =
    '`text`, `key`, `header`, `since`, `until`, `count`, `truncate`, `encoding`, and the `cursor` of the step before';
  return [
    route(
      'GET',
      'queues/:vhost/:queue/find',
      `one step of a [search](queues.md#find-a-message) in a queue or stream: ${takes}`,
      (request, { vhost, queue }) => find(context, request, vhost, 'queue', queue),
    ),
    route(
      'GET',
      'topics/:vhost/:topic/find',
      `one step of a search in all partitions of a topic: ${takes}`,
      (request, { vhost, topic }) => find(context, request, vhost, 'topic', topic),
    ),
    route(
      'POST',
      'queues/:vhost/:queue/replay',
      'moves the messages with these `ids` of a [search](queues.md#find-a-message) back to where they died, or to the queue `to`',
      (request, { vhost, queue }) => replay(context, request, vhost, queue),
    ),
  ];
}

async function find(
  context: Context,
  request: ApiRequest,
  vhost: string,
  kind: 'queue' | 'topic',
  name: string,
): Promise<Answer> {
  const { query } = request;
  const { options, turns } = context;
  const unknown = [...query.keys()].find((key) => !parameters.includes(key));
  if (unknown !== undefined)
    throw badRequest(`there is no parameter ${unknown}: ${parameters.join(', ')} are possible`);
  const repeated = parameters.find((key) => query.getAll(key).length > 1);
  if (repeated !== undefined) throw badRequest(`${repeated} is given more than once: a search takes one`);
  const encoding = query.get('encoding') ?? 'auto';
  const { count, shownBytes } = readExtent(query.get('count') ?? 20, encoding, query.get('truncate'));
  const cursor = query.get('cursor');
  const { from, ...times } = cursor ? readCursor(cursor) : { from: start, ...readTimes(query) };
  const wanted = {
    ...{ kind, name, from, count, turns, criteria: { ...readContent(query), ...times } },
    bytesMax: options.findBytesMax,
    messagesMax: options.findMessagesMax,
    milliseconds: options.findMilliseconds,
    propertiesBytesMax: options.recordPropertiesBytesMax,
  };
  const { matches, position, isDone } = await context.admin.as(request, vhost, (client) =>
    client.ask<SearchResult>((channel, reply) => channel.search(wanted, reply)),
  );
  const described: Description[] = [];
  for (const match of matches) {
    if (turns.isOver) await turns.next();
    described.push({ ...placeOf(match), time: match.time, ...describeMessage(match, encoding === 'auto', shownBytes) });
  }
  const { passed, total, leased, delayed, unreadable } = position;
  return ok({
    matches: described,
    cursor: isDone ? null : [...fields.map((field) => position[field]), times.since, times.until].join('_'),
    searched: passed,
    total: isDone ? passed : Math.max(passed, total),
    not_searched: { leased, delayed, unreadable },
  });
}

const idText = ({ uid, index, ordinal }: MessageId): string => `${uid}-${index}-${ordinal}`;
const placeOf = ({ where }: Match): Description => ('uid' in where ? { id: idText(where) } : where);

function readContent(query: URLSearchParams): Pick<Criteria, 'text' | 'key' | 'header'> {
  const [text, key, header] = [query.get('text'), query.get('key'), query.get('header')];
  if (text !== null && Buffer.byteLength(text) > textBytesMax)
    throw badRequest(`text has more than ${textBytesMax} bytes: search for a part of it`);
  const [name = '', ...value] = header?.split('=') ?? [];
  if (header && name === '') throw badRequest(`header is '${header}', and not NAME or NAME=VALUE`);
  return {
    text: text ? Buffer.from(text) : null,
    key: key ? Buffer.from(key) : null,
    header: header ? { name, value: value.length === 0 ? null : Buffer.from(value.join('=')) } : null,
  };
}

function readTimes(query: URLSearchParams): Pick<Criteria, 'since' | 'until'> {
  const [since = null, until = null] = ['since', 'until'].map((name) => {
    const text = query.get(name);
    if (!text) return null;
    const time = readTime(text, Date.now());
    if (typeof time !== 'number') throw badRequest(`${name} is '${text}', and ${time ?? `not ${timesAllowed}`}`);
    return Math.max(0, time);
  });
  if (since !== null && until !== null && since >= until) throw badRequest('since must be earlier than until');
  return { since, until };
}

/** A cursor has the times of its search, so that an age means the same in all steps. */
function readCursor(cursor: string): Pick<Criteria, 'since' | 'until'> & { readonly from: Position } {
  const words = cursor.split('_');
  if (words.length !== fields.length + 2 || !words.every((word) => /^\d{0,15}$/.test(word)))
    throw badRequest('cursor must be that of the step before, or left out for the first step');
  const from = { ...start };
  for (const [at, field] of fields.entries()) from[field] = Number(words[at]);
  const [since = null, until = null] = words.slice(-2).map((word) => (word === '' ? null : Number(word)));
  return { from, since, until };
}

function readId(text: unknown): MessageId {
  const found = typeof text === 'string' ? /^(\d{1,15})-(\d{1,15})-(\d{1,5})$/.exec(text) : null;
  if (found === null) throw badRequest('each of ids must be the id of a match, such as "12-345-0"');
  return { uid: Number(found[1]), index: Number(found[2]), ordinal: Number(found[3]) };
}

async function replay(context: Context, request: ApiRequest, vhost: string, path: string): Promise<Answer> {
  const { ids: given, to = null, ...others } = await request.body();
  const unknown = Object.keys(others)[0];
  if (unknown !== undefined) throw badRequest(`there is no field ${unknown}: ids and to are possible`);
  if (!Array.isArray(given) || given.length === 0 || given.length > replayedMax)
    throw badRequest(`ids must be a list of 1 to ${replayedMax} ids from a search`);
  if (to !== null && typeof to !== 'string') throw badRequest('to must be the name of a queue');
  const ids = [...new Map(given.map(readId).map((id) => [idText(id), id])).values()];
  const { name } = context.queue(vhost, path);
  if (to !== null) context.queue(vhost, to);
  if (to === name) throw badRequest(`the messages are in queue '${name}' already`);
  const targetOf = (message: StoredMessage) => {
    const target = to ?? originOf(message);
    return target !== null && context.admin.metadata.queue(vhost, target) !== undefined ? target : null;
  };
  const outcomes = await context.admin.as(request, vhost, (client) => client.moveChosen(name, ids, targetOf));
  const reasons = {
    'not ready': 'it is not ready in the queue: a consumer has it, or it has left',
    'no target': 'it did not die in another queue that still exists: name a queue to move it to',
    'not taken':
      'a consumer has it or others of its ordered group, or it was delayed and very many such messages wait before it',
  };
  return ok({
    moved: ids.filter((id) => outcomes.get(id) === 'moved').map(idText),
    not_moved: [...outcomes].flatMap(([id, outcome]) =>
      outcome === 'moved' ? [] : [{ id: idText(id), reason: reasons[outcome] }],
    ),
  });
}
