// The fields that a request selects: `columns=name,arguments.x-max-length`. Pure.
//
// Column names come from clients, and so do some field names (arguments). So only an object's own fields are read, and objects built from such names
// have no prototype.

import { badRequest, type Description, isObject } from './values.ts';

/** The names of a nested field, the outermost first. */
export type Column = readonly string[];

/** The wanted columns, of which none lies within another. Null: all fields. */
export type Columns = readonly Column[] | null;

export const columnOf = (text: string): Column => text.split('.');

/** Reads the names of the wanted columns. Throws if there are more than `most`. */
export function readColumns(text: string | null, most: number): Columns {
  if (text === null) return null;
  const names = [...new Set(text.split(','))];
  if (names.length > most)
    throw badRequest(`'columns' lists ${names.length} different names, but the limit is ${most} (http.columns.max)`);
  const isWithinAnother = (name: string) => names.some((other) => name[other.length] === '.' && name.startsWith(other));
  return names.filter((name) => !isWithinAnother(name)).map(columnOf);
}

/** Returns undefined for a missing field. */
export function fieldAt(row: Description, column: Column): unknown {
  let value: unknown = row;
  for (const name of column) {
    if (!isObject(value) || !Object.hasOwn(value, name)) return undefined;
    value = value[name];
  }
  return value;
}

export function pick(row: Description, columns: Columns): Description {
  if (columns === null) return row;
  const picked: Record<string, unknown> = Object.create(null);
  for (const column of columns) {
    const value = fieldAt(row, column);
    if (value === undefined) continue;
    let target = picked;
    for (const name of column.slice(0, -1)) target = (target[name] ??= Object.create(null)) as Record<string, unknown>;
    target[column.at(-1)!] = value;
  }
  return picked;
}
