// The page of one stream: how far back it goes, how fast it grows, which reader is behind, and its records at any offset or time.

import { useEffect, useState } from 'preact/hooks';
import { ask } from './dialogs.ts';
import { queueKey, rateOf } from './figures.ts';
import { byteSize, count, counted, dash, duration, type Known, rate } from './format.ts';
import { html } from './html.ts';
import type { Answer } from './live.ts';
import { type Message, Messages } from './messages.ts';
import { publishTo } from './publish.ts';
import { Bindings, describe, Replicas } from './queue-parts.ts';
import { visibleName } from './queue-rows.ts';
import { ask as get, remove } from './requests.ts';
import { go, linkTo, type Route, setQuery } from './router.ts';
import { Settings } from './settings.ts';
import { Table } from './table.ts';
import { Traffic } from './traffic.ts';
import type { Binding, Queue, Reader } from './types.ts';

interface Props {
  readonly route: Route;
  readonly path: string;
  readonly stream: Queue;
  readonly at: number;
  readonly bindings: Answer<readonly Binding[]> | null;
}

export function StreamPage({ route, path, stream, at, bindings }: Props) {
  const { vhost, name } = stream;
  const readers = stream.readers ?? [];
  return html`<section data-page="stream">
    <div><a href="#/queues?only=stream">Streams</a><div class="head"><h1>${visibleName(name)}</h1>
      <div class="tools"><button class="btn" onClick=${() => publishTo(vhost, '', name)}>Publish…</button></div></div>
      <p class="muted">${describe(stream)}</p></div>
    <${Summary} stream=${stream} at=${at} />
    <div class="main-rail"><div class="stack">
      <${Traffic} behind=${readers[0]?.behind ?? null} route=${route} name=${queueKey(stream)} at=${at} stats=${stream.message_stats} totals=${stream} levelsTitle="Records" />
      <${Readers} readers=${readers} />
      <${Records} route=${route} path=${path} stream=${stream} /></div>
      <div class="stack rail">
        <div class="panel"><h2>Bindings</h2><${Bindings} bindings=${bindings} /></div>
        <${Settings} queue=${stream} />
        <${Replicas} queue=${stream} />
        <div class="panel pad stack"><b>Cannot be undone</b><${Deletion} path=${path} stream=${stream} /></div>
      </div></div></section>`;
}

const nameOf = ({ client, name }: Reader): string => visibleName(client ?? name);

const hour = 3600;

/** The three questions: how far back, how fast, who is behind. */
function Summary({ stream, at }: { stream: Queue; at: number }) {
  const { messages, message_bytes: bytes, first_time: since, readers = [] } = stream;
  const published = rateOf(stream.message_stats, 'publish');
  const goesBack = typeof since === 'number' && messages !== 0 ? Math.max(0, (at - since) / 1000) : undefined;
  const each = typeof bytes === 'number' && messages ? bytes / messages : undefined;
  const anHour = each === undefined || published === undefined ? undefined : each * published * hour;
  const slowest = readers[0];
  const figures: readonly (readonly [title: string, figure: string, more: string])[] = [
    [
      'Goes back',
      duration(goesBack),
      goesBack === undefined
        ? ''
        : `to ${new Date(since!).toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'short' })}`,
    ],
    ['Keeps', byteSize(bytes), typeof messages === 'number' ? counted(messages, 'record') : ''],
    ['New in an hour', byteSize(anHour), published === undefined ? '' : `${rate(published)} records a second`],
    [
      'Furthest behind',
      typeof slowest?.behind === 'number' ? counted(slowest.behind, 'record') : dash,
      slowest === undefined ? 'no readers' : nameOf(slowest),
    ],
  ];
  const headline =
    stream.state === 'down'
      ? 'No node with a replica answers'
      : messages === 0
        ? 'There are no records'
        : `Records of ${goesBack === undefined ? 'an unknown time' : `the last ${duration(goesBack)}`} can be read`;
  const notes = [slowest && problemOf(slowest, published), isLimited(stream) ? null : unlimited].filter(Boolean);
  return html`<div class="panel pad"><h2 id="cause">${headline}</h2>
    <ol class="flow plain">${figures.map(
      ([title, figure, more]) =>
        html`<li><span class="muted">${title}</span><b>${figure}</b><span class="small muted">${more}</span></li>`,
    )}</ol>${notes.map((note) => html`<p>${note}</p>`)}</div>`;
}

const unlimited =
  'The stream keeps everything, until the disk is full. A policy with max-age or max-length-bytes removes old records.';

const isLimited = ({ retention }: Queue): boolean =>
  retention === undefined || retention.milliseconds !== null || retention.bytes !== null || retention.compacted;

/** A reader that is less behind than this many seconds of records has no problem. */
const behindSeconds = 5;

function problemOf(reader: Reader, published: Known<number>): string | null {
  const { connection, behind, ack_rate: reads } = reader;
  if (!behind) return null;
  if (connection === null) return `Reader ${nameOf(reader)} is not connected, and misses ${counted(behind, 'record')}.`;
  if (typeof published !== 'number' || typeof reads !== 'number') return null;
  if (reads >= published || behind < published * behindSeconds) return null;
  return `Reader ${nameOf(reader)} falls further behind: it reads ${rate(reads)} records a second, and ${rate(published)} come.`;
}

