// Lists of the management API: `columns`, `sort`, `sort_reverse`; `page` selects a page of the records whose name matches `name`, and adds their
// number.
//
// Sorts and cuts the list first, and describes only the records of the page. All work happens in turns, however many records there are.

import { createContext, Script } from 'node:vm';
import { collect, sortInTurns, type Turns } from '../../base/turns.ts';
import type { Page } from '../../http-answers/index.ts';
import { anyOf, arrayOf, pageOf } from '../../http-answers/parts.ts';
import { type Column, type Columns, columnOf, fieldAt, pick, readColumns } from './columns.ts';
import * as f from './fields.ts';
import type { Shelf } from './shelf.ts';
import { badRequest, type Description } from './values.ts';

/** The records of a list, and how to describe each of them. */
export interface Kind<T, Row extends Description = Description> {
  /** The record's name. Null: the record has none, and matches no pattern. */
  nameOf(record: T): string | null;
  /** Returns the whole row, or what `more` leaves. */
  describe(record: T): Partial<Row>;
  /** Fields that take longer than `describe`, and a function that gets them for all records at once, one row for each. */
  readonly more?: {
    readonly fields: ReadonlySet<string>;
    describe(records: readonly T[]): Promise<Row[]>;
  };
  /** Tells whether the record still exists. False: it was deleted after the list was made. */
  isThere?(record: T): boolean;
  /** A faster way to the values of a column for sorting; null: this column has none. */
  readonly keysOf?: (column: Column) => Promise<((record: T) => Key) | null>;
}

/** A long list that is described while it is written. */
export class Rows<Row = Description> {
  readonly #batches: () => AsyncIterable<readonly Row[]>;

  /** Describes one record at a time, for records that may be large. */
  static of<T, Row>(records: readonly T[], describe: (record: T) => Row): Rows<Row> {
    return new Rows(async function* () {
      for (const record of records) yield [describe(record)];
    });
  }

  constructor(batches: () => AsyncIterable<readonly Row[]>) {
    this.#batches = batches;
  }

  batches(): AsyncIterable<readonly Row[]> {
    return this.#batches();
  }
}

export interface ListLimits {
  readonly columnsMax: number;
}

export const listQuery = {
  columns: f.optional(
    f.about(f.text, 'A comma-separated list of the fields to return, such as `name,message_stats.publish`.'),
  ),
  sort: f.optional(f.about(f.text, 'The field to sort by.')),
  sort_reverse: f.queryFlag,
  page: f.optional(
    f.about(
      f.numeric(f.wholeNumber(1)),
      'The page number. If set, the response is an object that contains one page of rows in `items`, instead of a plain list.',
    ),
  ),
  page_size: f.optional(
    f.about(f.numeric(f.wholeNumber(1, 500)), 'The number of rows per page. Applies only with `page`.'),
    100,
  ),
  name: f.optional(f.about(f.text, 'Returns only rows whose name contains this string. Applies only with `page`.')),
  use_regex: f.about(f.queryFlag, 'If true, `name` is treated as a regular expression.'),
};
export type ListQuery = f.Values<typeof listQuery>;

/** Describes a route that answers with `list`. */
export const listing = <Row extends f.Schema>(about: string, row: Row) => ({
  about,
  query: listQuery,
  answers: { 200: anyOf(arrayOf(row), pageOf(row)) },
  otherForms: { parameters: ['columns', 'page', 'page_size', 'name', 'use_regex'], plain: arrayOf(row) },
});

/** Records described together: other nodes may have to be asked for their status. */
const recordsAtOnce = 100;

/** Returns the list that a request wants: rows, or an object with a page of them. */
export async function list<T, Row extends Description>(
  records: Iterable<T>,
  kind: Kind<T, Row>,
  query: ListQuery,
  { columnsMax }: ListLimits,
  turns: Turns,
  shelf: Pick<Shelf, 'get'> | null = null,
): Promise<Rows<Row> | Page<Row>> {
  const columns = readColumns(query.columns ?? null, columnsMax);
  const { page: number } = query;
  const size = number === undefined ? 0 : query.page_size;
  const arrange = () => arranged(records, kind, query, turns);
  const wanted = [query.name, query.use_regex, query.sort, query.sort_reverse];
  const isShared = shelf !== null && number !== undefined;
  const { total, sorted } = await (isShared ? shelf.get(JSON.stringify(wanted), arrange) : arrange());
  if (number === undefined) return new Rows(() => described(sorted, kind, columns, turns));
  const pages = Math.max(1, Math.ceil(sorted.length / size));
  if (number > pages) throw badRequest(`page ${number} does not exist: the last page is ${pages}`);
  const items: Row[] = [];
  const there = sorted.slice((number - 1) * size, number * size).filter((record) => kind.isThere?.(record) !== false);
  for await (const some of described(there, kind, columns, turns)) items.push(...some);
  return {
    filtered_count: sorted.length,
    item_count: items.length,
    items,
    page: number,
    page_count: pages,
    page_size: size,
    total_count: total,
  };
}

/** Sorts the records of all pages, and counts them without the filter. */
async function arranged<T>(
  records: Iterable<T>,
  kind: Kind<T>,
  query: ListQuery,
  turns: Turns,
): Promise<{ readonly total: number; readonly sorted: readonly T[] }> {
  const all = await collect(records, () => true, turns);
  const fitting = query.page !== undefined ? await named(all, kind, query, turns) : all;
  const { sort = '' } = query;
  const sorted = sort === '' ? fitting : await sortedBy(fitting, kind, columnOf(sort), turns);
  if (query.sort_reverse) sorted.reverse();
  return { total: all.length, sorted };
}

