// The page of one queue: why it grows, then its traffic, consumers, messages and settings. Changes that cannot be undone come last.

import { useEffect, useState } from 'preact/hooks';
import type { Binding, Consumer, Message, Queue } from '../../../../http-answers/index.ts';
import { Balance } from './balance.ts';
import { diagnose, isOnlyPushed, type Step } from './causes.ts';
import { ask } from './dialogs.ts';
import { growthOf, outRateOf, queueKey, rateOf, remember } from './figures.ts';
import { Find } from './find.ts';
import { byteSize, count, counted, dash, duration, type Known, rate } from './format.ts';
import { html } from './html.ts';
import { useLive } from './live.ts';
import { getMessages } from './message-requests.ts';
import { Messages } from './messages.ts';
import { moveMessages } from './moving.ts';
import { publishTo } from './publish.ts';
import { AddPush } from './push-changes.ts';
import { PushesOfQueue } from './pushes.ts';
import { Bindings, describe, Replicas } from './queue-parts.ts';
import { visibleName } from './queue-rows.ts';
import { Redriving, redriveQueue } from './redriving.ts';
import { apiPath, remove } from './requests.ts';
import { go, linkTo, type Route } from './router.ts';
import { Settings } from './settings.ts';
import { ShovelsOfQueue, useIsOnlyShovelled } from './shovels.ts';
import { StreamPage } from './stream.ts';
import { Table } from './table.ts';
import { historyQuery, Traffic } from './traffic.ts';

export function QueuePage({ route }: { route: Route }) {
  const [vhost, name] = route.names as [string, string];
  const path = apiPath('queues', vhost, name);
  const answer = useLive<Queue>(`${path}?${historyQuery(route)}`);
  const bindings = useLive<readonly Binding[]>(`${path}/bindings`);
  const title = html`<a href="#/queues">Queues</a>`;
  if (answer === null)
    return html`<section data-page="queue"><div>${title}<h1>${visibleName(name)}</h1></div></section>`;
  if (answer.status !== 200)
    return html`<section data-page="queue"><div>${title}<h1>${visibleName(name)}</h1></div>
      <div class="panel pad">${answer.status === 404 ? 'Queue not found. It was deleted or has never been declared in this virtual host.' : (answer.body as unknown as { reason?: string }).reason}</div></section>`;
  const queue = answer.body;
  if (queue.type === 'stream')
    return html`<${StreamPage} route=${route} path=${path} stream=${queue} at=${answer.at} bindings=${bindings} />`;
  const seen = remember(`messages ${queueKey(queue)}`, answer.at, queue.messages);
  return html`<section data-page="queue">
    <div>${title}<div class="head"><h1>${visibleName(name)}</h1>
      <div class="tools"><button class="btn" onClick=${() => publishTo(vhost, '', name)}>Publish…</button>
        <${AddPush} vhost=${vhost} queue=${name} />
        <button class="btn" onClick=${() => moveMessages({ vhost, queue: name })}>Move messages…</button>
        <button class="btn" onClick=${() => redriveQueue(path, name)}>Redrive…</button></div></div>
      <p class="muted">${describe(queue)}</p></div>
    <${Cause} queue=${queue} growth=${growthOf(queue, seen)} />
    <${PushesOfQueue} queue=${queue} />
    <${ShovelsOfQueue} queue=${queue} />
    <${Redriving} path=${path} queue=${queue} />
    <div class="main-rail"><div class="stack">
      <${Traffic} route=${route} name=${queueKey(queue)} at=${answer.at} stats=${queue.message_stats} totals=${queue} levelsTitle="Messages" />
      <${Consumers} queue=${queue} />
      <${Look} path=${path} queue=${queue} />
      <${Find} vhost=${vhost} name=${name} kind="queue" /></div>
      <div class="stack rail">
        <div class="panel"><h2>Bindings</h2><${Bindings} bindings=${bindings} /></div>
        <${Settings} queue=${queue} />
        <${Balance} queue=${queue} />
        <${Replicas} queue=${queue} />
        <div class="panel pad stack"><b>Danger zone</b><${Dangers} path=${path} queue=${queue} /></div>
      </div></div></section>`;
}

