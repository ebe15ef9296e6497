// What messages consist of. A message is described once, with the versions of its fields, and read and written by this description. PURE.
//
//   const topic = struct({ name: text, partitions: array(int32), epoch: since(7, int32, -1) });
//
// A field that a version lacks is read as its substitute, and not written.

import { type Int64, int64Of } from '../../../message/kafka-batch/varints.ts';
import { cutText } from '../../../message/table.ts';
import type { MessageReader } from './reader.ts';
import { Malformed } from './reader.ts';
import type { MessageWriter } from './writer.ts';

export interface Type<T> {
  read(reader: MessageReader): T;
  write(writer: MessageWriter, value: T): void;
  /** What the type consists of, for code that walks through a message. Absent: a single value. */
  readonly shape?: Shape | undefined;
}
export type Shape =
  | { readonly kind: 'struct'; readonly fields: readonly (readonly [name: string, type: Type<unknown>])[] }
  | { readonly kind: 'array'; readonly element: Type<unknown> }
  | { readonly kind: 'present'; readonly type: Type<unknown> }
  | { readonly kind: 'between'; readonly from: number; readonly to: number; readonly type: Type<unknown> };
/** The values of a type. */
export type ValueOf<D> = D extends Type<infer T> ? T : never;

export const int8: Type<number> = { read: (reader) => reader.int8(), write: (writer, value) => writer.int8(value) };
export const int16: Type<number> = { read: (reader) => reader.int16(), write: (writer, value) => writer.int16(value) };
export const int32: Type<number> = { read: (reader) => reader.int32(), write: (writer, value) => writer.int32(value) };
/** Offsets and times: numbers beyond 2^53 lose their last digits. */
export const int64: Type<number> = {
  read: (reader) => Number(reader.int64()),
  write: (writer, value) => writer.int64(BigInt(value)),
};
/** Times of stored records, with all their digits. */
export const time64: Type<Int64> = {
  read: (reader) => int64Of(reader.int64()),
  write: (writer, value) => writer.int64(BigInt(value)),
};
/** Ids of producers, which have 63 bits. */
export const id64: Type<bigint> = { read: (reader) => reader.int64(), write: (writer, value) => writer.int64(value) };
export const boolean: Type<boolean> = {
  read: (reader) => reader.int8() !== 0,
  write: (writer, value) => writer.int8(value ? 1 : 0),
};
const noUuid = Buffer.alloc(16);
/** 16 bytes, in hexadecimal. Undefined: none, for which the protocol has 16 zeros. */
export const uuid: Type<string | undefined> = {
  read: (reader) => {
    const value = reader.fixed(16);
    return value.equals(noUuid) ? undefined : value.toString('hex');
  },
  write: (writer, value) => writer.bytes(value === undefined ? noUuid : Buffer.from(value, 'hex')),
};

const sized = (hasShortLength: boolean): Type<Buffer | null> => ({
  read: (reader) => reader.sized(hasShortLength),
  write: (writer, value) => {
    writer.length(value === null ? -1 : value.length, hasShortLength);
    if (value !== null) writer.bytes(value);
  },
});
export const nullableBytes = sized(false);
const shortBytes = sized(true);

/** The longest text, also in flexible versions: clients fail on an answer with a longer one. */
export const textBytesMax = 2 ** 15 - 1;

/** A longer text is refused in requests, so that every name can be told to every client. In answers it is cut: an error may quote a name. */
export const nullableText: Type<string | null> = {
  read: (reader) => {
    const value = reader.text();
    // Bytes that are no UTF-8 have become three each.
    if (value !== null && 3 * value.length > textBytesMax && Buffer.byteLength(value) > textBytesMax)
      throw new Malformed(`a string is longer than ${textBytesMax} bytes`);
    return value;
  },
  write: (writer, value) => {
    const bytes = value === null ? 0 : Buffer.byteLength(value);
    if (value !== null && bytes <= textBytesMax) writer.text(value, bytes);
    else shortBytes.write(writer, value === null ? null : cutText(value, textBytesMax));
  },
};