function Readers({ readers }: { readers: readonly Reader[] }) {
  const columns = [
    {
      title: 'Reader',
      kind: 'name',
      cell: (reader: Reader) => {
        const { name, connection, client } = reader;
        if (connection === null) return html`${nameOf(reader)} <span class="tag">Not connected</span>`;
        const link = `${linkTo('connections')}?name=${encodeURIComponent(connection)}`;
        return html`<a href=${link}>${nameOf(reader)}</a>${client && html`<small>${visibleName(name)}</small>`}`;
      },
    },
    { title: 'User', kind: 'w2', cell: ({ user }: Reader) => user ?? dash },
    { title: 'Node', kind: 'w2', cell: ({ node }: Reader) => node ?? dash },
    { title: 'Behind', kind: 'n', cell: ({ behind }: Reader) => count(behind) },
    { title: 'Reads/s', kind: 'n', cell: ({ ack_rate: reads }: Reader) => rate(reads) },
  ];
  const keyOf = ({ name, channel }: Reader) => `${channel} ${name}`;
  return html`<div class="panel"><h2>Readers</h2><${Table} label="Readers" columns=${columns} rows=${readers} empty="No readers." keyOf=${keyOf} /></div>`;
}

const shownRecords = 10;
const shownBytes = 65_536;

/** People name times as their browser shows them: `2030-01-31 12:00`, or `12:00` for today. The API gets them with their zone. */
function placeOf(text: string): string {
  const match = /^(?:(\d{4}-\d\d-\d\d)(?:[ T]|$))?(\d\d:\d\d(?::\d\d)?)?$/.exec(text);
  if (match === null || text === '') return text;
  // Sweden writes dates as ISO 8601 does.
  const [, day = new Date().toLocaleDateString('sv'), time = '00:00'] = match;
  const at = new Date(`${day}T${time}`);
  return Number.isNaN(at.getTime()) ? text : at.toISOString();
}

/** Shows records from the place in the address on; without one the latest. */
function Records({ route, path, stream }: { route: Route; path: string; stream: Queue }) {
  const [records, setRecords] = useState<readonly Message[] | null>(null);
  const [problem, setProblem] = useState<string | null>(null);
  const first = stream.first_offset ?? 0;
  const next = stream.next_offset ?? 0;
  const asked = route.query.get('from') ?? '';
  const [reads, setReads] = useState(0);
  /** What stands in the field and is not read yet: live figures must not overwrite it. Null: nothing was typed. */
  const [typed, setTyped] = useState<string | null>(null);
  useEffect(() => {
    let isWanted = true;
    const readFrom = (offset: string): Promise<readonly Message[]> =>
      get(`${path}/messages?offset=${encodeURIComponent(offset)}&count=${shownRecords}&truncate=${shownBytes}`);
    const readLatest = async () => {
      const found = await readFrom(`${Math.max(first, next - shownRecords)}`);
      // An answer ends early if records are large.
      return (found.at(-1)?.offset ?? next) < next - 1 ? readFrom('last') : found;
    };
    const show = (found: readonly Message[] | null, wrong: string | null) => {
      if (!isWanted) return;
      setRecords(found);
      setProblem(wrong);
    };
    (asked === '' ? readLatest() : readFrom(placeOf(asked))).then(
      (found) => show(found, null),
      (error: Error) => show(null, error.message),
    );
    return () => {
      isWanted = false;
    };
  }, [path, asked, reads]);
  const from = records?.[0]?.offset ?? next;
  const after = (records?.at(-1)?.offset ?? next - 1) + 1;
  const show = (place: string | null) => {
    setTyped(null);
    setQuery({ from: place });
  };
  return html`<div class="panel"><div class="head"><h2>Records</h2><div class="tools">
      <input type="search" aria-label="Read from" placeholder="Offset, time, or 1h" value=${typed ?? asked} spellcheck=${false}
        onInput=${(event: Event) => setTyped((event.target as HTMLInputElement).value)}
        onChange=${(event: Event) => show((event.target as HTMLInputElement).value.trim() || null)} />
      <button class="btn small" disabled=${from <= first} onClick=${() => show(`${Math.max(first, from - shownRecords)}`)}>Older</button>
      <button class="btn small" disabled=${after >= next} onClick=${() => show(`${after}`)}>Newer</button>
      <button class="btn small" onClick=${() => (asked === '' ? setReads(reads + 1) : show(null))}>Latest</button></div></div>
    ${problem !== null && html`<p class="pad error" role="alert">${problem}</p>`}
    ${records?.length === 0 && html`<p class="pad muted">${asked === '' ? 'No records.' : 'There is no record from there on.'}</p>`}
    ${records !== null && records.length > 0 && html`<${Messages} messages=${records} />`}</div>`;
}

function Deletion({ path, stream: { name, messages } }: { path: string; stream: Queue }) {
  const shown = visibleName(name);
  const text = `${typeof messages === 'number' ? counted(messages, 'record') : 'All its records'} ${messages === 1 ? 'is' : 'are'} lost for good, and its readers stop.`;
  const run = async () => {
    await remove(path);
    go('#/queues?only=stream');
    return `Stream ${shown} is deleted.`;
  };
  const confirm = () =>
    ask({ title: `Delete stream ${shown}?`, text, name, button: 'Delete stream', isDanger: true, run });
  return html`<button class="btn danger" onClick=${confirm}>Delete stream ${shown}…</button>`;
}
