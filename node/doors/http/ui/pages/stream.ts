// The page of one stream: how far back it goes, how fast it grows, which reader is behind, and its records at any offset or time.

import type { Binding, Queue, StreamGroup, StreamReader } from '../../../../http-answers/index.ts';
import { Balance } from './balance.ts';
import { ask } from './dialogs.ts';
import { queueKey, rateOf } from './figures.ts';
import { byteSize, count, counted, dash, duration, type Known, rate } from './format.ts';
import { html } from './html.ts';
import type { Answer } from './live.ts';
import { publishTo } from './publish.ts';
import { AddPush } from './push-changes.ts';
import { PushesOfQueue } from './pushes.ts';
import { Bindings, describe, Replicas } from './queue-parts.ts';
import { visibleName } from './queue-rows.ts';
import { Records } from './records.ts';
import { remove } from './requests.ts';
import { go, linkTo, type Route } from './router.ts';
import { Settings } from './settings.ts';
import { isShovelReader, ShovelsOfQueue } from './shovels.ts';
import { Table } from './table.ts';
import { lagText, linkToRecord } from './topic-readers.ts';
import { Traffic } from './traffic.ts';

interface Props {
  readonly route: Route;
  readonly path: string;
  readonly stream: Queue;
  readonly at: number;
  readonly bindings: Answer<readonly Binding[]> | null;
}

export function StreamPage({ route, path, stream, at, bindings }: Props) {
  const { vhost, name, topic = name, partition, readers = [] } = stream;
  const toTopic = html`<a href=${linkTo('topics', vhost, topic)}>topic ${visibleName(topic)}</a>`;
  return html`<section data-page="stream">
    <div><a href="#/topics">Topics</a><div class="head"><h1>${visibleName(name)}</h1>
      <div class="tools"><button class="btn" onClick=${() => publishTo(vhost, '', name)}>Publish…</button><${AddPush} vhost=${vhost} queue=${name} /></div></div>
      <p class="muted">${topic === name ? 'The only stream' : `Partition ${partition}`} of ${toTopic}. ${describe(stream)}</p></div>
    <${Summary} stream=${stream} at=${at} />
    <${PushesOfQueue} queue=${stream} />
    <${ShovelsOfQueue} queue=${stream} />
    <div class="main-rail"><div class="stack">
      <${Traffic} behind=${slowestOf(stream)?.most ?? null} route=${route} name=${queueKey(stream)} at=${at} stats=${stream.message_stats} totals=${stream} levelsTitle="Records" />
      ${(readers.length > 0 || !stream.groups?.length) && html`<${Readers} readers=${readers} />`}
      <${Groups} stream=${stream} />
      <${Records} route=${route} stream=${stream} title="Records" /></div>
      <div class="stack rail">
        <div class="panel"><h2>Bindings</h2><${Bindings} bindings=${bindings} /></div>
        <${Settings} queue=${stream} />
        <${Balance} queue=${stream} />
        <${Replicas} queue=${stream} />
        <div class="panel pad stack"><b>Danger zone</b><${Deletion} path=${path} stream=${stream} /></div>
      </div></div></section>`;
}

const nameOf = ({ client, name }: StreamReader): string => visibleName(client ?? name);

/** The reader or group with the greatest lag. `most`: see `StreamGroup.behind_max`. */
function slowestOf({ readers = [], groups = [] }: Queue) {
  const all = [
    ...readers.map((reader) => ({ name: nameOf(reader), lag: reader.behind ?? null, most: reader.behind ?? null })),
    ...groups.map(({ name, behind, behind_max: most }) => ({ name: visibleName(name), lag: behind, most })),
  ];
  return all.sort((a, b) => (b.most ?? -1) - (a.most ?? -1))[0];
}

const hour = 3600;

/** The three questions: how far back, how fast, who is behind. */
function Summary({ stream, at }: { stream: Queue; at: number }) {
  const { messages, message_bytes: bytes, first_time: since, readers = [] } = stream;
  const published = rateOf(stream.message_stats, 'publish');
  const goesBack = typeof since === 'number' && messages !== 0 ? Math.max(0, (at - since) / 1000) : undefined;
  const each = typeof bytes === 'number' && messages ? bytes / messages : undefined;
  const anHour = each === undefined || published === undefined ? undefined : each * published * hour;
  const slowest = slowestOf(stream);
  const figures: readonly (readonly [title: string, figure: string, more: string])[] = [
    [
      'Oldest record',
      duration(goesBack),
      goesBack === undefined
        ? ''
        : `stored ${new Date(since!).toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'short' })}`,
    ],
    ['Size', byteSize(bytes), typeof messages === 'number' ? counted(messages, 'record') : ''],
    ['Growth per hour', byteSize(anHour), published === undefined ? '' : `${rate(published)} records/s`],
    [
      'Largest lag',
      slowest?.most == null
        ? dash
        : `${slowest.lag === slowest.most ? '' : 'up to '}${counted(slowest.most, 'record')}`,
      slowest?.name ?? 'no readers',
    ],
  ];
  const headline =
    stream.state === 'down'
      ? 'Unavailable: no replica is reachable'
      : messages === 0
        ? 'The stream is empty'
        : goesBack === undefined
          ? 'The age of the oldest record is unknown'
          : `The stream contains records from the last ${duration(goesBack)}`;
  const notes = [readers[0] && problemOf(readers[0], published), isLimited(stream) ? null : unlimited].filter(Boolean);
  return html`<div class="panel pad"><h2 id="cause">${headline}</h2>
    <ol class="flow plain">${figures.map(
      ([title, figure, more]) =>
        html`<li><span class="muted">${title}</span><b>${figure}</b><span class="small muted">${more}</span></li>`,
    )}</ol>${notes.map((note) => html`<p>${note}</p>`)}</div>`;
}

