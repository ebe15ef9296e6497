// Generates field tables of AMQP as bytes, so that they can have what no encoder writes: repeated names, every type of value, any depth.

import { queueArgumentRows } from '../../../node/broker/topology/queue-arguments.ts';
import { tableDepthMax } from '../../../node/message/table.ts';
import type { Dice } from '../dice.ts';

/** The names that the broker acts on, by the method whose table they are in. */
const namesOf: readonly (readonly [method: RegExp, names: readonly string[]])[] = [
  [/^queue.declare/, queueArgumentRows.map(([name]) => name)],
  [
    /^exchange.declare/,
    ['alternate-exchange', 'x-delayed-type', 'hash-header', 'hash-property', 'x-super-stream', 'x-kafka-topic'],
  ],
  [/bind/, ['x-match', 'x-stream-partition-order', 'key']],
  [
    /consume/,
    [
      'x-priority',
      'x-consumer-timeout',
      'x-stream-offset',
      'x-stream-filter',
      'x-stream-match-unfiltered',
      'x-stream-automatic-offset-tracking',
    ],
  ],
  [
    /publish/,
    [
      ...[
        'CC',
        'BCC',
        'key',
        'x-delay',
        'x-death',
        'x-delivery-count',
        'x-deduplication-id',
        'x-group-id',
        'x-sqs-attributes',
      ],
      ...['x-stream-filter-value', 'x-stream-offset', 'x-kafka-key', 'x-kafka-null', 'timestamp_in_ms'],
    ],
  ],
  [/./, ['capabilities', 'connection_name', 'product', 'count', 'queue', 'reason', 'time']],
];
const words = [
  'queue-0',
  'direct',
  'topic',
  'stream',
  'quorum',
  'classic',
  'first',
  'last',
  'all',
  'any',
  '1s',
  '7D',
  'reject-publish',
];
const integerBytes = { b: 1, B: 1, s: 2, u: 2, I: 4, i: 4, l: 8, T: 8 };

export function integer(bytes: number, value: number | bigint): Buffer {
  const all = Buffer.alloc(8);
  all.writeBigUInt64BE(BigInt.asUintN(64, BigInt(value)));
  return all.subarray(8 - bytes);
}

/** `lengthBytes`: 1 for a short string, 4 for a long one or a table. */
export function sized(lengthBytes: number, content: string | Buffer): Buffer {
  const bytes = Buffer.from(content).subarray(0, 2 ** (8 * lengthBytes) - 1);
  return Buffer.concat([integer(lengthBytes, bytes.length), bytes]);
}

const typed = (type: string, ...parts: Buffer[]): Buffer => Buffer.concat([Buffer.from(type), ...parts]);
const text = (content: string | Buffer): Buffer => typed('S', sized(4, content));
const list = (values: readonly Buffer[]): Buffer => typed('A', sized(4, Buffer.concat(values)));
const table = (fields: readonly (readonly [name: string | Buffer, value: Buffer])[]): Buffer =>
  sized(4, Buffer.concat(fields.flatMap(([name, value]) => [sized(1, name), value])));

export const textTable = (fields: Readonly<Record<string, string>>): Buffer =>
  table(Object.entries(fields).map(([name, value]) => [name, text(value)]));

/** Bytes that are no UTF-8 become three times as long as a text. */
export const oddString = (dice: Dice, bytesMax: number): string | Buffer =>
  dice.chance(0.15) ? Buffer.alloc(dice.pick([1, bytesMax]), 0xff) : dice.oddText(bytesMax);

const nameFor = (dice: Dice, method: string): string =>
  dice.pick(namesOf.find(([pattern]) => pattern.test(method))![1]);

export const oddTable = (dice: Dice, method: string, depth = 0): Buffer =>
  table(
    dice.some(3, () => [
      dice.chance(0.8) ? nameFor(dice, method) : oddString(dice, 255),
      oddValue(dice, method, depth),
    ]),
  );

function oddValue(dice: Dice, method: string, depth: number): Buffer {
  const [type, bytes] = dice.pick(Object.entries(integerBytes));
  const simple = [
    () => typed(type, integer(bytes, dice.boundary(8 * bytes))),
    () => typed('l', integer(8, dice.boundary(64))),
    () => typed('I', integer(4, dice.below(5))),
    () => text(dice.pick(words)),
    () => text(oddString(dice, 1_000)),
    () => typed('t', integer(1, dice.below(3))),
    // Not a number, infinity, −0, the largest double; a float, a decimal, bytes, nothing.
    () => typed('d', Buffer.from(dice.pick(['7ff8', '7ff0', '8000', '7fef']).padEnd(16, '0'), 'hex')),
    () =>
      dice.pick([
        typed('f', dice.bytes(4)),
        typed('D', dice.bytes(5)),
        typed('x', sized(4, dice.bytes(3))),
        typed('V'),
      ]),
  ];
  const nested = [
    () => list(dice.some(3, () => oddValue(dice, method, depth + 1))),
    () => typed('F', oddTable(dice, dice.chance(0.5) ? method : '-', depth + 1)),
    () => deepValue(tableDepthMax - dice.below(3), dice.chance(0.5)),
  ];
  return dice.pick(depth < 2 ? [...simple, ...nested] : simple)();
}

function deepValue(depth: number, isList: boolean): Buffer {
  if (depth === 0) return typed('V');
  const inner = deepValue(depth - 1, isList);
  return isList ? list([inner]) : typed('F', table([['a', inner]]));
}

/** Most of a frame: many fields, or one field with a long list. */
export function scaledTable(dice: Dice, method: string): Buffer {
  const isRepeated = dice.chance(0.5);
  const names = Array.from({ length: 9_000 }, (_, at) => (isRepeated ? 'topic' : at.toString(36)));
  if (dice.chance(0.5)) return table([[/publish/.test(method) ? 'CC' : nameFor(dice, method), list(names.map(text))]]);
  return table(names.map((name) => [name, typed('t', integer(1, 1))]));
}
