// `warren redrive`.

import type { Redrive } from '../../http-answers/index.ts';
import { pathOf } from '../api.ts';
import type { Call, Programs } from '../command.ts';
import { countOf } from '../format.ts';

const pathFor = ({ vhost, words: [name = ''] }: Call): string => `${pathOf('queues', vhost, name)}/redrive`;

async function show(call: Call): Promise<number> {
  const { printer, isJson, words } = call;
  const status = await (await call.api()).read<Redrive>(pathFor(call));
  const { state, total, moved, on_their_way: departing = 0 } = status;
  const late = departing === 0 ? '' : `, ${departing} of them still in transit to the destination queue`;
  if (isJson) printer.json(status);
  else
    printer.line(
      `the redrive of queue '${words[0]}' is ${state}: ${moved} of ${countOf(total, 'message')} moved${late}`,
    );
  if (!isJson && state === 'failed')
    printer.line(
      'a dead letter could not be moved, because its destination queue is unknown or does not exist. Declare the queue that the message came from, or choose another queue with --to',
    );
  return state === 'failed' ? 1 : 0;
}

export const redrive: Programs = {
  start: async (call) => {
    const { given } = call;
    const body = { to: given.text('to') ?? null, per_second: given.whole('per-second', 10_000, 1, 1_000_000) };
    await (await call.api()).ask(pathFor(call), { method: 'POST', body });
    return show(call);
  },
  status: show,
  cancel: async (call) => {
    await (await call.api()).ask(pathFor(call), { method: 'DELETE' });
    return show(call);
  },
};
