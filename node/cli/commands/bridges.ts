// What `warren pushes`, `warren shovels` and `warren federation` have in common.

import { printable } from '../../base/text.ts';
import type { Shovel } from '../../http-answers/index.ts';
import { pathOf } from '../api.ts';
import type { Call, Flags } from '../command.ts';
import { ApiRefusal } from '../errors.ts';
import type { Printer } from '../printer.ts';
import { readSecretFile } from '../secret.ts';
import type { Column } from '../table.ts';
import { readPairs } from '../values.ts';

export type Definition = Record<string, unknown>;

/** Returns the user, and a field for each of these flags that is given. */
export function fieldsIn({ given }: Call, flags: Flags): Definition {
  const fields: Definition = { user: given.text('as-user') };
  for (const [flag, { value, repeats }] of Object.entries(flags))
    if (given.has(flag))
      fields[flag] = repeats ? readPairs(flag, given.all(flag)) : value === undefined || given.text(flag);
  return fields;
}

export function urisIn({ given }: Call, flag: string): string | string[] | undefined {
  const uris = [...given.all(flag), ...given.all(`${flag}-file`).map((path) => readSecretFile(`${flag}-file`, path))];
  return uris.length > 1 ? uris : uris[0];
}

export const vhostColumn = <Row extends { readonly vhost: string }>(rows: readonly Row[]): Column<Row>[] =>
  rows.some(({ vhost }) => vhost !== '/') ? [{ title: 'vhost', of: ({ vhost }) => vhost }] : [];

export function printReasons(rows: readonly Pick<Shovel, 'name' | 'reason' | 'hint'>[], printer: Printer): void {
  for (const { name, reason, hint } of rows)
    if (reason !== null) printer.line(printable(`${name}: ${reason}; ${hint}`));
}

/** `prefix`: what the path of one bridge has before its virtual host. `list`: the path of the rows. */
export function bridgePrograms<Row>(
  component: string,
  prefix: readonly string[],
  print: (rows: readonly Row[], printer: Printer) => void,
  list = prefix[0]!,
) {
  const pathOfOne = ({ vhost, words: [name = ''] }: Call) => pathOf(...prefix, vhost, name);
  const pathOfDefinition = ({ vhost, words: [name = ''] }: Call) => pathOf('parameters', component, vhost, name);
  const report = ({ vhost, words: [name], isJson, printer }: Call, outcome: string): number => {
    if (isJson) printer.json({ vhost, name, [outcome]: true });
    else printer.line(`${component} '${name}' ${outcome}`);
    return 0;
  };
  const define = async (call: Call, value: Definition): Promise<'added' | 'replaced'> => {
    try {
      const { status } = await (await call.api()).ask(pathOfDefinition(call), { method: 'PUT', body: { value } });
      return status === 201 ? 'added' : 'replaced';
    } catch (error) {
      // The node names fields by their place in the request.
      if (error instanceof ApiRefusal) error.message = error.message.replace(/\bvalue\./, '');
      throw error;
    }
  };
  const pausing = (verb: string) => async (call: Call) => {
    await (await call.api()).ask(`${pathOfOne(call)}/${verb}`, { method: 'POST' });
    return report(call, `${verb}d`);
  };
  const show = ({ isJson, printer }: Call, row: Row, facts: Definition): number => {
    if (isJson) {
      printer.json(row);
      return 0;
    }
    print([row], printer);
    printer.line();
    for (const [title, value] of Object.entries(facts))
      if (value !== undefined)
        printer.line(printable(`${title}: ${typeof value === 'string' ? value : JSON.stringify(value)}`));
    return 0;
  };
  const programs = {
    list: async ({ api, given, isJson, printer }: Call) => {
      const rows = await (await api()).read<Row[]>(pathOf(list, ...given.all('vhost')), { sort: 'name' });
      if (isJson) printer.json(rows);
      else print(rows, printer);
      return 0;
    },
    pause: pausing('pause'),
    resume: pausing('resume'),
    delete: async (call: Call) => {
      await (await call.api()).ask(pathOfDefinition(call), { method: 'DELETE' });
      return report(call, 'deleted');
    },
  };
  const read = async (call: Call) => (await call.api()).read<Row>(pathOfOne(call));
  return { programs, read, show, define, report, pathOfDefinition };
}
