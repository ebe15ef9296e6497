// The parts that schemas of answers are made of.

import * as v from 'valibot';

/** The type of an answer that has this schema. */
export type Shape<Schema extends v.GenericSchema> = Frozen<v.InferOutput<Schema>>;
type Frozen<T> = T extends object ? { readonly [Name in keyof T]: Frozen<T[Name]> } : T;

/** Adds a description for `/api/openapi`. */
export const about = <Schema extends v.GenericSchema>(schema: Schema, description: string) =>
  v.pipe(schema, v.description<v.InferOutput<Schema>, string>(description));

export const text = v.string();
export const texts = v.array(text);
export const flag = v.boolean();
// Without a format, generators of clients take 32 bits.
export const number = v.pipe(v.number(), v.metadata({ format: 'double' }));
export const integer = v.pipe(v.number(), v.integer(), v.metadata({ format: 'int64' }));
export const time = about(integer, 'A time in milliseconds since the Unix epoch.');
export const isoTime = v.pipe(text, v.metadata({ format: 'date-time' }));
/** An object with any fields. */
export const table = v.record(text, v.unknown());

/** Marks an object that has more fields than its schema. Some generated clients refuse further ones unless the schema allows them. */
export const open = <Schema extends v.GenericSchema>(schema: Schema) =>
  v.pipe(schema, v.metadata<v.InferOutput<Schema>, { additionalProperties: true }>({ additionalProperties: true }));

/** Makes each of these fields one that an answer may leave out. */
export const optional = <Entries extends v.ObjectEntries>(entries: Entries) =>
  Object.fromEntries(
    Object.entries(entries).map(([name, schema]) => [name, v.optional(schema as v.GenericSchema)]),
  ) as {
    [Name in keyof Entries]: v.OptionalSchema<Entries[Name] & v.GenericSchema, undefined>;
  };

export const arrayOf = <Item extends v.GenericSchema>(item: Item) => v.array(item);
export const anyOf = <const Forms extends v.UnionOptions>(...forms: Forms) => v.union(forms);

export const pageFields = {
  filtered_count: about(integer, 'The number of rows that match the query parameter `name`, across all pages.'),
  item_count: integer,
  page: integer,
  page_count: integer,
  page_size: integer,
  total_count: integer,
};

export const pageOf = <Row extends v.GenericSchema>(row: Row) => v.object({ ...pageFields, items: v.array(row) });
