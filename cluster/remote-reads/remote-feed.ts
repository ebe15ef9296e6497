// Feeds that this node follows. If it has batches or consumers in a group that it cannot read here, a replica on another node reports what happens to
// its pipe.
//
//   wanted → opening (feedOpen was sent; results and leases may arrive already) → open → lost: opened again, on another node if possible
//
// The leader is asked first, because it applies entries first. A feed is lost by a gap in its frames, by silence, when its server closes it, and when
// a batch of this node waits while the server applies nothing. It moves when another node becomes the leader.
//
// State owned: the wanted groups, the feed of each, and the applied index that was seen of each. Events go to pipes and sessions at once.
//
// Invariants: only frames of a group's newest feed count, in their order; a state older than one seen before is never used (the server waits until it
// has reached that index); a lease reaches the sessions once, because leases below the next expected one are dropped.

import type { FeedOptions } from '../options.ts';
import type { Pipe } from '../origin/pipe.ts';
import type { Feed } from './feed.ts';
import {
  decodeFeedHead,
  encodeFeedClose,
  encodeFeedOpen,
  type FeedClose,
  type FeedConsumer,
  type FeedVisitor,
  readFeedEvents,
} from './feed-wire.ts';

export interface RemoteFeedsContext {
  readonly limits: FeedOptions;
  now(): number;
  incarnation(): number;
  /** Reachable nodes with a replica of the group, the preferred one first; never this node. */
  sources(group: number): readonly number[];
  pipe(group: number): Pipe;
  sessions(): Feed | null;
  /** This incarnation has ended. */
  fenced(): void;
  sendOpen(node: number, frame: Buffer): boolean;
  sendClose(node: number, frame: Buffer): void;
  /** Events arrived: calls the sessions at the end of the turn. */
  heard(): void;
}

interface RemoteFeed {
  readonly group: number;
  /** 0 if no feed is open. */
  feed: number;
  source: number;
  isOpen: boolean;
  nextNumber: number;
  heardAt: number;
  /** The source's applied index as last reported. */
  sourceApplied: number;
  /** When `sourceApplied` last changed. */
  movedAt: number;
  /** The highest applied index whose events arrived here, from any source. */
  seen: number;
  /** Sources that failed; until this time other sources are preferred. */
  readonly avoidedUntil: Map<number, number>;
  /** When to choose a source again. */
  retryAt: number;
}

export class RemoteFeeds {
  readonly #context: RemoteFeedsContext;
  readonly #feeds = new Map<number, RemoteFeed>();
  #lastFeed = 0;

  constructor(context: RemoteFeedsContext) {
    this.#context = context;
  }

  has(group: number): boolean {
    return this.#feeds.has(group);
  }

  /** The applied index that was seen of the group; 0 if none. */
  seen(group: number): number {
    return this.#feeds.get(group)?.seen ?? 0;
  }

