// `warren transactions`: Kafka's transactions that are open or ending.

import { printable } from '../../base/text.ts';
import type { Transaction, Transactions } from '../../http-answers/index.ts';
import { type Api, pathOf } from '../api.ts';
import type { Programs } from '../command.ts';
import { CommandError } from '../errors.ts';
import { counted, countOf, durationText } from '../format.ts';
import type { Column } from '../table.ts';

const silence =
  'a transaction coordinator is not responding, so the list of transactions may be incomplete: see "warren status"';

const columnsOf = (rows: readonly Transaction[]): Column<Transaction>[] => [
  ...(rows.some(({ vhost }) => vhost !== '/') ? [{ title: 'vhost', of: (row: Transaction) => row.vhost }] : []),
  { title: 'id', of: ({ id }) => id },
  { title: 'number', of: ({ number }) => `${number}`, isNumber: true },
  { title: 'state', of: ({ state }) => state },
  { title: 'age', of: (row) => durationText(row.age_seconds), isNumber: true },
  { title: 'timeout', of: (row) => durationText((row.deadline - row.began_at) / 1000), isNumber: true },
  { title: 'offsets', of: (row) => (row.has_offsets ? 'yes' : 'no') },
  { title: 'partitions', of: ({ partitions }) => counted(partitions), isNumber: true },
  { title: 'topics', of: ({ topics }) => topics.map(({ name }) => name).join(', ') },
];

export const transactions: Programs = {
  list: async ({ api, given, isJson, printer }) => {
    const vhost = given.text('vhost');
    const path = vhost === undefined ? '/api/transactions' : pathOf('transactions', vhost);
    const query = { topic: given.text('topic'), limit: given.whole('limit', 100, 1, 1_000) };
    const { items, total_count: total, complete } = await (await api()).read<Transactions>(path, query);
    if (isJson) printer.json(items);
    else printer.table(columnsOf(items), items, complete ? 'no open transactions' : 'no transactions found');
    if (total > items.length)
      printer.note(`${countOf(total - items.length, 'more transaction')} not shown: use --limit, --vhost or --topic`);
    if (!complete) printer.note(silence);
    return 0;
  },

  abort: async ({ api, words: [id = ''], vhost, given, isJson, printer }) => {
    const number = given.whole('number', 0, 1, Number.MAX_SAFE_INTEGER) || (await findNumber(await api(), vhost, id));
    await (await api()).ask(`${pathOf('transactions', vhost)}/abort`, { method: 'POST', body: { id, number } });
    if (isJson) printer.json({ id, vhost, number, aborted: true });
    else printer.line(printable(`transaction ${number} of '${id}' aborted`));
    return 0;
  },
};

async function findNumber(api: Api, vhost: string, id: string): Promise<number> {
  const { items, complete } = await api.read<Transactions>(pathOf('transactions', vhost), { id });
  if (items[0] !== undefined) return items[0].number;
  throw new CommandError(complete ? `'${id}' has no open transaction in vhost '${vhost}'` : silence);
}
