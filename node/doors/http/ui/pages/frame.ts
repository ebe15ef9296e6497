// The frame around all pages: the cluster's name, the navigation, the state of live figures, and the keyboard shortcuts.

import type { ComponentType } from 'preact';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import type { Overview } from '../../../../http-answers/index.ts';
import { AdminPage, adminPages } from './admin.ts';
import { ConnectionsPage } from './connections.ts';
import { DeadLettersPage } from './dead-letters.ts';
import { Box } from './dialogs.ts';
import { ExchangePage } from './exchange.ts';
import { ExchangesPage } from './exchanges.ts';
import { FederationPage } from './federation.ts';
import { count, timeOfDay } from './format.ts';
import { GroupPage, GroupsPage } from './groups.ts';
import { html } from './html.ts';
import { handleKey } from './keys.ts';
import { isLoading, liveState, pause, retryNow, useLive } from './live.ts';
import { MqttSessionPage, MqttSessionsPage } from './mqtt-sessions.ts';
import { NodesPage } from './nodes.ts';
import { useOtherNodes } from './nodes-known.ts';
import { OverviewPage, overviewPath } from './overview.ts';
import { changeTheme, hasKeys, setKeys } from './preferences.ts';
import { PushesPage, PushPage } from './pushes.ts';
import { QueuePage } from './queue.ts';
import { QueuesPage } from './queues.ts';
import { type Session, signOut } from './requests.ts';
import { type Route, route } from './router.ts';
import { ShovelPage, ShovelsPage } from './shovels.ts';
import { useStore } from './store.ts';
import { TopicPage } from './topic.ts';
import { TopicsPage } from './topics.ts';
import { TransactionsPage } from './transactions.ts';

interface Place {
  readonly page: string;
  readonly title: string;
  /** Name of the count in the overview's `object_totals`. */
  readonly total?: keyof Overview['object_totals'];
  /** True if phones show the link only behind "More". */
  readonly isRest?: boolean;
  /** The link is shown only if a node listens for this protocol. */
  readonly protocol?: string;
}

const places: readonly Place[] = [
  { page: '', title: 'Overview' },
  { page: 'queues', title: 'Queues', total: 'queues' },
  { page: 'topics', title: 'Topics' },
  { page: 'exchanges', title: 'Exchanges', total: 'exchanges', isRest: true },
  { page: 'groups', title: 'Consumer groups', isRest: true },
  { page: 'transactions', title: 'Transactions', isRest: true, protocol: 'kafka' },
  { page: 'connections', title: 'Connections', total: 'connections', isRest: true },
  { page: 'mqtt-sessions', title: 'MQTT sessions', isRest: true, protocol: 'mqtt' },
  { page: 'pushes', title: 'Pushes', isRest: true },
  { page: 'shovels', title: 'Shovels', isRest: true },
  { page: 'federation', title: 'Federation', isRest: true },
  { page: 'dead-letters', title: 'Dead letters', isRest: true },
  { page: 'nodes', title: 'Nodes' },
  { page: 'admin', title: 'Admin', isRest: true },
];

/** `#/queues?only=stream` is the former address of the list of topics. */
const placeOf = ({ page, names, query }: Route): string =>
  page === 'queues' && names.length < 2 && query.get('only') === 'stream' ? 'topics' : page;

function pageOf(current: Route): ComponentType<{ route: Route }> {
  const [page, { names }] = [placeOf(current), current];
  if (page === 'topics') return names.length > 1 ? TopicPage : TopicsPage;
  if (page === 'queues') return names.length > 1 ? QueuePage : QueuesPage;
  if (page === 'exchanges') return names.length > 1 ? ExchangePage : ExchangesPage;
  if (page === 'pushes') return names.length > 1 ? PushPage : PushesPage;
  if (page === 'federation') return FederationPage;
  if (page === 'shovels') return names.length > 1 ? ShovelPage : ShovelsPage;
  if (page === 'groups') return names.length > 1 ? GroupPage : GroupsPage;
  if (page === 'mqtt-sessions') return names.length > 1 ? MqttSessionPage : MqttSessionsPage;
  if (adminPages.includes(page)) return AdminPage;
  const pages: Readonly<Record<string, ComponentType<{ route: Route }>>> = {
    connections: ConnectionsPage,
    'dead-letters': DeadLettersPage,
    nodes: NodesPage,
    transactions: TransactionsPage,
  };
  return Object.hasOwn(pages, page) ? pages[page]! : OverviewPage;
}

