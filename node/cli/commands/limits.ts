// `warren limits`.

import { readSize, sizesAllowed } from '../../base/quantities.ts';
import type { LimitsOfUser, LimitsOfVhost } from '../../http-answers/index.ts';
import { pathOf } from '../api.ts';
import type { Given, Programs } from '../command.ts';
import { usageError } from '../errors.ts';

type Limited = Partial<LimitsOfUser & LimitsOfVhost> & Pick<LimitsOfUser, 'value'>;

/** Returns the path of a limit, and its owner for messages. */
function ownerOf(given: Given, limit: string): { readonly path: string; readonly owner: string } {
  const [user, vhost] = [given.text('user'), given.text('vhost')];
  if ((user === undefined) === (vhost === undefined))
    throw usageError(
      'specify either --user USER or --vhost VHOST for the limit. To run this command as another user, use --login NAME',
    );
  return user === undefined
    ? { path: pathOf('vhost-limits', vhost!, limit), owner: `virtual host '${vhost}'` }
    : { path: pathOf('user-limits', user, limit), owner: `user '${user}'` };
}

export const limits: Programs = {
  list: async ({ api, isJson, printer }) => {
    const node = await api();
    const found = [
      ...(await node.read<Limited[]>('/api/user-limits')),
      ...(await node.read<Limited[]>('/api/vhost-limits')),
    ];
    const rows = found.flatMap(({ user, vhost, value }) =>
      Object.entries(value).map(([limit, number]) => ({ user, vhost, limit, value: number })),
    );
    if (isJson) printer.json(rows);
    else
      printer.table(
        [
          { title: 'user', of: ({ user = '' }) => user },
          { title: 'virtual host', of: ({ vhost = '' }) => vhost },
          { title: 'limit', of: ({ limit }) => limit },
          { title: 'value', of: ({ value }) => (value < 0 ? 'none' : `${value}`) },
        ],
        rows,
        'no limits',
      );
    return 0;
  },

  set: async ({ api, words: [limit = '', number = ''], given, isJson, printer }) => {
    const { path, owner } = ownerOf(given, limit);
    const isSize = limit === 'max-bytes-per-second';
    const value = /^\d+$/.test(number) ? Number(number) : isSize ? readSize(number) : null;
    if (value === null)
      throw usageError(`invalid VALUE '${number}': expected ${isSize ? sizesAllowed : 'a whole number'}`);
    await (await api()).ask(path, { method: 'PUT', body: { value } });
    if (isJson) printer.json({ limit, value });
    else printer.line(`limit ${limit} set to ${value} for ${owner}`);
    return 0;
  },

  clear: async ({ api, words: [limit = ''], given, isJson, printer }) => {
    const { path, owner } = ownerOf(given, limit);
    await (await api()).ask(path, { method: 'DELETE' });
    if (isJson) printer.json({ limit, deleted: true });
    else printer.line(`limit ${limit} removed for ${owner}`);
    return 0;
  },
};
