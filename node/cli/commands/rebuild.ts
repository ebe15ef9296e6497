// `warren rebuild`: asks a node to rebuild its replica of a Raft group from its peers.

import type { Programs } from '../command.ts';
import { CommandError, usageError } from '../errors.ts';

export const rebuild: Programs = {
  '': async ({ api, words: [name = ''], isJson, printer }) => {
    const number = /^(?:shard-)?([0-9]{1,10})$/.exec(name)?.[1];
    if (name !== 'meta' && number === undefined)
      throw usageError(
        `rebuild "${name}": GROUP must be meta, a shard name such as shard-1, or a Raft group number. "warren health" shows which Raft group has halted`,
      );
    const node = await api('named');
    const answer = await node.answer(`/groups/${number === undefined ? 0 : Number(number)}/rebuild`, {
      method: 'POST',
    });
    if (answer.status === 409) throw new CommandError(`cannot rebuild the replica: ${node.refusalOf(answer)}`);
    if (answer.status !== 202) throw new CommandError(node.refusalOf(answer));
    if (isJson) printer.json(answer.value);
    else
      printer.line(`the replica is being rebuilt. Run "warren health --http ${node.name}" to see when it is healthy`);
    return 0;
  },
};
