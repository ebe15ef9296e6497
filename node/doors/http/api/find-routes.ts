// Routes that find messages in a queue or a topic, and replay chosen ones.
//
// Stateless: a request does one step of a search, and its answer has the cursor for the next one.

import { readTime, timesAllowed } from '../../../base/quantities.ts';
import type { StoredMessage } from '../../../broker/api.ts';
import type { Criteria, Match, MessageId, Position, SearchResult } from '../../../broker/search/api.ts';
import { type FoundMessage, Replayed, SearchStep } from '../../../http-answers/index.ts';
import * as f from '../../http-kit/fields.ts';
import { listQuery } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { ok, type Route, route, type Unwritten } from '../../http-kit/routes.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { originOf } from './dead-letter-routes.ts';
import { describeMessage, extentFields, readExtent } from './message-rows.ts';
import { timeField } from './places.ts';

/** The search for bytes takes linear time up to this length. */
const textBytesMax = 250;
const replayedMax = 1000;
const searchQuery = {
  text: f.optional(f.about(f.text, 'Matches messages whose payload contains this string.')),
  key: f.optional(f.text),
  header: f.optional(f.about(f.text, 'Matches messages that have this header, written as `NAME` or `NAME=VALUE`.')),
  since: timeField,
  until: timeField,
  cursor: f.optional(f.about(f.text, 'The cursor from the previous response, to continue the search.')),
  ...extentFields(20),
  columns: listQuery.columns,
};
type SearchQuery = f.Values<typeof searchQuery>;
const searching = (about: string) => ({
  about,
  query: searchQuery,
  isQueryExact: true,
  answers: { 200: SearchStep },
  otherForms: { parameters: ['columns'], plain: SearchStep },
});

const matchId = f.matching(/^\d{1,15}-\d{1,15}-\d{1,5}$/, 'must be the id of a search result, such as "12-345-0"');
const replayBody = f.exactObject({
  ids: f.list(matchId, 1, replayedMax, 'ids from a search'),
  to: f.nullish(
    f.about(
      f.text,
      'The destination queue for all messages. By default, each dead letter is sent back to its source queue.',
    ),
  ),
});

/** Where a search begins. The order of the fields is that of a cursor. */
const start: Position = {
  ...{ uid: 0, index: 0, ordinal: 0, partition: 0, offset: 0, end: 0 },
  ...{ passed: 0, total: 0, leased: 0, delayed: 0, unreadable: 0 },
};
const fields = Object.keys(start) as (keyof Position)[];

export function findRoutes(context: Context): Route[] {
  return [
    route(
      'GET',
      'queues/:vhost/:queue/find',
      searching(
        '[Searches](../guides/find-messages.md) a queue or stream for messages. Each request examines a limited number of messages and returns a cursor for the next request.',
      ),
      (request, { vhost, queue }) => find(context, request, vhost, 'queue', queue),
    ),
    route(
      'GET',
      'topics/:vhost/:topic/find',
      searching(
        'Searches all partitions of a topic for records. Each request examines a limited number of records and returns a cursor for the next request.',
      ),
      (request, { vhost, topic }) => find(context, request, vhost, 'topic', topic),
    ),
    route(
      'POST',
      'queues/:vhost/:queue/replay',
      {
        about:
          'Replays dead letters that a [search](../guides/find-messages.md) found, by sending them back to their source queues.',
        body: replayBody,
        answers: { 200: Replayed },
      },
      (request, { vhost, queue }) => replay(context, request, vhost, queue),
    ),
  ];
}

