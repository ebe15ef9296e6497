// Lists of the management API: `columns`, `sort`, `sort_reverse`; `page` selects a page of the records whose name matches `name`, and adds their
// number.
//
// Sorts and cuts the list first, and describes only the records of the page. All work happens in turns, however many records there are.

import { createContext, Script } from 'node:vm';
import { collect, sortInTurns, type Turns } from '../../base/turns.ts';
import { type Column, type Columns, columnOf, fieldAt, pick, readColumns } from './columns.ts';
import type { Shelf } from './shelf.ts';
import { badRequest, type Description } from './values.ts';

/** The records of a list, and how to describe each of them. */
export interface Kind<T> {
  /** The record's name. Null: the record has none, and matches no pattern. */
  nameOf(record: T): string | null;
  describe(record: T): Description;
  /** Fields that take longer than `describe`, and a function that gets them for all records at once, one row for each. */
  readonly more?: {
    readonly fields: ReadonlySet<string>;
    describe(records: readonly T[]): Promise<Description[]>;
  };
  /** Tells whether the record still exists. False: it was deleted after the list was made. */
  isThere?(record: T): boolean;
  /** A faster way to the values of a column for sorting; null: this column has none. */
  readonly keysOf?: (column: Column) => Promise<((record: T) => Key) | null>;
}

/** A long list that is described while it is written. */
export class Rows {
  readonly #batches: () => AsyncIterable<readonly Description[]>;

  constructor(batches: () => AsyncIterable<readonly Description[]>) {
    this.#batches = batches;
  }

  batches(): AsyncIterable<readonly Description[]> {
    return this.#batches();
  }
}

export interface ListLimits {
  readonly columnsMax: number;
}

const pageSizeDefault = 100;
const pageSizeMax = 500;
/** Records described together: other nodes may have to be asked for their status. */
const recordsAtOnce = 100;

/** Returns the list that a request wants: rows, or an object with a page of them. */
export async function list<T>(
  records: Iterable<T>,
  kind: Kind<T>,
  query: URLSearchParams,
  { columnsMax }: ListLimits,
  turns: Turns,
  shelf: Pick<Shelf, 'get'> | null = null,
): Promise<Rows | Description> {
  const columns = readColumns(query.get('columns'), columnsMax);
  const page = query.get('page');
  const size = page === null ? 0 : wholeOf(query.get('page_size') ?? `${pageSizeDefault}`, 'page_size', pageSizeMax);
  const number = page === null ? 0 : wholeOf(page, 'page', Number.MAX_SAFE_INTEGER);
  const arrange = () => arranged(records, kind, query, turns);
  const wanted = ['name', 'use_regex', 'sort', 'sort_reverse'].map((name) => query.get(name));
  const isShared = shelf !== null && page !== null;
  const { total, sorted } = await (isShared ? shelf.get(JSON.stringify(wanted), arrange) : arrange());
  if (page === null) return new Rows(() => described(sorted, kind, columns, turns));
  const pages = Math.max(1, Math.ceil(sorted.length / size));
  if (number > pages) throw badRequest(`there is no page ${number}: there are ${pages}`);
  const items: Description[] = [];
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
  query: URLSearchParams,
  turns: Turns,
): Promise<{ readonly total: number; readonly sorted: readonly T[] }> {
  const all = await collect(records, () => true, turns);
  const fitting = query.has('page') ? await named(all, kind, query, turns) : all;
  const sort = query.get('sort');
  const sorted = sort === null || sort === '' ? fitting : await sortedBy(fitting, kind, columnOf(sort), turns);
  if (query.get('sort_reverse') === 'true') sorted.reverse();
  return { total: all.length, sorted };
}

/** Small steps between two looks at the clock. */
const stepsPerLook = 256;

/** Yields the rows in order, some at a time. */
export async function* described<T>(
  records: readonly T[],
  kind: Kind<T>,
  columns: Columns,
  turns: Turns,
): AsyncGenerator<readonly Description[]> {
  const needsMore = columns === null || columns.some((column) => isMore(kind, column));
  for (let at = 0; at < records.length; at += recordsAtOnce) {
    if (turns.isOver) await turns.next();
    const some = records.slice(at, at + recordsAtOnce);
    const rows =
      needsMore && kind.more !== undefined
        ? await kind.more.describe(some)
        : some.map((record) => kind.describe(record));
    yield columns === null ? rows : rows.map((row) => pick(row, columns));
  }
}

const isMore = <T>({ more }: Kind<T>, [first]: Column): boolean => more?.fields.has(first!) === true;

function wholeOf(text: string, what: string, most: number): number {
  const value = Number(text);
  if (!Number.isInteger(value) || value < 1 || value > most)
    throw badRequest(`${what} must be a whole number from 1 to ${most}`);
  return value;
}

/** Some patterns take extremely long with some names, and would block the whole node. */
const patternMilliseconds = 50;
/** On a busy machine this time may pass before the pattern gets any of it, so it is tried again. */
const patternTries = 5;
const namesPerPattern = 1000;

/** Records that fit `name` and `use_regex` of a query. Patterns ignore case, as in RabbitMQ. */
export async function named<T>(
  records: T[],
  kind: Pick<Kind<T>, 'nameOf'>,
  query: URLSearchParams,
  turns: Turns,
): Promise<T[]> {
  const name = query.get('name') ?? '';
  if (name === '') return records;
  if (query.get('use_regex') !== 'true') {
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
