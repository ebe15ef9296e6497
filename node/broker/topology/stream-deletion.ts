// Whether a stream may be deleted: RabbitMQ ignores the conditions "if unused" and "if empty" of a deletion, and deletes the records all the same.

import type { QueueRecord } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Reply } from '../api.ts';
import type { BrokerContext } from '../context.ts';
import { readerSums } from '../reader-sums.ts';

/** Replies with the number of its records, or with the reason why the stream must stay. */
export function whenDeletable(
  { cluster }: Pick<BrokerContext, 'cluster'>,
  queue: QueueRecord,
  ifUnused: boolean,
  ifEmpty: boolean,
  reply: Reply<number>,
): void {
  const { shard, uid, name, vhost } = queue;
  const refuse = (why: string) =>
    reply({ ok: false, error: new BrokerError('precondition-failed', `queue '${name}' in vhost '${vhost}' ${why}`) });
  const count = () =>
    cluster.streamStatus(
      shard,
      uid,
      (status) => {
        const records = status === undefined ? 0 : status.next - status.first;
        if (ifEmpty && (status === undefined || records > 0))
          refuse(
            status === undefined ? 'might still contain messages: none of its replicas is responding' : 'not empty',
          );
        else reply({ ok: true, value: records });
      },
      true,
    );
  if (!ifUnused) return count();
  readerSums(cluster, [uid]).then(
    (sums) => (sums.has(uid) ? refuse('in use') : count()),
    () => refuse('may be in use: the other nodes are not responding'),
  );
}
