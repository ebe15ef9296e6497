// `warren bindings`.

import { isDeepStrictEqual } from 'node:util';
import type { Binding } from '../../http-answers/index.ts';
import { pathOf } from '../api.ts';
import type { Call, Programs } from '../command.ts';
import { CommandError, usageError } from '../errors.ts';
import { readPairs } from '../values.ts';

/** The path of all bindings between the two ends that a command names, and the words for people. */
function endsOf({ words: [source = '', destination = '', key = ''], vhost, given }: Call) {
  const isExchange = given.has('to-exchange');
  const path = pathOf('bindings', vhost, 'e', source, isExchange ? 'e' : 'q', destination);
  const name = `${isExchange ? 'exchange' : 'queue'} '${destination}'`;
  const withKey = key === '' ? '' : ` with routing key '${key}'`;
  return { path, key, source, name, withKey, terms: readPairs('argument', given.all('argument')) };
}

/** Returns the path of the bindings that the flags select. */
function listPath({ given, vhost }: Call): string {
  const [queue, exchange] = [given.text('queue'), given.text('exchange')];
  if (queue !== undefined && exchange !== undefined) throw usageError('--queue and --exchange cannot be used together');
  if (queue !== undefined) return `${pathOf('queues', vhost, queue)}/bindings`;
  if (exchange !== undefined) return `${pathOf('exchanges', vhost, exchange)}/bindings/source`;
  return given.has('vhost') ? pathOf('bindings', vhost) : '/api/bindings';
}

export const bindings: Programs = {
  list: async (call) => {
    const { api, isJson, printer } = call;
    const all = await (await api()).read<Binding[]>(listPath(call));
    // The bindings of each queue to the default exchange are left out: they only repeat its name.
    const rows = all.filter(({ source }) => source !== '');
    if (isJson) printer.json(rows);
    else
      printer.table(
        [
          ...(rows.some((row) => row.vhost !== '/') ? [{ title: 'vhost', of: (row: Binding) => row.vhost }] : []),
          { title: 'from exchange', of: ({ source }) => source },
          { title: 'to', of: (row) => `${row.destination_type} ${row.destination}` },
          { title: 'routing key', of: (row) => row.routing_key },
          {
            title: 'arguments',
            of: (row) => (Object.keys(row.arguments).length === 0 ? '' : JSON.stringify(row.arguments)),
          },
        ],
        rows,
        'no bindings',
      );
    return 0;
  },

  add: async (call) => {
    const { api, isJson, printer } = call;
    const { path, key, source, name, withKey, terms } = endsOf(call);
    await (await api()).ask(path, { method: 'POST', body: { routing_key: key, arguments: terms } });
    if (isJson) printer.json({ source, destination: call.words[1], routing_key: key, bound: true });
    else printer.line(`${name} bound to exchange '${source}'${withKey}`);
    return 0;
  },

  delete: async (call) => {
    const { api, isJson, printer } = call;
    const { path, key, source, name, withKey, terms } = endsOf(call);
    const node = await api();
    const found = (await node.read<Binding[]>(path)).find(
      (row) => row.routing_key === key && isDeepStrictEqual({ ...row.arguments }, { ...terms }),
    );
    if (found === undefined)
      throw new CommandError(
        `no matching binding from exchange '${source}' to ${name}${withKey}. Run "warren bindings" to list the bindings`,
      );
    await node.ask(`${path}/${encodeURIComponent(found.properties_key)}`, { method: 'DELETE' });
    if (isJson) printer.json({ source, destination: call.words[1], routing_key: key, deleted: true });
    else printer.line(`binding from exchange '${source}' to ${name}${withKey} deleted`);
    return 0;
  },
};
