// The routes by which `warren backup` reads the cluster. Any node serves any of them, so the command can ask through a load balancer.
//
// State owned: the name of the backup that the audit log has last.

import {
  isRestoreRunning,
  isStream,
  type MetadataView,
  metadataGroup,
  type QueueRecord,
} from '../../../../cluster/index.ts';
import type { Author } from '../../../access/changes.ts';
import { bytesHeader } from '../../../base/backup-parameters.ts';
import { collect } from '../../../base/turns.ts';
import { asBrokerErrors, holdOf } from '../../../broker/admin/restoring.ts';
import { keepsGroups } from '../../../broker/names.ts';
import { withTrueLife } from '../../../broker/topology/true-life.ts';
import { BackupCatalog, BackupCut, BackupPulls, BackupSource } from '../../../http-answers/index.ts';
import * as f from '../../http-kit/fields.ts';
import { described, Rows } from '../../http-kit/lists.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import type { Context } from '../api/context.ts';
import { queueDefinition } from '../api/objects.ts';
import { ownQueues, readPulls, shovelStarts } from './bridge-rows.ts';
import { marked } from './marked.ts';

const binary = 'application/octet-stream';
const names = { backup: 'names the backup; the command chooses it' };
const sized = { [bytesHeader]: 'the length of the body' };
const backupName = f.matching(/^[\w-]{1,64}$/, 'must be up to 64 letters, digits and dashes');
const cutBody = f.exactObject({
  group: f.wholeNumber(1),
  subject: f.oneOf('messages', 'offsets', 'streams'),
  stream: f.optional(f.about(f.wholeNumber(1), 'the uid of the only stream')),
});

export function backupRoutes(context: Context): Route[] {
  const { admin, turns } = context;
  const { metadata } = admin;
  let noted = '';
  /** A backup makes thousands of requests, and gets one entry. Returns its name. */
  const audited = (by: Author, name: string): string => {
    const object = f.check(backupName, name, 'backup');
    const key = `${by.principal.user} ${object}`;
    if (key !== noted) admin.changes.note(by, { event: 'backup', object, result: 'ok' });
    noted = key;
    return object;
  };
  return [
    route(
      'PUT',
      'backups/:backup',
      {
        about: 'begins a [backup](backup.md), or keeps its cuts for `backup.idle.seconds` more',
        names,
        answers: { 200: BackupSource },
      },
      async (request, { backup }) => {
        await admin.backups.keep(audited(request, backup), true);
        await asBrokerErrors(admin.backups.catchUp());
        const { clusterId, clusterName, encryption, groups: replicas } = admin.status();
        const { rescuedLogs } = admin.backups;
        const groups = [...metadata.placements()]
          .filter(([group, { state }]) => group !== metadataGroup && state !== 'new')
          .map(([group]) => ({ group, streams: isStream(metadata, group) }));
        return ok({
          cluster_id: clusterId,
          cluster_name: clusterName,
          encrypted: encryption.isOn,
          restoring: isRestoreRunning(metadata),
          rescued_logs: rescuedLogs && Array.from(rescuedLogs, ([group, [term, index]]) => ({ group, term, index })),
          damaged: replicas.filter(({ damaged }) => damaged).map(({ group }) => group),
          groups,
        });
      },
    ),
    route(
      'DELETE',
      'backups/:backup',
      { about: 'frees what the nodes keep for a backup', names, answers: whenDone },
      async (request, { backup }) => {
        await admin.backups.keep(audited(request, backup), false);
        return done;
      },
    ),
    route(
      'POST',
      'backups/:backup/cuts',
      {
        about: 'keeps what a Raft group holds now; 204: the group is gone',
        names,
        body: cutBody,
        answers: { 200: BackupCut, 204: null },
      },
      async (request, { backup }) => {
        const cut = await asBrokerErrors(
          admin.backups.cut({ ...(await request.body()), backup: audited(request, backup) }),
        );
        return cut === null ? done : ok(cut);
      },
    ),
    route(
      'GET',
      'backups/:backup/pages',
      {
        about: 'the next page of a cut, or the last one again; an empty one is the end',
        names,
        query: { node: f.digits(9), cut: f.shortText, page: f.digits(12) },
        answers: { 200: null },
        otherType: binary,
        answerHeaders: sized,
      },
      async (request, { backup }) => {
        audited(request, backup);
        const body = await asBrokerErrors(admin.backups.page(request.query, request.query.page));
        return bytes(body);
      },
    ),
    route(
      'GET',
      'backups/:backup/records',
      {
        about: 'some records of a stream, as they are stored; 204: the stream was deleted',
        names,
        query: { stream: f.about(f.digits(10), 'its uid'), from: f.digits(15), end: f.digits(15) },
        answers: { 200: null, 204: null },
        otherType: binary,
        answerHeaders: {
          ...sized,
          'warren-next': 'where the next request begins',
          'warren-lost': 'no node has the records up to there',
        },
      },
      async (request, { backup }) => {
        audited(request, backup);
        const { stream, from, end } = request.query;
        const read = await asBrokerErrors(admin.backups.records(stream, from, end));
        if (read === null) return done;
        return bytes(Buffer.concat(read.blocks), {
          'warren-next': `${read.next}`,
          ...(read.isLost && { 'warren-lost': 'true' }),
        });
      },
    ),
    route(
      'GET',
      'backups/:backup/pulls',
      {
        about: 'the bridges from other brokers, with their queues and places there',
        names,
        answers: { 200: BackupPulls },
      },
      async (request, { backup }) => {
        audited(request, backup);
        await asBrokerErrors(admin.backups.catchUp());
        return ok({ pulls: await readPulls(context) });
      },
    ),
    route(
      'GET',
      'backups/:backup/catalog',
      { about: 'the names behind the uids of cuts, and the access keys', names, answers: { 200: BackupCatalog } },
      async (request, { backup }) => {
        audited(request, backup);
        await asBrokerErrors(admin.backups.catchUp());
        const queues = await collect(metadata.queues(), (queue) => queue.home === null && !keepsGroups(queue), turns);
        const describe = (queue: QueueRecord) => catalogRow(metadata, queue);
        return ok({
          vhosts: Array.from(metadata.vhostRecords(), ({ uid, name }) => ({ uid, name })),
          queues: new Rows(() => described(queues, { nameOf: () => null, describe }, null, turns)),
          own_queues: ownQueues(context),
          shovel_starts: shovelStarts(context),
          access_keys: [...metadata.access.users()].flatMap(({ name, accessKeys }) =>
            accessKeys.map((key) => ({ user: name, ...key })),
          ),
        });
      },
    ),
  ].map(marked);
}

const bytes = (body: Buffer, headers = {}) =>
  ({ status: 200, body, headers: { 'content-type': binary, [bytesHeader]: `${body.length}`, ...headers } }) as const;

function catalogRow(metadata: MetadataView, queue: QueueRecord) {
  const { uid, vhost, shard } = queue;
  const { name, auto_delete, arguments: declared } = queueDefinition(withTrueLife(metadata, queue));
  const topic = isStream(metadata, shard) && { topic: metadata.topics.partitionOf(uid)?.topic ?? name };
  const held = holdOf(metadata, queue) !== null && { restoring: true };
  return { uid, group: shard, vhost, name, auto_delete, arguments: declared, ...topic, ...held };
}