/** Small steps between two looks at the clock. */
const stepsPerLook = 256;

/** Yields the rows in order, some at a time. With `columns` they have only these fields, whatever their type says. */
export async function* described<T, Row extends Description>(
  records: readonly T[],
  kind: Kind<T, Row>,
  columns: Columns,
  turns: Turns,
): AsyncGenerator<readonly Row[]> {
  const needsMore = columns === null || columns.some((column) => isMore(kind, column));
  for (let at = 0; at < records.length; at += recordsAtOnce) {
    if (turns.isOver) await turns.next();
    const some = records.slice(at, at + recordsAtOnce);
    const rows =
      needsMore && kind.more !== undefined
        ? await kind.more.describe(some)
        : some.map((record) => kind.describe(record));
    yield (columns === null ? rows : rows.map((row) => pick(row, columns))) as Row[];
  }
}

const isMore = <T>({ more }: Kind<T>, [first]: Column): boolean => more?.fields.has(first!) === true;

/** Some patterns take extremely long with some names, and would block the whole node. */
const patternMilliseconds = 50;
/** On a busy machine this time may pass before the pattern gets any of it, so it is tried again. */
const patternTries = 5;
const namesPerPattern = 1000;

/** Records that fit `name` and `use_regex` of a query. Patterns ignore case, as in RabbitMQ. */
export async function named<T>(
  records: T[],
  kind: Pick<Kind<T>, 'nameOf'>,
  { name = '', use_regex: isPattern }: Pick<ListQuery, 'name' | 'use_regex'>,
  turns: Turns,
): Promise<T[]> {
  if (name === '') return records;
  if (!isPattern) {
    const wanted = name.toLowerCase();
    return collect(records, (record) => kind.nameOf(record)?.toLowerCase().includes(wanted) === true, turns);
  }
  const found: T[] = [];
  const context = createContext({ pattern: name });
  for (let at = 0; at < records.length || at === 0; at += namesPerPattern) {
    if (turns.isOver) await turns.next();
    const some = records.slice(at, at + namesPerPattern);
    context.names = some.map((record) => kind.nameOf(record));
    const fits = match(context, name);
    found.push(...some.filter((_, i) => fits[i]));
  }
  return found;
}

const matching = new Script(
  "names.map((expression => (name) => name !== null && expression.test(name))(new RegExp(pattern, 'i')))",
);

function match(context: object, pattern: string): readonly boolean[] {
  for (let tries = 1; ; tries++) {
    const before = process.cpuUsage();
    try {
      return matching.runInContext(context, { timeout: patternMilliseconds });
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const { user, system } = process.cpuUsage(before);
      const hadItsTime = user + system > (patternMilliseconds * 1000) / 2;
      if (code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT' || hadItsTime || tries === patternTries)
        throw badRequest(`the pattern ${pattern} cannot be used: ${message}`);
    }
  }
}

export type Key = string | number;

async function sortedBy<T>(records: readonly T[], kind: Kind<T>, column: Column, turns: Turns): Promise<T[]> {
  const keyed: { readonly record: T; readonly key: Key }[] = [];
  const keyOfRecord = (await kind.keysOf?.(column)) ?? null;
  if (keyOfRecord !== null) {
    // Most of many queues are empty: these need no sorting.
    const zeros: T[] = [];
    // By index: for the first list of 100,000 records no code is compiled yet, and iterators then take several times as long.
    for (let at = 0; at < records.length; at++) {
      if (at % stepsPerLook === 0 && turns.isOver) await turns.next();
      const record = records[at]!;
      const key = keyOfRecord(record);
      if (key === 0) zeros.push(record);
      else keyed.push({ record, key });
    }
    const others = await sortInTurns(keyed, (a, b) => compare(a.key, b.key), turns);
    const below = others.filter(({ key }) => compare(key, 0) < 0).length;
    const sorted = others.map(({ record }) => record);
    return sorted.slice(0, below).concat(zeros, sorted.slice(below));
  } else if (isMore(kind, column)) {
    for (let at = 0; at < records.length; at += recordsAtOnce) {
      if (turns.isOver) await turns.next();
      const some = records.slice(at, at + recordsAtOnce);
      const rows = await kind.more!.describe(some);
      keyed.push(...some.map((record, i) => ({ record, key: keyOf(rows[i]!, column) })));
    }
  } else {
    for (const record of records) {
      if (turns.isOver) await turns.next();
      keyed.push({ record, key: keyOf(kind.describe(record), column) });
    }
  }
  return (await sortInTurns(keyed, (a, b) => compare(a.key, b.key), turns)).map(({ record }) => record);
}

/** Tables and lists cannot be sorted. */
function keyOf(row: Description, column: Column): Key {
  const value = fieldAt(row, column) ?? '';
  if (typeof value === 'number') return value;
  return typeof value === 'object' ? '' : `${value}`;
}

function compare(a: Key, b: Key): number {
  if (typeof a === 'number' && typeof b === 'number') return a - b;
  const [one, other] = [`${a}`, `${b}`];
  if (one === other) return 0;
  return one < other ? -1 : 1;
}
