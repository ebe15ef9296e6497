// Generates the frames of AMQP's methods from their table. A field gets an ordinary value by its name, or a boundary value by its type.

import { FrameType } from '../../../node/amqp-wire/frames.ts';
import { fieldsOf, idOf, type MethodName } from '../../../node/amqp-wire/methods.ts';
import { propertyKinds } from '../../../node/message/fields.ts';
import type { Dice } from '../dice.ts';
import { integer, oddString, oddTable, scaledTable, sized, textTable } from './tables.ts';

export const queues = ['queue-0', 'queue-1', 'stream-0'];
/** Each has the name of its type. */
export const exchanges = ['direct', 'fanout', 'topic', 'headers', 'x-consistent-hash'];

type Value = string | number | boolean | Buffer;
export interface Terms {
  readonly dice: Dice;
  /** The share of fields with a boundary value. */
  readonly oddness: number;
  /** Tables are as large as a frame allows. */
  readonly isScaled?: boolean;
  /** Values by the names of their fields. */
  readonly given?: Readonly<Record<string, Value>>;
}

export interface Request {
  readonly name: MethodName;
  readonly frames: readonly Buffer[];
  /** The values, for a failure's message. */
  readonly values: object;
}

const widths: Readonly<Record<string, number>> = { octet: 1, short: 2, long: 4, longlong: 8, time: 8 };

/** By the names of method and field; the first match counts. Other fields are 0, false or empty. `before`: the values of the earlier fields. */
const ordinary: readonly (readonly [path: RegExp, value: (terms: Terms, before: Record<string, unknown>) => Value])[] =
  [
    [/^queue.declare queue$/, ({ dice, oddness }) => (oddness > 0 ? `new-${dice.below(6)}` : dice.pick(queues))],
    [
      /^exchange.declare exchange$/,
      ({ dice, oddness }) => (oddness > 0 ? `new-${dice.below(6)}` : dice.pick(exchanges)),
    ],
    [/ queue$/, ({ dice }) => dice.pick(dice.chance(0.7) ? queues : [`new-${dice.below(6)}`])],
    [/^basic.publish exchange$/, ({ dice }) => dice.pick(['', '', ...exchanges])],
    [/ (exchange|source|destination)$/, ({ dice }) => dice.pick(exchanges)],
    [
      /^exchange.declare type$/,
      ({ dice, oddness }, { exchange }) =>
        oddness > 0 ? dice.pick([...exchanges, 'x-delayed-message']) : `${exchange}`,
    ],
    [
      / routingKey$/,
      ({ dice }, { exchange }) => (exchange === '' ? dice.pick([...queues, `new-${dice.below(6)}`]) : '1'),
    ],
    [
      /^queue.declare arguments$/,
      (_, { queue }) => textTable(queue === 'stream-0' ? { 'x-queue-type': 'stream' } : {}),
    ],
    [/ consumerTag$/, ({ dice }) => `tag-${dice.below(20)}`],
    [/ (durable|active|requeue)$/, () => true],
    [/ (deliveryTag|prefetchCount)$/, ({ dice }) => 1 + dice.below(2)],
    [/ virtualHost$/, () => '/'],
    [/ mechanism$/, ({ dice }) => dice.pick(['PLAIN', 'PLAIN', 'AMQPLAIN'])],
    [/ response$/, () => '\0guest\0guest'],
    [/ expiration$/, ({ dice }) => dice.pick(['0', '60000'])],
    [/ userId$/, () => 'guest'],
  ];

export function generate(name: MethodName, terms: Terms): Request {
  const values: Record<string, unknown> = {};
  const payload = Buffer.concat([integer(4, idOf(name)), encodeFields(name, fieldsOf(name), terms, values)]);
  const frames = [frameOf(FrameType.method, name.startsWith('connection.') ? 0 : 1, payload)];
  if (name === 'basic.publish') frames.push(...generateContent(terms, values));
  return { name, frames, values };
}

function generateContent(terms: Terms, values: Record<string, unknown>): Buffer[] {
  const { dice, oddness } = terms;
  const all = Object.entries(propertyKinds);
  const chosen = all.filter(([, kind]) => kind === 'table' || dice.chance(oddness));
  const flags = chosen.reduce((sum, one) => sum | (0x8000 >> all.indexOf(one)), 0);
  // Headers steer most of what happens to a message.
  const properties = encodeFields('basic.publish', chosen, { ...terms, oddness: 2 * oddness }, values);
  const body = Buffer.alloc(dice.chance(oddness) ? dice.pick([0, 1, 100_000]) : 10, dice.pick([0x61, 0xff]));
  const head = [integer(2, 60), integer(2, 0), integer(8, body.length), integer(2, flags), properties];
  return [
    frameOf(FrameType.header, 1, Buffer.concat(head)),
    ...(body.length === 0 ? [] : [frameOf(FrameType.body, 1, body)]),
  ];
}

function encodeFields(
  method: string,
  fields: readonly (readonly [string, string])[],
  terms: Terms,
  values: Record<string, unknown>,
): Buffer {
  const pieces: Buffer[] = [];
  let bit = 0;
  for (const [name, type] of fields) {
    const value = terms.given?.[name] ?? chooseValue(method, name, type, terms, values);
    values[name] = value;
    if (type === 'bit') {
      if (bit === 0) pieces.push(Buffer.alloc(1));
      if (value === true) pieces.at(-1)![0]! |= 1 << bit;
    } else if (type === 'table') pieces.push((value as Buffer | undefined) ?? textTable({}));
    else if (type in widths) pieces.push(integer(widths[type]!, (value as number | undefined) ?? 0));
    else pieces.push(sized(type === 'longstr' ? 4 : 1, (value as string | undefined) ?? ''));
    bit = type === 'bit' ? (bit + 1) & 7 : 0;
  }
  return Buffer.concat(pieces);
}

function chooseValue(method: string, name: string, type: string, terms: Terms, before: Record<string, unknown>) {
  const { dice, oddness, isScaled } = terms;
  if (type === 'table' && isScaled === true) return scaledTable(dice, method);
  if (!dice.chance(type === 'table' ? 3 * oddness : oddness))
    return ordinary.find(([path]) => path.test(`${method} ${name}`))?.[1](terms, before);
  if (type === 'bit') return dice.chance(0.5);
  if (type === 'table') return oddTable(dice, method);
  if (type in widths) return dice.boundary(8 * widths[type]!);
  return name === 'expiration' ? `${dice.boundary(64)}` : oddString(dice, type === 'longstr' ? 70_000 : 255);
}

export const frameOf = (type: number, channel: number, payload: Buffer): Buffer =>
  Buffer.concat([integer(1, type), integer(2, channel), sized(4, payload), integer(1, 0xce)]);

/** Damages one frame: its payload within a right frame, or the frame itself; or leaves it out, or sends it twice. */
export function damage({ frames }: Request, dice: Dice): Buffer {
  const at = dice.below(frames.length);
  const frame = frames[at]!;
  const reframed = frameOf(frame[0]!, frame.readUInt16BE(1), dice.damage(frame.subarray(7, -1), 4));
  const instead = dice.pick([[reframed], [reframed], [reframed], [dice.damage(frame, 0)], [], [frame, frame]]);
  return Buffer.concat(frames.toSpliced(at, 1, ...instead));
}
