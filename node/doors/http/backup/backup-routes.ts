// The routes by which `warren backup` reads the cluster. Any node serves any of them, so the command can ask through a load balancer.
//
// State owned: the name of the backup that the audit log has last.

import { type GroupCut, isRestoreRunning, metadataGroup } from '../../../../cluster/index.ts';
import type { Author } from '../../../access/changes.ts';
import { asBrokerErrors } from '../../../broker/admin/restoring.ts';
import { BackupCut, BackupSource } from '../../../http-answers/index.ts';
import * as f from '../../http-kit/fields.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import type { Context } from '../api/context.ts';
import { saveBridge } from './bridge-rows.ts';
import { answersBytes, bytes, jsonLines, marked } from './marked.ts';
import { metadataRows } from './save-metadata.ts';

const names = { backup: 'The backup ID, which `warren backup` chooses.' };
const backupName = f.matching(/^[\w-]{1,64}$/, 'must be up to 64 letters, digits and dashes');
const onlyVhost = f.optional(f.about(f.shortText, 'Limits the request to this virtual host.'));
const cutBody = f.exactObject({ vhost: onlyVhost, topic: f.optional(f.shortText), queue: f.optional(f.shortText) });
const part = { cut: f.shortText, group: f.digits(15), node: f.digits(9) };

const partOf = ({ cut, group, node }: GroupCut): GroupCut => ({ cut, group, node });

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
        about:
          'Starts a [backup](../operations/backup.md). Repeat the request to keep the backup alive. If a backup is idle for `backup.idle.seconds`, the nodes release its snapshots.',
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
          .map(([group]) => group);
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
      { about: 'Releases the data that the nodes are keeping for a backup.', names, answers: whenDone },
      async (request, { backup }) => {
        await admin.backups.keep(audited(request, backup), false);
        return done;
      },
    ),
    route(
      'POST',
      'backups/:backup/cuts',
      {
        about: 'Creates a point-in-time snapshot of all Raft groups for a backup. This snapshot is called a cut.',
        names,
        body: cutBody,
        answers: { 200: BackupCut },
      },
      async (request, { backup }) => {
        const { vhost, ...within } = await request.body();
        const scope = vhost === undefined ? null : { vhost, ...within };
        return ok(await asBrokerErrors(admin.backups.cut(audited(request, backup), scope)));
      },
    ),
    route(
      'GET',
      'backups/:backup/metadata',
      {
        about: 'Returns the metadata in a backup snapshot as JSON lines, including all secrets.',
        names,
        query: { ...part, vhost: onlyVhost },
        ...answersBytes,
      },
      async (request, { backup }) => {
        audited(request, backup);
        const { vhost = null } = request.query;
        const saved = await asBrokerErrors(admin.backups.metadata(partOf(request.query)));
        return bytes(
          await jsonLines(
            metadataRows(saved, vhost, (parameter) => saveBridge(context, saved, parameter)),
            turns,
          ),
        );
      },
    ),
    route(
      'GET',
      'backups/:backup/pages',
      {
        about:
          "Returns one page of a Raft group's backup snapshot. Request the pages in order. You can retry the last page that you requested, but you cannot go back to earlier pages. An empty page marks the end.",
        names,
        query: { ...part, page: f.digits(12) },
        ...answersBytes,
      },
      async (request, { backup }) => {
        audited(request, backup);
        return bytes(await asBrokerErrors(admin.backups.page(partOf(request.query), request.query.page)));
      },
    ),
    route(
      'GET',
      'backups/:backup/records',
      {
        about: 'Returns a range of stream records from a backup snapshot, in their storage format.',
        names,
        query: { ...part, stream: f.about(f.digits(10), "The stream's `uid`."), from: f.digits(15), end: f.digits(15) },
        ...answersBytes,
        answerHeaders: {
          ...answersBytes.answerHeaders,
          'warren-next': 'The offset at which the next request should start.',
          'warren-lost':
            'Present if records are lost: no node has the records that start at the requested offset (`?from`) and end before the offset in `warren-next`.',
        },
      },
      async (request, { backup }) => {
        audited(request, backup);
        const { stream, from, end } = request.query;
        const read = await asBrokerErrors(admin.backups.records(partOf(request.query), stream, from, end));
        return bytes(read.blocks.length === 1 ? read.blocks[0]! : Buffer.concat(read.blocks), {
          'warren-next': `${read.next}`,
          ...(read.isLost && { 'warren-lost': 'true' }),
        });
      },
    ),
  ].map(marked);
}
