// `warren version`: prints the release that each node runs, because they may differ during an upgrade. `main.ts` prints that of this installation first.

import type { ClusterNode } from '../../http-answers/index.ts';
import type { Programs } from '../command.ts';
import { CommandError } from '../errors.ts';
import { readNodes } from './status.ts';

export const version: Programs = {
  '': async ({ api, given, isJson, printer }) => {
    let nodes: readonly ClusterNode[] = [];
    try {
      nodes = await readNodes(await api('any'));
    } catch (error) {
      // Without flags the user may only want the installed release, so a missing cluster is no error.
      if (!(error instanceof CommandError) || given.has('http') || isJson) throw error;
    }
    if (isJson) printer.json(nodes.map(({ name, version: release = null }) => ({ name, version: release })));
    else for (const { name, version: release = 'unknown' } of nodes) printer.line(`${name}  ${release}`);
    return 0;
  },
};
