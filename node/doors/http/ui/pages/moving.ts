// Moves messages to another queue, and dead letters back to the queues that they came from.

import { ask } from './dialogs.ts';
import { counted } from './format.ts';
import { apiPath, post } from './requests.ts';

export interface Selection {
  readonly vhost: string;
  /** The queue that has the messages now. */
  readonly queue: string;
  /** Selects only dead letters that came from this queue. */
  readonly from_queue?: string;
  /** Selects only dead letters that died for this reason. */
  readonly reason?: string;
}

const movedAtOnce = 200;

/** Moves messages, and returns their number. `to` null: back to the queues that they came from. */
export async function move({ vhost, queue, ...chosen }: Selection, to: string | null, most: number): Promise<number> {
  let moved = 0;
  while (moved < most) {
    const count = Math.min(movedAtOnce, most - moved);
    const target = to === null ? {} : { to };
    const answer = await post(apiPath('queues', vhost, queue, 'move'), { ...chosen, ...target, count });
    moved += answer.moved;
    if (answer.moved < count) break;
  }
  return moved;
}

export function moveMessages(selection: Selection): void {
  ask({
    title: `Move messages from ${selection.queue}`,
    text: 'The oldest messages are moved first. Each message is removed from this queue only after the destination queue has stored it, so no messages are lost.',
    fields: [
      { name: 'to', label: 'Destination queue' },
      { name: 'count', label: 'Maximum number of messages', type: 'number', value: '1' },
    ],
    button: 'Move messages',
    run: async ({ to = '', count }) =>
      `${counted(await move(selection, to, Number(count)), 'message')} moved to ${to}.`,
  });
}
