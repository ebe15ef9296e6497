// Decides which queues and streams belong to a backup of one virtual host, topic or queue. PURE, without state.

import type { MetadataView } from '../machine/metadata-types.ts';
import type { Scope } from './api.ts';

export interface Selection {
  hasQueue(uid: number): boolean;
  /** True if the backup has the delayed messages that the exchanges of this virtual host keep. */
  hasVhost(uid: number): boolean;
}

/** `scope` null: the whole cluster. */
export function selectionOf(metadata: MetadataView, scope: Scope | null): Selection {
  if (scope === null) return { hasQueue: () => true, hasVhost: () => true };
  const { vhost, topic, queue } = scope;
  const isVhost = topic === undefined && queue === undefined;
  const { topics } = metadata;
  const partitions = topic && (topics.inPartitions(vhost, topic) ?? topics.find(vhost, topic))?.partitions;
  const named = new Set(
    queue === undefined ? (partitions || []).map(({ uid }) => uid) : [metadata.queue(vhost, queue)?.uid],
  );
  return {
    hasQueue(uid) {
      const record = metadata.queueByUid(uid);
      return record?.home === null && record.vhost === vhost && (isVhost || named.has(uid));
    },
    hasVhost: (uid) => isVhost && metadata.vhost(vhost)?.uid === uid,
  };
}
