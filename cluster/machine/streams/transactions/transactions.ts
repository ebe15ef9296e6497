// Carries out the commands of Kafka's transactions on the streams of one Raft group, within a common bound of memory. Since machine version 25; the
// numbers here are its rules. PURE.
//
// State owned: which streams are slots or participants, and the unfinished transactions. Both follow from the streams.

import type { ByteReader, Steps } from '../../bytes.ts';
import { ResultCode } from '../../commands.ts';
import type { Sections } from '../../images.ts';
import type { GroupCommand } from '../consumer-groups.ts';
import type { BatchClaim } from '../record-batch.ts';
import type { Retention } from '../retention.ts';
import type { Stream } from '../stream.ts';
import type { TransactionAnswer, TransactionCommand } from './command.ts';
import type { Marker } from './marker.ts';
import { endedMilliseconds, Participant } from './participant.ts';
import { rowsOf } from './pending-offsets.ts';
import { idleMilliseconds, type Transaction, TransactionSlot, type Unfinished } from './slot.ts';

/** A stream may have so many rows, or an equal share of all, whatever the others have. */
const ownRows = 256;

const rowsIn = ({ participant, slot, groups }: Stream): number =>
  (participant?.rows ?? 0) + (slot?.rows ?? 0) + (groups?.pending.rows ?? 0);

export class Transactions implements Unfinished {
  readonly open = new Set<Transaction>();
  readonly ending = new Map<Transaction, Marker>();
  readonly streams = new Set<Stream>();
  readonly #retention: Retention;

  constructor(retention: Retention) {
    this.#retention = retention;
  }

  /** `term`: that of the entry. */
  apply(stream: Stream, command: TransactionCommand, term: number, now: number): TransactionAnswer {
    if ('term' in command && command.term !== term) return 'not-coordinator';
    const answer = command.kind === 'open' ? this.#open(stream, command, now) : this.#decide(stream, command, now);
    if (typeof answer === 'string') return answer;
    const { producer, epoch, number, step, timeout } = answer;
    return { producer, epoch, number, step, timeout };
  }

  #decide(stream: Stream, command: Exclude<TransactionCommand, { kind: 'open' }>, now: number): TransactionAnswer {
    const slot = this.#slotOf(stream);
    switch (command.kind) {
      case 'init':
        this.#retention.expect(now + idleMilliseconds);
        return slot.init(command, now);
      case 'add':
        return slot.add(command, this.#hasRoom(stream, command.streams.length, command.rowsMax), now);
      case 'end':
        return slot.end(command, now);
      case 'revoke':
        return slot.revoke(command, now);
      case 'done':
        return slot.done(command);
      case 'check':
        return slot.check(command);
      case 'find':
        return slot.find(command);
    }
  }

  #open(stream: Stream, command: TransactionCommand<'open'>, now: number): TransactionAnswer {
    if (stream.redisGroups !== null) return 'redis-groups';
    const isRepeat = stream.participant?.transactionOf(command.producer) !== undefined;
    if (!isRepeat && !this.#hasRoom(stream, 1, command.rowsMax)) return 'too-many-rows';
    if (!this.#participantOf(stream).open(command, now)) return 'busy';
    stream.isTransactional = true;
    return command;
  }

  /** Why the stream does not take a batch of this producer, or `ok`. `repeated`: the offset of a batch with its sequence; negative: none. */
  batchRefusal({ participant, producers }: Stream, claim: BatchClaim, repeated: number): ResultCode {
    const { producer, epoch, sequence, isTransactional } = claim;
    const open = producer === null ? undefined : participant?.transactionOf(producer);
    if (!isTransactional) return open === undefined ? ResultCode.ok : ResultCode.notOpen;
    if (open?.epoch !== epoch) return ResultCode.notOpen;
    const first = participant!.firstOf(open.producer);
    // kafkajs gives the sequence of a failed batch to other records in its next transaction. These must not pass for stored.
    if (repeated >= 0) return first >= 0 && repeated >= first ? ResultCode.ok : ResultCode.outOfOrder;
    // An earlier batch was refused, and its repeat would be out of order after this one.
    const isNew = open.isFirst && first < 0 && !producers?.has(open.producer);
    return isNew && sequence !== 0 ? ResultCode.outOfOrder : ResultCode.ok;
  }

  /** Why the slot of a consumer group does not take this command, or `ok`. */
  offsetsRefusal(stream: Stream, command: GroupCommand): ResultCode {
    if (command.kind !== 'commit' || command.transaction === undefined) return ResultCode.ok;
    const { name: group, offsets, transaction } = command;
    if (!stream.participant?.isOpenFor(transaction)) return ResultCode.notOpen;
    const { producer, offsetsMax, rowsMax } = transaction;
    const pending = stream.groups?.pending;
    let [count, rows] = [pending?.countOf(producer) ?? 0, 0];
    for (const [uid, , note] of offsets) {
      const replaced = pending?.find(producer, group, uid);
      if (replaced === undefined) count++;
      rows += Math.max(0, rowsOf({ group, note }) - (replaced === undefined ? 0 : rowsOf(replaced)));
    }
    const fits = rows === 0 || (count <= offsetsMax && this.#hasRoom(stream, rows, rowsMax));
    return fits ? ResultCode.ok : ResultCode.rejected;
  }

  /** Ends a transaction in a participant. True: the caller must append the marker. */
  mark(stream: Stream, marker: Marker, now: number): boolean {
    const outcome = this.#participantOf(stream).mark(marker, stream.next, now);
    if (outcome !== 'absent') stream.groups?.endTransaction(marker.producer, marker.commits, now);
    this.#retention.expect(now + endedMilliseconds);
    return outcome === 'written';
  }

  deleted(stream: Stream): void {
    stream.slot?.close();
    this.streams.delete(stream);
  }

  #hasRoom(stream: Stream, added: number, rowsMax: number): boolean {
    if (rowsIn(stream) + added <= Math.max(ownRows, rowsMax / (this.streams.size || 1))) return true;
    let rows = added;
    for (const other of this.streams) rows += rowsIn(other);
    return rows <= rowsMax;
  }

  #slotOf(stream: Stream): TransactionSlot {
    this.streams.add(stream);
    return (stream.slot ??= new TransactionSlot(stream.uid, this));
  }

  #participantOf(stream: Stream): Participant {
    this.streams.add(stream);
    return (stream.participant ??= new Participant());
  }

  /** Reads what `captureTransactions` has written. */
  *restore(reader: ByteReader, stream: Stream): Steps {
    stream.isTransactional = reader.u8() === 1;
    if (reader.u8() === 1) yield* this.#slotOf(stream).restore(reader);
    if (reader.u8() === 1) yield* this.#participantOf(stream).restore(reader);
    if (stream.groups !== null) yield* stream.groups.pending.restore(reader);
  }
}

export function captureTransactions(sections: Sections, { isTransactional, slot, participant, groups }: Stream): void {
  sections.bytes.u8(isTransactional ? 1 : 0);
  for (const part of [slot, participant]) {
    sections.bytes.u8(part === null ? 0 : 1);
    part?.capture(sections);
  }
  groups?.pending.capture(sections);
}
