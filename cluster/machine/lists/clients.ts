// The clients of a shard's lists: their values, answers, waits and watches. Only state; `lists.ts` has the rules. PURE.
//
// Invariants: a client is among the waiters of a key exactly while it waits for it, in the order of `Wait.turn`; and among its watchers while it has
// a watch on it. A client whose watch has failed has no watches.

import type { ByteReader, Steps } from '../bytes.ts';
import type { Sections } from '../images.ts';
import type { MessageStore } from '../messages/store.ts';
import type { Consumers } from '../queue/consumers.ts';
import { Elements } from '../queue/elements.ts';
import type { Owner, Queue } from '../queue/queue.ts';
import { Answers, poppedFrom } from './answers.ts';
import type { ListOperation } from './command.ts';
import { type Key, Members } from './keys.ts';

export interface Wait {
  readonly turn: number;
  /** A pop or a move. */
  readonly operation: ListOperation;
  readonly keys: readonly Key[];
  readonly elementsMax: number;
}

export interface Watch extends Key {
  /** The list's length at the beginning. */
  readonly length: number;
  /** The key named a lock then. */
  readonly isLocked?: true;
}

export interface Client {
  readonly owner: Owner;
  readonly number: number;
  /** For the pushes of the next command. */
  values: Elements;
  readonly answers: Answers;
  wait: Wait | null;
  watches: Watch[];
  /** A watched list has changed. */
  isDisturbed: boolean;
}

/** The lists from which a waiting client takes. */
export const sourcesOf = ({ operation, keys }: Wait): readonly Key[] => (operation[0] === 'move' ? [keys[0]!] : keys);

interface RestoredStore {
  readonly consumers: Consumers;
  readonly messages: MessageStore;
  openQueue(uid: number): Queue | undefined;
}

export class Clients {
  readonly waiters = new Members<Client>();
  /** Clients that wait to move an element, by its target. */
  readonly movers = new Members<Client>();
  /** Of all clients' answers. */
  readonly total = { rows: 0 };
  readonly #watchers = new Members<Client>();
  readonly #byNode = new Map<number, Map<number, Client>>();
  #lastTurn = 0;

  find(node: number, number: number): Client | undefined {
    return this.#byNode.get(node)?.get(number);
  }

  hasAny(node: number): boolean {
    return this.#byNode.has(node);
  }

  /** By number, an order that does not depend on history. */
  of(node: number): Client[] {
    return [...(this.#byNode.get(node)?.values() ?? [])].sort((a, b) => a.number - b.number);
  }

  all(): Client[] {
    return [...this.#byNode.keys()].sort((a, b) => a - b).flatMap((node) => this.of(node));
  }

  /** Makes the client if it is new. */
  open(owner: Owner, number: number): Client {
    const known = this.find(owner.node, number);
    if (known !== undefined) return known;
    const answers = new Answers(owner, number, this.total);
    const client = { owner, number, values: new Elements(), answers, wait: null, watches: [], isDisturbed: false };
    this.#byNode.set(owner.node, (this.#byNode.get(owner.node) ?? new Map<number, Client>()).set(number, client));
    return client;
  }

  /** The client must have neither values nor answers. */
  delete(client: Client): void {
    this.endWait(client);
    this.unwatch(client);
    const clients = this.#byNode.get(client.owner.node)!;
    if (clients.delete(client.number) && clients.size === 0) this.#byNode.delete(client.owner.node);
  }

  beginWait(client: Client, wait: Omit<Wait, 'turn'>, turn = ++this.#lastTurn): void {
    client.wait = { ...wait, turn };
    for (const key of sourcesOf(client.wait)) this.waiters.add(key, client);
    if (wait.operation[0] === 'move') this.movers.add(wait.keys[1]!, client);
  }

  endWait(client: Client): void {
    if (client.wait !== null) for (const key of sourcesOf(client.wait)) this.waiters.delete(key, client);
    if (client.wait?.operation[0] === 'move') this.movers.delete(client.wait.keys[1]!, client);
    client.wait = null;
  }

  watch(client: Client, watch: Watch): void {
    if (client.isDisturbed || this.#watchers.of(watch)?.has(client)) return;
    client.watches.push(watch);
    this.#watchers.add(watch, client);
  }

  unwatch(client: Client): void {
    for (const watch of client.watches.splice(0)) this.#watchers.delete(watch, client);
    client.isDisturbed = false;
  }

  /** A list has changed. */
  disturb(key: Key): void {
    const watchers = this.#watchers.of(key);
    if (watchers === undefined) return;
    for (const client of watchers) {
      this.unwatch(client);
      client.isDisturbed = true;
    }
  }

  capture(sections: Sections): void {
    const { bytes } = sections;
    const clients = this.all();
    bytes.u64(this.#lastTurn);
    bytes.u32(clients.length);
    for (const { owner, number, values, answers, wait, watches, isDisturbed } of clients) {
      bytes.u32(owner.node);
      bytes.u64(owner.incarnation);
      bytes.u32(number);
      bytes.u64(answers.first);
      bytes.text(JSON.stringify([wait, watches, isDisturbed]));
      values.capture(sections);
      answers.rows.capture(sections);
    }
  }

  captureReferences(sections: Sections): void {
    for (const { values, answers } of this.all()) {
      values.captureRows(sections);
      answers.rows.captureRows(sections);
    }
  }

  /** Restores into an empty object, after the queues. */
  *restore(reader: ByteReader, store: RestoredStore): Steps {
    const waits: (readonly [Client, Wait])[] = [];
    this.#lastTurn = reader.u64();
    for (let count = reader.u32(); count > 0; count--) {
      if (reader.isTired) yield;
      const client = this.open(store.consumers.owner(reader.u32(), reader.u64(), null), reader.u32());
      client.answers.first = reader.u64();
      const [wait, watches, isDisturbed]: [Wait | null, Watch[], boolean] = JSON.parse(yield* reader.longText());
      if (wait !== null) waits.push([client, wait]);
      for (const watch of watches) this.watch(client, watch);
      client.isDisturbed = isDisturbed;
      yield* client.values.restore(reader, store.messages.live);
      yield* client.answers.rows.restore(reader, store.messages.live, (row) => {
        this.total.rows++;
        const queue = store.openQueue(poppedFrom(row));
        if (queue === undefined) return;
        queue.unsettled++;
        queue.bytes += row.bytes;
      });
    }
    for (const [client, wait] of waits.sort(([, a], [, b]) => a.turn - b.turn)) this.beginWait(client, wait, wait.turn);
  }
}
