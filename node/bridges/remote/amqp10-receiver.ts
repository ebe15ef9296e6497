// The receiving link of an AMQP 1.0 connection: joins transfers into messages in the stored format, and grants credit as they are accepted. PURE.
//
// State owned: the unfinished message, the unsettled deliveries, and the delivery count. Invariant: credit and unsettled deliveries stay within the prefetch.

import type { Arguments } from '../../../cluster/index.ts';
import { accepted } from '../../amqp-wire/amqp10-composites.ts';
import { noPieces, type Received } from '../../amqp-wire/client.ts';
import { offsetArgument } from '../../broker/streams/offsets.ts';
import { DecodeError, Decoder } from '../../message/amqp10/decoder.ts';
import { Fields } from '../../message/amqp10/fields.ts';
import { ReceivedMessage } from '../../message/amqp10/received.ts';
import { readSectionCode, Section, storeParts } from '../../message/amqp10/stored.ts';
import { isShort } from '../../message/amqp10/tables.ts';
import {
  type Entry,
  entriesOf,
  entryOf,
  numberOf,
  symbol,
  symbolMap,
  textOf,
  timestamp,
  uint,
  ulong,
  type Value,
} from '../../message/amqp10/values.ts';
import { publicationOf } from '../../message/outgoing.ts';
import type { BridgeOptions } from '../ports.ts';
import type { ConnectionEvents } from './transport.ts';

/** A message whose properties are sections in the stored format (`message/amqp10/stored.ts`). They are empty if the message is malformed. */
export interface Amqp10Received extends Received {
  /** The delivery-count of its header. */
  readonly failures: number;
  /** The offset in a stream; -1: the message has none. */
  readonly offset: number;
  /** The properties and application properties, which no broker changes. */
  readonly bare: Buffer;
}

export const isAmqp10Received = (message: Received): message is Amqp10Received => 'bare' in message;

interface ReceiverHost {
  /** Sends a disposition. */
  settle(...fields: Value[]): void;
  flow(deliveryCount: number, credit: number): void;
}

type Limits = Pick<BridgeOptions, 'messageBytesMax' | 'sectionsBytesMax' | 'valuesMax'>;
type Events = Pick<ConnectionEvents<never>, 'keeps' | 'begun' | 'divert' | 'message'>;
type Parsed = Pick<Amqp10Received, 'failures' | 'offset' | 'bare' | 'bodyBytes'> &
  Readonly<{ key: Buffer; properties: Buffer; body: readonly Buffer[] }>;

const offsetFilter = 'rabbitmq:stream-offset-spec';
const empty = Buffer.alloc(0);
const unreadable: Parsed = {
  ...{ failures: 0, offset: -1, bare: empty, bodyBytes: 0 },
  ...{ key: Buffer.alloc(2), properties: empty, body: [] },
};

/** Returns the filter of a source for the consumer argument `x-stream-offset`. */
export function filterOf({ [offsetArgument]: offset }: Arguments): Value {
  if (offset === undefined || offset === null) return null;
  const value =
    typeof offset === 'object' && 'timestamp' in offset
      ? timestamp(1_000 * Number(offset.timestamp))
      : typeof offset === 'number'
        ? ulong(offset)
        : `${offset}`;
  return symbolMap({ [offsetFilter]: { type: 'described', descriptor: symbol(offsetFilter), value } });
}

export class Receiver {
  /** Complete messages so far, which is also the tag of the latest one. */
  messages = 0;
  readonly #limits: Limits;
  readonly #events: Events;
  readonly #host: ReceiverHost;
  /** Delivery ids by tag, ascending. */
  readonly #unsettled = new Map<number, number>();
  /** The pieces of a message beyond the size limit are only counted. */
  #unfinished: { readonly id: number; readonly pieces: Buffer[]; bytes: number } | null = null;
  #largestBytes = 0;
  #deliveryCount = 0;
  #prefetch = 0;

  constructor(limits: Limits, events: Events, host: ReceiverHost) {
    this.#limits = limits;
    this.#events = events;
    this.#host = host;
  }

  get isWithinMessage(): boolean {
    return this.#unfinished !== null;
  }

