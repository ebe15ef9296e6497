// What the routes of `warren backup` and `warren restore` answer.

import * as v from 'valibot';
import { about, flag, integer, type Shape, text, time } from './parts.ts';

export const BackupSource = v.object({
  cluster_id: text,
  cluster_name: text,
  encrypted: about(flag, 'True if this node encrypts its data on disk.'),
  restoring: about(flag, 'True if a full restore into this cluster has not finished.'),
  rescued_logs: about(
    v.nullable(v.array(v.object({ group: integer, term: integer, index: integer }))),
    'The term and index at which each Raft log of this node ended. Null unless the node is in rescue mode, which means that it was started alone to recover its data.',
  ),
  damaged: about(v.array(integer), 'The Raft groups whose replicas on this node are damaged.'),
  groups: about(v.array(integer), 'The Raft groups that store queues or streams.'),
});
export type BackupSource = Shape<typeof BackupSource>;

const GroupCut = v.object({ cut: text, group: integer, node: about(integer, 'The node that keeps the snapshot.') });

export const BackupCut = v.object({ time, metadata: GroupCut, shards: v.array(GroupCut), streams: v.array(GroupCut) });
export type BackupCut = Shape<typeof BackupCut>;

export const RestoreNotes = v.object({ notes: about(v.array(text), 'The items that were skipped, with the reasons.') });
export type RestoreNotes = Shape<typeof RestoreNotes>;

export const RestoreRun = v.object({
  running: about(
    v.nullable(
      v.object({
        backup: text,
        began: about(
          integer,
          'The start time of the restore, which also serves as its ID. If you restore the same backup again later, the new restore has a different ID, so it adds the messages again.',
        ),
        isAlone: about(
          flag,
          'True once the restore has passed its initial check that the cluster is empty. The value stays true if the restore is interrupted and resumed.',
        ),
        queuesDone: about(
          v.optional(integer),
          'The number of queues whose messages are fully restored. A resumed restore skips these queues.',
        ),
      }),
    ),
    'The full restore that is in progress, or null.',
  ),
});
export type RestoreRun = Shape<typeof RestoreRun>;
export type RunningRestore = NonNullable<RestoreRun['running']>;

export const RestoreSubscriptions = v.object({ topics: v.array(text) });
export type RestoreSubscriptions = Shape<typeof RestoreSubscriptions>;

export const RestoreSite = v.object({
  cluster_id: text,
  restored: about(v.nullable(text), 'The backup that was last restored in full, or null if there is none.'),
  consumed: about(v.nullable(text), 'If any queue has a consumer, one example of such a queue. Otherwise null.'),
  occupied: about(
    v.nullable(text),
    'If the cluster is not empty, one example of a queue or stream that contains messages. Otherwise null.',
  ),
});
export type RestoreSite = Shape<typeof RestoreSite>;

export const RestoreState = v.object({
  state: about(
    v.picklist(['absent', 'free', 'taken', 'restoring', 'open']),
    'The restore state of the queue or stream. `absent`: it does not exist. `free`: it is empty, and its restore has not started. `taken`: it contains messages that are not from this backup. `restoring`: its restore has started. `open` (streams only): its restore has finished, and the stream is open for normal use.',
  ),
  position: about(
    integer,
    'For a queue, the number of messages restored from this backup so far. For a stream, the next offset.',
  ),
  held: about(integer, 'The number of messages currently in the queue.'),
  stream: flag,
  run: about(v.nullable(integer), 'The start time of the full restore that is in progress, or null.'),
  rival: about(
    v.nullable(text),
    'Identifies the backup of another, unfinished restore into this queue or stream. Null if there is no such restore.',
  ),
  has_readers: about(
    flag,
    'True if consumers are waiting for the first record of the stream. Always false once the stream has received a record. Kafka and Redis clients do not count as consumers.',
  ),
  max_age: about(v.nullable(integer), "The stream's retention time in milliseconds. Null means no limit."),
});
export type RestoreState = Shape<typeof RestoreState>;

export const RestorePosition = v.object({ position: integer });
export type RestorePosition = Shape<typeof RestorePosition>;