async function find(
  context: Context,
  request: ApiRequest<SearchQuery>,
  vhost: string,
  kind: 'queue' | 'topic',
  name: string,
) {
  const { query } = request;
  const { options, turns } = context;
  const extent = readExtent(query);
  const { cursor } = query;
  const { from, ...times } = cursor ? readCursor(cursor) : { from: start, ...readTimes(query) };
  const wanted = {
    ...{ kind, name, from, count: extent.count, turns, criteria: { ...readContent(query), ...times } },
    bytesMax: options.findBytesMax,
    messagesMax: options.findMessagesMax,
    milliseconds: options.findMilliseconds,
    propertiesBytesMax: options.recordPropertiesBytesMax,
  };
  const { matches, position, isDone } = await context.admin.as(request, vhost, (client) =>
    client.ask<SearchResult>((channel, reply) => channel.search(wanted, reply)),
  );
  const described: Unwritten<FoundMessage>[] = [];
  for (const match of matches) {
    if (turns.isOver) await turns.next();
    described.push({ ...placeOf(match), time: match.time, ...describeMessage(match, extent) });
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
const placeOf = ({ where }: Match) => ('uid' in where ? { id: idText(where) } : where);

function readContent({ text = '', key, header }: SearchQuery): Pick<Criteria, 'text' | 'key' | 'header'> {
  if (Buffer.byteLength(text) > textBytesMax)
    throw badRequest(`text is longer than ${textBytesMax} bytes: search for a shorter string`);
  const [name = '', ...value] = header?.split('=') ?? [];
  if (header && name === '') throw badRequest(`header is '${header}', but must be NAME or NAME=VALUE`);
  return {
    text: text ? Buffer.from(text) : null,
    key: key ? Buffer.from(key) : null,
    header: header ? { name, value: value.length === 0 ? null : Buffer.from(value.join('=')) } : null,
  };
}

function readTimes(query: SearchQuery): Pick<Criteria, 'since' | 'until'> {
  const [since = null, until = null] = (['since', 'until'] as const).map((name) => {
    const text = query[name];
    if (!text) return null;
    const time = readTime(text, Date.now());
    if (typeof time !== 'number')
      throw badRequest(`${name} is '${text}', ${time === null ? `but must be ${timesAllowed}` : `and ${time}`}`);
    return Math.max(0, time);
  });
  if (since !== null && until !== null && since >= until) throw badRequest('since must be earlier than until');
  return { since, until };
}

/** A cursor has the times of its search, so that an age means the same in all steps. */
function readCursor(cursor: string): Pick<Criteria, 'since' | 'until'> & { readonly from: Position } {
  const words = cursor.split('_');
  if (words.length !== fields.length + 2 || !words.every((word) => /^\d{0,15}$/.test(word)))
    throw badRequest('cursor must be the value from the previous response; omit it to start a new search');
  const from = { ...start };
  for (const [at, field] of fields.entries()) from[field] = Number(words[at]);
  const [since = null, until = null] = words.slice(-2).map((word) => (word === '' ? null : Number(word)));
  return { from, since, until };
}

function readId(text: string): MessageId {
  const [uid = 0, index = 0, ordinal = 0] = text.split('-').map(Number);
  return { uid, index, ordinal };
}

async function replay(
  context: Context,
  request: ApiRequest<unknown, f.Output<typeof replayBody>>,
  vhost: string,
  path: string,
) {
  const { ids: given, to = null } = await request.body();
  const ids = [...new Map(given.map(readId).map((id) => [idText(id), id])).values()];
  const { name } = context.queue(vhost, path);
  if (to !== null) context.queue(vhost, to);
  if (to === name) throw badRequest(`the messages are already in queue '${name}': choose another destination`);
  const targetOf = (message: StoredMessage) => {
    const target = to ?? originOf(message);
    return target !== null && context.admin.metadata.queue(vhost, target) !== undefined ? target : null;
  };
  const outcomes = await context.admin.as(request, vhost, (client) => client.moveChosen(name, ids, targetOf));
  const reasons = {
    'not ready': 'a consumer has the message (it is unacked), or the message is no longer in the queue',
    'no target':
      'the message has no source queue to be sent back to, because it was not dead-lettered from another queue or the source queue was deleted: specify a destination queue',
    'not taken':
      'the message could not be removed from the queue. Possible causes: the message is unacked; another message with the same x-group-id is unacked; or too many delayed messages are ahead of it',
  };
  return ok({
    moved: ids.filter((id) => outcomes.get(id) === 'moved').map(idText),
    not_moved: [...outcomes].flatMap(([id, outcome]) =>
      outcome === 'moved' ? [] : [{ id: idText(id), reason: reasons[outcome] }],
    ),
  });
}
