// Checks invariants that hold across several objects of a shard's queues. PURE.

import { poppedFrom } from '../lists/answers.ts';
import { ConsumerMode } from './queue.ts';
import type { QueueStore } from './store.ts';

/** Throws if an invariant across several objects is broken. Linear in the state; for tests. */
export function validateQueues(store: QueueStore): void {
  const { messages, totals, queues, expiry } = store;
  messages.kept.held.validate();
  totals.validate();
  const popped = new Map<number, number>();
  for (const { answers } of store.lists.clients.all())
    answers.rows.each(true, 0, answers.rows.length, (row) =>
      popped.set(poppedFrom(row), (popped.get(poppedFrom(row)) ?? 0) + 1),
    );
  for (const queue of queues.values()) {
    let [unsettled, active, prioritised, reserved] = [0, 0, 0, 0];
    for (const consumer of queue.attached) {
      unsettled += consumer.leases.unsettled;
      if (consumer.mode === ConsumerMode.active) active++;
      if (consumer.mode === ConsumerMode.active && consumer.priority !== 0) prioritised++;
      reserved += consumer.reserved;
      if (consumer.reserving !== consumer.mayReserve)
        throw new Error(`consumer ${consumer.number} has a wrong place in the line of reserves`);
      if (consumer.waiting !== consumer.mayWait)
        throw new Error(`consumer ${consumer.number} has a wrong place in the waiting list`);
      if (consumer.gone || consumer.owner.consumers.get(consumer.number) !== consumer)
        throw new Error(`consumer ${consumer.number} is not known to its owner`);
    }
    for (const leases of queue.leaving ?? []) unsettled += leases.unsettled;
    if (queue.listPlaces !== null && queue.listPlaces.byMessage.length > unsettled)
      throw new Error(`queue ${queue.uid} keeps places of leases that have ended`);
    unsettled += queue.timed?.length ?? 0;
    if (!queue.sealed) unsettled += popped.get(queue.uid) ?? 0;
    if (queue.list?.length === 0) throw new Error(`queue ${queue.uid} has an empty list`);
    if (queue.listExpiresAt > 0 && queue.frontEnd === 0)
      throw new Error(`queue ${queue.uid} has a timeout that a publish would not end`);
    queue.timed?.validate();
    if (unsettled !== queue.unsettled) throw new Error(`queue ${queue.uid} miscounts its leases`);
    if (prioritised !== queue.prioritised || reserved !== queue.reserved)
      throw new Error(`queue ${queue.uid} miscounts its priorities or reserves`);
    const selecting = queue.attached.filter(({ mode, selector }) => mode === ConsumerMode.active && selector !== null);
    if (
      selecting.length !== (queue.selecting?.consumers ?? 0) ||
      store.selections.queues.has(queue) !== selecting.length > 0
    )
      throw new Error(`queue ${queue.uid} miscounts its selecting consumers`);
    if (active !== queue.consumers) throw new Error(`queue ${queue.uid} miscounts its consumers`);
    const { ready } = queue;
    const isFresh = ready === 0 || expiry.firstDue(queue) > expiry.now;
    // A queue that is still due is served with its check: an expired message held it up when a more urgent one arrived.
    const isHeld = queue.dirty || queue.leaving !== null || queue.due <= expiry.now;
    if (ready > 0 && isFresh && !isHeld && (queue.nextServed() ?? queue.nextReserving()) !== null)
      throw new Error(`queue ${queue.uid} does not assign a ready message`);
    const waiters = store.lists.names.find(queue) === queue ? [...(store.lists.clients.waiters.of(queue) ?? [])] : [];
    if (ready > 0 && isFresh && !isHeld && waiters.some(({ owner }) => !owner.suspended))
      throw new Error(`queue ${queue.uid} does not serve a client that waits for its list`);
    expiry.validate(queue);
    store.disuse.validate(queue);
    queue.groups?.validate();
    if (queue.sealed && (queue.ready > 0 || queue.delays !== null || queue.attached.length > 0))
      throw new Error(`queue ${queue.uid} is sealed, not empty`);
  }
}