/** Messages that all consumers together may hold; null: no limit; undefined: not known. */
function prefetchOf({ consumer_details: consumers }: Queue): number | null | undefined {
  if (consumers === undefined || consumers.length === 0) return undefined;
  let sum = 0;
  for (const { prefetch_count: most } of consumers) {
    if (typeof most !== 'number') return undefined;
    if (most === 0) return null;
    sum += most;
  }
  return sum;
}

/** Returns details about the ready messages: the age of the oldest, or their size, and how many more are delayed. */
function readyMore({
  oldest_message_seconds: oldest,
  messages_delayed: delayed = 0,
  message_bytes: bytes,
}: Queue): string {
  const age = typeof oldest === 'number' ? `oldest ${duration(oldest)}` : byteSize(bytes);
  return typeof delayed === 'number' && delayed > 0 ? `${age}, plus ${count(delayed)} delayed` : age;
}

function Cause({ queue, growth }: { queue: Queue; growth: number | undefined }) {
  const [publishRate, outRate] = [rateOf(queue.message_stats, 'publish'), outRateOf(queue.message_stats)];
  const prefetch = prefetchOf(queue);
  const isOnlyShovelled = useIsOnlyShovelled(queue);
  const { headline, blocked, advice } = diagnose({ queue, growth, publishRate, outRate, prefetch, isOnlyShovelled });
  const held = queue.messages_unacknowledged;
  const isFull = typeof prefetch === 'number' && typeof held === 'number' && held >= prefetch;
  const perSecond = (value: Known<number>) => (typeof value === 'number' ? `${rate(value)}/s` : dash);
  const steps: readonly (readonly [step: Step, title: string, figure: string, more: string])[] = [
    ['published', 'Published', perSecond(publishRate), 'into this queue'],
    ['ready', 'Ready', count(queue.messages_ready), readyMore(queue)],
    [
      'held',
      isOnlyPushed(queue) ? 'In flight or retrying' : 'Unacked',
      typeof prefetch === 'number' ? `${count(held)} of ${count(prefetch)}` : count(held),
      isFull ? 'prefetch limit reached' : 'awaiting acknowledgement',
    ],
    [
      'acknowledged',
      'Acknowledged',
      perSecond(outRate),
      isOnlyPushed(queue)
        ? 'by pushes'
        : typeof queue.consumers === 'number'
          ? counted(queue.consumers, 'consumer')
          : '',
    ],
  ];
  return html`<div class="panel pad"><h2 id="cause">${headline}</h2>
    <ol class="flow">${steps.map(
      ([step, title, figure, more]) =>
        html`<li class=${step === blocked ? 'stuck' : ''}><span class="muted">${title}</span><b>${figure}</b><span class="small muted">${more}</span></li>`,
    )}</ol>${advice !== null && html`<p>${advice}</p>`}</div>`;
}

function Consumers({ queue }: { queue: Queue }) {
  const { consumer_details: consumers = [], messages_ready: ready } = queue;
  const isFull = ({ messages_unacknowledged: held, prefetch_count: most }: Consumer): boolean =>
    typeof held === 'number' && !!most && held >= most;
  const holds = ({ messages_unacknowledged: held, prefetch_count: most }: Consumer): string =>
    most ? `${count(held)} of ${count(most)}` : count(held);
  const clientOf = (consumer: Consumer) => {
    const { channel_details: channel, consumer_tag: tag } = consumer;
    const connection = channel?.connection_name ?? '';
    return html`<a href=${`${linkTo('connections')}?name=${encodeURIComponent(connection)}`}>${visibleName(channel?.user_provided_name ?? tag)}</a>
      ${isFull(consumer) && !!ready && html`<span class="tag warn">Prefetch full</span>`}<small>${channel?.user_provided_name === undefined ? connection : tag}</small>
      ${consumer.selector !== undefined && html`<small>selector: ${visibleName(consumer.selector)}</small>`}`;
  };
  const columns = [
    { title: 'Consumer', kind: 'name', cell: clientOf },
    { title: 'User', kind: 'w2', cell: ({ channel_details: channel }: Consumer) => channel?.user ?? dash },
    { title: 'Node', kind: 'w2', cell: ({ channel_details: channel }: Consumer) => channel?.node ?? dash },
    { title: 'Unacked', kind: 'n', cell: holds },
    {
      title: 'Acks/s',
      kind: 'n',
      cell: ({ ack_rate: acks }: Consumer) => (typeof acks === 'number' ? rate(acks) : dash),
    },
  ];
  return html`<div class="panel"><h2>Consumers</h2><${Table} label="Consumers" columns=${columns} rows=${consumers} empty="No connected consumers."
    keyOf=${({ consumer_tag: tag, channel_details: channel }: Consumer) => `${channel?.name} ${tag}`} /></div>`;
}