/** Refuses null in requests. */
const present = <T>(type: Type<T | null>): Type<T> => ({
  read: (reader) => {
    const value = type.read(reader);
    if (value === null) throw new Malformed('a non-nullable field is null');
    return value;
  },
  write: (writer, value) => type.write(writer, value),
  shape: { kind: 'present', type },
});
export const bytes: Type<Buffer> = present(nullableBytes);
export const text: Type<string> = present(nullableText);

/** Records on their way out, in pieces that never change. Never null: some clients fail on that. */
export const records: Type<readonly Buffer[]> = {
  read: (reader) => [bytes.read(reader)],
  write: (writer, pieces) => {
    writer.length(pieces.reduce((sum, { length }) => sum + length, 0));
    for (const piece of pieces) writer.piece(piece);
  },
};

export const nullableArray = <T>(type: Type<T>): Type<readonly T[] | null> => ({
  read: (reader) => {
    const count = reader.count();
    if (count < 0) return null;
    const values: T[] = [];
    for (let left = count; left > 0; left--) values.push(type.read(reader));
    return values;
  },
  write: (writer, values) => {
    writer.length(values === null ? -1 : values.length);
    for (const value of values ?? []) type.write(writer, value);
  },
  shape: { kind: 'array', element: type },
});
export const array = <T>(type: Type<T>): Type<readonly T[]> => present(nullableArray(type));

/** A field of versions [from, to]; `substitute` stands for it in the others. */
export const between = <T>(from: number, to: number, type: Type<T>, substitute: T): Type<T> => ({
  read: (reader) => (reader.version >= from && reader.version <= to ? type.read(reader) : substitute),
  write: (writer, value) => {
    if (writer.version >= from && writer.version <= to) type.write(writer, value);
  },
  shape: { kind: 'between', from, to, type },
});
export const since = <T>(from: number, type: Type<T>, substitute: T): Type<T> =>
  between(from, Number.POSITIVE_INFINITY, type, substitute);
export const until = <T>(to: number, type: Type<T>, substitute: T): Type<T> => between(0, to, type, substitute);

type Fields = Readonly<Record<string, Type<never>>>;
type OptionalNames<F> = { [K in keyof F]: undefined extends ValueOf<F[K]> ? K : never }[keyof F];
type Values<F> = { readonly [K in Exclude<keyof F, OptionalNames<F>>]: ValueOf<F[K]> } & {
  readonly [K in OptionalNames<F>]?: ValueOf<F[K]>;
};

/** Fields in their order, then the tagged ones. */
export function struct<const F extends { readonly [name: string]: unknown }>(fields: F): Type<Values<F>> {
  const entries = Object.entries(fields as Fields);
  return {
    read: (reader) => {
      const value: Record<string, unknown> = {};
      for (const [name, type] of entries) value[name] = type.read(reader);
      reader.tags();
      return value as Values<F>;
    },
    write: (writer, value) => {
      for (const [name, type] of entries) type.write(writer, (value as Record<string, never>)[name]!);
      writer.tags();
    },
    shape: { kind: 'struct', fields: entries },
  };
}

/** A struct behind a byte that says whether it is there. */
export const nullable = <T>(type: Type<T>): Type<T | null> => ({
  read: (reader) => (reader.int8() < 0 ? null : type.read(reader)),
  write: (writer, value) => {
    writer.int8(value === null ? -1 : 1);
    if (value !== null) type.write(writer, value);
  },
});

/** As `struct`, with optional fields whose tags count from 0. */
export function withTags<const F extends object, const G extends object>(
  fields: F,
  tagged: G,
): Type<Values<F> & Partial<Values<G>>> {
  const [entries, tags] = [Object.entries(fields as Fields), Object.entries(tagged as Fields)];
  return {
    read: (reader) => {
      const value = Object.fromEntries(entries.map(([name, type]) => [name, type.read(reader)]));
      reader.tags((tag) => {
        const [name, type] = tags[tag] ?? [];
        if (type !== undefined) value[name!] = type.read(reader);
        return type !== undefined;
      });
      return value as Values<F> & Partial<Values<G>>;
    },
    write: (writer, given) => {
      const value = given as Record<string, never>;
      for (const [name, type] of entries) type.write(writer, value[name]!);
      if (!writer.isFlexible) return;
      writer.tagged(
        tags.flatMap(([name, type], tag) => (name in value ? [[tag, (inner) => type.write(inner, value[name]!)]] : [])),
      );
    },
  };
}
