// What the routes of `warren backup` and `warren restore` answer.

import * as v from 'valibot';
import { about, flag, integer, type Shape, table, text, time } from './parts.ts';

export const BackupSource = v.object({
  cluster_id: text,
  cluster_name: text,
  encrypted: about(flag, 'this node encrypts its disk'),
  restoring: about(flag, 'a whole restore into this cluster has not ended'),
  rescued_logs: about(
    v.nullable(v.array(v.object({ group: integer, term: integer, index: integer }))),
    'where the logs of this node ended when it was rescued; null: it is part of its cluster',
  ),
  damaged: about(v.array(integer), 'the groups whose replicas on this node are damaged'),
  groups: v.array(v.object({ group: integer, streams: about(flag, 'false: a shard of queues') })),
});
export type BackupSource = Shape<typeof BackupSource>;

export const BackupCut = v.object({ node: integer, cut: text, time });
export type BackupCut = Shape<typeof BackupCut>;

export const OwnQueues = v.array(
  v.object({
    bridge: about(text, 'the same text in each cluster that has this shovel or push'),
    vhost: text,
    name: text,
    ready: about(flag, 'the queue exists, and gets the messages for its bridge'),
  }),
);
export type OwnQueues = Shape<typeof OwnQueues>;

export const BackupCatalog = v.object({
  vhosts: v.array(v.object({ uid: integer, name: text })),
  queues: v.array(
    v.object({
      uid: integer,
      group: integer,
      vhost: text,
      name: text,
      auto_delete: flag,
      arguments: table,
      restoring: v.optional(about(flag, 'the restore of this queue has not ended')),
      topic: v.optional(about(text, 'for a stream: the topic that it is, or is a partition of')),
    }),
  ),
  own_queues: OwnQueues,
  shovel_starts: v.array(v.object({ stream: integer, reader: text, offset: integer })),
  access_keys: v.array(v.object({ user: text, id: text, sealed: about(text, 'encrypted by `cluster.secret`') })),
});
export type BackupCatalog = Shape<typeof BackupCatalog>;

export const BackupPulls = v.object({
  pulls: v.array(
    v.object({
      vhost: text,
      component: text,
      name: text,
      owner: about(text, 'the id of the cluster after which its queues at the other broker are named'),
      group: about(v.nullable(integer), 'the shard that keeps `position`; null: it reads no stream'),
      position: about(v.nullable(integer), 'its place in the stream there; 0: none; null: a rescue has lost it'),
      started: v.optional(
        about(integer, 'without a position: when it first read the stream, in milliseconds since 1970'),
      ),
    }),
  ),
});
export type BackupPulls = Shape<typeof BackupPulls>;
export type Pull = BackupPulls['pulls'][number];

export const RestoreBridges = v.object({ own_queues: OwnQueues });
export type RestoreBridges = Shape<typeof RestoreBridges>;

export const RestoreRun = v.object({
  running: about(
    v.nullable(
      v.object({
        backup: text,
        began: about(integer, 'tells it from other restores of this backup, which bring the messages again'),
        hasDefinitions: flag,
        queuesDone: about(v.optional(integer), 'so many queues have their messages, and are not looked at again'),
      }),
    ),
    'the whole restore that has not ended',
  ),
});
export type RestoreRun = Shape<typeof RestoreRun>;
export type RunningRestore = NonNullable<RestoreRun['running']>;

export const RestoreSubscriptions = v.object({ topics: v.array(text) });
export type RestoreSubscriptions = Shape<typeof RestoreSubscriptions>;

export const RestoreSite = v.object({
  cluster_id: text,
  restored: about(v.nullable(text), 'the backup whose whole restore has ended last'),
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
  run: about(v.nullable(integer), 'when the whole restore began that has not ended'),
  rival: about(
    v.nullable(text),
    'another restore of it has not ended: the backup of that one, or for a stream an empty text',
  ),
  has_readers: about(flag, 'a `free` stream has readers, other than those of Kafka or Redis'),
  max_age: about(v.nullable(integer), 'milliseconds for which a stream keeps records; null: no limit'),
});
export type RestoreState = Shape<typeof RestoreState>;

export const RestorePosition = v.object({ position: integer });
export type RestorePosition = Shape<typeof RestorePosition>;

export const RestoredKey = v.object({ usable: about(flag, 'false: another `cluster.secret` has sealed it') });
export type RestoredKey = Shape<typeof RestoredKey>;
