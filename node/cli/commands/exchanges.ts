// `warren exchanges`.

import type { Exchange } from '../../http-answers/index.ts';
import { pathOf } from '../api.ts';
import type { Programs } from '../command.ts';
import { countOf } from '../format.ts';
import { readPairs } from '../values.ts';
import { readRows, wantedBy } from './rows.ts';

export const exchanges: Programs = {
  list: async ({ api, given, isJson, printer }) => {
    const vhost = given.text('vhost');
    const path = vhost === undefined ? '/api/exchanges' : pathOf('exchanges', vhost);
    const { rows, rest } = await readRows<Exchange>(await api(), path, { name: 'name' }, wantedBy(given));
    if (isJson) printer.json(rows);
    else
      printer.table(
        [
          ...(rows.some((row) => row.vhost !== '/') ? [{ title: 'vhost', of: (row: Exchange) => row.vhost }] : []),
          { title: 'exchange', of: ({ name }) => (name === '' ? '(default)' : name) },
          { title: 'type', of: ({ type }) => type },
          {
            title: 'arguments',
            of: (row) => (Object.keys(row.arguments).length === 0 ? '' : JSON.stringify(row.arguments)),
          },
        ],
        rows,
        'no exchanges',
      );
    if (rest > 0) printer.note(`${countOf(rest, 'more exchange')} not shown: increase --limit`);
    return 0;
  },

  declare: async ({ api, words: [name = ''], vhost, given, isJson, printer }) => {
    const type = given.text('type') ?? 'direct';
    const { status } = await (await api()).ask(pathOf('exchanges', vhost, name), {
      method: 'PUT',
      body: { type, durable: true, arguments: readPairs('argument', given.all('argument')) },
    });
    const isNew = status === 201;
    if (isJson) printer.json({ exchange: name, vhost, type, created: isNew });
    else printer.line(`exchange '${name}' ${isNew ? 'created' : 'already exists'}`);
    return 0;
  },

  delete: async ({ api, words: [name = ''], vhost, given, isJson, printer }) => {
    const query = { 'if-unused': given.has('if-unused') ? 'true' : undefined };
    await (await api()).ask(pathOf('exchanges', vhost, name), { method: 'DELETE', query });
    if (isJson) printer.json({ exchange: name, vhost, deleted: true });
    else printer.line(`exchange '${name}' deleted`);
    return 0;
  },
};
