// `warren audit`: the audit log of all nodes.

import type { AuditLog } from '../../http-answers/index.ts';
import type { Programs } from '../command.ts';

const filters = ['user', 'event', 'vhost', 'object', 'since', 'until'];

export const audit: Programs = {
  '': async ({ api, given, isJson, printer }) => {
    const wanted = Object.fromEntries(filters.map((name) => [name, given.text(name)]));
    const limit = given.whole('limit', 100, 1, 1_000);
    const { items, missing_nodes: missing } = await (await api()).read<AuditLog>('/api/audit', {
      ...wanted,
      limit,
    });
    if (isJson) printer.json(items);
    else
      printer.table(
        [
          { title: 'time', of: ({ time }) => time },
          { title: 'user', of: ({ user }) => user },
          { title: 'from', of: ({ remote_address: address }) => address },
          { title: 'event', of: ({ event }) => event },
          { title: 'vhost', of: ({ vhost = '' }) => vhost },
          { title: 'object', of: ({ object = '' }) => object },
          { title: 'result', of: ({ result }) => result },
        ],
        items,
        wanted.user === undefined
          ? 'no entries'
          : `no entries for user '${wanted.user}'. In this command, --user filters the entries. To log in as this ` +
              'user and see all entries, use --login instead of --user',
      );
    if (missing.length > 0)
      printer.note(`entries from these nodes are missing because the nodes did not respond: ${missing.join(', ')}`);
    return 0;
  },
};