  /** A message has begun that is larger than all before it. */
  get isWithinLargest(): boolean {
    return (this.#unfinished?.bytes ?? 0) > this.#largestBytes;
  }

  attached(deliveryCount: number): void {
    this.#deliveryCount = deliveryCount;
  }

  grant(prefetch = this.#prefetch): void {
    this.#prefetch = prefetch;
    this.#host.flow(this.#deliveryCount, Math.max(0, prefetch - this.#unsettled.size));
  }

  /** `isMultiple`: also all earlier deliveries. */
  accept(tag: number, isMultiple: boolean): void {
    const ranges: [first: number, last: number][] = [];
    for (const one of isMultiple ? this.#unsettled.keys() : [tag]) {
      const [id, range] = [this.#unsettled.get(one), ranges.at(-1)];
      if (id === undefined || one > tag) break;
      this.#unsettled.delete(one);
      if (range?.[1] === id - 1) range[1] = id;
      else ranges.push([id, id]);
    }
    for (const [first, last] of ranges) this.#host.settle(true, uint(first), uint(last), true, accepted);
    this.grant();
  }

  /** `payload` is valid during the call. Throws a `DecodeError` for a frame that breaks the protocol. */
  transfer(fields: Fields, payload: Buffer): void {
    if (this.#unfinished === null && this.#unsettled.size >= this.#prefetch)
      throw new DecodeError('a transfer without credit');
    const unfinished = (this.#unfinished ??= { id: fields.required(1, 'delivery-id'), pieces: [], bytes: 0 });
    const [hasMore, isAborted] = [fields.flag(5, 'more'), fields.flag(9, 'aborted')];
    const isTooLarge =
      (unfinished.bytes += payload.length) > this.#limits.messageBytesMax + this.#limits.sectionsBytesMax;
    if (isTooLarge) unfinished.pieces.length = 0;
    else if (payload.length > 0) unfinished.pieces.push(hasMore ? Buffer.from(payload) : payload);
    if (hasMore && !isAborted) return;
    const { id, pieces, bytes } = unfinished;
    this.#unfinished = null;
    this.#deliveryCount = (this.#deliveryCount + 1) >>> 0;
    if (isAborted) return this.grant();
    this.#largestBytes = Math.max(this.#largestBytes, bytes);
    this.#unsettled.set(++this.messages, id);
    const whole = pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces);
    this.#pass(isTooLarge ? { ...unreadable, bodyBytes: bytes } : parse(whole, this.#limits));
  }

  /** Calls the events in the order that `ServerReader` does. */
  #pass({ key, properties, body, ...facts }: Parsed): void {
    const isKept = this.#events.keeps(facts.bodyBytes);
    const payload = Buffer.concat([key, properties, ...(isKept ? body : [])]);
    const message: Amqp10Received = {
      ...{ ...facts, tag: this.messages, isRedelivered: facts.failures > 0, payload, before: noPieces },
      ...{
        keyStart: 0,
        propertiesStart: key.length,
        bodyStart: key.length + properties.length,
        bodyEnd: payload.length,
      },
    };
    this.#events.begun?.(message);
    const diverted = isKept ? undefined : this.#events.divert?.(message);
    for (const piece of body) diverted?.(piece);
    this.#events.message(message);
  }
}

function parse(bytes: Buffer, limits: Limits): Parsed {
  try {
    const message = new ReceivedMessage(bytes, 0, bytes.length, limits);
    const { body, bodyBytes, bare } = message;
    return { ...readDelivery(bytes), properties: storeParts(message), body, bodyBytes, bare };
  } catch (error) {
    if (error instanceof DecodeError) return unreadable;
    throw error;
  }
}

/** Reads what the broker has written for this delivery, which the stored format leaves out. `bytes`: a checked message. */
function readDelivery(bytes: Buffer): Pick<Parsed, 'key' | 'failures' | 'offset'> {
  let failures = 0;
  let annotations: readonly Entry[] = [];
  for (const decoder = new Decoder(bytes); decoder.at < decoder.end;) {
    const section = readSectionCode(decoder);
    if (section > Section.annotations) break;
    const value = decoder.value();
    if (section === Section.header) failures = new Fields('header', value).number(4, 'delivery-count') ?? 0;
    if (section === Section.annotations) annotations = entriesOf(value) ?? [];
  }
  const [exchange, routingKey] = ['x-exchange', 'x-routing-key']
    .map((name) => textOf(entryOf(annotations, name)) ?? '')
    .map((text) => (isShort(text) ? text : ''));
  const offset = numberOf(entryOf(annotations, offsetArgument)) ?? -1;
  return { key: publicationOf(exchange!, routingKey!, false).key, failures, offset };
}
