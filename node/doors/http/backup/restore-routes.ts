// The routes by which `warren restore` fills queues and streams. Each request can be repeated, through any node.
//
// State owned: the number of bytes that bodies of running requests take; the series that the audit log has last.

import { isStream, retentionOf, streamBounds } from '../../../../cluster/index.ts';
import { type KeySealer, keyCommand } from '../../../access/access-keys.ts';
import type { Author } from '../../../access/changes.ts';
import { lastRestoreParameter } from '../../../base/backup-parameters.ts';
import { shovelComponent, upstreamComponent } from '../../../base/bridge-components.ts';
import { BrokerError } from '../../../base/errors.ts';
import { asBrokerErrors, holdOf, type RestoreName } from '../../../broker/admin/restoring.ts';
import {
  RestoreBridges,
  RestoredKey,
  RestorePosition,
  RestoreSite,
  RestoreState,
  RestoreSubscriptions,
} from '../../../http-answers/index.ts';
import { BodyMemory } from '../../http-kit/body.ts';
import * as f from '../../http-kit/fields.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import type { Context } from '../api/context.ts';
import { readChanges } from '../api/topic-definitions.ts';
import { continuePull, ownQueues } from './bridge-rows.ts';
import { marked } from './marked.ts';
import { runIn, runRoutes } from './run-routes.ts';

/** A request has some MiB of messages, and then one of any size. */
const slackBytes = 16 * 1024 * 1024;
/** Series that the node remembers as audited: more than a command restores at a time. */
const notedMax = 1_024;

const target = {
  vhost: f.shortText,
  queue: f.optional(f.about(f.shortText, 'a queue or stream; without it: the delayed messages of exchanges')),
  series: f.about(f.digits(15), 'tells one queue or stream of one backup from all others'),
};
const offsetsBody = f.exactObject({
  vhost: f.shortText,
  group: f.text,
  protocol_type: f.text,
  offsets: f.list(f.exactObject({ stream: f.shortText, offset: f.wholeNumber(), note: f.text }), 1, 1_024, 'offsets'),
});
const groupBody = f.exactObject({ vhost: f.shortText, group: f.text });
const pullBody = f.exactObject({
  vhost: f.shortText,
  component: f.oneOf(shovelComponent, upstreamComponent),
  name: f.shortText,
  owner: f.shortText,
  position: f.nullish(f.wholeNumber(), null),
  started: f.optional(f.wholeNumber()),
});
const ageBody = f.exactObject({
  vhost: f.shortText,
  stream: f.about(f.shortText, 'any stream of the topic'),
  milliseconds: f.about(f.wholeNumber(-1), '-1: for ever'),
});
const keyBody = f.exactObject({ user: f.shortText, id: f.shortText, sealed: f.shortText });

/** Exchanges keep delayed messages apart from all queues, and only the figures of shards count those. */
async function findDelaying({ admin: { metadata }, statistics }: Context): Promise<string | null> {
  if (![...metadata.exchanges()].some(({ type }) => type === 'x-delayed-message')) return null;
  const { groups, hasAllShards } = await statistics.figures();
  if (!hasAllShards) throw new BrokerError('unavailable', 'a shard has no leader at the moment');
  return [...groups.values()].some(({ delayed = 0 }) => delayed > 0) ? 'an exchange that delays' : null;
}

