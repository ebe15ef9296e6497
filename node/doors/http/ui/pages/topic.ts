// The page of one topic: which reader is behind, then its traffic, readers, records and partitions. Changes that cannot be undone come last.

import type { Queue, Samples } from '../../../../http-answers/index.ts';
import { Chart, type Points } from './chart.ts';
import { historyOf, queueKey, rateOf, remember } from './figures.ts';
import { Find } from './find.ts';
import { FindingsOfTopic } from './findings.ts';
import { byteSize, count, counted, dash, duration, rate } from './format.ts';
import { html } from './html.ts';
import { useLast, useLive } from './live.ts';
import { publishRecord } from './publish.ts';
import { visibleName } from './queue-rows.ts';
import { Records } from './records.ts';
import { apiPath } from './requests.ts';
import { retentionText } from './retention.ts';
import { linkTo, type Route, setQuery } from './router.ts';
import { type Column, Table } from './table.ts';
import { addPartitions, changeRetention, deleteTopic } from './topic-changes.ts';
import { lagText, readerKey, readerName, type ShownTopic, TopicReaders } from './topic-readers.ts';
import { HeldRecords } from './transactions.ts';

const partitionsShown = 20;
const chartSeconds = 600;

export function TopicPage({ route }: { route: Route }) {
  const [vhost, name] = route.names as [string, string];
  const partition = Math.max(0, Math.floor(Number(route.query.get('partition'))) || 0);
  const first = partition - (partition % partitionsShown);
  const query = new URLSearchParams({
    ...{ readers: 'true', history: 'true', reader: route.query.get('reader') ?? '' },
    ...{ streams_from: `${first}`, streams_count: `${partitionsShown}` },
  });
  const answer = useLast(useLive<ShownTopic>(`${apiPath('topics', vhost, name)}?${query}`));
  const back = html`<a href=${linkTo('topics')}>Topics</a>`;
  if (answer?.status !== 200)
    return html`<section data-page="topic"><div>${back}<h1>${visibleName(name)}</h1></div>
      ${answer !== null && html`<p class="panel pad" role="alert">${answer.status === 404 ? 'Topic not found. It was deleted or has never been created in this virtual host.' : (answer.body as { reason?: string }).reason}</p>`}</section>`;
  const topic = answer.body;
  const stream = topic.streams.find((one) => one.partition === partition);
  return html`<section data-page="topic">
    <div>${back}<div class="head"><h1>${visibleName(name)}</h1><div class="tools">
        ${stream && html`<button class="btn" onClick=${() => publishRecord(vhost, topic, partition, stream.name)}>Publish…</button>`}
        <button class="btn" onClick=${() => changeRetention(topic)}>Change retention…</button>
        ${!topic.plain && html`<button class="btn" onClick=${() => addPartitions(topic)}>Add partitions…</button>`}</div></div>
      <p class="muted">Virtual host ${vhost}, ${topic.plain ? 'a single stream' : counted(topic.partitions, 'partition')}</p></div>
    <${FindingsOfTopic} vhost=${vhost} name=${topic.name} />
    <${HeldRecords} topic=${topic} />
    <${Summary} topic=${topic} at=${answer.at} />
    <${Charts} topic=${topic} at=${answer.at} />
    <${TopicReaders} topic=${topic} />
    ${stream && html`<${Records} key=${stream.name} route=${route} stream=${stream} title=${topic.plain ? 'Records' : `Records in partition ${partition}`} />`}
    <${Find} vhost=${vhost} name=${topic.name} kind="topic" />
    <div class="main-rail"><${Partitions} topic=${topic} chosen=${partition} first=${first} />
      <div class="stack rail"><${Settings} topic=${topic} />
        <div class="panel pad stack"><b>Danger zone</b>
          <button class="btn danger" onClick=${() => deleteTopic(topic)}>Delete topic…</button></div></div></div></section>`;
}

function headlineOf({ records, readers, readers_complete: isComplete }: ShownTopic): string {
  const [slowest] = readers;
  if (records === null) return 'A partition is unavailable';
  if (slowest?.lag_max) {
    const { lag, lag_max: most } = slowest;
    return `${readerName(slowest)} is ${lagText(lag, most)} ${most === 1 ? 'record' : 'records'} behind`;
  }
  if (!isComplete || readers.some(({ lag }) => lag === null)) return 'The lag of some consumers is unknown';
  if (slowest !== undefined) return readers.length === 1 ? 'No consumer is behind' : 'All consumers are up to date';
  return records === 0 ? 'The topic is empty' : 'This topic has no consumers';
}

