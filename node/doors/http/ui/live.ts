// Live figures for the web UI: one event stream a tab, with the answers to the GET requests that its page shows, whenever they change.
//
//   viewers ──► views, one for each path and audience ──► the management API, once a second for all viewers of a view
//
// State owned: streams and views. Invariants: a view has one request under way at most, and a slow one delays no other; a stream whose client does
// not read gets no further answers until it does, and then the newest; when the rights of users change, each stream gets the views of its user as of now.
// Streams are bounded for the node and for each login.

import type { ServerResponse } from 'node:http';
import type { Principal } from '../../../broker/api.ts';

export interface LiveOptions {
  readonly milliseconds: number;
  readonly streamsMax: number;
  readonly streamsOfLoginMax: number;
}

export interface LiveSources {
  /** Returns the API's answer as JSON, also if it is an error. Rejects only if Warren itself fails. */
  read(principal: Principal, path: string): Promise<{ readonly status: number; readonly json: string }>;
  /** Users with the same audience get the same answer. */
  audienceOf(principal: Principal, path: string): string;
  failed(path: string, error: unknown): void;
}

export interface Viewer {
  readonly principal: Principal;
  /** The version of the users and their rights. */
  readonly version: number;
}

export interface Watcher {
  /** Streams of one login count together. */
  readonly login: string;
  /** The user as of now; null: signed out, or not allowed to watch any more. */
  viewer(): Viewer | null;
}

/** The most paths that one page can watch at a time. */
export const pathsMax = 12;

interface Stream {
  readonly response: ServerResponse;
  readonly watcher: Watcher;
  readonly paths: readonly string[];
  /** Version of the rights that `views` follow. */
  version: number;
  views: readonly View[];
  /** The last answer that was sent for each view. */
  readonly sent: WeakMap<View, string>;
}

interface View {
  readonly key: string;
  readonly path: string;
  readonly principal: Principal;
  readonly streams: Set<Stream>;
  isReading: boolean;
  /** The event with the latest answer; empty: there is none yet. */
  event: string;
  readAt: number;
}

export class Live {
  readonly #options: LiveOptions;
  readonly #sources: LiveSources;
  readonly #views = new Map<string, View>();
  readonly #streams = new Set<Stream>();
  #timer: NodeJS.Timeout | null = null;

  constructor(options: LiveOptions, sources: LiveSources) {
    this.#options = options;
    this.#sources = sources;
  }

  /** Opens a stream. `viewer`: the user behind `watcher`. False: there are too many streams already, and nothing was written. */
  open(response: ServerResponse, watcher: Watcher, viewer: Viewer, paths: readonly string[]): boolean {
    const ofLogin = [...this.#streams].filter((stream) => stream.watcher.login === watcher.login).length;
    if (this.#streams.size >= this.#options.streamsMax || ofLogin >= this.#options.streamsOfLoginMax) return false;
    const stream: Stream = {
      response,
      watcher,
      paths: [...new Set(paths)],
      version: 0,
      views: [],
      sent: new WeakMap(),
    };
    this.#streams.add(stream);
    response.on('close', () => this.#close(stream));
    response.writeHead(200, {
      'content-type': 'text/event-stream',
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
      // A proxy such as nginx would gather events before it passes them on.
      'x-accel-buffering': 'no',
    });
    response.write(':\n\n');
    this.#show(stream, viewer);
    this.#timer ??= setInterval(() => this.#tick(), this.#options.milliseconds).unref();
    return true;
  }

  /** Gives a stream the views of its user. */
  #show(stream: Stream, viewer: Viewer): void {
    const earlier = stream.views;
    stream.version = viewer.version;
    stream.views = stream.paths.map((path) => this.#viewOf(viewer, path));
    for (const view of stream.views) view.streams.add(stream);
    for (const view of earlier) if (!stream.views.includes(view)) this.#leave(stream, view);
    for (const view of stream.views)
      if (performance.now() - view.readAt < this.#options.milliseconds) this.#send(stream, view);
      else this.#read(view);
  }

  #leave(stream: Stream, view: View): void {
    view.streams.delete(stream);
    if (view.streams.size === 0) this.#views.delete(view.key);
  }

  #viewOf({ principal }: Viewer, path: string): View {
    const key = `${this.#sources.audienceOf(principal, path)}\n${path}`;
    const known = this.#views.get(key);
    if (known !== undefined) return known;
    const view = { key, path, principal, streams: new Set<Stream>(), isReading: false, event: '', readAt: -Infinity };
    this.#views.set(key, view);
    return view;
  }

  #tick(): void {
    for (const stream of this.#streams) {
      try {
        this.#follow(stream);
      } catch (error) {
        this.#sources.failed(stream.paths.join(' '), error);
        stream.response.destroy();
        this.#close(stream);
      }
    }
    for (const view of this.#views.values()) this.#read(view);
  }

  #follow(stream: Stream): void {
    const viewer = stream.watcher.viewer();
    if (viewer === null) {
      stream.response.end('event: signed-out\ndata: {}\n\n');
      return this.#close(stream);
    }
    // An empty comment shows both sides that the connection still works.
    if (!stream.response.writableNeedDrain) stream.response.write(':\n\n');
    if (viewer.version !== stream.version) this.#show(stream, viewer);
  }

  #read(view: View): void {
    if (view.isReading) return;
    view.isReading = true;
    const { path, principal } = view;
    this.#sources
      .read(principal, path)
      .then(({ status, json }) => {
        view.event = `data: {"path":${JSON.stringify(path)},"status":${status},"body":${json}}\n\n`;
        view.readAt = performance.now();
        for (const stream of view.streams) this.#send(stream, view);
      })
      .catch((error: unknown) => this.#sources.failed(path, error))
      .finally(() => {
        view.isReading = false;
      });
  }

  #send({ response, sent }: Stream, view: View): void {
    if (response.writableNeedDrain || response.writableEnded || sent.get(view) === view.event) return;
    sent.set(view, view.event);
    response.write(view.event);
  }

  #close(stream: Stream): void {
    this.#streams.delete(stream);
    for (const view of stream.views) this.#leave(stream, view);
    if (this.#streams.size > 0 || this.#timer === null) return;
    clearInterval(this.#timer);
    this.#timer = null;
  }
}
