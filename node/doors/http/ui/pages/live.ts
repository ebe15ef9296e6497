// Live figures: one event stream for the whole page. Elements name the paths of the API that they show, and get the latest answer for each.
//
//   connecting ──► live ──► broken ──► connecting        too many streams: polling
//
// State owned: the wanted paths, their latest answers, the stream. A hidden tab has no stream: a browser opens only six connections to a host.

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { ask, isSignedOut, RequestError, session, signedOut } from './requests.ts';
import { Store } from './store.ts';

export interface Answer<T> {
  readonly status: number;
  readonly body: T;
  /** Milliseconds since 1970, by this browser's clock. */
  readonly at: number;
}

export type LiveState =
  | { readonly kind: 'connecting' | 'live' | 'polling' | 'paused' }
  /** Milliseconds since 1970. */
  | { readonly kind: 'broken'; readonly since: number; readonly retryAt: number };

export const liveState = new Store<LiveState>({ kind: 'connecting' });

/** True while an element waits for its first answer. */
export const isLoading = new Store(false);

/** A stream that is silent for this time is broken: the server writes to it every second. */
const silenceMilliseconds = 12_000;
const pollMilliseconds = 5000;
const retryMillisecondsMax = 10_000;
const answersMax = 64;

const wanted = new Map<string, Set<() => void>>();
const answers = new Map<string, Answer<unknown>>();
let connection: { readonly paths: string; readonly end: AbortController } | null = null;
let isPaused = false;
let heardAt = Date.now();
let failures = 0;
let retry: ReturnType<typeof setTimeout> | undefined;
let isScheduled = false;

/** Returns the latest answer for this path, or null if there is none yet. `path` null: always null. */
export function useLive<T>(path: string | null): Answer<T> | null {
  const [, draw] = useState(0);
  useLayoutEffect(() => {
    if (path === null) return;
    const changed = () => draw((times) => times + 1);
    const listeners = wanted.get(path) ?? new Set();
    wanted.set(path, listeners.add(changed));
    schedule();
    return () => {
      listeners.delete(changed);
      if (listeners.size === 0 && wanted.get(path) === listeners) wanted.delete(path);
      schedule();
    };
  }, [path]);
  return path === null ? null : ((answers.get(path) as Answer<T> | undefined) ?? null);
}

/** Returns the latest value that was not null, so that figures stay visible until the next ones are loaded. */
export function useLast<T>(value: T | null): T | null {
  const last = useRef<T | null>(null);
  if (value !== null) last.current = value;
  return last.current;
}

function noteLoading(): void {
  const lacks = [...wanted.keys()].some((path) => !answers.has(path));
  if (lacks !== isLoading.value) isLoading.set(lacks);
}

export function pause(on: boolean): void {
  isPaused = on;
  schedule();
}

/** Requests all shown paths again, after a change. */
export function refresh(): void {
  for (const path of wanted.keys()) void poll(path).catch(() => {});
}

export function retryNow(): void {
  failures = 0;
  close();
  schedule();
}

function schedule(): void {
  if (isScheduled) return;
  isScheduled = true;
  setTimeout(() => {
    isScheduled = false;
    noteLoading();
    connect();
  });
}

function close(): void {
  clearTimeout(retry);
  connection?.end.abort();
  connection = null;
}

function connect(): void {
  const paths = [...wanted.keys()].sort();
  const isIdle = paths.length === 0 || document.hidden || isPaused || session.value?.user == null;
  const key = isIdle ? '' : paths.join('\n');
  if (key === (connection?.paths ?? '')) return;
  close();
  if (isPaused) liveState.set({ kind: 'paused' });
  if (isIdle) return;
  const end = new AbortController();
  connection = { paths: key, end };
  if (liveState.value.kind === 'paused') liveState.set({ kind: 'connecting' });
  const { signal } = end;
  // A stream is also aborted when the page needs other paths. Only an error or a long silence means that the connection is lost.
  follow(paths, end).catch(() => {
    if (!signal.aborted || signal.reason instanceof RequestError) lost();
  });
}

async function follow(paths: readonly string[], end: AbortController): Promise<void> {
  const query = new URLSearchParams(paths.map((path) => ['path', path]));
  const watch = setInterval(() => {
    if (Date.now() - heardAt > silenceMilliseconds) end.abort(new RequestError(0, 'silence'));
  }, 1000);
  const { signal } = end;
  heardAt = Math.max(heardAt, Date.now() - silenceMilliseconds / 2);
  try {
    const response = await fetch(`ui/live?${query}`, { signal, headers: { 'x-warren-ui': 'live' } });
    if (response.status === 429) return void (await pollAll(paths, signal));
    if (isSignedOut(response.status, '')) return signedOut();
    if (!response.ok || response.body === null) throw new RequestError(response.status, 'no stream');
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let text = '';
    for (;;) {
      const { done, value } = await reader.read();
      if (done) throw new RequestError(0, 'the stream ended');
      heard('live');
      const events = (text + value).split('\n\n');
      text = events.pop()!;
      for (const event of events) take(event);
    }
  } finally {
    clearInterval(watch);
  }
}

function heard(kind: 'live' | 'polling'): void {
  heardAt = Date.now();
  failures = 0;
  if (liveState.value.kind !== kind) liveState.set({ kind });
}

function take(event: string): void {
  if (event.startsWith('event: signed-out')) return signedOut();
  if (!event.startsWith('data: ')) return;
  const { path, status, body } = JSON.parse(event.slice('data: '.length));
  answered(path, status, body);
}

function answered(path: string, status: number, body: unknown): void {
  answers.delete(path);
  answers.set(path, { status, body, at: Date.now() });
  if (answers.size > answersMax) answers.delete(answers.keys().next().value!);
  for (const changed of [...(wanted.get(path) ?? [])]) changed();
  noteLoading();
}

async function poll(path: string): Promise<void> {
  try {
    answered(path, 200, await ask(path, { isLive: true }));
  } catch (error) {
    if (!(error instanceof RequestError) || error.status === 0) throw error;
    answered(path, error.status, { reason: error.message });
  }
}

/** Requests all paths every few seconds, when the node allows no further stream. After a minute, the page tries a stream again. */
async function pollAll(paths: readonly string[], signal: AbortSignal): Promise<void> {
  for (let round = 0; round < 12; round++) {
    await Promise.all(paths.map(poll));
    if (signal.aborted) return;
    heard('polling');
    await new Promise((resolve) => setTimeout(resolve, pollMilliseconds));
    if (signal.aborted) return;
  }
  connection = null;
  schedule();
}

function lost(): void {
  const wait = Math.min(retryMillisecondsMax, 1000 * 2 ** failures++);
  const known = liveState.value;
  const since = known.kind === 'broken' ? known.since : heardAt;
  liveState.set({ kind: 'broken', since, retryAt: Date.now() + wait });
  connection = null;
  clearTimeout(retry);
  retry = setTimeout(schedule, wait);
}

document.addEventListener('visibilitychange', schedule);
session.subscribe(schedule);
