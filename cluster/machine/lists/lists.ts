// The lists of one shard: carries out the commands of their clients, serves those that wait, and settles their answers. `command.ts` tells what nodes
// send and hear. Since machine version 23. PURE.
//
// State owned: the clients, the queues by name, the locks, and the work that the present entry may still do.
//
// Invariants: waiting clients are served between transactions, never within one. A popped element is in its list or in one client's answers, until
// that client's node accepts it.

import { Removal } from '../balance.ts';
import { ResultCode } from '../commands.ts';
import { Elements } from '../queue/elements.ts';
import type { Owner, Queue } from '../queue/queue.ts';
import { redeliveredBit } from '../queue/standing.ts';
import { poppedAt, poppedFrom } from './answers.ts';
import { type Client, Clients, sourcesOf } from './clients.ts';
import { endsCommand, type ListCommand, ListNote, type ListOperation } from './command.ts';
import { change, forget, put, use } from './ends.ts';
import type { ListHost, Run } from './host.ts';
import { type Key, QueueNames } from './keys.ts';
import { Locks } from './locks.ts';
import { obstacleTo } from './obstacles.ts';
import { carryOut, copy, elementWork } from './operations.ts';
import { expireIfDue } from './timeouts.ts';

/** A client with more unsettled answers must read some first. A rule of machine version 23. */
const answersAheadMax = 65_536;

export class Lists {
  readonly clients = new Clients();
  readonly names = new QueueNames();
  readonly locks = new Locks();
  #spent = 0;
  readonly #store: ListHost;

  constructor(store: ListHost) {
    this.#store = store;
  }

  /** An entry begins. */
  begin(): void {
    this.#spent = 0;
  }

  get workLeft(): number {
    return (this.#store.bounds.listWorkPerEntry ?? 0) - this.#spent;
  }

  /** What the present entry has done, in messages. */
  get work(): number {
    return Math.floor(this.#spent / elementWork);
  }

  spend(work: number): void {
    this.#spent += work;
  }

  isAwaited(queue: Queue): boolean {
    return this.clients.waiters.of(queue) !== undefined;
  }

  expireIfDue(queue: Queue): void {
    expireIfDue(this.#store, queue);
  }

  /** True if a client waits to move an element there. `hasSource`: from a queue that exists in this shard. */
  isTarget(queue: Queue, hasSource: boolean): boolean {
    for (const { wait } of this.clients.movers.of(queue) ?? [])
      if (!hasSource || this.names.find(wait!.keys[0]!)) return true;
    return false;
  }

  /** `refused`: the command has other numbers of values than have arrived. */
  apply(owner: Owner, command: ListCommand): ResultCode {
    const { vhost, keys, transactions } = command;
    if (transactions.length === 0 && keys.length > 0) {
      for (const name of keys) use(this.#store, this.names.find({ vhost, name }));
      return ResultCode.ok;
    }
    const client = this.clients.open(owner, command.client);
    this.#store.assignment.assign();
    this.#interrupt(client);
    if (!command.watches) this.clients.unwatch(client);
    const isWhole = transactions.reduce((sum, one) => sum + valuesIn(one), 0) === client.values.length;
    if (isWhole) this.#carryOut(client, command);
    this.#dropValues(client);
    this.#store.mix(client.answers.rows.length, 0x165667b1, client.number);
    return isWhole ? ResultCode.ok : ResultCode.refused;
  }

  #carryOut(client: Client, { vhost, keys: names, transactions, elementsMax, waits, hashes }: ListCommand): void {
    const store = this.#store;
    const run = this.#runOf(
      client,
      names.map((name) => ({ vhost, name })),
      elementsMax,
    );
    for (let at = 0; at < transactions.length; at++) {
      const operations = transactions[at]!;
      if (client.answers.rows.length > answersAheadMax) return client.answers.note(ListNote.again);
      run.isChecked = operations.length > 1;
      const obstacle = obstacleTo(run, operations, at === 0 ? hashes : []);
      if (obstacle !== null) {
        const [note, number, elements = []] = obstacle;
        client.answers.note(note, number);
        for (const element of elements) copy(run, element);
        if (endsCommand(note)) return;
        // Otherwise one read by a monitor would stop a worker that only pops from the left.
        if (note === ListNote.reversed) run.queues[number!]!.isReadUndecided = false;
        if (operations[0]![0] === 'check') this.clients.unwatch(client);
        store.debt.addElements(client.values.cut(true, valuesIn(operations)));
      } else if (waits && at === transactions.length - 1 && !hasElement(run, operations[0]!)) {
        const [kind, keys, ...rest] = operations[0]!;
        const operation = [kind, keys.map((_, place) => place), ...rest] as unknown as ListOperation;
        this.clients.beginWait(client, { operation, keys: keys.map((key) => run.keys[key]!), elementsMax });
      } else for (const operation of operations) carryOut(run, operation);
      store.assignment.assign();
    }
  }

  #runOf(client: Client, keys: readonly Key[], elementsMax: number): Run {
    return {
      store: this.#store,
      client,
      keys,
      queues: keys.map((key) => this.names.find(key)),
      elementsMax,
      isChecked: false,
    };
  }

  #interrupt(client: Client): void {
    if (client.wait === null) return;
    this.#giveUpWait(client);
    client.answers.note(ListNote.woken);
  }

