// The records of a stream, from any offset or time on.

import { useEffect, useRef, useState } from 'preact/hooks';
import type { Message, Queue } from '../../../../http-answers/index.ts';
import { html } from './html.ts';
import { getMessages } from './message-requests.ts';
import { Messages } from './messages.ts';
import { apiPath, ask as get } from './requests.ts';
import { type Route, setQuery } from './router.ts';
import { withZone } from './times.ts';

const shownRecords = 10;

/** The table shows offsets with commas. */
const placeOf = (text: string): string => (/^\d{1,3}(,\d{3})+$/.test(text) ? text.replaceAll(',', '') : withZone(text));

/** Returns where the page begins that has the last record before `end`. Aborted and compacted records leave gaps of any length. */
async function findPageBefore(path: string, first: number, end: number): Promise<number> {
  // That record is in [low, high), if there is one. The steps back double until they pass the gap, and then halve.
  let [low, high] = [first, end];
  for (let step = shownRecords; high - low > shownRecords; step *= 2) {
    const offset = high - Math.max(shownRecords, Math.min(step, Math.floor((high - low) / 2)));
    const [found]: readonly Message[] = await get(`${path}/messages?offset=${offset}&count=1&truncate=1`);
    if ((found?.offset ?? end) < end) low = offset;
    else high = offset;
  }
  return Math.max(first, high - shownRecords);
}

/** Shows records from the place in the address on; without one the latest. */
export function Records({ route, stream, title }: { route: Route; stream: Queue; title: string }) {
  const path = apiPath('queues', stream.vhost, stream.name);
  const panel = useRef<HTMLDivElement>(null);
  const [records, setRecords] = useState<readonly Message[] | null>(null);
  const [problem, setProblem] = useState<string | null>(null);
  const first = stream.first_offset ?? 0;
  const stable = stream.stable_offset ?? stream.next_offset ?? 0;
  /** No record can be read from here on. */
  const next = Math.min(stable, (stream.last_offset ?? stable) + 1);
  const asked = route.query.get('from') ?? '';
  const [reads, setReads] = useState(0);
  /** What stands in the field and is not read yet: live figures must not overwrite it. Null: nothing was typed. */
  const [typed, setTyped] = useState<string | null>(null);
  useEffect(() => {
    let isWanted = true;
    const readFrom = (offset: string): Promise<readonly Message[]> =>
      getMessages(`${path}/messages?offset=${encodeURIComponent(offset)}&count=${shownRecords}`);
    const readLatest = async () => {
      const found = await readFrom(`${await findPageBefore(path, first, next)}`);
      // An answer ends early if records are large.
      const last = (found.at(-1)?.offset ?? next) < next - 1 ? await readFrom('last') : [];
      return last.length > 0 ? last : found;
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
  // A link to a record shows it, once the panel has its height.
  useEffect(() => {
    if (asked !== '') panel.current?.scrollIntoView({ block: 'nearest' });
  }, [records]);
  const from = records?.[0]?.offset ?? next;
  const after = (records?.at(-1)?.offset ?? next - 1) + 1;
  const show = (place: string | null) => {
    setTyped(null);
    setQuery({ from: place });
  };
  const showOlder = () =>
    findPageBefore(path, first, from).then(
      (offset) => show(`${offset}`),
      (error: Error) => setProblem(error.message),
    );
  return html`<div class="panel" ref=${panel}><div class="head"><h2>${title}</h2><div class="tools">
      <input type="search" aria-label="Read from" placeholder="Offset, time or age (1h)" value=${typed ?? asked} spellcheck=${false}
        onInput=${(event: Event) => setTyped((event.target as HTMLInputElement).value)}
        onChange=${(event: Event) => show((event.target as HTMLInputElement).value.trim() || null)} />
      <button class="btn small" disabled=${from <= first || asked === `${first}`} onClick=${showOlder}>Older</button>
      <button class="btn small" disabled=${after >= next} onClick=${() => show(`${after}`)}>Newer</button>
      <button class="btn small" onClick=${() => (asked === '' ? setReads(reads + 1) : show(null))}>Latest</button></div></div>
    ${problem !== null && html`<p class="pad error" role="alert">${problem}</p>`}
    ${records === null && problem === null && html`<p class="pad muted">Loading…</p>`}
    ${records?.length === 0 && html`<p class="pad muted">${asked === '' ? 'No records.' : 'No records at or after this position.'}</p>`}
    ${records !== null && records.length > 0 && html`<${Messages} path=${path} messages=${records} />`}</div>`;
}
