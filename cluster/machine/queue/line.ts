// A line of consumers: a doubly linked list without memory of its own, so that any consumer leaves it at once. PURE.
//
// Invariant: a consumer is in one line at most, because the links are its own.

export interface Linked<T> {
  previous: T | null;
  next: T | null;
}

export class Line<T extends Linked<T>> {
  head: T | null = null;
  #tail: T | null = null;

  push(member: T): void {
    member.previous = this.#tail;
    member.next = null;
    if (this.#tail === null) this.head = member;
    else this.#tail.next = member;
    this.#tail = member;
  }

  remove(member: T): void {
    if (member.previous === null) this.head = member.next;
    else member.previous.next = member.next;
    if (member.next === null) this.#tail = member.previous;
    else member.next.previous = member.previous;
    member.previous = null;
    member.next = null;
  }

  /** Moves the first member to the end. */
  rotate(): void {
    const { head } = this;
    if (head === null || head === this.#tail) return;
    this.remove(head);
    this.push(head);
  }

  *[Symbol.iterator](): Generator<T> {
    for (let member = this.head; member !== null; member = member.next) yield member;
  }
}