const unlimited =
  'The stream has no retention limit and can fill the disk. To remove old records, set max-age or max-length-bytes in a policy.';

const isLimited = ({ retention }: Queue): boolean =>
  retention === undefined || retention.milliseconds !== null || retention.bytes !== null || retention.compacted;

/** A reader that is less behind than this many seconds of records has no problem. */
const behindSeconds = 5;

function problemOf(reader: StreamReader, published: Known<number>): string | null {
  const { connection, behind, ack_rate: reads } = reader;
  if (!behind || reader.push !== undefined || isShovelReader(reader)) return null;
  if (connection === null)
    return `Consumer ${nameOf(reader)} is not connected and is ${counted(behind, 'record')} behind.`;
  if (typeof published !== 'number' || typeof reads !== 'number') return null;
  if (reads >= published || behind < published * behindSeconds) return null;
  return `Consumer ${nameOf(reader)} is falling behind: it reads ${rate(reads)} records/s, but publishers write ${rate(published)} records/s.`;
}

function Readers({ readers }: { readers: readonly StreamReader[] }) {
  const columns = [
    {
      title: 'Reader',
      kind: 'name',
      cell: (reader: StreamReader) => {
        const { name, connection, client } = reader;
        if (connection === null)
          return html`${nameOf(reader)} <span class="tag">${reader.push !== undefined ? 'Push' : isShovelReader(reader) ? 'Shovel' : 'Not connected'}</span>`;
        const link = `${linkTo('connections')}?name=${encodeURIComponent(connection)}`;
        return html`<a href=${link}>${nameOf(reader)}</a>${client && html`<small>${visibleName(name)}</small>`}`;
      },
    },
    { title: 'User', kind: 'w2', cell: ({ user }: StreamReader) => user ?? dash },
    { title: 'Node', kind: 'w2', cell: ({ node }: StreamReader) => node ?? dash },
    { title: 'Lag', kind: 'n', cell: ({ behind }: StreamReader) => count(behind) },
    { title: 'Reads/s', kind: 'n', cell: ({ ack_rate: reads }: StreamReader) => rate(reads) },
  ];
  const keyOf = ({ name, channel }: StreamReader) => `${channel} ${name}`;
  return html`<div class="panel"><h2>Readers</h2><${Table} label="Readers" columns=${columns} rows=${readers} empty="No readers." keyOf=${keyOf} /></div>`;
}

function Groups({ stream: { vhost, name, topic = name, partition = 0, groups = [] } }: { stream: Queue }) {
  if (groups.length === 0) return null;
  const columns = [
    {
      title: 'Group',
      kind: 'name',
      cell: (group: StreamGroup) =>
        group.pending === undefined
          ? html`<a href=${linkTo('groups', vhost, group.name)}>${visibleName(group.name)}</a>`
          : visibleName(group.name),
    },
    {
      title: 'State',
      kind: 'w2',
      cell: ({ state, pending }: StreamGroup) => (pending === undefined ? state : `Redis, ${count(pending)} pending`),
    },
    { title: 'Members', kind: 'n w2', cell: ({ members }: StreamGroup) => count(members) },
    { title: 'Lag', kind: 'n', cell: ({ behind, behind_max: most }: StreamGroup) => lagText(behind, most) },
    {
      title: 'Next record',
      kind: 'n',
      cell: ({ next_offset: offset }: StreamGroup) =>
        html`<a href=${linkToRecord(vhost, topic, partition, offset)}>${offset === null ? 'no offset' : count(offset)}</a>`,
    },
  ];
  return html`<div class="panel"><h2>Consumer groups</h2><${Table} label="Consumer groups" columns=${columns} rows=${groups} keyOf=${(group: StreamGroup) => `${group.pending === undefined} ${group.name}`} /></div>`;
}

function Deletion({ path, stream: { name, messages, topic = name } }: { path: string; stream: Queue }) {
  const shown = visibleName(name);
  const text = `${typeof messages === 'number' ? counted(messages, 'record') : 'All records'} will be permanently deleted, and all consumers of the stream will stop.${topic === name ? '' : ` This stream is a partition of topic ${visibleName(topic)}. Kafka clients will also stop seeing all partitions with a higher number.`}`;
  const run = async () => {
    await remove(path);
    go(linkTo('topics'));
    return `Stream ${shown} deleted.`;
  };
  const confirm = () =>
    ask({ title: `Delete stream ${shown}?`, text, name, button: 'Delete stream', isDanger: true, run });
  return html`<button class="btn danger" onClick=${confirm}>Delete stream ${shown}…</button>`;
}
