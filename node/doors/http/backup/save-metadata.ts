// Describes the metadata as the rows of a backup (`base/saved-metadata.ts`). No state.

import {
  isOwnQueue,
  isStream,
  type MetadataView,
  type ParameterRecord,
  type QueueRecord,
  settingsComponent,
  withoutHold,
} from '../../../../cluster/index.ts';
import { isBridgeComponent } from '../../../base/bridge-components.ts';
import type { BridgeRow, MetadataRow, QueueRow } from '../../../base/saved-metadata.ts';
import { keepsGroups } from '../../../broker/names.ts';
import { withTrueIdle } from '../../../broker/topology/list-queues.ts';
import { changedNotes, notesArgument, notesComponent, parseJson } from '../../../broker/topology/redrive-policy.ts';
import { ownParameters } from '../definitions/definitions.ts';
import { exportedAccounts } from '../definitions/sqs-notes.ts';

/** `vhost` null: all virtual hosts, and what belongs to the cluster. `saveBridge` null: without bridges. */
export function* metadataRows(
  metadata: MetadataView,
  vhost: string | null,
  saveBridge: ((parameter: ParameterRecord) => BridgeRow) | null,
): Generator<MetadataRow> {
  const { access, policies, parameters, topics } = metadata;
  const only = vhost ?? undefined;
  const isWanted = (record: { readonly vhost: string }) => record.vhost === (vhost ?? record.vhost);
  const vhosts = [...metadata.vhostRecords()].filter(({ name }) => isWanted({ vhost: name }));
  for (const { limits: _, ...record } of vhosts) yield { kind: 'vhost', ...record };
  for (const { uid: _, ...record } of vhost === null ? access.users() : []) yield { kind: 'user', ...record };
  // Topic permissions restrict a user, so an interrupted restore must not have granted permissions without them.
  for (const record of access.topicPermissions())
    if (isWanted(record)) yield { kind: 'topicPermission', ...record, userUid: access.user(record.user)?.uid };
  for (const record of access.permissions())
    if (isWanted(record)) yield { kind: 'permission', ...record, userUid: access.user(record.user)?.uid };
  for (const isOperator of [false, true])
    for (const { version: _, ...record } of policies.policies(isOperator, only)) yield { kind: 'policy', ...record };
  for (const { predeclared, ...record } of metadata.exchanges())
    if (!predeclared && isWanted(record)) yield { kind: 'exchange', ...record };
  for (const queue of metadata.queues()) if (isWanted(queue) && isSaved(queue)) yield queueRow(metadata, queue);
  if (vhost === null) yield { kind: 'uids', lastUid: metadata.lastUid, lastVhostUid: metadata.lastVhostUid };
  for (const home of vhosts)
    for (const topic of topics.all(home.name)) {
      const { id, name, isPartitioned, settings, defaults, partitions } = topics.reconciled(topic);
      for (const { number, isOwn, stream } of partitions) {
        const partition = isPartitioned ? { number, isOwn } : null;
        yield { kind: 'topic', vhost: home.name, stream: stream.name, name, id, partition, settings, defaults };
      }
    }
  for (const binding of metadata.bindings()) {
    const { kind, name } = binding.destination;
    const leadsToSaved = kind === 'exchange' || metadata.queue(binding.vhost, name)?.home === null;
    if (isWanted(binding) && leadsToSaved) yield { kind: 'binding', ...binding };
  }
  for (const record of vhost === null ? parameters.parameters(null) : [])
    if (!ownParameters.includes(record.name)) yield { kind: 'parameter', ...record };
  for (const record of parameters.parameters(only))
    if (!isBridgeComponent(record.component) || record.isChecked !== true) yield* parameterRow(metadata, record);
    else if (saveBridge !== null) yield saveBridge(record);
  for (const { name, limits } of vhosts)
    if (Object.keys(limits).length > 0) yield { kind: 'limits', vhost: name, limits };
}

/** Each cluster makes its own streams for consumer groups. A backup has the offsets in them. */
const isSaved = (queue: QueueRecord): boolean => queue.home === null && !keepsGroups(queue);

function queueRow(metadata: MetadataView, queue: QueueRecord): QueueRow {
  const { uid, vhost, name, shard: group, autoDelete, arguments: declared } = queue;
  const hold = metadata.holdOf(uid) ?? undefined;
  const row = { kind: 'queue', uid, group, vhost, name, autoDelete, arguments: declared, hold } as const;
  if (isStream(metadata, group)) {
    // A restored stream has only declared arguments. With a lost marker among them, FLUSHDB would delete it.
    const { arguments: table } = withTrueIdle(metadata, queue);
    return { ...row, arguments: table, topic: metadata.topics.partitionOf(uid)?.topic ?? name };
  }
  const own = metadata.ownArguments(uid) ?? declared;
  const listsShard = ((metadata.vhost(vhost)?.uid ?? 0) % metadata.firstShards) + 1;
  return {
    ...row,
    configured: own === declared ? undefined : withoutHold(queue, own),
    shardOffset: isOwnQueue(name) ? undefined : shardRank(metadata, group) - listsShard,
    ...(notesArgument in declared && exportedAccounts(metadata, vhost, parseJson(declared[notesArgument]))),
  };
}

/** The position of a shard among the shards, from 1 on. The numbers of groups have gaps. */
function shardRank(metadata: MetadataView, shard: number): number {
  if (shard <= metadata.firstShards) return shard;
  return [...metadata.placements()].filter(([group]) => group > 0 && group <= shard && !isStream(metadata, group))
    .length;
}

/** Leaves out what the rows of topics have, and the attributes that a deleted SQS queue has left behind. */
function parameterRow(metadata: MetadataView, record: ParameterRecord): MetadataRow[] {
  const { component, name, value } = record;
  if (component === settingsComponent) return [];
  if (component !== notesComponent || Object(value).uid === undefined) return [{ kind: 'parameter', ...record }];
  const queue = metadata.queue(record.vhost!, name);
  const changed = queue?.home === null ? changedNotes(metadata, queue) : null;
  return changed === null
    ? []
    : [{ kind: 'parameter', ...record, ...exportedAccounts(metadata, queue!.vhost, changed.notes) }];
}
