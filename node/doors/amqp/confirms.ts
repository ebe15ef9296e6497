// Publisher confirms of one channel, collected over a turn. One basic.ack with multiple=true covers every publish before the first pending one; later
// publishes get single tags. So one stuck publish does not delay the other confirms.
//
// PURE. State: marks for the tags from `#open` on, and the ranges to send at the next `flush`. Invariants: every tag below `#open` is settled. Every
// tag is reported exactly once, as ack or as nack. A multiple=true ack never covers an open tag, nor a nack that was not sent before it.

export interface ConfirmSink {
  confirm(channel: number, tag: number, multiple: boolean, negative: boolean): void;
}

const marksMin = 64;
const isOpen = 0;
const isAcked = 1;
const isTold = 2;

export class Confirms {
  /** Highest tag given to a publish. */
  #last = 0;
  /** Lowest pending tag. */
  #open = 1;
  /** The last tag that was reported, with all tags before it. */
  #toldTo = 0;
  /** Number of acks below `#open` that are not reported yet. */
  #prefixCount = 0;
  /** The highest acked tag below `#open` that is not reported yet. */
  #prefixTag = 0;
  /** Marks of the tags from `#open` on: index = tag & (capacity - 1). Allocated when a confirm overtakes another for the first time. */
  #marks = new Uint8Array(0);
  /** Highest tag that may have a mark. */
  #marked = 0;
  /** Acks beyond the first pending publish, as pairs of first and last tag. */
  #loose: number[] = [];
  /** Nacks, as pairs of first and last tag. */
  #refused: number[] = [];

  /** Returns the tag of the next publish. */
  next(): number {
    return ++this.#last;
  }
  /** Number of pending publishes. Scans all tags after the first pending one. */
  get unconfirmed(): number {
    let open = this.#last - this.#open + 1;
    const mask = this.#marks.length - 1;
    for (let tag = this.#open; tag <= this.#marked; tag++) if (this.#marks[tag & mask] !== isOpen) open--;
    return open;
  }
  get hasNews(): boolean {
    return this.#prefixCount > 0 || this.#loose.length > 0 || this.#refused.length > 0;
  }

  /** Confirms or refuses the tags [first, last]. Each tag is settled once. */
  settle(first: number, last: number, ok: boolean): void {
    if (!(first >= this.#open && first <= last && last <= this.#last))
      throw new Error(
        `internal error: confirm [${first}, ${last}] is not within the unconfirmed tags [${this.#open}, ${this.#last}]`,
      );
    if (!ok) this.#refused.push(first, last);
    if (first > this.#open) {
      this.#mark(first, last, ok ? isAcked : isTold);
      if (ok) this.#loose.push(first, last);
      return;
    }
    if (first <= this.#marked) this.#checkUnmarked(first, Math.min(last, this.#marked));
    if (ok) this.#countPrefix(last, last - first + 1);
    this.#open = last + 1;
    this.#advance();
  }

  /** Moves `#open` past the settled tags and clears their marks. */
  #advance(): void {
    const mask = this.#marks.length - 1;
    while (this.#open <= this.#marked) {
      const mark = this.#marks[this.#open & mask];
      if (mark === isOpen) return;
      this.#marks[this.#open & mask] = isOpen;
      if (mark === isAcked) this.#countPrefix(this.#open, 1);
      this.#open++;
    }
  }

  #countPrefix(tag: number, count: number): void {
    this.#prefixCount += count;
    this.#prefixTag = tag;
  }

  #mark(first: number, last: number, mark: number): void {
    if (last - this.#open >= this.#marks.length) this.#grow(last - this.#open + 1);
    this.#checkUnmarked(first, last);
    const mask = this.#marks.length - 1;
    for (let tag = first; tag <= last; tag++) this.#marks[tag & mask] = mark;
    if (last > this.#marked) this.#marked = last;
  }

  #checkUnmarked(first: number, last: number): void {
    const mask = this.#marks.length - 1;
    for (let tag = first; tag <= last; tag++)
      if (this.#marks[tag & mask] !== isOpen) throw new Error(`internal error: publish ${tag} was confirmed twice`);
  }

  #grow(needed: number): void {
    let capacity = Math.max(marksMin, this.#marks.length);
    while (capacity < needed) capacity *= 2;
    const marks = new Uint8Array(capacity);
    for (let tag = this.#open; tag <= this.#marked; tag++)
      marks[tag & (capacity - 1)] = this.#marks[tag & (this.#marks.length - 1)]!;
    this.#marks = marks;
  }

  /** Sends all known results that were not sent: nacks first, because the multiple ack after them covers their tags. */
  flush(channel: number, sink: ConfirmSink): void {
    for (let i = 0; i < this.#refused.length; i += 2) this.#tellRefused(channel, sink, i);
    this.#refused = emptied(this.#refused);
    if (this.#prefixCount > 0) sink.confirm(channel, this.#prefixTag, this.#prefixCount > 1, false);
    this.#prefixCount = 0;
    this.#toldTo = this.#open - 1;
    const mask = this.#marks.length - 1;
    for (let i = 0; i < this.#loose.length; i += 2) {
      // The multiple ack has covered the tags below `#open`.
      for (let tag = Math.max(this.#loose[i]!, this.#open); tag <= this.#loose[i + 1]!; tag++) {
        if (this.#marks[tag & mask] !== isAcked) continue;
        this.#marks[tag & mask] = isTold;
        sink.confirm(channel, tag, false, false);
      }
    }
    this.#loose = emptied(this.#loose);
  }

  #tellRefused(channel: number, sink: ConfirmSink, i: number): void {
    const first = this.#refused[i]!;
    const last = this.#refused[i + 1]!;
    if (first === this.#toldTo + 1 && last > first) {
      sink.confirm(channel, last, true, true);
      this.#toldTo = last;
      return;
    }
    for (let tag = first; tag <= last; tag++) sink.confirm(channel, tag, false, true);
    if (first === this.#toldTo + 1) this.#toldTo = last;
  }
}

/** Returns an empty list: the same one, unless it has grown large. */
function emptied(list: number[]): number[] {
  if (list.length > 256) return [];
  list.length = 0;
  return list;
}
