// The page of dead letters: shows which messages failed and why, and returns or moves them.

import type { DeadLetters } from '../../../../http-answers/index.ts';
import { ask, doNow } from './dialogs.ts';
import { count, counted, duration } from './format.ts';
import { html } from './html.ts';
import { useLookup } from './lookup.ts';
import { move, moveMessages } from './moving.ts';
import { visibleName } from './queue-rows.ts';
import { linkTo } from './router.ts';
import { Table } from './table.ts';

const reasons: Readonly<Record<string, string>> = {
  rejected: 'rejected by a consumer',
  expired: 'expired',
  maxlen: 'queue length limit reached',
  delivery_limit: 'delivery limit reached',
};

const ago = (at: number): string => `${duration(Math.max(0, Date.now() - at) / 1000)} ago`;

const isCountedWhole = ({ looked_at: looked, queue_messages: all }: DeadLetters): boolean => looked >= all;

const countOf = (group: DeadLetters): string =>
  isCountedWhole(group) ? count(group.messages) : `${count(group.messages)} of the first ${count(group.looked_at)}`;

export function DeadLettersPage() {
  const groups = useLookup<DeadLetters>('api/dead-letters');
  const rows = groups.rows ?? [];
  const isWhole = rows.every(isCountedWhole);
  const total = rows.reduce((sum, { messages }) => sum + messages, 0);
  const title =
    groups.rows === null
      ? 'Dead letters'
      : total === 0
        ? 'No dead letters'
        : `${isWhole ? '' : 'At least '}${counted(total, 'dead letter')}`;
  const columns = [
    {
      title: 'Source queue',
      kind: 'name',
      cell: ({
        vhost,
        from_queue: from,
        exchange,
        routing_key: key,
      }: DeadLetters) => html`<a href=${linkTo('queues', vhost, from)}>${visibleName(from)}</a>
        <small>${exchange === '' ? 'messages were published via the default exchange' : `messages were published to exchange ${exchange}; sample routing key: ${key || '(none)'}`}</small>`,
    },
    { title: 'Reason', kind: 'w2', cell: ({ reason }: DeadLetters) => reasons[reason] ?? reason },
    { title: 'Messages', kind: 'n', cell: countOf },
    { title: 'Latest', kind: 'n w2', cell: ({ last }: DeadLetters) => ago(last) },
    {
      title: 'Dead-letter queue',
      kind: 'w2',
      cell: ({ vhost, queue }: DeadLetters) =>
        html`<a href=${linkTo('queues', vhost, queue)}>${visibleName(queue)}</a>`,
    },
    {
      title: '',
      kind: 'n',
      cell: (
        group: DeadLetters,
      ) => html`<span class="tools end"><button class="btn small" onClick=${() => returnOne(group, groups.again)}>Replay one</button>
        <button class="btn small" onClick=${() => returnAll(group, groups.again)}>Replay all…</button>
        <button class="btn small" onClick=${() => moveMessages(group)}>Move…</button></span>`,
    },
  ];
  return html`<section data-page="dead-letters">
    <div class="head"><div><h1>${title}</h1><p class="muted">Replay sends dead letters back to their source queue. Replay one message first to check that the problem is fixed.</p></div>
      <button class="btn" onClick=${groups.again}>Refresh</button></div>
    ${groups.problem !== null && html`<p class="panel pad" role="alert">${groups.problem}</p>`}
    ${
      groups.rows !== null &&
      html`<div class="panel"><${Table} label="Dead letters" columns=${columns} rows=${rows} keyOf=${({ vhost, queue, from_queue: from, reason }: DeadLetters) => [vhost, queue, from, reason].join('\n')}
      empty="There are no dead letters. A queue without a dead-letter exchange discards its rejected and expired messages." /></div>`
    }</section>`;
}

function returnOne(group: DeadLetters, again: () => Promise<void>): void {
  doNow(async () => {
    const moved = await move(group, null, 1);
    await again();
    return moved === 1 ? `1 message replayed to ${group.from_queue}.` : 'No matching dead letters are left.';
  });
}

function returnAll(group: DeadLetters, again: () => Promise<void>): void {
  const { from_queue: from, last, queue_messages: most } = group;
  const isFresh = Date.now() - last < 600_000;
  ask({
    title: `Replay dead letters to ${from}?`,
    text: isFresh
      ? `The latest dead letter arrived ${ago(last)}, so the problem may not be fixed yet. Messages that fail again will be dead-lettered again.`
      : 'Messages that fail again will be dead-lettered again.',
    button: 'Replay all',
    run: async () => {
      const moved = await move(group, null, most);
      await again();
      return `${counted(moved, 'message')} replayed to ${from}.`;
    },
  });
}