function Summary({ topic, at }: { topic: ShownTopic; at: number }) {
  const { records, bytes, first_time: since, retention, readers } = topic;
  const oldest = since === null ? '' : `the oldest record is ${duration(Math.max(0, at - since) / 1000)} old`;
  const [limit, ...limits] = retentionText({ ...retention, compacted: false }).split(', ');
  const figures: readonly (readonly [title: string, figure: string, more: string])[] = [
    ['Written', `${rate(topic.publish_rate)}/s`, 'records, all protocols'],
    ['Read', `${rate(topic.read_rate)}/s`, counted(readers.length, 'reader')],
    ['Size', byteSize(bytes), records === null ? '' : counted(records, 'record')],
    [
      'Retention',
      limit!,
      [retention.compacted && 'latest record per key', ...limits, oldest].filter(Boolean).join('; '),
    ],
  ];
  return html`<div class="panel pad"><h2 id="cause">${headlineOf(topic)}</h2>
    <ol class="flow plain">${figures.map(
      ([title, figure, more]) =>
        html`<li><span class="muted">${title}</span><b>${figure}</b><span class="small muted">${more}</span></li>`,
    )}</ol></div>`;
}

function Charts({ topic, at }: { topic: ShownTopic; at: number }) {
  const { history, readers, publish_rate: written, read_rate: read } = topic;
  const pointsOf = (what: string, samples: Samples, now: number | null): Points =>
    historyOf(
      samples.map(([time, value]) => ({ at: time, value })),
      remember(`topic ${what} ${queueKey(topic)}`, at, now),
    );
  const reader = readers.find((one) => readerKey(one) === history.reader);
  return html`<div class=${reader === undefined ? 'stack' : 'two'}>
    <${Chart} title="Records per second" seconds=${chartSeconds} lines=${[
      { name: 'Written', now: `${rate(written)}/s`, points: pointsOf('in', history.publish_rate, written) },
      { name: 'Read', now: `${rate(read)}/s`, points: pointsOf('out', history.read_rate, read) },
    ]} />
    ${
      reader &&
      html`<${Chart} key=${history.reader} title="Lag (records)" isFilled seconds=${chartSeconds} lines=${[
        {
          name: readerName(reader),
          now: lagText(reader.lag, reader.lag_max),
          points: pointsOf(`lag ${history.reader}`, history.lag_max, reader.lag_max),
        },
      ]} />`
    }</div>`;
}

/** Choosing a partition shows its records. `first`: the number from which partitions are listed. */
function Partitions({ topic, chosen, first }: { topic: ShownTopic; chosen: number; first: number }) {
  const choose = (partition: number, from: string | null = null) => setQuery({ partition: `${partition}`, from });
  const columns: readonly Column<Queue>[] = [
    {
      title: 'Partition',
      cell: ({ partition = 0, state }) =>
        html`<button class="link" aria-label=${`Show the records in partition ${partition}`} onClick=${() => choose(partition, '-10')}>${partition}</button>
          ${state === 'down' && html`<span class="tag bad">Unavailable</span>`}`,
    },
    {
      title: 'Stream',
      kind: 'name w2',
      cell: ({ vhost, name }) => html`<a href=${linkTo('queues', vhost, name)}>${visibleName(name)}</a>`,
    },
    { title: 'Records', kind: 'n', cell: ({ messages }) => count(messages) },
    { title: 'Size', kind: 'n', cell: ({ message_bytes: bytes }) => byteSize(bytes) },
    { title: 'In/s', kind: 'n', cell: ({ message_stats: stats }) => rate(rateOf(stats, 'publish')) },
    { title: 'Next offset', kind: 'n w2', cell: ({ next_offset: next }) => count(next) },
    { title: 'Leader', kind: 'w2', cell: ({ leader }) => leader ?? dash },
  ];
  const next = first + partitionsShown;
  return html`<div class="panel"><h2>Partitions</h2>
    <${Table} label="Partitions" columns=${columns} rows=${topic.streams} keyOf=${queueKey} empty=${`Partition ${chosen} does not exist.`}
      rowClass=${({ partition }: Queue) => (partition === chosen && topic.partitions > 1 ? 'on' : '')} />
    ${
      (first > 0 || topic.partitions > partitionsShown) &&
      html`<div class="pager"><span>${counted(topic.partitions, 'partition')}</span><span class="tools">
        <button class="btn small" disabled=${first === 0} onClick=${() => choose(first - partitionsShown)}>Previous</button>
        <button class="btn small" disabled=${next >= topic.partitions} onClick=${() => choose(next)}>Next</button></span></div>`
    }</div>`;
}

/** Retention shows the effect of these settings. */
const ofRetention = ['retention.ms', 'retention.bytes', 'cleanup.policy'];

function Settings({ topic: { retention, settings } }: { topic: ShownTopic }) {
  const others = Object.entries(settings).filter(([name]) => !ofRetention.includes(name));
  return html`<div class="panel"><h2>Settings</h2><dl class="kv"><dt>Retention</dt><dd>${retentionText(retention)}</dd>
    ${others.map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`)}</dl></div>`;
}
