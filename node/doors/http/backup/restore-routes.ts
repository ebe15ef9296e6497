// The routes by which `warren restore` fills queues and streams. Each request can be repeated, through any node.
//
// State owned: the number of bytes that bodies of running requests take; the series that the audit log has last.

import { type ExchangeRecord, retentionOf, streamBounds } from '../../../../cluster/index.ts';
import type { KeySealer } from '../../../access/access-keys.ts';
import type { Author } from '../../../access/changes.ts';
import { lastRestoreParameter } from '../../../base/backup-parameters.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { MetadataBatch } from '../../../base/saved-metadata.ts';
import { asBrokerErrors, type RestoreName } from '../../../broker/admin/restoring.ts';
import { parseJson } from '../../../broker/topology/redrive-policy.ts';
import {
  RestoreNotes,
  RestorePosition,
  RestoreSite,
  RestoreState,
  RestoreSubscriptions,
} from '../../../http-answers/index.ts';
import { BodyMemory } from '../../http-kit/body.ts';
import * as f from '../../http-kit/fields.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import { badRequest, isObject } from '../../http-kit/values.ts';
import type { Context } from '../api/context.ts';
import { readChanges } from '../api/topic-definitions.ts';
import { restoreBridge } from './bridge-rows.ts';
import { answersBytes, bytes, jsonLines, marked } from './marked.ts';
import { type MetadataTarget, restoreMetadata } from './restore-metadata.ts';
import { runIn, runRoutes } from './run-routes.ts';
import { metadataRows } from './save-metadata.ts';

/** A request has some MiB of messages, and then one of any size. */
const slackBytes = 16 * 1024 * 1024;
/** Series that the node remembers as audited: more than a command restores at a time. */
const notedMax = 1_024;

const target = {
  vhost: f.shortText,
  queue: f.optional(
    f.about(
      f.shortText,
      'The queue or stream to restore. Omit it to restore the messages that are waiting in `x-delayed-message` exchanges.',
    ),
  ),
  series: f.about(
    f.digits(15),
    'A number that identifies the restore of one queue or stream. Use the same number in every request for that queue or stream. `warren restore` derives the number from the backup ID and the queue or stream.',
  ),
};
const onlyVhost = f.optional(f.about(f.shortText, 'Limits the request to this virtual host.'));
const offsetsBody = f.exactObject({
  vhost: f.shortText,
  group: f.text,
  protocol_type: f.text,
  offsets: f.list(f.exactObject({ stream: f.shortText, offset: f.wholeNumber(), note: f.text }), 1, 1_024, 'offsets'),
});
const groupBody = f.exactObject({ vhost: f.shortText, group: f.text });
const ageBody = f.exactObject({
  vhost: f.shortText,
  stream: f.about(
    f.shortText,
    'The name of a stream. If the stream is a partition, such as `orders-0`, the change applies to its whole topic.',
  ),
  milliseconds: f.about(f.wholeNumber(-1), 'The retention time in milliseconds. -1 means no limit.'),
});

/** Exchanges keep delayed messages apart from all queues, and only the figures of shards count those. */
async function findDelaying({ admin: { metadata }, statistics }: Context, vhost?: string): Promise<string | null> {
  const delays = (exchange: ExchangeRecord) =>
    exchange.type === 'x-delayed-message' && exchange.vhost === (vhost ?? exchange.vhost);
  if (![...metadata.exchanges()].some(delays)) return null;
  const { groups, hasAllShards } = await statistics.figures();
  if (!hasAllShards) throw new BrokerError('unavailable', 'a shard (Raft group) currently has no leader');
  return [...groups.values()].some(({ delayed = 0 }) => delayed > 0) ? 'a delayed-message exchange' : null;
}

