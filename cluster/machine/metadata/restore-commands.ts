// Commands that put the records of a backup into the metadata as they were, whatever a client could declare today. Since machine version 36.
// None of them changes an object that exists, so each can be repeated. Types only.

import type { PolicyMatch } from './tenant-types.ts';
import type { TopicTerms } from './topic-types.ts';
import type { Arguments, BindingRecord } from './topology-types.ts';

/** Names the restore that is filling a queue or stream. */
export interface Hold {
  readonly series: number;
  readonly backup: string;
}

/** The topic of a stream. */
export interface StreamTopic extends TopicTerms {
  readonly name: string;
  /** The topic gets this id if that has been given out, and nothing has it. */
  readonly id?: number | undefined;
  /** Null: the stream is a plain topic. */
  readonly partition: { readonly number: number; readonly isOwn: boolean } | null;
}

export type RestoreCommand =
  /** Creates a virtual host with this uid. Rejected with `inUse` if another one has the uid. */
  | { readonly kind: 'restoreVhost'; readonly name: string; readonly uid: number }
  /** No later object gets a uid up to these, so the name or account of a deleted one never leads to a new one. */
  | { readonly kind: 'reserveUids'; readonly lastUid: number; readonly lastVhostUid: number }
  /** Creates a durable queue or stream, also beyond `max-queues`. Value of the result: its uid; 0: it existed. */
  | {
      readonly kind: 'restoreQueue';
      readonly vhost: string;
      readonly name: string;
      readonly autoDelete: boolean;
      readonly arguments: Arguments;
      /** The arguments that had replaced the declared ones. */
      readonly configured?: Arguments | undefined;
      /** The queue gets this uid if no higher one has been given out. */
      readonly uid?: number | undefined;
      /** The distance of its shard from the shard of the virtual host's Redis lists. Queues that shared a shard do so again. */
      readonly shardOffset?: number | undefined;
      readonly hold?: Hold | undefined;
      /** As in `declareQueue`. */
      readonly policies?: PolicyMatch | undefined;
    }
  /** Makes a stream a partition, with the settings that its topic has by now. Without the topic's exchange the stream becomes a plain topic. */
  | ({ readonly kind: 'restoreTopic'; readonly vhost: string; readonly stream: string } & StreamTopic)
  /** Unlike `bind`, it never makes a stream a partition. */
  | ({ readonly kind: 'restoreBinding' } & BindingRecord)
  /** Holds a queue or stream, unless another restore does. With `isEnd` it ends the hold of this series. */
  | ({ readonly kind: 'holdQueue'; readonly uid: number; readonly isEnd: boolean } & Hold);