const looked = 10;

/** Shows the oldest messages. They stay in the queue. */
function Look({ path, queue: { messages_ready: ready } }: { path: string; queue: Queue }) {
  const [messages, setMessages] = useState<readonly Message[] | null>(null);
  const [problem, setProblem] = useState<string | null>(null);
  const look = () =>
    getMessages<readonly Message[]>(`${path}/messages?count=${looked}`).then(
      (found) => {
        setMessages(found);
        setProblem(null);
      },
      (error: Error) => setProblem(error.message),
    );
  useEffect(() => void look(), []);
  const isEmpty = messages === null || messages.length === 0;
  return html`<div class="panel"><div class="head"><h2>Messages</h2><div class="tools">
      <span class="muted small">Shows the ${looked} oldest messages without removing them</span>
      <button class="btn small" onClick=${look}>Refresh</button></div></div>
    ${problem !== null && html`<p class="pad error" role="alert">${problem}</p>`}
    ${isEmpty ? html`<p class="pad muted">${ready ? 'New messages have arrived. Click Refresh to see them.' : 'No ready messages.'}</p>` : html`<${Messages} path=${path} messages=${messages} />`}</div>`;
}

function deletionText({ messages, messages_dlx: leaving = 0, consumers }: Queue): string {
  const lost = typeof messages === 'number' ? messages - leaving : null;
  const lostText = lost === null ? 'All messages in the queue' : counted(lost, 'message');
  const consumersText = typeof consumers === 'number' ? counted(consumers, 'consumer') : 'All consumers';
  return [
    lost !== 0 && `${lostText} will be permanently deleted.`,
    leaving > 0 &&
      `${counted(leaving, 'message')} in transit to another queue will still be delivered, unless the target queue does not exist.`,
    consumers !== 0 && `${consumersText} will be cancelled.`,
    "The queue's bindings will also be deleted.",
  ]
    .filter(Boolean)
    .join(' ');
}

function Dangers({ path, queue }: { path: string; queue: Queue }) {
  const { name, messages_ready: ready, messages, consumers, message_bytes: size } = queue;
  const shown = visibleName(name);
  const purgeLabel = `Purge ${ready ? counted(ready, 'message') : 'messages'}`;
  const purge = () =>
    ask({
      title: `Purge queue ${shown}?`,
      text: `${typeof ready === 'number' ? counted(ready, 'message') : 'All ready messages'} (${byteSize(size)}) will be permanently deleted${queue.messages_dlx ? ', along with dead letters that have not reached their target queue yet' : ''}. The queue, its bindings and its consumers are not affected.`,
      name,
      button: purgeLabel,
      isDanger: true,
      run: async () => {
        await remove(`${path}/contents`);
        return `Queue ${shown} purged.`;
      },
    });
  const removed = () => {
    go('#/queues');
    return `Queue ${shown} deleted.`;
  };
  const isUnused = messages === 0 && consumers === 0 && queue.pushes === undefined;
  // The conditions are checked again by the node, because a message or consumer may have arrived since.
  const removeUnused = () =>
    ask({
      title: `Delete queue ${shown}?`,
      text: 'The queue is empty and has no consumers. Its bindings will also be deleted, so messages will no longer be routed to it.',
      button: 'Delete queue',
      isDanger: true,
      run: async () => remove(`${path}?if-empty=true&if-unused=true`).then(removed),
    });
  const removeUsed = () =>
    ask({
      title: `Delete queue ${shown}?`,
      text: deletionText(queue),
      name,
      button: 'Delete queue',
      isDanger: true,
      run: async () => remove(path).then(removed),
    });
  return html`<button class="btn danger" disabled=${ready === 0} onClick=${purge}>${purgeLabel}…</button>
    <button class="btn danger" onClick=${isUnused ? removeUnused : removeUsed}>Delete queue ${shown}…</button>`;
}
