// Routes for streams: their records, and streams in partitions. Everything else is as for queues (`queue-routes.ts`).

import { orderArgument, type QueueRecord, type StreamStart, topicBounds } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Arguments } from '../../../broker/api.ts';
import type { BrokerTopics } from '../../../broker/topics/api.ts';
import { noTopic } from '../../../broker/topics/changes.ts';
import { partitionsBeforeGap } from '../../../broker/topics/table.ts';
import { TopicPartitions } from '../../../http-answers/index.ts';
import * as f from '../../http-kit/fields.ts';
import { Rows } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { ok, type Route, route } from '../../http-kit/routes.ts';
import { readArguments } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { describeMessage, type Extent } from './message-rows.ts';
import { checkOffset, readPlace, timeHint } from './places.ts';
import { partitionsField, readPartitions } from './topic-definitions.ts';
import { changeTopic, declared, declaring } from './topic-routes.ts';

const waitSeconds = f.numeric(f.number(0, 30, 'must be a number from 0 to 30'));
export const streamQuery = {
  offset: f.optional(
    f.about(
      f.text,
      'Where to start reading a stream: `first`, `last`, `next`, an offset, a time or an age. `-10` reads the last ten records.',
    ),
  ),
  wait_seconds: f.optional(f.about(waitSeconds, 'The number of seconds to wait for a record in a stream.'), 0),
};

const superStreamBody = f.exactObject({
  partitions: partitionsField,
  'binding-keys': f.unchecked({
    type: 'array',
    items: { type: 'string' },
    description: 'One binding key for each partition, as an alternative to `partitions`.',
  }),
  arguments: f.table,
});

export function streamRoutes(context: Context): Route[] {
  return [
    route(
      'PUT',
      'stream/super-streams/:vhost/:stream',
      {
        about: 'Declares a [partitioned stream](../guides/streams.md#scale-with-partitions) (a super stream).',
        body: superStreamBody,
        ...declaring,
      },
      (request, { vhost, stream }) => declarePartitions(context, request, vhost, stream),
    ),
    route(
      'GET',
      'topics/:vhost/:topic/partitions',
      {
        about:
          "Lists a topic's partitions. Each entry has the stream that stores the partition, and the routing key that binds the stream to the topic's exchange.",
        answers: { 200: TopicPartitions },
      },
      (request, { vhost, topic }) =>
        context.admin.as(request, vhost, async ({ topics }) => ok(describePlaces(context, topics, vhost, topic))),
    ),
  ];
}

/** Commands ask this of every name, so a topic that the user may not see is missing here, and no refusal in the audit log. */
function describePlaces(
  { admin: { metadata } }: Context,
  topics: BrokerTopics,
  vhost: string,
  name: string,
): TopicPartitions {
  const partitions = partitionsBeforeGap(metadata.topics.find(vhost, name));
  if (partitions.length === 0 || topics.placeOf(partitions[0]!.uid) === null) throw noTopic(vhost, name);
  const keyOf = (stream: string, number: number) =>
    [...metadata.bindingsTo(vhost, 'queue', stream)].find(
      ({ source, arguments: table }) => source === name && table[orderArgument] === number,
    )?.routingKey ?? null;
  return {
    is_queue: metadata.queue(vhost, name) !== undefined,
    partitions: partitions.map(({ number, stream }) => ({
      partition: number,
      stream: stream.name,
      routing_key: keyOf(stream.name, number),
    })),
  };
}

/** Reads the records of a stream from an offset or a time on. The answer's header `x-next-offset` says where to continue. */
export async function readStream(
  context: Context,
  request: ApiRequest<f.Values<typeof streamQuery>>,
  queue: QueueRecord,
  extent: Extent,
) {
  const { wait_seconds: wait, offset = 'first' } = request.query;
  const { vhost, name } = queue;
  const hungUp = new AbortController();
  request.onLost(() => hungUp.abort());
  const from = await readStart(context, queue, offset);
  const wanted = {
    queue: name,
    from,
    count: extent.count,
    bytesMax: context.options.bodyBytesMax,
    propertiesBytesMax: context.options.recordPropertiesBytesMax,
    waitMilliseconds: wait * 1000,
  };
  const { records, next } = await context.admin.as(request, vhost, (client) =>
    client.readRecords(wanted, hungUp.signal),
  );
  const rows = Rows.of(records, (record) => ({
    ...{ offset: record.offset, time: record.time },
    ...describeMessage({ message: record.message, redelivered: false }, extent),
  }));
  return { ...ok(rows), headers: { 'x-next-offset': `${next}` } };
}

/** `-10` names the last ten offsets. */
async function readStart({ admin }: Context, queue: QueueRecord, text: string): Promise<StreamStart> {
  if (text === 'first' || text === 'last' || text === 'next') return text;
  const what = `offset is '${text}'`;
  const place = /^-[1-9]\d{0,14}$/.test(text) ? Number(text) : readPlace(text, what, 'first, last, next');
  if (typeof place !== 'number' || (place >= 0 && timeHint(place) === null)) return place;
  const status = await admin.streamStatus(queue);
  if (status === undefined) throw new BrokerError('unavailable', `stream '${queue.name}' is not responding: try again`);
  if (place < 0) return Math.max(status.first, (status.last === undefined ? status.next : status.last + 1) + place);
  // This replica may be behind the one that gave the client its offset, but not by half of all records.
  checkOffset(place, 2 * status.next, what);
  return place;
}

/** Declares a topic in partitions, as RabbitMQ's super streams are. A repeated request adds what is missing. */
async function declarePartitions(
  context: Context,
  request: ApiRequest<unknown, f.Output<typeof superStreamBody>>,
  vhost: string,
  name: string,
) {
  const body = await request.body();
  const partitions = readPartitions(body);
  const table = { ...prefixed(readArguments(body.arguments, 'arguments')), 'x-queue-type': 'stream' };
  const count = typeof partitions === 'number' ? partitions : partitions.length;
  const { bodyBytesMax } = context.options;
  if (count <= topicBounds.partitions && count * JSON.stringify(table).length > bodyBytesMax)
    throw new BrokerError(
      'content-too-large',
      `the arguments of all ${count} partitions total more than ${bodyBytesMax} bytes (http.body.bytes.max): use fewer arguments`,
    );
  const change = { kind: 'declare', name, partitions, settings: {}, isOfKafka: false, arguments: table } as const;
  return declared(await changeTopic(context, request, vhost, change));
}

/** RabbitMQ's own page sends `max-age` for `x-max-age`. */
const prefixed = (table: Arguments): Arguments =>
  Object.fromEntries(Object.entries(table).map(([name, value]) => [/^x-/.test(name) ? name : `x-${name}`, value]));
