// The frames of a cut. Backups store those of messages, so their layout never changes. Numbers are little-endian. No state.
//
//   frame:    0 u32 bytes of the frame | 4 u8 kind
//   note:     5 JSON
//   message:  5 u8 `PublishFlag` | 6 u8 priority | 7 u8 marks | 8 f64 due | 16 f64 lifetime | 24 f64 group | 32 u32 bytes of the properties
//             36 u16 bytes of the key | 38 key | properties | body
//   marks:    1: was out | 2: last value | the ends of a list, times four

import { bytesOf } from '../machine/batch-builder.ts';
import type { RestoredOffset } from '../machine/streams/consumer-groups.ts';
import type { PublisherState, ReaderState } from '../machine/streams/restoration.ts';
import type { AbortedRow } from '../machine/streams/transactions/aborted.ts';

const FrameKind = { note: 1, message: 2 } as const;
const frameHeadBytes = 5;
const messageHeadBytes = 38;

export interface SavedMessage {
  readonly flags: number;
  readonly priority: number;
  readonly wasOut: boolean;
  readonly isLastValue: boolean;
  /** As in `RestoredHead`. */
  readonly ends: number;
  /** When a delayed message is due, in milliseconds since 1970; 0: it is ready. */
  readonly due: number;
  /** The milliseconds that its publisher still lets it live once it is ready; -1: no limit. */
  readonly lifetime: number;
  /** As in `Extras`. */
  readonly group: number;
  readonly key: Buffer;
  readonly properties: Buffer;
  readonly body: readonly Buffer[];
}

/** A stream at one moment. */
export interface StreamOutline {
  readonly uid: number;
  readonly first: number;
  readonly next: number;
  readonly lastTime: number;
  /** Where a reader of the last record begins; null: the stream had no transactions. */
  readonly last: number | null;
  /** The parts that compaction has written, with their checksums. */
  readonly cleanParts: readonly (readonly [first: number, end: number, sum: number])[];
  /** The records from here on are as they were published. They follow the clean parts. */
  readonly originalsFirst: number;
  readonly isRestoring: boolean;
}

export type CutNote =
  /** The next frames have the messages of this queue, or those on their way to this queue or stream. */
  | { readonly kind: 'queue' | 'travelling'; readonly uid: number }
  /** What a queue or stream remembers of its publishers. */
  | { readonly kind: 'publishers'; readonly uid: number; readonly state: PublisherState }
  | { readonly kind: 'cursors'; readonly rows: readonly (readonly [name: string, value: number])[] }
  /** The number of messages on their way that were routed by this node's metadata, also to no queue. */
  | { readonly kind: 'routed'; readonly count: number }
  /** The exchanges of this virtual host keep the next messages. */
  | { readonly kind: 'delayed'; readonly vhost: number }
  | { readonly kind: 'stream'; readonly stream: StreamOutline }
  /** Of the last stream. An open transaction counts as aborted. */
  | { readonly kind: 'aborted'; readonly rows: readonly AbortedRow[] }
  | { readonly kind: 'readers'; readonly state: ReaderState }
  /** Some offsets of a consumer group of Kafka's clients. */
  | {
      readonly kind: 'offsets';
      readonly group: string;
      readonly protocolType: string;
      readonly rows: readonly RestoredOffset[];
    };

export function noteFrame(note: CutNote): Buffer {
  const frame = Buffer.from(' '.repeat(frameHeadBytes) + JSON.stringify(note));
  frame.writeUInt32LE(frame.length);
  frame[4] = FrameKind.note;
  return frame;
}

/** Null: the frame has a message. */
export const noteOf = (frame: Buffer): CutNote | null =>
  frame[4] === FrameKind.note ? JSON.parse(frame.toString('utf8', frameHeadBytes)) : null;

/** Returns the frame in pieces. All but the first are those of the message. */
export function messageFrame(message: SavedMessage): Buffer[] {
  const { key, properties, body } = message;
  const head = Buffer.allocUnsafe(messageHeadBytes);
  head.writeUInt32LE(messageHeadBytes + key.length + properties.length + bytesOf(body));
  head[4] = FrameKind.message;
  head[5] = message.flags;
  head[6] = message.priority;
  head[7] = (message.wasOut ? 1 : 0) | (message.isLastValue ? 2 : 0) | (message.ends << 2);
  head.writeDoubleLE(message.due, 8);
  head.writeDoubleLE(message.lifetime, 16);
  head.writeDoubleLE(message.group, 24);
  head.writeUInt32LE(properties.length, 32);
  head.writeUInt16LE(key.length, 36);
  return [head, key, properties, ...body];
}

/** Null: the frame has no message, or a malformed one. */
export function messageOf(frame: Buffer): SavedMessage | null {
  if (frame.length < messageHeadBytes || frame[4] !== FrameKind.message) return null;
  const propertiesStart = messageHeadBytes + frame.readUInt16LE(36);
  const bodyStart = propertiesStart + frame.readUInt32LE(32);
  const [due, lifetime, group] = [frame.readDoubleLE(8), frame.readDoubleLE(16), frame.readDoubleLE(24)];
  if (bodyStart > frame.length || ![due, lifetime + 1, group].every((one) => Number.isSafeInteger(one) && one >= 0))
    return null;
  return {
    flags: frame[5]!,
    priority: frame[6]!,
    wasOut: (frame[7]! & 1) !== 0,
    isLastValue: (frame[7]! & 2) !== 0,
    ends: frame[7]! >> 2,
    due,
    lifetime,
    group,
    key: frame.subarray(messageHeadBytes, propertiesStart),
    properties: frame.subarray(propertiesStart, bodyStart),
    body: [frame.subarray(bodyStart)],
  };
}

/** The bytes of the frame at `at`, which may lie beyond the end. Infinity: they are not known yet, or too few for a frame. */
export function frameBytes(bytes: Buffer, at: number): number {
  const length = at + frameHeadBytes <= bytes.length ? bytes.readUInt32LE(at) : 0;
  return length < frameHeadBytes ? Number.POSITIVE_INFINITY : length;
}

/** The whole frames at the beginning of `bytes`. */
export function* framesIn(bytes: Buffer): Generator<Buffer> {
  for (let at = 0, length = frameBytes(bytes, 0); at + length <= bytes.length; length = frameBytes(bytes, at))
    yield bytes.subarray(at, (at += length));
}
