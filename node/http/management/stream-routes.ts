// Routes for streams: their records, and streams in partitions. Everything else is as for queues (`queue-routes.ts`).

import type { QueueRecord } from '../../../cluster/index.ts';
import type { Arguments, ReadRecord } from '../../broker/api.ts';
import { offsetTextsAllowed, readOffsetText } from '../../broker/streams/offsets.ts';
import { BrokerError } from '../../errors.ts';
import type { Context } from './context.ts';
import { Rows } from './lists.ts';
import { describeMessage } from './message-rows.ts';
import type { ApiRequest } from './requests.ts';
import { type Answer, created, done, type Route, route } from './routes.ts';
import { asNumber, badRequest, type Description, readArguments, shortText } from './values.ts';

const waitSecondsMax = 30;
const partitionsMax = 1_000;
const partitionsUsual = 3;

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

/**
 * Declares an exchange with the streams NAME-0, NAME-1 and so on, as RabbitMQ's super streams are. Each is a queue of its own, so the cluster spreads them
 * over its groups. A repeated request adds what is missing.
 */
async function declarePartitions(context: Context, request: ApiRequest, vhost: string, name: string): Promise<Answer> {
  const { partitions, arguments: given = {}, 'binding-keys': keys, ...others } = await request.body();
  const unknown = Object.keys(others)[0];
  if (unknown !== undefined)
    throw badRequest(`there is no field ${unknown}: partitions, binding-keys and arguments are possible`);
  if (partitions !== undefined && keys !== undefined) throw badRequest('give partitions or binding-keys, not both');
  const names = keys === undefined ? numbered(partitions ?? partitionsUsual) : readKeys(keys);
  const declared = { ...prefixed(readArguments(given, 'arguments')), 'x-queue-type': 'stream' };
  const { bodyBytesMax, valueBytesMax } = context.options;
  const length = JSON.stringify(declared).length;
  if (names.length * length > bodyBytesMax)
    throw new BrokerError(
      'content-too-large',
      `the arguments of all ${names.length} partitions have more than ${bodyBytesMax} bytes (http.body.bytes.max): give fewer arguments`,
    );
  const { metadata } = context.cluster;
  const isNew = metadata.exchange(context.vhost(vhost), name) === undefined;
  await context.as(request, vhost, async (client) => {
    const exchange = { name, type: 'direct', durable: true, autoDelete: false, internal: false } as const;
    await client.ask<void>((channel, reply) =>
      channel.declareExchange({ ...exchange, arguments: { 'x-super-stream': true } }, reply),
    );
    const declare = async (key: string, order: number) => {
      const queue = `${name}-${key}`;
      const plain = { name: queue, durable: true, exclusive: false, autoDelete: false, isPartition: true };
      await client.ask((channel, reply) => channel.declareQueue({ ...plain, arguments: declared }, reply));
      const binding = { source: name, destination: { kind: 'queue', name: queue }, routingKey: key } as const;
      const args = { 'x-stream-partition-order': order };
      await client.ask<void>((channel, reply) => channel.bind({ ...binding, arguments: args }, reply));
    };
    // The declarations of one turn share a log entry, which every node applies in one turn.
    const atOnce = Math.ceil(valueBytesMax / length);
    for (let first = 0; first < names.length; first += atOnce)
      await Promise.all(names.slice(first, first + atOnce).map((key, at) => declare(key, first + at)));
  });
  return isNew ? created : done;
}

/** RabbitMQ's own page sends `max-age` for `x-max-age`. */
const prefixed = (table: Arguments): Arguments =>
  Object.fromEntries(Object.entries(table).map(([name, value]) => [/^x-/.test(name) ? name : `x-${name}`, value]));

function numbered(partitions: unknown): string[] {
  const count = asNumber(partitions);
  if (!Number.isInteger(count) || count < 1 || count > partitionsMax)
    throw badRequest(`partitions must be a whole number from 1 to ${partitionsMax}`);
  return Array.from({ length: count }, (_, partition) => `${partition}`);
}

function readKeys(given: unknown): string[] {
  const keys = typeof given === 'string' ? given.split(',').map((key) => key.trim()) : given;
  const isList = Array.isArray(keys) && keys.length > 0 && keys.length <= partitionsMax;
  const texts = isList ? keys.map((key) => shortText(key, 'a key in binding-keys')) : [];
  if (!isList || texts.includes('') || new Set(texts).size < texts.length)
    throw badRequest('binding-keys must be different texts, with commas between them');
  return texts;
}
