// The rows and columns for queues, on the overview and in the list of queues.

import type { Queue } from '../../../../http-answers/index.ts';
import { isDown, isGrowing } from './causes.ts';
import { Spark } from './chart.ts';
import { growthOf, historyOf, levelPoints, outRateOf, queueKey, rateOf, remember } from './figures.ts';
import { byteSize, count, duration, rate } from './format.ts';
import { html } from './html.ts';
import { linkTo } from './router.ts';
import type { Column } from './table.ts';

/** The fields of queues that rows need. */
export const rowFields = [
  'name',
  'vhost',
  'state',
  'messages',
  'messages_ready',
  'messages_unacknowledged',
  'messages_delayed',
  'messages_ready_details',
  'message_bytes',
  'message_stats.publish_details',
  'message_stats.ack_details',
  'message_stats.deliver_no_ack_details',
  'message_stats.get_no_ack_details',
  'consumers',
  'pushes',
  'oldest_message_seconds',
  'leader',
].join(',');

export interface QueueRow {
  readonly queue: Queue;
  /** Messages a second; undefined: not known. */
  readonly growth: number | undefined;
  readonly points: ReturnType<typeof remember>;
}

/** `at`: when the figures arrived, in milliseconds since 1970. */
export function toRow(queue: Queue, at: number): QueueRow {
  const key = queueKey(queue);
  const growth = growthOf(queue, remember(`messages ${key}`, at, queue.messages));
  const points = historyOf(
    levelPoints(queue.messages_ready_details),
    remember(`ready ${key}`, at, queue.messages_ready),
  );
  return { queue, growth, points: [...points] };
}

export const rowKey = ({ queue }: QueueRow): string => queueKey(queue);

function Flag({ row: { queue, growth } }: { row: QueueRow }) {
  if (isDown(queue)) return html`<span class="tag bad">Unavailable</span>`;
  if (queue.consumers === 0 && queue.pushes === undefined && (queue.messages_ready ?? 0) > 0)
    return html`<span class="tag warn">No consumers</span>`;
  if (isGrowing(growth)) return html`<span class="tag warn">Growing</span>`;
  return null;
}

/** Makes line feeds, tabs, and spaces at both ends of a name visible. */
export const visibleName = (name: string): string =>
  name === ''
    ? '(no name)'
    : name.replaceAll('\n', '␊').replaceAll('\r', '␍').replaceAll('\t', '␉').replace(/^ | $/g, '␠');

export function queueColumns(showsVhost: boolean): readonly Column<QueueRow>[] {
  const inRate = ({ queue }: QueueRow) => rate(rateOf(queue.message_stats, 'publish'));
  const outRate = ({ queue }: QueueRow) => rate(outRateOf(queue.message_stats));
  return [
    {
      title: 'Queue',
      kind: 'name',
      sort: 'name',
      cell: (
        row,
      ) => html`<a href=${linkTo('queues', row.queue.vhost, row.queue.name)}>${visibleName(row.queue.name)}</a><${Flag} row=${row} />
        ${showsVhost && html`<small>${row.queue.vhost}</small>`}<small class="sub">${inRate(row)}/s in, ${outRate(row)}/s out</small>`,
    },
    { title: 'Ready', kind: 'n', sort: 'messages_ready', cell: ({ queue }) => count(queue.messages_ready) },
    {
      title: 'Trend',
      cell: ({ points, growth }) => html`<${Spark} points=${points} isGrowing=${isGrowing(growth)} />`,
    },
    {
      title: 'Unacked',
      kind: 'n w2',
      sort: 'messages_unacknowledged',
      cell: ({ queue }) => count(queue.messages_unacknowledged),
    },
    { title: 'Delayed', kind: 'n w3', sort: 'messages_delayed', cell: ({ queue }) => count(queue.messages_delayed) },
    { title: 'In/s', kind: 'n w2', sort: 'message_stats.publish_details.rate', cell: inRate },
    { title: 'Out/s', kind: 'n w2', sort: 'message_stats.ack_details.rate', cell: outRate },
    { title: 'Consumers', kind: 'n w2', sort: 'consumers', cell: ({ queue }) => count(queue.consumers) },
    {
      title: 'Oldest',
      kind: 'n w2',
      sort: 'oldest_message_seconds',
      cell: ({ queue }) => duration(queue.oldest_message_seconds),
    },
    { title: 'Size', kind: 'n w3', sort: 'message_bytes', cell: ({ queue }) => byteSize(queue.message_bytes) },
    { title: 'Leader', kind: 'w3', sort: 'leader', cell: ({ queue }) => queue.leader ?? queue.node ?? '–' },
  ];
}