export function Frame({ session }: { session: Session }) {
  const current = useStore(route);
  const overview = useLive<Overview>(overviewPath(current))?.body;
  // 0: the list of shortcuts is closed. Else the number of times it was opened, because the browser reports late that an earlier one was closed.
  const [keysShown, setKeysShown] = useState(0);
  const showKeys = () => setKeysShown((shown) => shown + 1);
  const [isOpen, setOpen] = useState(false);
  const state = useStore(liveState);
  const isPaused = state.kind === 'paused';
  const toggle = () => pause(liveState.value.kind !== 'paused');
  // A layout effect runs before the browser paints, so that no key is lost once the page is visible.
  useLayoutEffect(() => {
    const listen = (event: KeyboardEvent) => handleKey(event, { toggle, help: showKeys });
    addEventListener('keydown', listen);
    return () => removeEventListener('keydown', listen);
  }, []);
  const view = [current.page, ...current.names].join('\n');
  useLayoutEffect(() => {
    setOpen(false);
    scrollTo(0, 0);
    document.title = [
      current.names.at(-1) ?? places.find(({ page }) => page === current.page)?.title,
      session.cluster,
      'Warren',
    ].join(' · ');
  }, [view]);
  const Page = pageOf(current);
  const isOfUse = ({ page, protocol }: Place) =>
    protocol === undefined ||
    page === current.page ||
    overview?.listeners?.some((listener) => listener.protocol.includes(protocol));
  return html`<a class="skip" href="#main" onClick=${skip}>Skip to content</a>
  <header class="side">
    <a class="brand" href="#/"><${Sign} /><span>Warren<small>cluster ${session.cluster}</small></span></a>
    <nav aria-label="Pages" class=${isOpen ? 'open' : ''}><ul>
      ${places.filter(isOfUse).map(({ page, title, total, isRest }) => {
        const known = total === undefined ? undefined : overview?.object_totals?.[total];
        const streams = total === 'queues' ? (overview?.stream_count ?? 0) : 0;
        return html`<li class=${isRest ? 'rest' : ''}><a href=${`#/${page}`} aria-current=${isCurrent(page, current) ? 'page' : undefined}>${title}
          ${typeof known === 'number' && html`<small>${count(known - streams)}</small>`}</a></li>`;
      })}
      <li id="more"><button type="button" aria-expanded=${isOpen} onClick=${() => setOpen(!isOpen)}>More</button></li>
    </ul></nav>
    <div class="foot"><span>${session.user} on ${session.node}, <button class="link" onClick=${() => signOut()}>sign out</button></span><div>
      <button class="btn small live" aria-pressed=${isPaused} title="Pause or resume live updates (p)" onClick=${toggle}>${stateName(state.kind)}</button>
      <button class="btn small" title="Switch between dark and light theme (t)" onClick=${changeTheme}>Theme</button>
      <button class="btn small" id="help" aria-label="Keyboard shortcuts" title="Keyboard shortcuts (?)" onClick=${showKeys}>?</button>
    </div></div>
  </header>
  <main id="main" tabindex="-1"><${Banner} node=${session.node} /><${Page} key=${view} route=${current} /><${Loading} /></main>
  ${keysShown > 0 && html`<${Keys} key=${keysShown} close=${() => setKeysShown((shown) => (shown === keysShown ? 0 : shown))} />`}`;
}

const isCurrent = (page: string, current: Route): boolean =>
  page === placeOf(current) || (page === 'admin' && adminPages.includes(current.page));

const stateName = (kind: string): string =>
  ({ connecting: 'Connecting', live: 'Live', polling: 'Every 5 s', paused: 'Paused', broken: 'Disconnected' })[kind] ??
  kind;

/** Moves the focus to the content. A plain link to #main would change the address, which names the page. */
function skip(event: Event): void {
  event.preventDefault();
  document.getElementById('main')?.focus();
}

const Sign = () =>
  html`<svg viewBox="0 0 24 24" fill="none" stroke="currentColor" stroke-width="2.4" stroke-linecap="round" aria-hidden="true"><path d="M3 20v-7a9 9 0 0 1 18 0v7" /><path d="M8.5 20v-6.5a3.5 3.5 0 0 1 7 0V20" /></svg>`;

/** Stands below a page that still lacks figures. */
function Loading() {
  const { kind } = useStore(liveState);
  if (!useStore(isLoading) || kind === 'broken') return null;
  return html`<p class="loading muted">${kind === 'paused' ? 'Live updates are paused. Resume them to load this page.' : 'Loading…'}</p>`;
}

/** Says how old the figures are when the node does not answer. */
function Banner({ node }: { node: string | null }) {
  const state = useStore(liveState);
  const others = useOtherNodes();
  const [now, setNow] = useState(Date.now());
  const isBroken = state.kind === 'broken';
  useEffect(() => {
    if (!isBroken) return;
    const timer = setInterval(() => setNow(Date.now()), 500);
    return () => clearInterval(timer);
  }, [isBroken]);
  if (!isBroken) return null;
  const wait = Math.max(0, Math.ceil((state.retryAt - now) / 1000));
  return html`<div class="banner" role="status"><b>Disconnected since ${timeOfDay(state.since)}.</b> Node ${node} is not responding, so the data on this page may be out of date.
    ${wait > 0 ? ` Retrying in ${wait} s` : ' Retrying'}. <button class="link" onClick=${retryNow}>Retry now</button>
    ${others.length > 0 && html`, or switch to ${others.map(({ name, address }, index) => html`${index > 0 && ' or '}<a href=${`${address}${location.hash}`}>${name}</a>`)}`}.</div>`;
}

function Keys({ close }: { close: () => void }) {
  const isOn = useStore(hasKeys);
  const keys = [
    ['/', 'filter the list'],
    ['↑ ↓', 'go to the previous or next row'],
    ['Enter', 'open the selected row'],
    ['p', 'pause or resume live updates'],
    ['t', 'switch between dark and light theme'],
    ['?', 'show these shortcuts'],
    ['Esc', 'close a dialog or leave a field'],
  ];
  return html`<${Box} title="Keyboard shortcuts" close=${close}><form method="dialog"><h1>Keyboard shortcuts</h1>
    <dl class="kv">${keys.map(([key, does]) => html`<dt><kbd>${key}</kbd></dt><dd>${does}</dd>`)}</dl>
    <label class="tools"><input type="checkbox" checked=${isOn} onChange=${() => setKeys(!isOn)} /> Use single-key shortcuts</label>
    <div class="tools"><button class="btn first">Close</button></div></form></${Box}>`;
}
