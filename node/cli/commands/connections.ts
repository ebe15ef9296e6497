// `warren connections`: the clients of all nodes.

import type { Connection } from '../../http-answers/index.ts';
import { pathOf } from '../api.ts';
import type { Programs } from '../command.ts';
import { bytesText, counted, countOf } from '../format.ts';
import type { Column } from '../table.ts';
import { readRows, wantedBy } from './rows.ts';

export const connectionSorting = {
  name: 'name',
  channels: 'channels',
  received: 'recv_oct',
  sent: 'send_oct',
} as const;

export const connectionColumns: readonly Column<Connection>[] = [
  { title: 'connection', of: (row) => row.name },
  { title: 'client name', of: (row) => row.user_provided_name ?? '' },
  { title: 'node', of: (row) => row.node },
  { title: 'vhost', of: (row) => row.vhost },
  { title: 'user', of: (row) => row.user },
  { title: 'state', of: (row) => row.state },
  { title: 'channels', of: (row) => counted(row.channels), isNumber: true },
  { title: 'received', of: (row) => bytesText(row.recv_oct), isNumber: true },
  { title: 'sent', of: (row) => bytesText(row.send_oct), isNumber: true },
];

export const connections: Programs = {
  list: async ({ api, given, isJson, printer }) => {
    const vhost = given.text('vhost');
    const path = vhost === undefined ? '/api/connections' : `${pathOf('vhosts', vhost)}/connections`;
    const { rows, rest } = await readRows<Connection>(await api(), path, connectionSorting, wantedBy(given));
    if (isJson) printer.json(rows);
    else printer.table(connectionColumns, rows, 'no connections');
    if (rest > 0) printer.note(`${countOf(rest, 'more connection')} not shown: increase --limit`);
    return 0;
  },

  close: async ({ api, words: [name = ''], given, isJson, printer }) => {
    const reason = given.text('reason');
    await (await api()).ask(pathOf('connections', name), {
      method: 'DELETE',
      ...(reason === undefined ? {} : { headers: { 'x-reason': reason } }),
    });
    if (isJson) printer.json({ connection: name, closed: true });
    else printer.line(`connection '${name}' closed`);
    return 0;
  },
};
