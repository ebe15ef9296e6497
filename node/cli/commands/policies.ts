// `warren policies`.

import type { Policy } from '../../http-answers/index.ts';
import { pathOf } from '../api.ts';
import type { Call, Programs } from '../command.ts';
import { usageError } from '../errors.ts';
import { readPairs } from '../values.ts';

const kindOf = ({ given }: Pick<Call, 'given'>) => (given.has('operator') ? 'operator-policies' : 'policies');

/** JSON, or `max-length=1000,overflow=reject-publish`. */
function definitionOf(text: string): object {
  if (!text.trimStart().startsWith('{')) return readPairs('definition', text.split(','));
  try {
    return JSON.parse(text) as object;
  } catch (error) {
    throw usageError(`policies set: the definition is not valid JSON: ${(error as Error).message}`);
  }
}

export const policies: Programs = {
  list: async (call) => {
    const { api, given, isJson, printer } = call;
    const vhost = given.text('vhost');
    const rows = await (await api()).read<Policy[]>(pathOf(kindOf(call), ...(vhost === undefined ? [] : [vhost])));
    if (isJson) printer.json(rows);
    else
      printer.table(
        [
          { title: 'vhost', of: (row) => row.vhost },
          { title: 'policy', of: (row) => row.name },
          { title: 'priority', of: (row) => `${row.priority}`, isNumber: true },
          { title: 'pattern', of: (row) => row.pattern },
          { title: 'applies to', of: (row) => row['apply-to'] },
          { title: 'definition', of: (row) => JSON.stringify(row.definition) },
        ],
        rows,
        'no policies',
      );
    return 0;
  },

  set: async (call) => {
    const { api, words, given, vhost, isJson, printer } = call;
    const [name = '', pattern, text = ''] = words;
    const priority = Number(given.text('priority') ?? 0);
    if (!Number.isInteger(priority)) throw usageError(`--priority "${given.text('priority')}": must be a whole number`);
    const policy = { pattern, definition: definitionOf(text), priority, 'apply-to': given.text('apply-to') ?? 'all' };
    await (await api()).ask(pathOf(kindOf(call), vhost, name), { method: 'PUT', body: policy });
    if (isJson) printer.json({ vhost, name, ...policy });
    else printer.line(`policy '${name}' set in virtual host '${vhost}'`);
    return 0;
  },

  delete: async (call) => {
    const { api, words, vhost, isJson, printer } = call;
    const [name = ''] = words;
    await (await api()).ask(pathOf(kindOf(call), vhost, name), { method: 'DELETE' });
    if (isJson) printer.json({ vhost, name, deleted: true });
    else printer.line(`policy '${name}' deleted`);
    return 0;
  },
};
