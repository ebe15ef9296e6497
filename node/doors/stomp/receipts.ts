// The receipts of one connection, in the order of their frames. A RECEIPT says that all publishes up to its frame are on a majority's disks.
//
// Each publish has a tag, whether its frame asks for a receipt or not. So has each settlement that a receipt waits for.
//
// PURE. State owned: the tags without a confirm, and the receipts that wait for them. Invariant: no receipt is sent for a frame with a tag that has
// failed, or for a later one.

/** A frame with the tags (after, last]. */
interface Waiting {
  readonly id: string;
  readonly after: number;
  readonly last: number;
}

/** Memory of a tag, and of a receipt beside its id. */
const tagBytes = 16;
const receiptBytes = 64;

export class Receipts {
  /** The highest tag so far. */
  last = 0;
  readonly #send: (id: string) => void;
  /** All tags up to this one are confirmed. */
  #confirmedTo = 0;
  /** Later tags that are confirmed: the last of a range, by its first. */
  readonly #ahead = new Map<number, number>();
  #failed = Number.POSITIVE_INFINITY;
  #waiting: Waiting[] = [];
  /** Entries of `#waiting` that were sent. */
  #sent = 0;
  #waitingBytes = 0;

  constructor(send: (id: string) => void) {
    this.#send = send;
  }

  get unconfirmed(): number {
    return this.last - this.#confirmedTo;
  }

  get heldBytes(): number {
    return this.#waitingBytes + this.unconfirmed * tagBytes;
  }

  /** No further receipt will be sent, unless further frames come. */
  get isDone(): boolean {
    return this.#confirmedTo >= Math.min(this.last, this.#failed - 1);
  }

  nextTag(): number {
    return ++this.last;
  }

  /** A frame is done. `after`: the value of `last` before it. */
  add(id: string, after: number): void {
    if (this.unconfirmed === 0) return this.#send(id);
    this.#waiting.push({ id, after, last: this.last });
    this.#waitingBytes += receiptBytes + id.length;
  }

  confirmed(first: number, last: number): void {
    if (first > this.#confirmedTo + 1) return void this.#ahead.set(first, last);
    let to = last;
    for (let further = this.#ahead.get(to + 1); further !== undefined; further = this.#ahead.get(to + 1)) {
      this.#ahead.delete(to + 1);
      to = further;
    }
    this.#confirmedTo = to;
    const waiting = this.#waiting;
    for (let next = waiting[this.#sent]; next !== undefined && next.last <= to; next = waiting[++this.#sent]) {
      if (next.last >= this.#failed) break;
      this.#waitingBytes -= receiptBytes + next.id.length;
      this.#send(next.id);
    }
    if (2 * this.#sent < waiting.length) return;
    this.#waiting = waiting.slice(this.#sent);
    this.#sent = 0;
  }

  /** Returns false if an earlier tag, or this one, has failed before. */
  fail(tag: number): boolean {
    if (tag >= this.#failed) return false;
    this.#failed = tag;
    return true;
  }

  /** Returns the receipt of the frame with this tag, if that is done and has asked for one. */
  idOf(tag: number): string | undefined {
    return this.#waiting.find(({ after, last }) => after < tag && tag <= last)?.id;
  }
}
