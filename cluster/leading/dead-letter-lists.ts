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
      else {
        const list = temporaryTargetOf(metadata, value);
        if (list !== undefined) lists.add(list);
      }
    }
    // If a command fails, the next pass finds the list again.
    for (const { uid, arguments: declared } of lists) {
      const { [idleArgument]: _, ...others } = declared;
      change({ kind: 'configureQueue', uid, arguments: others });
    }
  }
}

/** Returns the list that gets a queue's dead letters through the default exchange, if that list is still deleted when it is idle. */
function temporaryTargetOf(metadata: MetadataView, { vhost, uid }: QueueRecord): QueueRecord | undefined {
  const table = metadata.effectiveArguments(uid);
  const name = table?.['x-dead-letter-exchange'] === '' ? table['x-dead-letter-routing-key'] : undefined;
  const list = typeof name === 'string' ? metadata.queue(vhost, name) : undefined;
  const isTemporary =
    list?.arguments[idleArgument] !== undefined && metadata.effectiveArguments(list.uid)?.[idleArgument] !== undefined;
  return isTemporary ? list : undefined;
}
