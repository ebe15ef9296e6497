// Finds the queue that is due next. `expiry.ts` has the rules for queues, `receivers.ts` those for their timed leases. PURE.

/** A queue, or a part of one. */
export interface DueItem {
  /** The queue's uid. */
  readonly uid: number;
  /** The stamp at which the queue must be checked; Infinity: never. Only `DueQueues` changes this and `duePlace`. */
  due: number;
  /** The item's place in `DueQueues`; -1 if it is never due. */
  duePlace: number;
}

/** The queues with a due time, the next one first: a binary heap by (due, uid), in which every queue knows its place. */
export class DueQueues<Item extends DueItem> {
  readonly #queues: Item[] = [];

  /** The queue that is due next, or undefined. */
  get first(): Item | undefined {
    return this.#queues[0];
  }

  /** Sets when the queue is due; Infinity: never. */
  set(queue: Item, due: number): void {
    if (queue.due === due) return;
    const place = queue.duePlace;
    queue.due = due;
    if (due === Number.POSITIVE_INFINITY) {
      const last = this.#queues.pop()!;
      queue.duePlace = -1;
      if (last !== queue) this.#settle(last, place);
    } else {
      if (place < 0) this.#queues.push(queue);
      this.#settle(queue, place < 0 ? this.#queues.length - 1 : place);
    }
  }

  /** Puts a queue into a free place. */
  #settle(queue: Item, hole: number): void {
    const queues = this.#queues;
    let at = hole;
    for (let parent = (at - 1) >> 1; at > 0 && isBefore(queue, queues[parent]!); parent = (at - 1) >> 1) {
      this.#put(queues[parent]!, at);
      at = parent;
    }
    for (let child = 2 * at + 1; child < queues.length; child = 2 * at + 1) {
      if (child + 1 < queues.length && isBefore(queues[child + 1]!, queues[child]!)) child++;
      if (!isBefore(queues[child]!, queue)) break;
      this.#put(queues[child]!, at);
      at = child;
    }
    this.#put(queue, at);
  }

  #put(queue: Item, place: number): void {
    this.#queues[place] = queue;
    queue.duePlace = place;
  }
}

const isBefore = (a: DueItem, b: DueItem): boolean => a.due < b.due || (a.due === b.due && a.uid < b.uid);