export function backupRestoreRoutes(context: Context, sealer: KeySealer, messageBytesMax: number): Route[] {
  const { admin } = context;
  const { metadata, restoring } = admin;
  const bytesMax = Math.max(messageBytesMax, streamBounds.bodyBytesMax) + slackBytes;
  const memory = new BodyMemory(bytesMax);
  const noted = new Set<string>();
  const audit = (by: Author, { vhost, queue, series }: Partial<RestoreName>) => {
    const key = JSON.stringify([by.principal.user, vhost, queue, series]);
    if (noted.has(key)) return;
    if (noted.add(key).size > notedMax) noted.delete(noted.values().next().value!);
    admin.changes.note(by, {
      event: 'restore',
      ...(vhost !== undefined && { vhost }),
      ...(queue !== undefined && { object: queue }),
      result: 'ok',
    });
  };
  return [
    ...runRoutes(context),
    route(
      'GET',
      'restore',
      {
        about:
          'Returns whether the cluster is empty, which a full [restore](../operations/backup.md#restore) requires.',
        query: { vhost: onlyVhost },
        answers: { 200: RestoreSite },
      },
      async ({ query: { vhost } }) => {
        const use = await restoring.findUse(vhost);
        use.occupied ??= await findDelaying(context, vhost);
        const last = metadata.parameters.parameter(null, '', lastRestoreParameter)?.value;
        return ok({ cluster_id: admin.status().clusterId, restored: typeof last === 'string' ? last : null, ...use });
      },
    ),
    route(
      'GET',
      'restore/metadata',
      {
        about: "Returns this cluster's metadata as JSON lines, without users, pushes, shovels and upstreams.",
        query: { vhost: onlyVhost },
        ...answersBytes,
      },
      async ({ query: { vhost = null } }) => {
        await restoring.begin();
        const rows = metadataRows(metadata, vhost, null).filter(({ kind }) => kind !== 'user');
        return bytes(await jsonLines(rows, context.turns));
      },
    ),
    route(
      'POST',
      'restore/metadata',
      {
        about: 'Adds metadata from a backup to the cluster.',
        content: { 'application/octet-stream': null },
        answers: { 200: RestoreNotes },
      },
      async (request) => {
        const body = await request.bytes(memory, slackBytes);
        memory.free(body.length);
        const batch: MetadataBatch = Object(parseJson(body.toString()));
        if (!Array.isArray(batch.rows) || !batch.rows.every(isObject))
          throw badRequest('the request body is not backup metadata');
        audit(request, { series: 0 });
        const target: MetadataTarget = {
          ...{ metadata, restoring, sealer },
          audit: (command) => admin.changes.add(request, command),
          restoreBridge: (row) => restoreBridge(context, request, row),
        };
        return ok({ notes: await restoreMetadata(target, batch) });
      },
    ),
    route(
      'POST',
      'restore/steps',
      {
        about:
          'Performs one step in the restore of a queue or stream, and returns the progress. The `kind` field of the body names the step. The step `look` only returns the progress.',
        query: target,
        body: f.anyObject,
        answers: { 200: RestoreState },
      },
      async (request) => {
        const step = await request.body();
        if (step.kind !== 'look') audit(request, request.query);
        const { stream, ...state } = await restoring.step(request.query, step);
        const age = stream === null ? undefined : metadata.topics.retention(stream)?.age;
        return ok({
          ...state,
          stream: stream !== null,
          run: runIn(metadata)?.began ?? null,
          has_readers: stream !== null && state.position === 0 && (await admin.readerSums([stream])).size > 0,
          max_age: age !== undefined && Number.isFinite(age) ? age : null,
        });
      },
    ),
    route(
      'POST',
      'restore/data',
      {
        about: 'Adds messages or records from a backup, skipping any that the queue or stream already has.',
        query: {
          ...target,
          after: f.about(
            f.digits(15),
            'The position at which the restore continues. For a queue, give the number of messages that earlier requests have sent. For a stream, give the offset after the last record that was sent.',
          ),
        },
        content: { 'application/octet-stream': null },
        answers: { 200: RestorePosition },
      },
      async (request) => {
        const body = await request.bytes(memory, bytesMax).catch((error: unknown) => {
          if (!(error instanceof BrokerError) || error.code !== 'content-too-large') throw error;
          throw new BrokerError(
            error.code,
            'a message in the backup is too large for this cluster: raise amqp.message.bytes.max',
          );
        });
        try {
          audit(request, request.query);
          return ok({ position: await restoring.load(request.query, request.query.after, body) });
        } finally {
          memory.free(body.length);
        }
      },
    ),
    route(
      'POST',
      'restore/offsets',
      {
        about: "Sets a consumer group's offsets, even if the group has members.",
        body: offsetsBody,
        answers: whenDone,
      },
      async (request) => {
        const { vhost, group, protocol_type, offsets } = await request.body();
        const rows = offsets.map(({ stream, offset, note }) => [stream, offset, note] as const);
        await restoring.setOffsets(admin.vhost(vhost), group, protocol_type, rows);
        admin.changes.note(request, { event: 'resetGroup', vhost, object: group, result: 'ok' });
        return done;
      },
    ),
    route(
      'POST',
      'restore/subscriptions',
      {
        about: "Lists the topics that a consumer group's members subscribe to. Nothing is changed.",
        body: groupBody,
        answers: { 200: RestoreSubscriptions },
      },
      async (request) => {
        const { vhost, group } = await request.body();
        await asBrokerErrors(admin.backups.catchUp());
        const topics = await admin.groups.subscriptions(vhost, group);
        if (topics === null)
          throw new BrokerError('unavailable', `consumer group '${group}' currently has no coordinator`);
        return ok({ topics });
      },
    ),
    route(
      'POST',
      'restore/max-age',
      {
        about:
          "Raises a topic's retention time to `milliseconds`. If any partition already has a longer retention time than that, nothing changes. The `administrator` tag is enough: the user needs no permissions in the topic's virtual host.",
        body: ageBody,
        answers: whenDone,
      },
      async (request) => {
        const { vhost, stream, milliseconds } = await request.body();
        const { topics } = metadata;
        const uid = metadata.queue(vhost, stream)?.uid ?? 0;
        const place = topics.partitionOf(uid);
        const topic = place === undefined ? topics.withId(uid) : topics.inPartitions(vhost, place.topic);
        if (topic === undefined) throw new BrokerError('not-found', `no stream '${stream}' in vhost '${vhost}'`);
        // With policies, and without them.
        const ages = topic.partitions.flatMap((one) => [
          topics.retention(one.stream.uid)!.age,
          retentionOf(topic, one.stream.arguments).age,
        ]);
        if (milliseconds >= 0 && ages.some((age) => age > milliseconds)) return done;
        const changes = readChanges({ 'retention.ms': `${milliseconds}` }, 'milliseconds');
        const change = { kind: 'configure', name: topic.name, isPlain: place === undefined, changes } as const;
        await admin.as(
          request,
          vhost,
          (client) => client.ask((channel, reply) => channel.changeTopic(change, reply)),
          true,
        );
        return done;
      },
    ),
  ].map(marked);
}
