// Redrives: all messages of a queue go back to the queues that they came from, or to another one. The cluster does this by itself, so the user may close
// the page meanwhile.

import type { Queue, Redrive } from '../../../../http-answers/index.ts';
import { ask, doNow } from './dialogs.ts';
import { count, counted } from './format.ts';
import { html } from './html.ts';
import { post, remove } from './requests.ts';

export function redriveQueue(path: string, name: string): void {
  ask({
    title: `Redrive all messages in ${name}`,
    text: 'A redrive sends dead letters back to their source queues as a background job. It continues if you close this page or a node fails. Each message is removed from this queue only after the destination queue has stored it, so no messages are lost.',
    fields: [
      {
        name: 'to',
        label: 'Destination queue',
        optional: true,
        help: 'Leave this empty to send each message back to its source queue.',
      },
      { name: 'pace', label: 'Maximum messages per second', type: 'number', value: '10000' },
    ],
    button: 'Redrive messages',
    run: async ({ to = '', pace }) => {
      await post(`${path}/redrive`, { ...(to === '' ? {} : { to }), per_second: Number(pace) });
      return `Redrive of queue ${name} started.`;
    },
  });
}

export function Redriving({ path, queue: { redrive } }: { path: string; queue: Queue }) {
  if (redrive === undefined) return null;
  const { state, total, moved, on_their_way: departing = 0, to } = redrive;
  const cancel = () =>
    doNow(async () => {
      await remove(`${path}/redrive`);
      return 'Redrive cancelled.';
    });
  return html`<div class="panel pad stack"><b>${titles[state]}</b>
    <span>${count(moved)} of ${counted(total, 'message')} moved ${to === null ? 'back to the source queues' : `to ${to}`}${departing > 0 && ` (${count(departing)} still in transit)`}.</span>
    ${
      state === 'running' &&
      html`<progress max=${total} value=${moved} aria-label="Redrive progress"></progress>
      <div><button class="btn small" onClick=${cancel}>Cancel redrive</button></div>`
    }
    ${state === 'failed' && html`<span>The source queue of a message no longer exists. Create that queue again, or redrive to another queue.</span>`}</div>`;
}

const titles: Readonly<Record<Redrive['state'], string>> = {
  running: 'Redrive in progress',
  done: 'The last redrive completed',
  cancelled: 'The last redrive was cancelled',
  failed: 'The last redrive failed',
};
