// Routes for streams: their records, and streams in partitions. Everything else is as for queues (`queue-routes.ts`).

import { type QueueRecord, topicBounds } from '../../../cluster/index.ts';
import type { Arguments, ReadRecord } from '../../broker/api.ts';
import { offsetTextsAllowed, readOffsetText } from '../../broker/streams/offsets.ts';
import { BrokerError } from '../../errors.ts';
import type { Context } from './context.ts';
import { Rows } from './lists.ts';
import { describeMessage } from './message-rows.ts';
import type { ApiRequest } from './requests.ts';
import { type Answer, type Route, route } from './routes.ts';
import { readPartitions } from './topic-definitions.ts';
import { changeTopic, declared } from './topic-routes.ts';
import { badRequest, type Description, readArguments } from './values.ts';

const waitSecondsMax = 30;

export function streamRoutes(context: Context): Route[] {
  return [
    route(
      'PUT',
      'stream/super-streams/:vhost/:stream',
      'declares a [stream in partitions](streams.md#partitions): `partitions` (a number) or `binding-keys`, `arguments` of each',
      (request, { vhost, stream }) => declarePartitions(context, request, vhost, stream),
    ),
  ];
}

/** Reads the records of a stream from an offset or a time on. The answer's header `x-next-offset` says where to continue. */
export async function readStream(
  context: Context,
  request: ApiRequest,
  { vhost, name }: QueueRecord,
  extent: { readonly count: number; readonly shownBytes: number },
  mayBeText: boolean,
): Promise<Answer> {
  const { query } = request;
  const text = query.get('offset') ?? 'first';
  const from = readOffsetText(text, Date.now());
  if (from === null) throw badRequest(`offset is '${text}', and not ${offsetTextsAllowed}`);
  const waitSeconds = Number(query.get('wait_seconds') ?? 0);
  if (!(waitSeconds >= 0 && waitSeconds <= waitSecondsMax))
    throw badRequest(`wait_seconds must be a number from 0 to ${waitSecondsMax}`);
  const hungUp = new AbortController();
  request.onLost(() => hungUp.abort());
  const wanted = {
    queue: name,
    from,
    count: extent.count,
    bytesMax: context.options.bodyBytesMax,
    propertiesBytesMax: context.options.recordPropertiesBytesMax,
    waitMilliseconds: waitSeconds * 1000,
  };
  const { records, next } = await context.as(request, vhost, (client) => client.readRecords(wanted, hungUp.signal));
  const describe = ({ offset, time, message }: ReadRecord): Description => ({
    offset,
    time,
    ...describeMessage({ message, redelivered: false }, mayBeText, extent.shownBytes),
  });
  const rows = new Rows(async function* () {
    for (const record of records) yield [describe(record)];
  });
  return { status: 200, body: rows, headers: { 'x-next-offset': `${next}` } };
}

/** Declares a topic in partitions, as RabbitMQ's super streams are. A repeated request adds what is missing. */
async function declarePartitions(context: Context, request: ApiRequest, vhost: string, name: string): Promise<Answer> {
  const body = await request.body();
  const unknown = Object.keys(body).find((field) => !['partitions', 'binding-keys', 'arguments'].includes(field));
  if (unknown !== undefined)
    throw badRequest(`there is no field ${unknown}: partitions, binding-keys and arguments are possible`);
  const partitions = readPartitions(body);
  const table = { ...prefixed(readArguments(body.arguments ?? {}, 'arguments')), 'x-queue-type': 'stream' };
  const count = typeof partitions === 'number' ? partitions : partitions.length;
  const { bodyBytesMax } = context.options;
  if (count <= topicBounds.partitions && count * JSON.stringify(table).length > bodyBytesMax)
    throw new BrokerError(
      'content-too-large',
      `the arguments of all ${count} partitions have more than ${bodyBytesMax} bytes (http.body.bytes.max): give fewer arguments`,
    );
  const change = { kind: 'declare', name, partitions, settings: {}, isOfKafka: false, arguments: table } as const;
  return declared(await changeTopic(context, request, vhost, change));
}

/** RabbitMQ's own page sends `max-age` for `x-max-age`. */
const prefixed = (table: Arguments): Arguments =>
  Object.fromEntries(Object.entries(table).map(([name, value]) => [/^x-/.test(name) ? name : `x-${name}`, value]));
