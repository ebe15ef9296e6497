// Outbox rows that wait because a restore holds their queue or stream. The target would drop them, or put them before the restored messages. In the
// outbox they would block the rows of other queues. Since machine version 36. PURE.
//
// State owned: the rows, by the uid of their target. A row refers to its message and its mark, but does not count as departing: its source queue
// neither shows it nor can purge it.

import type { ByteReader, Steps } from '../bytes.ts';
import type { Sections } from '../images.ts';
import { RowFifo } from './rows.ts';

/** The maximum number of rows that one command moves to the outbox. */
const resumedRowsMax = 1_024;

type SendRow = (group: number, index: number, ordinal: number, mark: number, uids: readonly number[]) => void;

export class DeferredRows {
  /** No list is empty. The values of a row are its mark and the group of its target. */
  readonly #byTarget = new Map<number, RowFifo>();

  get isEmpty(): boolean {
    return this.#byTarget.size === 0;
  }

  has(uid: number): boolean {
    return this.#byTarget.has(uid);
  }

  targets(): number[] {
    return [...this.#byTarget.keys()];
  }

  push(group: number, index: number, ordinal: number, mark: number, uid: number): void {
    this.#byTarget.getOrInsertComputed(uid, () => new RowFifo()).push(index, ordinal, [mark, group]);
  }

  /** Removes the oldest rows of these targets, and passes each to `send`. */
  resume(uids: readonly number[], send: SendRow): void {
    let count = 0;
    for (const uid of uids) {
      const rows = this.#byTarget.get(uid);
      if (rows === undefined) continue;
      for (; rows.length > 0 && count < resumedRowsMax; count++) {
        send(rows.values[1]!, rows.index, rows.ordinal, rows.value, [uid]);
        rows.shift();
      }
      if (rows.length === 0) this.#byTarget.delete(uid);
    }
  }

  /** Nothing may change during the iteration. */
  *rows() {
    for (const [uid, rows] of this.#byTarget) for (const row of rows.marks()) yield [uid, row] as const;
  }

  capture(sections: Sections): void {
    sections.bytes.u32(this.#byTarget.size);
    for (const [uid, rows] of this.#byTarget) {
      sections.bytes.u32(uid);
      rows.capture(sections);
    }
  }

  captureReferences(sections: Sections): void {
    for (const rows of this.#byTarget.values()) rows.captureReferences(sections);
  }

  /** Restores into an empty object, and calls `visit` for each row. */
  *restore(reader: ByteReader, visit: (index: number, mark: number) => void): Steps {
    for (let count = reader.u32(); count > 0; count--) {
      const rows = new RowFifo();
      this.#byTarget.set(reader.u32(), rows);
      yield* rows.restore(reader, (index, _ordinal, [mark]) => visit(index, mark!));
    }
  }
}
