// Lists of the management API: their filters, order and pages; and a long one delays no other client.

import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { sortInTurns, Turns } from '../../../../../node/base/turns.ts';
import { pick, readColumns } from '../../../../../node/doors/http-kit/columns.ts';
import { type Kind, list, listQuery, Rows } from '../../../../../node/doors/http-kit/lists.ts';
import { queryReader } from '../../../../../node/doors/http-kit/query.ts';

type Row = { readonly [name: string]: unknown };

let described = 0;
const kind: Kind<Row> = {
  nameOf: ({ name }) => `${name}`,
  describe: (row) => row,
  more: {
    fields: new Set(['messages']),
    describe: async (rows) => {
      described += rows.length;
      return rows.map((row) => ({ ...row, messages: `${row.name}`.length }));
    },
  },
};
const readQuery = queryReader(listQuery);
const limits = { columnsMax: 5 };
const turns = new Turns(1);
const names = ['Orders', 'invoices', 'orders-2', 'b', 'back-Orders'];
const records = names.map((name, i) => ({ name, i, arguments: JSON.parse('{"__proto__":{"seen":1},"x-a":2}') }));

async function ask(query: string, some: readonly Row[] = records): Promise<Row[] | Row> {
  const answer = await list(some, kind, readQuery(new URLSearchParams(query)), limits, turns);
  if (!(answer instanceof Rows)) return answer;
  const rows: Row[] = [];
  for await (const batch of answer.batches()) rows.push(...batch);
  return rows;
}

describe('a list', () => {
  it.each([
    ['name=ORDERS', ['Orders', 'orders-2', 'back-Orders']],
    ['name=%5Eorders&use_regex=true', ['Orders', 'orders-2']],
    ['name=ORDERS&sort=name&sort_reverse=true', ['orders-2', 'back-Orders', 'Orders']],
    ['name=ORDERS-&sort=__proto__', ['orders-2']],
    ['name=&sort=messages', ['b', 'Orders', 'invoices', 'orders-2', 'back-Orders']],
    ['sort=arguments', names],
  ])('by %s has %o', async (query, expected) => {
    const { items } = (await ask(`page=1&columns=name&${query}`)) as { items: Row[] };
    expect(items.map(({ name }) => name)).toEqual(expected);
  });

  it('describes only the rows of its page', async () => {
    described = 0;
    const rows = Array.from({ length: 5000 }, (_, i) => ({ name: `q${i}` }));
    const page = await ask('page=3&page_size=10&sort=name', rows);
    expect(page).toMatchObject({ filtered_count: 5000, item_count: 10, page_count: 500, total_count: 5000 });
    expect(described).toBe(10);
    await ask('columns=name', rows);
    expect(described).toBe(10);
  });

  it('lets others run in between, however long it is', async () => {
    const rows = Array.from({ length: 40_000 }, (_, i) => ({ name: `q${(i * 7919) % 40_000}` }));
    let isDone = false;
    const asked = ask('page=80&page_size=500&sort=name&name=q', rows).finally(() => {
      isDone = true;
    });
    let others = 0;
    for (; !isDone; others++) await nextTurn();
    const { items } = (await asked) as { items: Row[] };
    expect(items.at(-1)?.name).toBe('q9999');
    // The answer takes dozens of milliseconds, and each turn one or two.
    expect(others).toBeGreaterThan(20);
  });

  it('sorts by the quick way of a kind too: what is 0 between what is less and what is more', async () => {
    const rates = [0, 3, -2, 0, 1].map((rate, i) => ({ name: `q${i}`, rate }));
    const quick: Kind<(typeof rates)[number]> = {
      nameOf: ({ name }) => name,
      describe: (row) => row,
      keysOf: async ([column]) => (column === 'rate' ? ({ rate }) => rate : null),
    };
    const query = readQuery(new URLSearchParams('page=1&sort=rate&columns=name'));
    const answer = await list(rates, quick, query, limits, turns);
    expect(answer).toMatchObject({ items: ['q2', 'q0', 'q3', 'q4', 'q1'].map((name) => ({ name })) });
  });

  it('sorts like an array, and keeps the order of equal rows', async () => {
    const numbers = Array.from({ length: 5000 }, (_, i) => ({ key: (i * 31) % 97, i }));
    const compare = (a: { key: number }, b: { key: number }) => a.key - b.key;
    expect(await sortInTurns(numbers, compare, turns)).toEqual([...numbers].sort(compare));
    expect(await sortInTurns([], compare, turns)).toEqual([]);
  });
});

describe('columns', () => {
  const chosen = (text: string) => pick(records[0]!, readColumns(text, 5));

  it("read only a row's own fields, and change no other object", () => {
    expect(JSON.stringify(chosen('name,arguments.__proto__.seen,constructor.name'))).toBe(
      '{"name":"Orders","arguments":{"__proto__":{"seen":1}}}',
    );
    expect(JSON.stringify(chosen('__proto__.x,toString,name'))).toBe('{"name":"Orders"}');
    expect(({} as Row).seen).toBeUndefined();
  });

  it('may name a nested field', () => {
    expect(JSON.stringify(chosen('arguments.x-a,arguments'))).toBe('{"arguments":{"__proto__":{"seen":1},"x-a":2}}');
  });

  it('are limited, with each name counted once', () => {
    expect(JSON.stringify(chosen('name,'.repeat(3000)))).toBe('{"name":"Orders"}');
    expect(() => chosen('a,b,c,d,e,f')).toThrow(/6 different names, but the limit is 5 \(http\.columns\.max\)/);
  });
});
