// `warren definitions`: saves and restores users, queues, policies and the like.

import { writeFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { isBridgeComponent } from '../../base/bridge-components.ts';
import type { Definitions, Imported } from '../../http-answers/index.ts';
import { type Api, pathOf } from '../api.ts';
import type { Programs } from '../command.ts';
import { CommandError } from '../errors.ts';
import { counted, countOf } from '../format.ts';
import type { Printer } from '../printer.ts';
import { readFile } from '../secret.ts';

const importMilliseconds = 600_000;
const largeFileBytes = 1024 * 1024;

const pathOfAll = (vhost: string | undefined) => pathOf('definitions', ...(vhost === undefined ? [] : [vhost]));

export const definitions: Programs = {
  export: async ({ api, words: [file = '-'], given, isJson, printer }) => {
    const query = { secrets: given.has('secrets') ? 'true' : undefined };
    const value = await (await api()).read<Readonly<Record<string, unknown>>>(pathOfAll(given.text('vhost')), query);
    const bridges = (value as Definitions).parameters?.filter(({ component }) => isBridgeComponent(component)) ?? [];
    const inactive = bridges.filter((one) => one.inactive);
    if (given.has('paused'))
      for (const one of bridges) if (!one.inactive) Object.assign(one.value as object, { paused: true });
    // A definition is inactive if its user was deleted, or if it is unreadable: cluster.secret was changed, or an older release stored it.
    if (inactive.length > 0)
      printer.note(
        `warren: this export contains ${countOf(inactive.length, 'inactive definition')} of ` +
          `${inactive.every((one) => one.component === 'push') ? 'HTTP pushes (webhooks)' : 'HTTP pushes (webhooks) or shovels'}. ` +
          'An import skips the definitions that are marked "inactive", so create them again after the import',
      );
    if (!given.has('secrets') && bridges.some((one) => JSON.stringify(one.value).includes('(hidden)')))
      printer.note(
        'warren: this export omits the secrets of HTTP pushes, shovels and federation upstreams, so an import cannot restore those definitions. Add --secrets to include the secrets',
      );
    const text = `${JSON.stringify(value, null, 2)}\n`;
    if (file === '-') {
      await printer.write(text);
      return 0;
    }
    try {
      // Only the owner may read the file, because it has hashes of passwords.
      writeFileSync(file, text, { mode: 0o600 });
    } catch (error) {
      throw new CommandError(`cannot write ${file} (${(error as NodeJS.ErrnoException).code})`);
    }
    const counts = Object.fromEntries(
      Object.entries(value).flatMap(([kind, items]) => (Array.isArray(items) ? [[kind, items.length]] : [])),
    );
    if (isJson) printer.json({ file, exported: counts });
    else printer.line(`exported to ${file}: ${listOf(counts)}`);
    return 0;
  },

  import: async ({ api, words: [file = '-'], given, isJson, printer, input }) => {
    const body = withoutIndents(file === '-' ? await buffer(input) : readFile('', file));
    const path = pathOfAll(given.text('vhost'));
    const taken = await importDefinitions(await api(), path, body, given.has('skip-unsupported'));
    if (isJson) printer.json(taken);
    else printImported(taken, printer);
    return 0;
  },
};

/** A third of an export is indents, which count for `http.body.bytes.max`. Small files and those in UTF-16 stay as they are, and all lines keep their numbers. */
function withoutIndents(file: Buffer): Buffer {
  if (file.length < largeFileBytes || file.includes(0)) return file;
  return Buffer.from(file.toString('latin1').replace(/\n[ \t]+/g, '\n'), 'latin1');
}

/** `skips`: leaves out what Warren does not have. */
export async function importDefinitions(client: Api, path: string, body: unknown, skips: boolean): Promise<Imported> {
  const query = { skip: skips ? 'unsupported' : undefined };
  const { value } = await client
    .ask(path, { method: 'POST', body, query, milliseconds: importMilliseconds })
    .catch((error: unknown) => {
      // The node's message names a field of the request. Replace it by the flag of the command.
      if (error instanceof CommandError)
        error.message = error.message.replace('?skip=unsupported', '--skip-unsupported');
      throw error;
    });
  return value as Imported;
}

export function printImported({ imported, skipped, warnings = [] }: Imported, printer: Printer): void {
  printer.line(`imported: ${listOf(imported)}`);
  for (const one of skipped) printer.line(`skipped: ${one}`);
  for (const one of warnings) printer.line(`warning: ${one}`);
}

/** Lists objects, with their numbers. */
function listOf(counts: Readonly<Record<string, number>>): string {
  const found = Object.entries(counts).filter(([, count]) => count > 0);
  if (found.length === 0) return 'nothing';
  return found.map(([kind, count]) => `${kind.replaceAll('_', ' ')} ${counted(count)}`).join(', ');
}
