// `warren federation`. The node checks definitions; this file only turns flags into fields.

import type { FederationLink, Parameter } from '../../http-answers/index.ts';
import { pathOf } from '../api.ts';
import type { Programs } from '../command.ts';
import { usageError } from '../errors.ts';
import { counted } from '../format.ts';
import type { Printer } from '../printer.ts';
import { upstreamFieldFlags } from '../shovel-flags.ts';
import type { Column } from '../table.ts';
import { bridgePrograms, fieldsIn, printReasons, urisIn, vhostColumn } from './bridges.ts';

const component = 'federation-upstream';
const { programs, define, report } = bridgePrograms(
  component,
  ['federation-upstreams'],
  printLinks,
  'federation-links',
);

export const federation: Programs = {
  ...programs,

  upstreams: async ({ api, given, isJson, printer }) => {
    const rows = await (await api()).read<Parameter[]>(pathOf('parameters', component, ...given.all('vhost')));
    const columns: Column<Parameter>[] = [
      ...vhostColumn(rows),
      { title: 'upstream', of: (row) => row.name },
      { title: 'definition', of: (row) => JSON.stringify(row.value) },
    ];
    if (isJson) printer.json(rows);
    else printer.table(columns, rows, 'no upstreams');
    return 0;
  },

  add: async (call) => {
    const uri = urisIn(call, 'uri');
    if (uri === undefined) throw usageError('federation add: --uri is missing: see "warren federation --help"');
    return report(call, await define(call, { uri, ...fieldsIn(call, upstreamFieldFlags) }));
  },
};

function printLinks(rows: readonly FederationLink[], printer: Printer): void {
  const columns: Column<FederationLink>[] = [
    ...vhostColumn(rows),
    { title: 'to', of: (row) => `${row.type} ${row[row.type]}` },
    { title: 'upstream', of: (row) => row.upstream },
    { title: 'from', of: (row) => `${row[`upstream_${row.type}`]} at ${row.uri}` },
    { title: 'state', of: (row) => row.state },
    { title: 'forwarded', of: (row) => counted(row.forwarded), isNumber: true },
  ];
  printer.table(
    columns,
    rows,
    'no federation links. A link needs an upstream, and a policy that applies the upstream to a queue or exchange',
  );
  printReasons(rows, printer);
}
