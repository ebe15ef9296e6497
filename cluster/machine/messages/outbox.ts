// The messages that a group owes to other groups, and those that it has taken from them. So far these are dead letters. PURE.
//
// State owned: for each target group its rows, until they are done; for each source group the number of the last row taken.
//
// Invariants:
//   - The rows for one target are numbered 1, 2, 3 … without a gap, also after a time without rows, so the predecessor of a row is known.
//   - A row keeps its message live until it is released. `done` takes one step, however many rows it covers: they are released later, in bounded
//     steps (`workOff`), and count as debt until then.
//   - A source's rows are taken in order, each once. A repeated row has no effect and gets the same answer; a row whose predecessor is missing is
//     refused.

import type { ByteReader, ByteWriter, Steps } from '../bytes.ts';
import type { ResultCode } from '../commands.ts';
import type { Sections } from '../images.ts';
import type { HeldLetter } from './held-letters.ts';
import { isKept } from './letters.ts';
import { RowFifo } from './rows.ts';

/** The queues of one group that get a dead letter. */
export type Destination = readonly [group: number, uids: readonly number[]];
/** The only destination of a delayed message that has no queue, but was sent to subscribers. It gets no row. Since machine version 36. */
export const toSubscribers: Destination = [0, [0]];

/** A message owed to queues of another group. */
export interface OutboxRow {
  readonly row: number;
  readonly index: number;
  readonly ordinal: number;
  /** Policy and reason of the dead letter (`Letters.terms`). */
  readonly mark: number;
  /** The target queues. */
  readonly uids: readonly number[];
}

/** The outbox as the group's leader reads it. */
export interface OutboxView {
  /** Groups with pending rows, ascending. */
  targets(): number[];
  /** The first `max` rows for a target that are not done and above `after`, ascending. */
  rows(target: number, max: number, after?: number): OutboxRow[];
  /** Number of the last row that is done; 0 if none. */
  lastDone(target: number): number;
}

/** A row whose target has answered. */
export interface DoneRow {
  readonly index: number;
  readonly ordinal: number;
  /** The values passed to `push` or `pushKept`. */
  readonly values: Uint32Array;
  /** The target did not take the message: its queue was full or deleted. */
  readonly isRefused: boolean;
}

interface Target {
  /** Number of the last row released. */
  released: number;
  /** Number of the last row that is done. */
  done: number;
  /** Number of the last row added. */
  last: number;
  /**
   * Rows (released, last]. Values of a row: the mark and the queues' uids; for a kept dead letter the mark, one uid, the bytes of the body, and
   * whether it was held; for a forwarded message also the ordinal of its forward.
   */
  readonly rows: RowFifo;
  /** Refused rows of kept dead letters, above `released`. */
  readonly refused: Set<number>;
  /** The target group has ended: this entry is deleted once its rows are released. */
  ended: boolean;
}

export class Outbox implements OutboxView {
  readonly #targets = new Map<number, Target>();
  /** Number of rows, over all targets, that are done and not released yet. */
  debt = 0;

  /** Returns the row's number. */
  push(target: number, index: number, ordinal: number, mark: number, uids: readonly number[]): number {
    return this.#push(target, index, ordinal, [mark, ...uids]);
  }

  /** Adds a kept dead letter for one queue, so that a refusal names the queue. `wasHeld`: it comes from the line of this queue. */
  pushKept(target: number, { index, ordinal, mark, bytes }: HeldLetter, uid: number, wasHeld: boolean): number {
    return this.#push(target, index, ordinal, [mark, uid, bytes, wasHeld ? 1 : 0]);
  }

  /** Adds a forwarded message for one queue. `forward`: the ordinal of its command. */
  pushForwarded(target: number, { index, ordinal, mark, bytes }: HeldLetter, uid: number, forward: number): number {
    return this.#push(target, index, ordinal, [mark, uid, bytes, 0, forward]);
  }