  /** Follows this group on another node from now on. `seen`: the applied index that sessions have seen already. */
  want(group: number, seen: number): void {
    if (this.#feeds.has(group)) return;
    const feed: RemoteFeed = {
      group,
      feed: 0,
      source: 0,
      isOpen: false,
      nextNumber: 1,
      heardAt: 0,
      sourceApplied: 0,
      movedAt: 0,
      seen,
      avoidedUntil: new Map(),
      retryAt: 0,
    };
    this.#feeds.set(group, feed);
    this.#open(feed);
  }

  /** Stops following a group: the replica here is readable, or the group has ended. */
  leave(group: number): void {
    const feed = this.#feeds.get(group);
    if (feed === undefined) return;
    this.#feeds.delete(group);
    this.#close(feed);
  }

  /** A new incarnation began: opens all feeds again. */
  restart(): void {
    for (const feed of this.#feeds.values()) {
      this.#close(feed);
      this.#open(feed);
    }
  }

  /** Leaders, or the ways to nodes, may have changed. */
  routesChanged(): void {
    for (const feed of this.#feeds.values()) {
      const best = this.#bestSource(feed);
      if (feed.feed === 0 || best === 0 || best === feed.source) continue;
      this.#close(feed);
      this.#open(feed);
    }
  }

  /** False if the frame is malformed. */
  events(from: number, frame: Buffer): boolean {
    const head = decodeFeedHead(frame);
    if (head === null) return false;
    const feed = this.#feeds.get(head.group);
    if (feed === undefined || head.feed !== feed.feed || from !== feed.source) {
      // Events of an earlier feed, or of an earlier process here: tells the server to stop.
      this.#context.sendClose(from, encodeFeedClose({ feed: head.feed, group: head.group, byServer: false }));
      return true;
    }
    if (head.number !== feed.nextNumber) {
      this.#reopen(feed);
      return true;
    }
    const now = this.#context.now();
    feed.nextNumber++;
    feed.heardAt = now;
    if (head.applied !== feed.sourceApplied) {
      feed.sourceApplied = head.applied;
      feed.movedAt = now;
    }
    this.#context.heard();
    if (!readFeedEvents(frame, this.#visitor(feed))) {
      this.#reopen(feed);
      return false;
    }
    feed.seen = Math.max(feed.seen, head.applied);
    return true;
  }

  /** A server closed a feed. */
  closed(from: number, close: FeedClose): void {
    const feed = this.#feeds.get(close.group);
    if (feed !== undefined && feed.feed === close.feed && feed.source === from) this.#reopen(feed);
  }

  tick(): void {
    const now = this.#context.now();
    const { silenceMilliseconds, lagMilliseconds } = this.#context.limits;
    for (const feed of this.#feeds.values()) {
      if (feed.feed === 0) {
        if (now >= feed.retryAt) this.#open(feed);
        continue;
      }
      if (now - feed.heardAt > silenceMilliseconds) this.#reopen(feed);
      else if (
        now - feed.movedAt > lagMilliseconds &&
        this.#context.pipe(feed.group).unappliedMilliseconds > lagMilliseconds &&
        this.#context.sources(feed.group).some((source) => source !== feed.source)
      )
        this.#reopen(feed);
    }
    this.routesChanged();
  }

  #open(feed: RemoteFeed): void {
    const context = this.#context;
    const now = context.now();
    const source = this.#bestSource(feed);
    feed.feed = 0;
    feed.isOpen = false;
    feed.retryAt = now + context.limits.retryMilliseconds;
    if (source === 0) return;
    const consumers: FeedConsumer[] = [...(context.sessions()?.consumersOf(feed.group) ?? [])];
    const number = ++this.#lastFeed;
    const { group, seen: minApplied } = feed;
    const open = { feed: number, group, incarnation: context.incarnation(), minApplied, consumers };
    feed.source = source;
    if (!context.sendOpen(source, encodeFeedOpen(open))) return this.#avoid(feed);
    feed.feed = number;
    feed.nextNumber = 1;
    feed.heardAt = now;
    feed.movedAt = now;
    feed.sourceApplied = 0;
  }

  #close(feed: RemoteFeed): void {
    if (feed.feed === 0) return;
    this.#context.sendClose(feed.source, encodeFeedClose({ feed: feed.feed, group: feed.group, byServer: false }));
    feed.feed = 0;
  }

  /** Opens the feed on another source: at once if this one had served, otherwise after a pause. */
  #reopen(feed: RemoteFeed): void {
    const served = feed.isOpen;
    this.#close(feed);
    this.#avoid(feed);
    feed.isOpen = false;
    if (served) this.#open(feed);
    else feed.retryAt = this.#context.now() + this.#context.limits.retryMilliseconds;
  }

  #avoid(feed: RemoteFeed): void {
    feed.avoidedUntil.set(feed.source, this.#context.now() + this.#context.limits.avoidMilliseconds);
  }

  /** The first source that did not fail lately, else the one that failed first; 0 if there is none. */
  #bestSource({ group, avoidedUntil }: RemoteFeed): number {
    const now = this.#context.now();
    let best = 0;
    let bestUntil = Number.POSITIVE_INFINITY;
    for (const source of this.#context.sources(group)) {
      const until = avoidedUntil.get(source) ?? 0;
      if (until <= now) return source;
      if (until >= bestUntil) continue;
      best = source;
      bestUntil = until;
    }
    return best;
  }

  #visitor(feed: RemoteFeed): FeedVisitor {
    const { group } = feed;
    const { feed: number } = feed;
    const pipe = this.#context.pipe(group);
    const sessions = this.#context.sessions();
    // An event may end this feed, for example when the incarnation or the group ends. Later events of the frame are then ignored.
    const counts = () => feed.feed === number && this.#feeds.get(group) === feed;
    return {
      batchApplied: (sequence) => {
        if (counts()) pipe.applied(sequence);
      },
      result: (sequence, ordinal, code, value, extra, text) => {
        if (counts()) pipe.result(sequence, ordinal, code, value, extra, text);
      },
      lease: (lease) => {
        if (!counts() || sessions === null || lease.leaseOrdinal < sessions.nextLease(group, lease.consumer)) return;
        sessions.lease(group, lease);
      },
      consumerCancelled: (consumer) => {
        if (counts()) sessions?.consumerCancelled(group, consumer);
      },
      reserveRecalled: (consumer) => {
        if (counts()) sessions?.reserveRecalled(group, consumer);
      },
      fenced: () => {
        if (counts()) this.#context.fenced();
      },
      opened: (lastSequence, fenced, existing) => {
        if (!counts()) return;
        feed.isOpen = true;
        if (fenced) return this.#context.fenced();
        pipe.applied(lastSequence);
        sessions?.reconciled(group, (consumer) => existing.has(consumer));
      },
    };
  }
}
