// `warren vhosts`.

import type { Vhost } from '../../http-answers/index.ts';
import { pathOf } from '../api.ts';
import type { Programs } from '../command.ts';

export const vhosts: Programs = {
  list: async ({ api, isJson, printer }) => {
    const rows = await (await api()).read<Vhost[]>('/api/vhosts');
    if (isJson) printer.json(rows);
    else
      printer.table(
        [
          { title: 'virtual host', of: ({ name }) => name },
          { title: 'description', of: ({ description = '' }) => description },
        ],
        rows,
        'no virtual hosts',
      );
    return 0;
  },

  add: async ({ api, words: [name = ''], given, isJson, printer }) => {
    const description = given.text('description');
    const body = description === undefined ? {} : { description };
    const { status } = await (await api()).ask(pathOf('vhosts', name), { method: 'PUT', body });
    if (isJson) printer.json({ vhost: name, created: status === 201 });
    else printer.line(`virtual host '${name}' ${status === 201 ? 'created' : 'already exists'}`);
    return 0;
  },

  delete: async ({ api, words: [name = ''], isJson, printer }) => {
    await (await api()).ask(pathOf('vhosts', name), { method: 'DELETE' });
    if (isJson) printer.json({ vhost: name, deleted: true });
    else printer.line(`virtual host '${name}' and its contents deleted`);
    return 0;
  },
};
