// What the routes of `warren backup` and `warren restore` answer.

import * as v from 'valibot';
import { about, flag, integer, type Shape, text, time } from './parts.ts';

export const BackupSource = v.object({
  cluster_id: text,
  cluster_name: text,
  encrypted: about(flag, 'this node encrypts its disk'),
  restoring: about(flag, 'a full restore into this cluster has not ended'),
  rescued_logs: about(
    v.nullable(v.array(v.object({ group: integer, term: integer, index: integer }))),
    'where the logs of this node ended when it was rescued; null: it is part of its cluster',
  ),
  damaged: about(v.array(integer), 'the groups whose replicas on this node are damaged'),
  groups: about(v.array(integer), 'the groups of queues and of streams'),
});
export type BackupSource = Shape<typeof BackupSource>;

const GroupCut = v.object({ cut: text, group: integer, node: about(integer, 'the node that keeps the copy') });

export const BackupCut = v.object({ time, metadata: GroupCut, shards: v.array(GroupCut), streams: v.array(GroupCut) });
export type BackupCut = Shape<typeof BackupCut>;

export const RestoreNotes = v.object({ notes: about(v.array(text), 'what was left out, and why') });
export type RestoreNotes = Shape<typeof RestoreNotes>;

export const RestoreRun = v.object({
  running: about(
    v.nullable(
      v.object({
        backup: text,
        began: about(integer, 'tells it from other restores of this backup, which bring the messages again'),
        isAlone: about(flag, 'it has found the cluster empty, and may have changed it since'),
        queuesDone: about(v.optional(integer), 'so many queues have their messages, and are not looked at again'),
      }),
    ),
    'the full restore that has not ended',
  ),
});
export type RestoreRun = Shape<typeof RestoreRun>;
export type RunningRestore = NonNullable<RestoreRun['running']>;

export const RestoreSubscriptions = v.object({ topics: v.array(text) });
export type RestoreSubscriptions = Shape<typeof RestoreSubscriptions>;

export const RestoreSite = v.object({
  cluster_id: text,
  restored: about(v.nullable(text), 'the backup whose full restore has ended last'),
  consumed: about(v.nullable(text), 'names a queue that has a consumer'),
  occupied: about(v.nullable(text), 'names a queue or stream that has messages; null: the cluster has none'),
});
export type RestoreSite = Shape<typeof RestoreSite>;

export const RestoreState = v.object({
  state: about(
    v.picklist(['absent', 'free', 'taken', 'restoring', 'open']),
    '`taken`: it has other messages. `open`: the restore of a stream has ended',
  ),
  position: about(integer, 'the messages that a queue has taken of this series, or the next offset of a stream'),
  held: about(integer, 'the messages that a queue has now'),
  stream: flag,
  run: about(v.nullable(integer), 'when the full restore began that has not ended'),
  rival: about(v.nullable(text), 'another restore of it has not ended: the backup of that one'),
  has_readers: about(flag, 'a `free` stream has readers, other than those of Kafka or Redis'),
  max_age: about(v.nullable(integer), 'milliseconds for which a stream keeps records; null: no limit'),
});
export type RestoreState = Shape<typeof RestoreState>;

export const RestorePosition = v.object({ position: integer });
export type RestorePosition = Shape<typeof RestorePosition>;