  /** The queues of a wait count as used until its end. */
  #giveUpWait(client: Client): void {
    for (const key of client.wait?.keys ?? []) use(this.#store, this.names.find(key));
    this.clients.endWait(client);
  }

  #dropValues(client: Client): void {
    if (client.values.length === 0) return;
    this.#store.debt.addElements(client.values);
    client.values = new Elements();
  }

  /** Gives the queue's messages to the clients that wait for it. False if the next entry must continue. */
  serve(queue: Queue): boolean {
    for (const client of this.clients.waiters.of(queue) ?? []) {
      if (queue.ready === 0) break;
      if (this.workLeft <= 0) return false;
      this.spend(1);
      if (client.owner.suspended) continue;
      const { operation, keys, elementsMax } = client.wait!;
      const run = this.#runOf(client, keys, elementsMax);
      // The client's node meets the obstacle again, and deals with it.
      if (obstacleTo(run, [operation], []) !== null) this.#interrupt(client);
      else if (hasElement(run, operation)) {
        this.clients.endWait(client);
        carryOut(run, operation);
      }
      this.spend(keys.length * elementWork);
    }
    return true;
  }

  /** The clients of a node that was suspected are served again. */
  resume(node: number): void {
    for (const { wait } of this.clients.of(node))
      for (const key of wait === null ? [] : sourcesOf(wait)) {
        const queue = this.names.find(key);
        if (queue !== undefined) this.#store.markDirty(queue);
      }
  }

  /** Settles the answers before the lease ordinal `end`. Unless they are accepted, popped elements return to their ends. */
  settle(client: Client, end: number, isAccepted: boolean): void {
    const store = this.#store;
    const rows = client.answers.takeBefore(end);
    store.fold(rows.length);
    while (rows.length > 0) {
      const row = rows.take(isAccepted);
      if (row.index === 0) continue;
      const queue = poppedFrom(row) === 0 ? undefined : store.openQueue(poppedFrom(row));
      if (queue === undefined || isAccepted) store.messages.release(row.index, row.ordinal);
      if (queue === undefined) continue;
      store.touch(queue);
      queue.unsettled--;
      if (isAccepted) {
        forget(store, queue, row);
        store.ledger.remove(queue, Removal.acknowledged);
      } else {
        change(store, queue);
        put(queue, { ...row, history: row.history | redeliveredBit, hashLow: 0, hashHigh: 0 }, poppedAt(row));
      }
    }
  }

  end(client: Client): void {
    this.#giveUpWait(client);
    this.settle(client, Number.POSITIVE_INFINITY, false);
    this.#dropValues(client);
    this.clients.delete(client);
  }
}

function valuesIn(operations: readonly ListOperation[]): number {
  let values = 0;
  for (const operation of operations)
    if (operation[0] === 'push' || operation[0] === 'pushIfThere') values += operation[3];
  return values;
}

const hasElement = ({ queues }: Run, [kind, keys]: ListOperation): boolean =>
  (kind === 'move' ? [keys[0]!] : keys).some((key) => queues[key]?.ready);
