// Finds messages in a topic or a queue, step by step, and replays chosen ones.
//
// State owned: the search. A search stops when the page asks for no further step.

import { useEffect, useRef, useState } from 'preact/hooks';
import type { FoundMessage, SearchStep } from '../../../../http-answers/index.ts';
import { ask } from './dialogs.ts';
import { type Progress, summaryOf } from './find-summary.ts';
import { count, counted, dash } from './format.ts';
import { html } from './html.ts';
import { getMessages } from './message-requests.ts';
import { Messages } from './messages.ts';
import { apiPath, post } from './requests.ts';
import { localTime, withZone } from './times.ts';

interface Props {
  readonly vhost: string;
  readonly name: string;
  readonly kind: 'topic' | 'queue';
}

interface Search {
  readonly query: string;
  readonly matches: readonly FoundMessage[];
  /** Matches that were replayed, and are no longer shown. */
  readonly replayed: number;
  /** Null before the first answer. */
  readonly progress: Progress | null;
  readonly isRunning: boolean;
  readonly problem: string | null;
}

/** A search pauses at this many further matches. */
const matchesAtOnce = 50;
const fields = [
  ['text', 'Body contains'],
  ['key', 'Key'],
  ['header', 'Header (name=value)'],
  ['since', 'Since (time, or 2h)'],
  ['until', 'Until'],
] as const;

/** The key drops the search when the page changes to another topic or queue. */
export const Find = (props: Props) => html`<${Finder} key=${JSON.stringify(props)} ...${props} />`;

function Finder({ vhost, name, kind }: Props) {
  const path = apiPath(`${kind}s`, vhost, name);
  const [search, setSearch] = useState<Search | null>(null);
  const [chosen, setChosen] = useState<readonly string[]>([]);
  /** Counts starts and stops. An answer to an earlier run is dropped. */
  const runs = useRef(0);
  useEffect(() => () => void runs.current++, []);
  const change = (changes: (now: Search) => Partial<Search>) => setSearch((now) => now && { ...now, ...changes(now) });
  const stop = (problem: string | null = null) => {
    runs.current++;
    change(() => ({ isRunning: false, problem }));
  };
  const run = async (query: string, from: string) => {
    const own = ++runs.current;
    change(() => ({ isRunning: true, problem: null }));
    try {
      for (let cursor: string | null = from, left = matchesAtOnce; cursor !== null && left > 0;) {
        const step: SearchStep = await getMessages(`${path}/find?${query}&count=${left}&cursor=${cursor}`);
        if (runs.current !== own) return;
        change(({ matches }) => ({ matches: [...matches, ...step.matches], progress: step }));
        cursor = step.cursor;
        left -= step.matches.length;
      }
      stop();
    } catch (error) {
      if (runs.current === own) stop((error as Error).message);
    }
  };
  const begin = (event: Event) => {
    event.preventDefault();
    const values = new FormData(event.target as HTMLFormElement);
    const params = new URLSearchParams(fields.map(([field]) => [field, `${values.get(field)}`]));
    for (const field of ['since', 'until']) params.set(field, withZone(params.get(field)!));
    const query = `${params}`;
    setSearch({ query, matches: [], replayed: 0, progress: null, isRunning: true, problem: null });
    setChosen([]);
    void run(query, '');
  };
  const replayed = (ids: readonly string[]) => {
    setChosen((now) => now.filter((id) => !ids.includes(id)));
    change((now) => ({
      matches: now.matches.filter(({ id = '' }) => !ids.includes(id)),
      replayed: now.replayed + ids.length,
    }));
  };
  const toggle = (id: string) =>
    setChosen((now) => (now.includes(id) ? now.filter((other) => other !== id) : [...now, id]));
  const { matches = [], progress = null, isRunning = false, problem = null } = search ?? {};
  const hasIds = matches[0]?.id !== undefined;
  const choice = {
    title: 'Select',
    cell: ({ id = '' }: FoundMessage) =>
      html`<input type="checkbox" aria-label=${`Select message ${id}`} checked=${chosen.includes(id)} onChange=${() => toggle(id)} />`,
  };
  return html`<div class="panel"><h2>Find a message</h2>
    <div class="pad stack"><form class="tools" role="search" aria-label="Find a message" onSubmit=${begin}>
      ${fields.map(([field, label]) => html`<input type="search" name=${field} aria-label=${label} placeholder=${label} spellcheck=${false} />`)}
      <button class="btn first">Find</button></form>
    ${problem !== null && html`<p class="error" role="alert">${problem}</p>`}
    ${
      search !== null &&
      html`<div class="tools">${isRunning && html`<progress aria-label="Search progress" max=${progress?.total || 1} value=${progress?.searched ?? 0} />`}
        <span role="status">${progress !== null && summaryOf(progress, matches.length + search.replayed)}</span>
        ${isRunning && html`<button class="btn small" onClick=${() => stop()}>Stop</button>`}
        ${!isRunning && progress?.cursor && html`<button class="btn small" onClick=${() => run(search.query, progress.cursor!)}>Continue</button>`}
        ${hasIds && html`<button class="btn small" disabled=${chosen.length === 0} onClick=${() => replay(path, chosen, replayed)}>Replay ${chosen.length === 0 ? 'selected' : counted(chosen.length, 'message')}…</button>`}</div>`
    }</div>
    <${Messages} path=${path} label="Matches" messages=${matches} leading=${hasIds ? [choice, timeColumn] : recordColumns} /></div>`;
}

const timeColumn = {
  title: 'Time',
  kind: 'w2',
  cell: ({ time }: FoundMessage) => (typeof time === 'number' ? localTime(time) : dash),
};
const recordColumns = [
  { title: 'Partition', kind: 'n', cell: ({ partition }: FoundMessage) => `${partition}` },
  { title: 'Offset', kind: 'n', cell: ({ offset }: FoundMessage) => count(offset) },
  timeColumn,
];

function replay(path: string, ids: readonly string[], replayed: (ids: readonly string[]) => void): void {
  ask({
    title: `Replay ${counted(ids.length, 'message')}?`,
    text: 'The selected dead letters are sent back to their source queues, unless you enter another queue below. Unselected messages remain in this queue.',
    fields: [{ name: 'to', label: 'Destination queue', optional: true }],
    button: 'Replay messages',
    run: async ({ to }) => {
      const { moved, not_moved: left } = await post(`${path}/replay`, { ids, to: to || null });
      replayed(moved);
      const done = `${counted(moved.length, 'message')} replayed.`;
      if (left.length === 0) return done;
      throw new Error(
        `${done} ${counted(left.length, 'message')} could not be replayed. First error: ${left[0].reason}.`,
      );
    },
  });
}