  #push(target: number, index: number, ordinal: number, values: readonly number[]): number {
    let to = this.#targets.get(target);
    if (to === undefined) {
      to = { released: 0, done: 0, last: 0, rows: new RowFifo(), refused: new Set(), ended: false };
      this.#targets.set(target, to);
    }
    to.rows.push(index, ordinal, values);
    return ++to.last;
  }

  targets(): number[] {
    const waiting: number[] = [];
    for (const [target, { done, last }] of this.#targets) if (done < last) waiting.push(target);
    return waiting.sort((a, b) => a - b);
  }

  /** All groups in this table. */
  known(): number[] {
    return [...this.#targets.keys()];
  }

  rows(target: number, max: number, after = 0): OutboxRow[] {
    const to = this.#targets.get(target);
    const rows: OutboxRow[] = [];
    if (to === undefined) return rows;
    let row = Math.max(to.done, after);
    to.rows.read(row - to.released, max, (index, ordinal, values) => {
      const mark = values[0]!;
      rows.push({ row: ++row, index, ordinal, mark, uids: [...values.subarray(1, isKept(mark) ? 2 : undefined)] });
    });
    return rows;
  }

  lastDone(target: number): number {
    return this.#targets.get(target)?.done ?? 0;
  }

  /** The target has applied the rows up to `upTo`. False if no such row exists. */
  done(target: number, upTo: number): boolean {
    const to = this.#targets.get(target);
    if (to === undefined || upTo > to.last) return false;
    if (upTo > to.done) {
      this.debt += upTo - to.done;
      to.done = upTo;
    }
    return true;
  }

  /** The target refused this row, which will be done next. False if no such row is pending. */
  refuse(target: number, row: number): boolean {
    const to = this.#targets.get(target);
    if (to === undefined || row <= to.done || row > to.last) return false;
    to.refused.add(row);
    return true;
  }

  /** The target group has ended, and its queues with it. */
  end(target: number): void {
    const to = this.#targets.get(target);
    if (to === undefined) return;
    this.done(target, to.last);
    to.ended = true;
    if (to.rows.length === 0) this.#targets.delete(target);
  }

  /** Releases up to `max` rows that are done. Returns their number. */
  workOff(max: number, settle: (row: DoneRow) => void): number {
    if (this.debt === 0) return 0;
    const before = this.debt;
    for (const [target, to] of this.#sorted()) {
      const { rows } = to;
      while (to.released < to.done && before - this.debt < max) {
        const { index, ordinal, values } = rows;
        to.released++;
        const isRefused = to.refused.delete(to.released) || to.ended;
        rows.shift();
        this.debt--;
        settle({ index, ordinal, values, isRefused });
      }
      if (to.ended && rows.length === 0) this.#targets.delete(target);
    }
    return before - this.debt;
  }

  /** Captures the outbox for a snapshot. `withRefusals`: true from machine version 5 on. */
  capture(sections: Sections, withRefusals: boolean): void {
    const writer = sections.bytes;
    writer.u32(this.#targets.size);
    for (const [target, { released, done, ended, rows, refused }] of this.#sorted()) {
      writer.u32(target);
      writer.u64(released);
      writer.u64(done);
      writer.u8(ended ? 1 : 0);
      if (withRefusals) serialiseRows(writer, refused);
      rows.capture(sections);
    }
  }

  /** Writes only the references to messages, one per row. */
  captureReferences(sections: Sections): void {
    for (const { rows } of this.#targets.values()) rows.captureReferences(sections);
  }

  /** Restores into an empty object, and calls `visit` for each row. */
  *restore(
    reader: ByteReader,
    withRefusals: boolean,
    visit: (index: number, values: readonly number[]) => void,
  ): Steps {
    for (let count = reader.u32(); count > 0; count--) {
      const target = reader.u32();
      const [released, done, ended, rows] = [reader.u64(), reader.u64(), reader.u8() === 1, new RowFifo()];
      const refused = new Set(withRefusals ? yield* restoreRows(reader) : []);
      yield* rows.restore(reader, (index, _ordinal, values) => visit(index, values));
      this.#targets.set(target, { released, done, last: released + rows.length, rows, refused, ended });
      this.debt += done - released;
    }
  }

  #sorted(): [number, Target][] {
    return [...this.#targets].sort(([a], [b]) => a - b);
  }
}

/** Why a row was refused. */
export type Refusal = typeof ResultCode.noQueue | typeof ResultCode.rejected;

/**
 * Refusals of kept dead letters are remembered, because another leader of the source may send their rows again. A leader sends no row that is further
 * than this behind the last one.
 */
export const rowsAheadMax = 4_096;
/** Rows that one transfer can join: its result has a bit for each. */
export const rowsJoinedMax = 32;

interface Source {
  /** Number of the last row taken. */
  last: number;
  /** Refused rows above `last - rowsAheadMax`, ascending. */
  readonly refused: Map<number, Refusal>;
}

/** A group has applied the rows of a source up to `last`. The source keeps the messages of the `rejected` ones. */
export type TakenRows = readonly [source: number, last: number, rejected: readonly number[]];

export class Inbox {
  readonly #sources = new Map<number, Source>();

  /** Decides about row `row` of a source, whose predecessor is `after`. */
  judge(source: number, after: number, row: number): 'apply' | 'repeat' | 'gap' {
    const last = this.#sources.get(source)?.last ?? 0;
    if (row <= last) return 'repeat';
    return after > last ? 'gap' : 'apply';
  }

  /** Records that the row was applied. `refusal`: the answer for a kept dead letter whose queue did not take it. */
  take(source: number, row: number, refusal: Refusal | null = null): void {
    let from = this.#sources.get(source);
    if (from === undefined) this.#sources.set(source, (from = { last: 0, refused: new Map() }));
    from.last = row;
    for (const refused of from.refused.keys()) {
      if (refused > row - rowsAheadMax) break;
      from.refused.delete(refused);
    }
    if (refusal !== null) from.refused.set(row, refusal);
  }

  /** The recorded refusal of a row, if it was refused. */
  refusalOf(source: number, row: number): Refusal | null {
    return this.#sources.get(source)?.refused.get(row) ?? null;
  }

  taken(): TakenRows[] {
    return Array.from(this.#sources, ([source, { last, refused }]) => [source, last, [...refused.keys()]]);
  }

  /** All groups in this table. */
  known(): number[] {
    return [...this.#sources.keys()];
  }

  /** The source group has ended: no more of its rows will arrive. */
  end(source: number): void {
    this.#sources.delete(source);
  }

  /** Writes which rows of each source were applied. `withRefusals`: true from machine version 5 on. */
  serialise(writer: ByteWriter, withRefusals: boolean): void {
    writer.u32(this.#sources.size);
    for (const [source, { last, refused }] of [...this.#sources].sort(([a], [b]) => a - b)) {
      writer.u32(source);
      writer.u64(last);
      if (!withRefusals) continue;
      serialiseRows(writer, refused.keys());
      for (const code of refused.values()) writer.u8(code);
    }
  }

  *restore(reader: ByteReader, withRefusals: boolean): Steps {
    for (let count = reader.u32(); count > 0; count--) {
      const source = reader.u32();
      const last = reader.u64();
      const rows = withRefusals ? yield* restoreRows(reader) : [];
      yield* reader.until(rows.length);
      this.#sources.set(source, { last, refused: new Map(rows.map((row) => [row, reader.u8() as Refusal])) });
    }
  }
}

function serialiseRows(writer: ByteWriter, rows: Iterable<number>): void {
  const sorted = [...rows].sort((a, b) => a - b);
  writer.u32(sorted.length);
  for (const row of sorted) writer.u64(row);
}

function* restoreRows(reader: ByteReader): Steps<number[]> {
  return Array.from({ length: yield* reader.count(8) }, () => reader.u64());
}
