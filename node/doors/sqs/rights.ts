// The right that each operation needs on the queue it names (`access/operations.ts`), checked before the operation begins. The broker checks its own calls
// once more.
//
// State owned: the rights of users in virtual hosts, cached.

import { Memo } from '../../../cluster/index.ts';
import { identityOf } from '../../access/logins.ts';
import { accessOf } from '../../access/operations.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Administration } from '../../broker/admin/administration.ts';
import type { Principal } from '../../broker/api.ts';
import { Rights } from '../../broker/rights.ts';
import type { QueueName } from '../../broker/topology/redrive-policy.ts';
import type { QueueField } from './queues.ts';

/**
 * `any`: one of the three rights on the queue. `create`: configure, or any right if the queue exists. `publish`: as for every publisher to a queue, write
 * on the default exchange.
 */
export type Need = 'any' | 'create' | 'configure' | 'read' | 'write' | 'publish';

/** The field in which each operation names its queue. Null: it names none. */
const fields: { readonly [operation: string]: QueueField | null } = {
  AddPermission: 'QueueUrl',
  // The broker looks for the task's queue, and whether the user may read it.
  CancelMessageMoveTask: null,
  ChangeMessageVisibility: 'QueueUrl',
  ChangeMessageVisibilityBatch: 'QueueUrl',
  CreateQueue: 'QueueName',
  DeleteMessage: 'QueueUrl',
  DeleteMessageBatch: 'QueueUrl',
  DeleteQueue: 'QueueUrl',
  GetQueueAttributes: 'QueueUrl',
  GetQueueUrl: 'QueueName',
  ListDeadLetterSourceQueues: 'QueueUrl',
  ListMessageMoveTasks: 'SourceArn',
  // Lists the queues on which the user has any right.
  ListQueues: null,
  ListQueueTags: 'QueueUrl',
  PurgeQueue: 'QueueUrl',
  ReceiveMessage: 'QueueUrl',
  RemovePermission: 'QueueUrl',
  SendMessage: 'QueueUrl',
  SendMessageBatch: 'QueueUrl',
  SetQueueAttributes: 'QueueUrl',
  StartMessageMoveTask: 'SourceArn',
  TagQueue: 'QueueUrl',
  UntagQueue: 'QueueUrl',
};

/** What each operation needs, by the table of rights. */
export const needs: { readonly [operation: string]: readonly [QueueField, Need] | null } = Object.fromEntries(
  Object.entries(fields).map(([operation, field]) => {
    const { on } = accessOf(operation, 'sqs');
    const need = on.exchange === 'write' ? 'publish' : operation === 'CreateQueue' ? 'create' : on.queue!;
    return [operation, field === null ? null : [field, need]];
  }),
);

export class QueueRights {
  readonly #admin: Pick<Administration, 'metadata'>;
  readonly #rights = new Memo<string, Rights>(1_000);

  constructor(admin: Pick<Administration, 'metadata'>) {
    this.#admin = admin;
  }

  of(principal: Principal, vhost: string): Rights {
    const key = `${identityOf(principal)}\0${vhost}`;
    return this.#rights.get(key, () => new Rights(() => this.#admin.metadata.access, principal, vhost));
  }

  has(principal: Principal, need: Need, queue: QueueName): boolean {
    const { metadata } = this.#admin;
    const { vhost, name } = queue;
    const rights = this.of(principal, vhost);
    switch (need) {
      case 'publish':
        return rights.has('write', 'exchange', '');
      case 'create':
        return this.has(principal, metadata.queue(vhost, name) === undefined ? 'configure' : 'any', queue);
      default:
        return rights.has(need, 'queue', name);
    }
  }

  /** Throws unless the user has the right, also if there is no such queue: the error tells nothing about the queues of others. */
  check(principal: Principal, need: Need, queue: QueueName): void {
    if (this.has(principal, need, queue)) return;
    const what = {
      any: 'any permission on',
      create: 'the configure permission on',
      configure: 'the configure permission on',
      read: 'the read permission on',
      write: 'the write permission on',
      publish: "the write permission on the exchange 'amq.default', which is required to send to",
    }[need];
    throw new BrokerError('access-refused', `User '${principal.user}' does not have ${what} queue '${queue.name}'.`);
  }
}
