// Requests of the HTTP and SQS doors as trees of JSON values, and the ways to spoil one place of a tree: with an odd value, or with a huge one. Pure.

import type { Random } from '../../cluster/ports.ts';

/** JSON text that is sent as it is. In a path or a query it is not percent-encoded. */
export class Raw {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}

/** A text that holds JSON. The places inside it are spoilt like all others. */
export class Embedded {
  readonly value: unknown;
  constructor(value: unknown) {
    this.value = value;
  }
}

export type Fields = { readonly [name: string]: unknown };
/** The names that lead from the root of a tree to a value. */
export type Place = readonly string[];

export const pick = <T>(random: Random, items: readonly T[]): T => items[random.integer(items.length)]!;

export const isBranch = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !(value instanceof Raw) && !Buffer.isBuffer(value);

export function jsonOf(value: unknown): string {
  if (value instanceof Raw) return value.text;
  if (value instanceof Embedded) return JSON.stringify(jsonOf(value.value));
  if (!isBranch(value)) return JSON.stringify(value ?? null);
  if (Array.isArray(value)) return `[${value.map(jsonOf)}]`;
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${jsonOf(field)}`)}}`;
}

/** Returns a value as a path, a query or a header has it. */
export const textOf = (value: unknown): string =>
  typeof value === 'string' ? value : jsonOf(value instanceof Embedded ? value.value : value);

/** Returns all places below the root. */
export const placesOf = (tree: unknown): Place[] =>
  Object.entries(isBranch(tree) ? tree : {}).flatMap(([name, value]) => [
    [name],
    ...placesOf(value).map((place) => [name, ...place]),
  ]);

export function replaced<T>(tree: T, [name, ...rest]: Place, change: (old: unknown) => unknown): T {
  if (name === undefined) return change(tree) as T;
  const value = replaced((tree as Fields)[name], rest, change);
  if (tree instanceof Embedded) return new Embedded(value) as T;
  return (Array.isArray(tree) ? tree.with(Number(name), value) : { ...tree, [name]: value }) as T;
}

/** `/` is missing, because a request would rightly delete that virtual host. */
const oddTexts = [
  ...['', ' ', '.', '..', 'a/b', '%', '\0', 'a\r\nb', '"\\', '<&>', '(', '[', 'é', '😀', '\ufffd', '\uffff'],
  ...['__proto__', 'constructor', 'toString', 'length', 'amq.x', 'null', 'undefined', 'true', '-1', '0', '1e999'],
  ...['x'.repeat(255), 'x'.repeat(256), 'é'.repeat(128), 'x'.repeat(4097), '+275760-09-13T00:00:00Z', '99999999999Y'],
];
/** A wait of these many seconds is short, or refused. */
const oddNumbers = [0, -1, 0.01, 255, 256, 1001, 65_536, 2 ** 31, 2 ** 32, 2 ** 53 - 1, 2 ** 63, -(2 ** 63), 1e308];
const nested = (depth: number, open: string, close: string) => new Raw(`${open.repeat(depth)}0${close.repeat(depth)}`);

/** Odd values by kind, so that a kind with few values is drawn as often as the others. */
export const oddKinds: readonly (readonly unknown[])[] = [
  oddTexts,
  ['\ud800', 'a\udc00'],
  [...oddNumbers, new Raw('1e999'), new Raw('-0')],
  [undefined, null],
  [true, false, [], {}, [null], [[]], [{}], [''], { int64: 'x' }, { table: null }, new Raw('{"__proto__":{"a":1}}')],
  // JavaScript can make neither a text nor a number of these.
  [{ toString: 0 }, [{ toString: 0 }]],
  [nested(33, '[', ']'), nested(33, '{"a":', '}'), nested(20_000, '[', ']'), nested(15_000, '{"a":', '}')],
  ['%', '%zz', '%ff', '%ed%a0%80', '%00', '\xff', '"\\u12"', '{"a":1,"a":2}', '[1,]'].map((text) => new Raw(text)),
];

/** Gives a field of an object an odd name, if the value is an object. */
export function withOddName(random: Random, value: unknown): unknown {
  if (!isBranch(value) || Array.isArray(value) || value instanceof Embedded) return value;
  return { ...value, [pick(random, [...oddTexts, '\ud800'])]: Object.values(value)[0] ?? 'x' };
}

/** Joins items with commas until they have about `bytes`. */
function many(bytes: number, itemOf: (number: number) => string): string {
  const count = Math.floor(bytes / (itemOf(99_999).length + 1));
  if (itemOf(0) === itemOf(1)) return `${itemOf(0)},`.repeat(Math.max(0, count - 1)) + itemOf(0);
  return Array.from({ length: count }, (_, number) => itemOf(number)).join();
}

/** Parts of texts that are costly to split, escape, decode, match or compile. */
const units = ['a', 'a ', 'a,', 'a.', '/', ':', ' ', '<', '%', '\n', '😀', 'a{1000}', '(a*)*', '(?i)[b-\\x{1e942}]'];
const tinyValues = ['0', '{}', '[]', '{"a":0}'];
/** Just within `http.value.bytes.max`. */
const valueBytes = 120_000;

/** Returns the ways to blow a value up to about `bytes`. */
export function scalingsOf(value: unknown, bytes: number): (() => unknown)[] {
  if (Buffer.isBuffer(value)) return [() => Buffer.alloc(bytes - (bytes % value.length), value)];
  if (!isBranch(value) || value instanceof Embedded) {
    const start = typeof value === 'string' && value.includes(':') ? value : '';
    const repeated = (unit: string) => unit.repeat(bytes / (Buffer.byteLength(JSON.stringify(unit)) - 2));
    return units.map((unit) => () => `${start}${repeated(unit)}!`);
  }
  const [first = ''] = Object.values(value).map(jsonOf);
  const partBytes = Math.min(bytes / 4, valueBytes);
  const items: (() => (number: number) => string)[] = [
    () => () => first,
    // The first text of an item is its name.
    () => (number) => first.replace(/(^|:)"/, `$1"${number}`),
    ...tinyValues.map((tiny) => () => () => tiny),
    ...tinyValues.map((tiny) => () => {
      const list = `[${many(partBytes, () => tiny)}]`;
      // Valid items that are large each.
      return () => (first.startsWith('{"') ? `${first.slice(0, -1)},"arguments":{"a":${list}}}` : list);
    }),
  ];
  // A list ends with a wrong item: otherwise an import would take minutes to declare it all.
  if (Array.isArray(value)) return items.map((make) => () => new Raw(`[${many(bytes, make())},0]`));
  const known = jsonOf(value).slice(1, -1);
  return [(number: number) => `a${number}`, () => 'a'].flatMap((nameOf) =>
    items.map((make) => () => {
      const itemOf = make();
      const fields = many(bytes, (number) => `"${nameOf(number)}":${itemOf(number)}`);
      return new Raw(`{${known}${known === '' ? '' : ','}${fields}}`);
    }),
  );
}
