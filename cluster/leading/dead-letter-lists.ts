// Keeps the queue of a Redis list from being deleted when it is idle, if another queue sends its dead letters to that list.
//
// A binding keeps a list's queue as soon as it is created. Dead letters that use the default exchange need no binding, and their target can come from a
// declaration or a policy, before or after the list exists. So the metadata's leader checks all queues again and again, a few at a time.
//
// State owned: the position of the current pass. It may be lost at any time.

import type { MetadataCommand, MetadataView, QueueRecord } from '../machine/metadata-types.ts';
import { idleArgument } from '../machine/queue/terms.ts';

export interface DeadLetterListsContext {
  readonly metadata: MetadataView;
  leadsMetadata(): boolean;
  change(command: MetadataCommand): void;
}

/** At four calls per second, a pass over 100,000 queues takes 25 seconds: less than the default idle time of a list. */
const queuesPerStep = 1_024;

export class DeadLetterLists {
  readonly #context: DeadLetterListsContext;
  #pass: Iterator<QueueRecord> | null = null;

  constructor(context: DeadLetterListsContext) {
    this.#context = context;
  }

  /** Call this periodically. */
  drive(): void {
    const { metadata, leadsMetadata, change } = this.#context;
    this.#pass = leadsMetadata() ? (this.#pass ?? metadata.queues()[Symbol.iterator]()) : null;
    const lists = new Set<QueueRecord>();
    for (let step = 0; step < queuesPerStep && this.#pass !== null; step++) {
      const { done, value } = this.#pass.next();
      if (done === true) this.#pass = null;
      else
        for (const name of deadLetterTargetsOf(metadata, value)) {
          const list = metadata.queue(value.vhost, name);
          if (list !== undefined && isTemporary(metadata, list)) lists.add(list);
        }
    }
    // If a command fails, the next pass finds the list again.
    for (const { uid, arguments: declared } of lists) {
      const { [idleArgument]: _, ...others } = declared;
      change({ kind: 'configureQueue', uid, arguments: others });
    }
  }
}

/** Returns the names that a queue's dead letters can reach through the default exchange. Without a key of their own, they keep the key of their binding. */
export function deadLetterTargetsOf(metadata: MetadataView, { vhost, name, uid }: QueueRecord): string[] {
  const table = metadata.effectiveArguments(uid);
  if (table?.['x-dead-letter-exchange'] !== '') return [];
  const key = table['x-dead-letter-routing-key'];
  return typeof key === 'string'
    ? [key]
    : Array.from(metadata.bindingsTo(vhost, 'queue', name), (one) => one.routingKey);
}

const isTemporary = (metadata: MetadataView, { uid, arguments: declared }: QueueRecord): boolean =>
  declared[idleArgument] !== undefined && metadata.effectiveArguments(uid)?.[idleArgument] !== undefined;
