// Where a shovel goes on in the stream of another broker. AMQP tells no identity of a stream, so each consumer reads the last record again, and compares it. PURE.
//
//   position = (offset + 1) × 4096 + 12 bits of a checksum of the body, and of the properties from the correlation id on
//
// The other properties can change with a broker's version, and the whole stream would come again.
//
// State owned: the positions of the latest record and of the one that has to come first, and whether the stream was found to be another one.

import { type Arguments, crc32 } from '../../../cluster/index.ts';
import type { Received } from '../../amqp-wire/client.ts';
import { offsetArgument } from '../../broker/streams/offsets.ts';
import { PropertyScan } from '../../message/properties.ts';
import { isAmqp10Received } from '../remote/amqp10-receiver.ts';
import type { Obstacle } from '../status.ts';
import { readHeader } from './headers.ts';

const checksums = 4_096;
/** Between two deliveries, smaller gaps are normal: RabbitMQ's stored offsets and Kafka's transaction markers take offsets too. */
const lostGapMin = 100;
const scan = new PropertyScan();

const offsetIn = (position: number): number => Math.floor(position / checksums) - 1;

/** Leaves the properties in `scan`. -1: the message is no record. */
function offsetOf(message: Received): number {
  const properties = message.payload.subarray(message.propertiesStart, message.bodyStart);
  const offset = isAmqp10Received(message)
    ? message.offset
    : scan.scan(properties, 0, properties.length) && readHeader(properties, offsetArgument);
  return typeof offset === 'number' && offset >= 0 && Number.isSafeInteger((offset + 2) * checksums) ? offset : -1;
}

/** Returns the properties that count for the checksum. Call `offsetOf` first. */
function idsOf(message: Received): Buffer {
  if (isAmqp10Received(message)) return message.bare;
  const idsStart = scan.headersEnd + Number(scan.deliveryMode >= 0) + Number(scan.priority >= 0);
  return message.payload.subarray(message.propertiesStart + idsStart, message.bodyStart);
}

export class RemotePlace {
  latest = 0;
  /** The checksum of a body that comes in pieces. */
  #sum: number | null = null;
  #expected = 0;
  /** The position in a stream that is gone. */
  #outdated = -1;
  /** The offset after the last record that is known to have arrived; -1: unknown. */
  #nextOffset = -1;
  #isFirstRecord = false;
  #isFiltered = false;
  /** What replaces the offset `next` until the first record, so that a reconnection misses nothing. */
  #start: Arguments = {};
  #isFirstConsumer = false;
  readonly #skipped: (count: number, from: number) => void;

  /** `skipped` is called when the stream's retention has removed records before their delivery. */
  constructor(skipped: (count: number, from: number) => void = () => {}) {
    this.#skipped = skipped;
  }

  /** For a shovel that begins at `next`. `milliseconds`: when it first ran, since 1970. `isNow`: this is that first run. */
  started(milliseconds: number, isNow: boolean): void {
    this.#start = { [offsetArgument]: { timestamp: Math.floor(milliseconds / 1_000) } };
    this.#isFirstConsumer = isNow;
  }

  /** For a consumer that has had time for its first record. */
  get obstacle(): Obstacle | null {
    if (this.#expected === 0) return null;
    const hint =
      'no action is needed if retention (by age or size) emptied the source stream. If the source stream was recreated, the saved offset is no longer valid: add the shovel again under a different name, so that it starts without a saved offset';
    return {
      state: 'down',
      reason: `the source stream has no records at or after offset ${offsetIn(this.#expected)}`,
      hint,
    };
  }

  /** Returns the arguments of a consumer that goes on after this position. */
  resume(given: Arguments, position: number): Arguments {
    this.#sum = null;
    this.#expected = position === this.#outdated ? 0 : position;
    const start = this.#isFirstConsumer ? { [offsetArgument]: 'next' } : this.#start;
    const wanted = position === 0 ? given[offsetArgument] : undefined;
    this.#nextOffset =
      this.#expected > 0 ? offsetIn(position) + 1 : typeof wanted === 'number' && wanted > 0 ? wanted : -1;
    this.#isFirstConsumer = false;
    this.#isFirstRecord = true;
    this.#isFiltered = 'x-stream-filter' in given;
    return position === 0
      ? { ...given, ...start }
      : { ...given, [offsetArgument]: this.#expected === 0 ? 'first' : offsetIn(position) };
  }

  /** Whether `read` will return no position for this record. */
  isBehind(head: Received): boolean {
    return offsetOf(head) <= offsetIn(this.#expected);
  }

  sum(piece: Buffer): void {
    this.#sum = crc32(piece, this.#sum ?? 0);
  }

  /** Returns the position after a record. `known`: it has gone already. `foreign`: the stream is not the earlier one, or is none. */
  read(message: Received): number | 'known' | 'foreign' {
    const { payload, bodyStart } = message;
    const offset = offsetOf(message);
    if (offset < 0) return 'foreign';
    const [base, ofBody] = [(offset + 1) * checksums, this.#sum ?? crc32(payload.subarray(bodyStart))];
    const position = base + (crc32(idsOf(message), ofBody) % checksums);
    const expected = this.#expected;
    this.#expected = 0;
    this.#sum = null;
    this.#noteGap(offset);
    if (offset > offsetIn(expected)) return (this.latest = position);
    // Earlier versions have stored the checksum of the body alone.
    if (position === expected || base + (ofBody % checksums) === expected) return 'known';
    this.#outdated = expected;
    return 'foreign';
  }

  /** A consumer begins at a record that existed, so any gap before its first record is a loss. */
  #noteGap(offset: number): void {
    const gap = offset - this.#nextOffset;
    const isLoss = this.#isFirstRecord ? gap > 0 : gap >= lostGapMin && !this.#isFiltered;
    if (isLoss && this.#nextOffset >= 0) this.#skipped(gap, this.#nextOffset);
    this.#nextOffset = offset + 1;
    this.#isFirstRecord = false;
  }
}
