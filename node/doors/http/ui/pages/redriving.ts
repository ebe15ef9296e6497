// Redrives: all messages of a queue go back to the queues that they came from, or to another one. The cluster does this by itself, so the user may close
// the page meanwhile.

import type { Queue, Redrive } from '../../../../http-answers/index.ts';
import { ask, doNow } from './dialogs.ts';
import { count, counted } from './format.ts';
import { html } from './html.ts';
import { post, remove } from './requests.ts';

export function redriveQueue(path: string, name: string): void {
  ask({
    title: `Redrive all messages of ${name}`,
    text: 'A message leaves this queue only once the other one has it, so none is lost. The redrive continues if you close this page, and if nodes fail.',
    fields: [
      {
        name: 'to',
        label: 'To queue',
        optional: true,
        help: 'Leave this empty to return each message to the queue that it came from.',
      },
      { name: 'pace', label: 'Messages a second at most', type: 'number', value: '10000' },
    ],
    button: 'Redrive messages',
    run: async ({ to = '', pace }) => {
      await post(`${path}/redrive`, { ...(to === '' ? {} : { to }), per_second: Number(pace) });
      return `The redrive of ${name} has started.`;
    },
  });
}

export function Redriving({ path, queue: { redrive } }: { path: string; queue: Queue }) {
  if (redrive === undefined) return null;
  const { state, total, moved, on_their_way: departing = 0, to } = redrive;
  const cancel = () =>
    doNow(async () => {
      await remove(`${path}/redrive`);
      return 'The redrive is cancelled.';
    });
  return html`<div class="panel pad stack"><b>${titles[state]}</b>
    <span>${count(moved)} of ${counted(total, 'message')} moved ${to === null ? 'back to the queues that they came from' : `to ${to}`}${departing > 0 && `, ${count(departing)} of them still on their way`}.</span>
    ${
      state === 'running' &&
      html`<progress max=${total} value=${moved} aria-label="Moved messages"></progress>
      <div><button class="btn small" onClick=${cancel}>Cancel the redrive</button></div>`
    }
    ${state === 'failed' && html`<span>The queue that a message came from does not exist. Declare it again, or redrive to another queue.</span>`}</div>`;
}

const titles: Readonly<Record<Redrive['state'], string>> = {
  running: 'Redrive in progress',
  done: 'The last redrive is done',
  cancelled: 'The last redrive was cancelled',
  failed: 'The last redrive failed',
};
