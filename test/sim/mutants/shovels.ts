// Bugs in shovels. The simulation of the whole cluster hunts them, in the runs with shovels.

import type { Mutant } from '../museum/mutant.ts';

const forwards = 'cluster/machine/shard/forwards.ts';

const rows: readonly Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>[] = [
  {
    name: 'forward-ignores-its-cursor',
    mistake: 'a forward with messages counts whatever value its cursor has',
    file: forwards,
    find: 'command.value !== forward.from',
    replace: 'command.value !== forward.from && forward.runs.length === 0',
  },
  {
    name: 'forward-ignores-its-leases',
    mistake: 'a forward counts though its messages have returned to their queue',
    file: forwards,
    find: 'leases?.holds(first, count)',
    replace: 'true',
    also: [{ file: forwards, find: '!consumer.gone', replace: 'consumer?.gone === false' }],
  },
  {
    name: 'snapshot-drops-the-cursors',
    mistake: 'a replica that starts from a snapshot has no cursors',
    file: 'cluster/machine/messages/cursors.ts',
    find: 'this.#values.set(reader.text(), reader.u64())',
    replace: 'reader.text(), reader.u64()',
  },
  {
    name: 'shovel-settles-an-unroutable-message',
    mistake: 'a message leaves its source though the exchange has no queue for it',
    file: 'node/bridges/shovels/destination.ts',
    find: "definition['dest-unroutable'] === 'drop'",
    replace: 'true',
  },
  {
    name: 'place-is-stored-ahead-of-the-forward',
    mistake: "a stream's shovel moves its place when it has read a record",
    file: 'node/bridges/shovels/intake.ts',
    find: 'this.pending.push(isKept',
    replace: 'if (this.#cursor.isOfStream) this.#acknowledge([{ leaseOrdinal }]); this.pending.push(isKept',
  },
  {
    name: 'end-of-a-shovel-counts-as-a-failure',
    mistake: 'the messages that a shovel gives back count for the delivery limit',
    file: 'cluster/machine/queue/consumers.ts',
    find: 'leases.markLast(leases.unsettled, reservedBit)',
    replace: '',
  },
  {
    name: 'former-shovel-keeps-its-messages',
    mistake: 'a new runner consumes beside the former one, and overtakes its messages',
    file: 'cluster/machine/shard/node-commands.ts',
    find: 'store.consumers.dismiss(queue, tag)',
    replace: '',
  },
  {
    name: 'full-queue-refuses-a-forwarded-message',
    mistake: 'a queue of another shard applies its limit to the messages of a shovel',
    file: 'cluster/machine/shard/transfers.ts',
    find: 'TransferFlag.forwarded',
    replace: '0',
  },
  {
    name: 'each-runner-finds-its-own-end',
    mistake: 'src-delete-after counts from 0 after a pause or a failover',
    file: 'node/bridges/shovels/cursor.ts',
    find: 'this.end = stored - 1',
    replace: 'this.end = Math.min(this.end, end)',
  },
  {
    name: 'arrived-message-stays-live',
    mistake: 'the shard of the source keeps a forwarded message in its log for ever',
    file: 'cluster/machine/messages/kept-letters.ts',
    find: 'this.#store.underway(mark, forwardTicket(',
    replace: 'this.#store.retain(index, ordinal); this.#store.underway(mark, forwardTicket(',
  },
  {
    name: 'ticket-outlives-its-forward',
    mistake: 'a shard keeps the ticket of a forward that has arrived',
    file: 'cluster/machine/messages/tickets.ts',
    find: 'this.#delete(index); return this.has(ticket.node, ticket.number) ? null : ticket;',
    replace:
      'if (index >= forwardTicket(0, 0)) return ticket; this.#delete(index); return this.has(ticket.node, ticket.number) ? null : ticket;',
  },
];

export const shovelMutants: readonly Mutant[] = rows.map((row) => ({
  nodes: 3,
  ...row,
  pitfall: 'shovels',
  simulation: 'cluster',
  workloads: ['shoveling'],
  seedsMax: 2_000,
}));
