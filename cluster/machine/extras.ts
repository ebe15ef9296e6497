// Optional requests of a publish: a delay, deduplication, a place in an ordered group. Since machine version 7. PURE.
//
// A publish without extras needs no bytes for them. Otherwise a byte of its fixed part has their flags, and the extras follow its body in the order of the
// flags. A dead letter keeps only its group: its delay is over, and it is never dropped as a repeat.

import { readU64, writeU64 } from './bytes.ts';

export interface Extras {
  /** Milliseconds from the entry's stamp until the message may be delivered; 0: none. */
  readonly delay: number;
  /** A hash of the deduplication id, `repeatKeyBytes` long; null: none. */
  readonly repeatKey: Buffer | null;
  /** A hash of the group's name, from 1 to `Number.MAX_SAFE_INTEGER`; 0: none. Groups that share a hash share their order, which does no harm. */
  readonly group: number;
  /** The result tells the place of the message (`ResultCode.placed`), or of the earlier one that it repeats. */
  readonly tellsPlace: boolean;
  /** Uid of the virtual host whose exchange keeps the message for its delay (`messages/postponed.ts`); 0: its queues do. Since machine version 8. */
  readonly keptIn: number;
  /**
   * The message is the last value of its routing key (`queue/last-values.ts`), or deletes that if its body is empty. A queue with this many last values
   * refuses a further key. Absent: a usual message. Since machine version 21.
   *
   * Since machine version 36, a `group` above 0 is a log index here, and makes the publish conditional (`copyRejectionOf`).
   */
  readonly lastValuesMax?: number;
  /** The message is the will of a connection (`queue/wills.ts`), with `repeatKey` as its name, and `delay`. Since machine version 22. */
  readonly will?: { readonly connection: number; readonly since: number };
  /** The message is published once for this number of a lasting consumer's client, and this checksum (`shard/sessions.ts`). Since machine version 22. */
  readonly receipt?: { readonly consumer: number; readonly number: number; readonly checksum: number };
}

export const noExtras: Extras = { delay: 0, repeatKey: null, group: 0, tellsPlace: false, keptIn: 0 };

const ExtraFlag = {
  delay: 1,
  repeatKey: 2,
  group: 4,
  tellsPlace: 8,
  keptIn: 16,
  lastValue: 32,
  will: 64,
  receipt: 128,
} as const;
/** Bytes of a hash, so many that two ids never share one: the second message would be lost. */
export const repeatKeyBytes = 16;

export const extraFlagsOf = ({
  delay,
  repeatKey,
  group,
  tellsPlace,
  keptIn,
  lastValuesMax,
  will,
  receipt,
}: Extras): number =>
  (delay > 0 ? ExtraFlag.delay : 0) |
  (repeatKey !== null ? ExtraFlag.repeatKey : 0) |
  (group > 0 ? ExtraFlag.group : 0) |
  (tellsPlace ? ExtraFlag.tellsPlace : 0) |
  (keptIn > 0 ? ExtraFlag.keptIn : 0) |
  (lastValuesMax !== undefined ? ExtraFlag.lastValue : 0) |
  (will !== undefined ? ExtraFlag.will : 0) |
  (receipt !== undefined ? ExtraFlag.receipt : 0);

/** Bytes behind the body. */
export const extraBytes = (flags: number): number =>
  ((flags & ExtraFlag.delay) === 0 ? 0 : 8) +
  ((flags & ExtraFlag.repeatKey) === 0 ? 0 : repeatKeyBytes) +
  ((flags & ExtraFlag.group) === 0 ? 0 : 8) +
  ((flags & ExtraFlag.keptIn) === 0 ? 0 : 8) +
  ((flags & ExtraFlag.lastValue) === 0 ? 0 : 8) +
  ((flags & ExtraFlag.will) === 0 ? 0 : 16) +
  ((flags & ExtraFlag.receipt) === 0 ? 0 : 12);

export function writeExtras(bytes: Buffer, start: number, extras: Extras): void {
  const { delay, repeatKey, group, keptIn, lastValuesMax, will, receipt } = extras;
  let at = start;
  if (delay > 0) at = put(bytes, at, delay);
  if (repeatKey !== null) {
    for (let i = 0; i < repeatKeyBytes; i++) bytes[at + i] = repeatKey[i]!;
    at += repeatKeyBytes;
  }
  if (group > 0) at = put(bytes, at, group);
  if (keptIn > 0) at = put(bytes, at, keptIn);
  if (lastValuesMax !== undefined) at = put(bytes, at, lastValuesMax);
  if (will !== undefined) at = put(bytes, put(bytes, at, will.connection), will.since);
  if (receipt === undefined) return;
  for (const word of [receipt.consumer, receipt.number, receipt.checksum]) at = bytes.writeUInt32LE(word, at);
}

function put(bytes: Buffer, at: number, value: number): number {
  writeU64(bytes, value, at);
  return at + 8;
}

/** `start`: the end of the body. The key is a view of `bytes`. */
export function readExtras(bytes: Buffer, start: number, flags: number): Extras {
  let at = start;
  let delay = 0;
  let repeatKey: Buffer | null = null;
  if ((flags & ExtraFlag.delay) !== 0) {
    delay = readNumber(bytes, at);
    at += 8;
  }
  if ((flags & ExtraFlag.repeatKey) !== 0) {
    repeatKey = bytes.subarray(at, at + repeatKeyBytes);
    at += repeatKeyBytes;
  }
  let group = 0;
  if ((flags & ExtraFlag.group) !== 0) {
    group = readNumber(bytes, at);
    at += 8;
  }
  const keptIn = (flags & ExtraFlag.keptIn) === 0 ? 0 : readNumber(bytes, at);
  const extras = { delay, repeatKey, group, tellsPlace: (flags & ExtraFlag.tellsPlace) !== 0, keptIn };
  if (flags < ExtraFlag.lastValue) return extras;
  const lastValueAt = (flags & ExtraFlag.keptIn) === 0 ? at : at + 8;
  const willAt = lastValueAt + extraBytes(flags & ExtraFlag.lastValue);
  const receiptAt = willAt + extraBytes(flags & ExtraFlag.will);
  return {
    ...extras,
    ...((flags & ExtraFlag.lastValue) !== 0 && { lastValuesMax: readNumber(bytes, lastValueAt) }),
    ...((flags & ExtraFlag.will) !== 0 && {
      will: { connection: readNumber(bytes, willAt), since: readNumber(bytes, willAt + 8) },
    }),
    ...((flags & ExtraFlag.receipt) !== 0 && {
      receipt: {
        consumer: bytes.readUInt32LE(receiptAt),
        number: bytes.readUInt16LE(receiptAt + 4),
        checksum: bytes.readUInt32LE(receiptAt + 8),
      },
    }),
  };
}

const readNumber = (bytes: Buffer, at: number): number => Math.min(readU64(bytes, at), Number.MAX_SAFE_INTEGER);
