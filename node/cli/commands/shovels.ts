// `warren shovels`. The node checks definitions; this file only turns flags into fields.

import { setTimeout as sleep } from 'node:timers/promises';
import { printable } from '../../base/text.ts';
import type { Shovel } from '../../http-answers/index.ts';
import type { Call, Programs } from '../command.ts';
import { ApiRefusal, usageError } from '../errors.ts';
import { counted } from '../format.ts';
import type { Printer } from '../printer.ts';
import { shovelFieldFlags } from '../shovel-flags.ts';
import type { Column } from '../table.ts';
import { bridgePrograms, type Definition, fieldsIn, printReasons, urisIn, vhostColumn } from './bridges.ts';

/** Together longer than a shovel waits by default before it tells why it is held up. */
const looksMax = 15;
const lookMilliseconds = 200;

const { programs, read, show, define } = bridgePrograms('shovel', ['shovels', 'vhost'], printShovels);

export const shovels: Programs = {
  ...programs,

  show: async (call) => {
    const shovel = await read(call);
    const { definition, node, dropped, skipped } = shovel;
    return show(call, shovel, {
      ...definition,
      'runs on': node || undefined,
      'dropped messages': dropped || undefined,
      'skipped records': skipped || undefined,
    });
  },

  add: async (call) => {
    const { vhost, words, isJson, printer } = call;
    const outcome = await define(call, definitionOf(call));
    const { status = 'finished', reason = null, hint = null } = (await awaitStart(call)) ?? {};
    const news = reason === null ? `and is ${status}` : `but is not moving messages: ${reason}; ${hint}`;
    if (isJson) printer.json({ vhost, name: words[0], [outcome]: true, status, reason, hint });
    else printer.line(printable(`shovel '${words[0]}' was ${outcome} ${news}`));
    return 0;
  },
};

function definitionOf(call: Call): Definition {
  const fields = fieldsIn(call, shovelFieldFlags);
  for (const side of ['src', 'dest']) {
    const [uris, vhost] = [urisIn(call, `${side}-uri`), call.given.text(`${side}-vhost`)];
    if (uris !== undefined && vhost !== undefined)
      throw usageError(`--${side}-vhost cannot be combined with a URI. Specify the virtual host at the end of the URI`);
    fields[`${side}-uri`] = uris ?? `amqp:///${encodeURIComponent(vhost ?? call.vhost)}`;
    if (`${side}-address` in fields) fields[`${side}-protocol`] = 'amqp10';
  }
  // An expiration is a text of digits. The node reads the numbers among the properties from texts too.
  const properties = (fields['dest-publish-properties'] ?? {}) as Definition;
  for (const [name, value] of Object.entries(properties)) if (typeof value !== 'object') properties[name] = `${value}`;
  return fields;
}

/** Null: the shovel has deleted itself already. */
async function awaitStart(call: Call): Promise<Shovel | null> {
  for (let looks = 1; ; looks++) {
    await sleep(lookMilliseconds);
    const shovel = await read(call).catch((error: unknown) => {
      if (error instanceof ApiRefusal && error.status === 404 && call.given.has('src-delete-after')) return null;
      throw error;
    });
    if (shovel === null || looks === looksMax) return shovel;
    const { status, waiting } = shovel;
    if (status === 'running' ? waiting === 0 : status !== 'starting' && status !== 'unknown') return shovel;
  }
}

function endOf(row: Shovel, side: 'src' | 'dest'): string {
  const [exchange, key, vhost] = [row[`${side}_exchange`], row[`${side}_exchange_key`], row[`${side}_vhost`]];
  const through = exchange === undefined ? "each message's exchange" : `exchange ${exchange || 'amq.default'}`;
  const end = row[`${side}_address`] ?? row[`${side}_queue`] ?? (key ? `${through}, key ${key}` : through);
  if (vhost === undefined) return `${end} at ${row[`${side}_uri`]}`;
  return vhost === row.vhost ? end : `${end} in ${vhost}`;
}

function printShovels(rows: readonly Shovel[], printer: Printer): void {
  const columns: Column<Shovel>[] = [
    ...vhostColumn(rows),
    { title: 'shovel', of: (row) => row.name },
    { title: 'from', of: (row) => endOf(row, 'src') },
    { title: 'to', of: (row) => endOf(row, 'dest') },
    { title: 'state', of: (row) => row.status },
    { title: 'waiting', of: (row) => counted(row.waiting ?? undefined), isNumber: true },
    { title: 'forwarded', of: (row) => counted(row.forwarded), isNumber: true },
  ];
  printer.table(columns, rows, 'no shovels');
  printReasons(rows, printer);
}
