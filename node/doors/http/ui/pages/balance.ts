// The panel with the message balance of a queue or stream: what it received, what it still has, and why the other messages left.

import type { MessageBalance, Queue } from '../../../../http-answers/index.ts';
import { count } from './format.ts';
import { html } from './html.ts';

type Reason = keyof MessageBalance['removed'];

/** `isDestroyed`: no consumer has processed these messages, and no other queue has them. */
const rows: Readonly<Record<Reason, readonly [label: string, isDestroyed?: true]>> = {
  acknowledged: ['Acknowledged'],
  moved: ['Moved to another queue'],
  dead_lettered: ['Dead-lettered'],
  expired: ['Expired', true],
  dropped_at_limit: ['Dropped at the length limit', true],
  rejected: ['Rejected', true],
  purged: ['Purged', true],
  deleted_with_queue: ['Deleted with the queue', true],
  lost_with_non_durable_queue: ['Lost with the non-durable queue', true],
  removed_by_retention: ['Removed by retention'],
  compacted: ['Compacted'],
  removed_by_client: ['Removed by a client'],
};

export function Balance({ queue: { message_balance: balance } }: { queue: Queue }) {
  if (balance === undefined) return null;
  const { received, present, removed } = balance;
  const reasons = (Object.keys(rows) as Reason[]).filter((reason) => removed[reason] > 0);
  return html`<div class="panel"><h2>Message balance</h2><dl class="kv">
    <dt>Received</dt><dd>${count(received)}</dd>
    <dt>Still stored</dt><dd>${count(present)}</dd>
    ${reasons.map((reason) => {
      const [label, isDestroyed] = rows[reason];
      return html`<dt>${label}</dt><dd>${count(removed[reason])}${isDestroyed && html`<span class="tag warn">Destroyed</span>`}</dd>`;
    })}</dl></div>`;
}
