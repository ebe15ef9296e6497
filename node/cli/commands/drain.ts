// `warren drain`: prepares the maintenance of a node.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Drain } from '../../http-answers/index.ts';
import { pathOf } from '../api.ts';
import type { Programs } from '../command.ts';
import { countOf } from '../format.ts';

const lookMilliseconds = 250;

export const drain: Programs = {
  '': async ({ api, words: [name = ''], given, isJson, printer }) => {
    const isEnd = given.has('end');
    const until = performance.now() + given.whole('wait', 60, 0, 86_400, 'seconds') * 1000;
    const node = await api();
    const path = `${pathOf('nodes', name)}/drain`;
    let state = (await node.ask(path, { method: isEnd ? 'DELETE' : 'PUT' })).value as Drain;
    while (!isEnd && !state.safe && performance.now() < until) {
      await sleep(lookMilliseconds);
      state = await node.read<Drain>(path);
    }
    if (isJson) printer.json(state);
    else if (isEnd) printer.line(`${state.node} is no longer drained and can become a leader again`);
    else {
      const clients =
        state.connections === 0 ? 'it has no clients' : `${countOf(state.connections, 'client')} will reconnect`;
      printer.line(
        `${state.node} ${state.safe ? `can be stopped now: ${clients}` : 'is draining, but is not safe to stop yet:'}`,
      );
      if (!state.safe) for (const reason of state.reasons) printer.line(`  ${reason}`);
    }
    return isEnd || state.safe ? 0 : 1;
  },
};
