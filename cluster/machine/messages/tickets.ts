// Which transactions still have messages on their way to other groups, so that their clients can be told once all have arrived. Since machine
// version 7. PURE.
//
// A transaction's entry is the home of its *relayed* messages (`shard/commits.ts`). It has a ticket while one of them is neither in its queues nor
// held for them. For the node that committed it, the ticket is like a consumer: its number is one of the node's consumers, it ends with the node's
// pipe, and the node hears `consumerCancelled` when it is done. A transaction with messages in several entries has a ticket for each entry, all with
// one number; it is done with the last of them.

import type { ByteReader, ByteWriter, Steps } from '../bytes.ts';
import { addToCount } from '../counts.ts';
import type { PipeId } from '../machine.ts';

export interface Ticket extends PipeId {
  readonly number: number;
  /** Messages, or rows of messages, that have not arrived yet. */
  left: number;
}

/** The key of a forward's ticket. An entry can have many forwards, and no index is as high. */
export const forwardTicket = (index: number, ordinal: number): number =>
  2 ** 52 + (index % 2 ** 36) * 2 ** 16 + ordinal;

const keyOf = (node: number, number: number): number => node * 2 ** 32 + number;

export class Tickets {
  /** Tickets by the index of their transaction's entry, or by `forwardTicket`. */
  readonly #tickets = new Map<number, Ticket>();
  /** How many tickets each transaction has, by `keyOf`. */
  readonly #counts = new Map<number, number>();

  add(index: number, ticket: Ticket): void {
    const replaced = this.#tickets.get(index);
    if (replaced !== undefined) addToCount(this.#counts, keyOf(replaced.node, replaced.number), -1);
    this.#tickets.set(index, ticket);
    addToCount(this.#counts, keyOf(ticket.node, ticket.number), 1);
  }

  /** The transaction of the entry `commit` also waits for a message of the entry `index`. */
  extend(commit: number, index: number): void {
    const ticket = this.#tickets.get(commit);
    if (this.#tickets.has(index)) this.change(index, 1);
    else if (ticket !== undefined) this.add(index, { ...ticket, left: 1 });
  }

  #delete(index: number): void {
    const ticket = this.#tickets.get(index)!;
    this.#tickets.delete(index);
    addToCount(this.#counts, keyOf(ticket.node, ticket.number), -1);
  }

  /** Changes what is left of an entry's transaction. Returns its ticket if that is done now. */
  change(index: number, by: number): Ticket | null {
    const ticket = this.#tickets.get(index);
    // The node has ended since.
    if (ticket === undefined) return null;
    ticket.left += by;
    if (ticket.left > 0) return null;
    this.#delete(index);
    return this.has(ticket.node, ticket.number) ? null : ticket;
  }

  has(node: number, number: number): boolean {
    return this.#counts.has(keyOf(node, number));
  }

  /** Numbers of the node's tickets. */
  *of(node: number): Generator<number> {
    for (const key of this.#counts.keys()) if (Math.floor(key / 2 ** 32) === node) yield key % 2 ** 32;
  }

  /** The node's pipe has ended. */
  end(node: number): void {
    for (const [index, ticket] of this.#tickets) if (ticket.node === node) this.#delete(index);
  }

  serialise(writer: ByteWriter): void {
    writer.u32(this.#tickets.size);
    // Tickets are written in the order in which they were added.
    for (const [index, { node, incarnation, number, left }] of this.#tickets) {
      writer.u64(index);
      writer.u32(node);
      writer.u64(incarnation);
      writer.u32(number);
      writer.u32(left);
    }
  }

  /** Calls `visit` for each ticket. */
  *restore(reader: ByteReader, visit: (ticket: Ticket) => void): Steps {
    for (let count = reader.u32(); count > 0; count--) {
      if (reader.isTired) yield;
      const index = reader.u64();
      const [node, incarnation, number, left] = [reader.u32(), reader.u64(), reader.u32(), reader.u32()];
      const ticket = { node, incarnation, number, left };
      this.add(index, ticket);
      visit(ticket);
    }
  }
}