export function backupRestoreRoutes(context: Context, sealer: KeySealer, messageBytesMax: number): Route[] {
  const { admin } = context;
  const { metadata, restoring } = admin;
  const bytesMax = Math.max(messageBytesMax, streamBounds.bodyBytesMax) + slackBytes;
  const memory = new BodyMemory(bytesMax);
  const noted = new Set<string>();
  const audit = (by: Author, { vhost, queue, series }: RestoreName) => {
    const key = JSON.stringify([by.principal.user, vhost, queue, series]);
    if (noted.has(key)) return;
    if (noted.add(key).size > notedMax) noted.delete(noted.values().next().value!);
    admin.changes.note(by, { event: 'restore', vhost, ...(queue !== undefined && { object: queue }), result: 'ok' });
  };
  const rivalOf = async ({ vhost, queue: name = '', series }: RestoreName, state: RestoreState['state']) => {
    const queue = metadata.queue(vhost, name);
    if (queue === undefined) return null;
    if (isStream(metadata, queue.shard))
      return state !== 'restoring' && state !== 'open' && (await admin.streamStatus(queue))?.isRestoring === true
        ? ''
        : null;
    const hold = holdOf(metadata, queue);
    return hold === null || hold.series === series ? null : hold.backup;
  };
  return [
    ...runRoutes(context),
    route(
      'GET',
      'restore',
      {
        about: 'whether the cluster is empty, as a whole [restore](backup.md#restore) needs it',
        answers: { 200: RestoreSite },
      },
      async () => {
        const use = await restoring.findUse();
        use.occupied ??= await findDelaying(context);
        const last = metadata.parameters.parameter(null, '', lastRestoreParameter)?.value;
        return ok({ cluster_id: admin.status().clusterId, restored: typeof last === 'string' ? last : null, ...use });
      },
    ),
    route(
      'GET',
      'restore/bridges',
      { about: 'the queues that shovels and pushes have for themselves', answers: { 200: RestoreBridges } },
      () => ok({ own_queues: ownQueues(context) }),
    ),
    route(
      'POST',
      'restore/pulls',
      {
        about: 'gives a paused bridge from another broker the queue and the place that it had there',
        body: pullBody,
        answers: whenDone,
      },
      async (request) => {
        await continuePull(context, request, await request.body());
        return done;
      },
    ),
    route(
      'POST',
      'restore/steps',
      {
        about: 'tells how far the restore of a queue or stream has come, after a step of that of a stream',
        query: target,
        body: f.anyObject,
        answers: { 200: RestoreState },
      },
      async (request) => {
        const step = await request.body();
        if (step.kind !== 'look') audit(request, request.query);
        const { state, position, held, stream } = await restoring.step(request.query, step);
        const age = stream === null ? undefined : metadata.topics.retention(stream)?.age;
        return ok({
          state,
          position,
          held,
          stream: stream !== null,
          run: runIn(metadata)?.began ?? null,
          rival: await rivalOf(request.query, state),
          has_readers: stream !== null && state === 'free' && (await admin.readerSums([stream])).size > 0,
          max_age: age !== undefined && Number.isFinite(age) ? age : null,
        });
      },
    ),
    route(
      'POST',
      'restore/data',
      {
        about: 'adds messages or records of a backup, as far as their queue or stream lacks them',
        query: { ...target, after: f.about(f.digits(15), 'the position before the first of them') },
        content: { 'application/octet-stream': null },
        answers: { 200: RestorePosition },
      },
      async (request) => {
        const body = await request.bytes(memory, bytesMax).catch((error: unknown) => {
          if (!(error instanceof BrokerError) || error.code !== 'content-too-large') throw error;
          throw new BrokerError(
            error.code,
            'a message of the backup is too large for this cluster: raise amqp.message.bytes.max',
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
      { about: 'sets offsets of a consumer group, also one that has members', body: offsetsBody, answers: whenDone },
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
        about: 'the topics that the members of a consumer group read; changes nothing',
        body: groupBody,
        answers: { 200: RestoreSubscriptions },
      },
      async (request) => {
        const { vhost, group } = await request.body();
        await asBrokerErrors(admin.backups.catchUp());
        const topics = await admin.groups.subscriptions(vhost, group);
        if (topics === null)
          throw new BrokerError('unavailable', `no node coordinates consumer group '${group}' at the moment`);
        return ok({ topics });
      },
    ),
    route(
      'POST',
      'restore/max-age',
      {
        about:
          'sets the limit by age of a topic unless a stream of it has a longer one; needs no permission in its virtual host',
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
    route(
      'POST',
      'restore/access-keys',
      { about: 'gives a user an access key of a backup', body: keyBody, answers: { 200: RestoredKey } },
      async (request) => {
        const { user, ...sealed } = await request.body();
        const record = metadata.access.user(user);
        if (record === undefined) throw new BrokerError('not-found', `no user '${user}'`);
        await admin.change(
          request,
          keyCommand(record, { kind: 'add', ...sealer.renew(sealed) }, metadata.machineVersion),
        );
        return ok({ usable: sealer.stateOf(sealed) !== 'lost' });
      },
    ),
  ].map(marked);
}
