// Generates values and messages of AMQP 1.0: of every type, at their boundaries, and in the places where a broker reads or converts them.

import { encodeValues } from '../../../node/message/amqp10/encoder.ts';
import { array, described, isTyped, map, symbol, type Value } from '../../../node/message/amqp10/values.ts';
import { codes } from '../../bench/amqp10-wire.ts';
import type { Dice } from '../dice.ts';

const narrowBits = { ubyte: 8, byte: 8, ushort: 16, short: 16, uint: 32, int: 32, char: 32 } as const;
const opaqueBytes = { uuid: 16, decimal32: 4, decimal64: 8, decimal128: 16 } as const;
const simpleTypes = [
  ...Object.keys({ ...narrowBits, ...opaqueBytes }),
  ...'null boolean string string symbol binary ulong long timestamp float double'.split(' '),
];
const headerTypes = 'boolean ubyte uint boolean uint'.split(' ');
const propertyTypes = 'id null string string string id symbol symbol timestamp timestamp string uint string'.split(' ');
/** Names that a conversion, a queue or a dead letter reads or writes. */
const keys =
  `x-a x-cc x-basic-type x-exchange x-routing-key x-death x-opt-deaths x-first-death-queue x-last-death-reason x-delivery-count
  x-message-id x-correlation-id x-stream-offset x-stream-filter-value x-group-id x-deduplication-id x-delay x-opt-delivery-time
  x-opt-delivery-delay`.split(/\s+/);

export function simpleValue(dice: Dice, type = dice.pick(simpleTypes)): Value {
  // biome-ignore format: one line for each kind
  switch (type) {
    case 'id': return simpleValue(dice, dice.pick(['string', 'ulong', 'uuid', 'binary']));
    case 'boolean': return dice.chance(0.5);
    case 'string': return dice.oddText(3_000);
    case 'symbol': return symbol(dice.oddText(300));
    case 'binary': return dice.bytes(dice.pick([0, 1, 16, 33, 256]));
    case 'ulong': case 'long': case 'timestamp': return { type, value: dice.boundary(64) };
    case 'float': case 'double': return { type, value: dice.pick([-0, 0.5, -1, 1e308, Number.NaN, Number.POSITIVE_INFINITY]) };
    case 'uuid': case 'decimal32': case 'decimal64': case 'decimal128': return { type, value: dice.bytes(opaqueBytes[type]) };
    case 'ubyte': case 'byte': case 'ushort': case 'short': case 'uint': case 'int': case 'char':
      return { type, value: Number(BigInt.asUintN(narrowBits[type], dice.boundary(narrowBits[type]))) };
    default: return null;
  }
}

export function anyValue(dice: Dice, depth = 0): Value {
  if (depth > 2 || dice.chance(0.7)) return simpleValue(dice);
  const inner = () => anyValue(dice, depth + 1);
  const type = dice.pick(simpleTypes);
  return dice.pick<() => Value>([
    () => dice.some(3, inner),
    () =>
      map(dice.some(3, () => [dice.chance(0.7) ? symbol(dice.pick(['queue', 'reason', 'count'])) : inner(), inner()])),
    () => array(dice.some(3, () => simpleValue(dice, type))),
    () => described(dice.pick(Object.values(codes)), inner()),
    () => ({ type: 'described', descriptor: inner(), value: inner() }),
    () =>
      Array.from({ length: dice.pick([8, 16, 32, 64, 200]) - dice.below(5) }).reduce<Value>((value) => [value], null),
    () => new Array(dice.pick([255, 256, 20_000])).fill(null),
  ])();
}

/** Replaces about this share of the value's parts: by null, by a boundary of the same type, or by anything. */
export function distort(dice: Dice, value: Value, share: number): Value {
  const inner = (part: Value) => distort(dice, part, share);
  if (dice.chance(share))
    return dice.pick([null, anyValue(dice), simpleValue(dice, isTyped(value) ? value.type : typeof value)]);
  if (Array.isArray(value)) return value.length > 100 ? value : value.map(inner);
  if (!isTyped(value)) return value;
  if (value.type === 'map') return map(value.value.map(([key, item]) => [inner(key), inner(item)]));
  return value.type === 'described' ? { ...value, value: inner(value.value) } : value;
}

export const annotationsOf = (dice: Dice): Value => map(dice.some(3, () => [symbol(dice.pick(keys)), anyValue(dice)]));

/** With `oddness` 0 the sections have the types and the order of the specification. `to`: the address for a link without a target. */
export function createMessage(dice: Dice, oddness: number, to: string | null = null): Buffer {
  const fieldsOf = (types: readonly string[]) =>
    types.map((type) => (dice.chance(0.4) ? simpleValue(dice, type) : null));
  const maybe = (share: number, code: number, value: Value) => (dice.chance(share) ? [described(code, value)] : []);
  // STOMP writes NUL as U+FFFD, so these two names would reach its subscribers as one repeated header.
  const name = () =>
    dice.pick([dice.oddText(300).replace('\ufffd', 'é'), dice.pick(keys), dice.pick(['a', 'b', 'CC', 'BCC'])]);
  const data = () => described(codes.data, Buffer.alloc(dice.pick([0, 1, 10, 255, 256, 20_000]), dice.below(256)));
  const sequence = () =>
    described(
      codes.sequence,
      dice.some(3, () => anyValue(dice)),
    );
  const properties = fieldsOf(propertyTypes);
  if (to !== null) properties[2] = to;
  const sections = [
    ...maybe(0.6, codes.header, fieldsOf(headerTypes)),
    ...maybe(0.2, codes.deliveryAnnotations, annotationsOf(dice)),
    ...maybe(0.6, codes.messageAnnotations, annotationsOf(dice)),
    ...maybe(0.8, codes.properties, properties),
    ...maybe(0.6, codes.applicationProperties, map(dice.some(4, () => [name(), simpleValue(dice)]))),
    ...dice.pick([[data()], [data(), data()], [sequence(), sequence()], [described(codes.value, anyValue(dice))]]),
    ...maybe(0.2, codes.footer, annotationsOf(dice)),
  ];
  if (dice.chance(3 * oddness))
    sections.splice(dice.below(sections.length), dice.below(3), ...dice.some(2, () => dice.pick(sections)));
  const bytes = encodeValues(sections.map((section) => distort(dice, section, oddness)));
  return dice.chance(3 * oddness) ? dice.damage(bytes, 0) : bytes;
}
