// Feeds that this node serves. A feed tells a node without a replica of a group what happens to its pipe, from the replica here.
//
//   feedOpen → (wait until applied) → watch the machine, report its state (`resume`), `opened` → events, one frame per turn → closed
//
// State owned: one feed per (node, group), with the events of this turn. A feed ends when the origin closes it or opens a newer one, when the origin
// cannot be reached, when its lane is full, or when the replica here is no longer readable. The origin then opens another feed and reads the state
// again, so nothing is stored for an origin that is away or slow.
//
// Invariants: the frames of a feed are numbered without gaps; after a frame that could not be sent, the feed sends no more; the machine has a sink
// for another node's pipe exactly while its feed is open here.

import { commandCountOf } from '../machine/batch.ts';
import type { Machine, PipeId, PipeSink } from '../machine/machine.ts';
import type { FeedOptions } from '../options.ts';
import { type FeedHead, type FeedOpen, FeedWriter } from './feed-wire.ts';
import { EntryShare, encodeEntry } from './whole-entries.ts';

/** A replica on this node that may be read. */
export interface ReadableGroup {
  readonly machine: Machine & { consumersOf?(pipe: PipeId): readonly number[] };
}

export interface FeedServerContext {
  readonly limits: FeedOptions;
  now(): number;
  /** Returns the group if there is a readable replica here. */
  readable(group: number): ReadableGroup | undefined;
  /** False if the frame could not be sent. */
  sendEvents(node: number, frame: Buffer): boolean;
  sendClosed(node: number, feed: number, group: number): void;
  /** The payload of an entry that was applied, if it is in memory. */
  payload(group: number, entry: number): Buffer | null;
  /** Sends an entry, if that node takes entries. Not repeated if it is lost. */
  sendEntry(node: number, pieces: readonly Buffer[]): void;
  /** Calls `turnEnded` at the end of this turn. */
  schedule(): void;
}

interface Served {
  readonly node: number;
  readonly open: FeedOpen;
  readonly writer: FeedWriter;
  readonly group: ReadableGroup;
  readonly share: EntryShare;
  /** The machine has reached the state that the origin had seen, and reports its events. */
  begun: boolean;
  /** The feed is closed if the machine has not reached that state by this time. */
  readonly waitUntil: number;
  lastNumber: number;
  sentAt: number;
  /** The feed has events of this turn. */
  isDirty: boolean;
  /** A frame was lost, or the feed was replaced: it sends no more. */
  ended: boolean;
}

export class FeedServer {
  readonly #context: FeedServerContext;
  readonly #byNode = new Map<number, Map<number, Served>>();
  /** Feeds with events of this turn. */
  #dirty: Served[] = [];
  /** Feeds whose replica has not reached the origin's state yet. */
  readonly #waiting = new Set<Served>();

  constructor(context: FeedServerContext) {
    this.#context = context;
  }

  open(node: number, open: FeedOpen): void {
    const { limits } = this.#context;
    const known = this.#byNode.get(node)?.get(open.group);
    // An older request that took another way and was overtaken.
    if (known !== undefined && !isNewer(open, known.open)) return;
    if (known !== undefined) this.#end(known);
    const group = this.#context.readable(open.group);
    if (group === undefined) return this.#context.sendClosed(node, open.feed, open.group);
    const now = this.#context.now();
    const served: Served = {
      node,
      open,
      group,
      writer: new FeedWriter(),
      share: new EntryShare(),
      begun: false,
      waitUntil: now + limits.waitMilliseconds,
      lastNumber: 0,
      sentAt: now,
      isDirty: false,
      ended: false,
    };
    const feeds = this.#byNode.get(node);
    if (feeds === undefined) this.#byNode.set(node, new Map([[open.group, served]]));
    else feeds.set(open.group, served);
    this.#waiting.add(served);
    this.#beginIfReady(served);
  }

  /** The origin has closed the feed. */
  close(node: number, group: number, feed: number): void {
    const served = this.#byNode.get(node)?.get(group);
    if (served !== undefined && served.open.feed === feed) this.#end(served);
  }

  /** Entries of this group were applied. */
  applied(group: number): void {
    if (this.#waiting.size === 0) return;
    for (const served of [...this.#waiting]) if (served.open.group === group) this.#beginIfReady(served);
  }

  /** The replica's state was replaced, or it is no longer readable. */
  groupChanged(group: number): void {
    for (const served of [...this.#ofGroup(group)]) this.#refuse(served);
  }

  /** Sends the events of this turn. */
  turnEnded(): void {
    if (this.#dirty.length === 0) return;
    const dirty = this.#dirty;
    this.#dirty = [];
    for (const served of dirty) {
      served.isDirty = false;
      if (this.#byNode.get(served.node)?.get(served.open.group) !== served) continue;
      if (!served.ended && served.writer.bytes > 0) this.#flush(served);
      if (served.ended) this.#refuse(served);
    }
  }

  /** Sends a heartbeat on idle feeds, which also tells how far this replica has applied. Closes feeds that waited too long. */
  tick(): void {
    const { limits } = this.#context;
    const now = this.#context.now();
    for (const feeds of this.#byNode.values())
      for (const served of [...feeds.values()]) {
        if (!served.begun && now >= served.waitUntil) this.#refuse(served);
        else if (now - served.sentAt >= limits.heartbeatMilliseconds) {
          this.#flush(served);
          if (served.ended) this.#refuse(served);
        }
      }
  }

  *#ofGroup(group: number): Generator<Served> {
    for (const feeds of this.#byNode.values()) {
      const served = feeds.get(group);
      if (served !== undefined) yield served;
    }
  }

  #beginIfReady(served: Served): void {
    const { node, open, group, writer } = served;
    const { machine } = group;
    if (machine.appliedIndex < open.minApplied) return;
    const pipe = { node, incarnation: open.incarnation };
    served.begun = true;
    this.#waiting.delete(served);
    machine.watch(pipe, this.#sink(served));
    const nextLeases = new Map(open.consumers.map(({ consumer, nextLease }) => [consumer, nextLease]));
    // A consumer that the origin did not name was created after its request, so none of its leases was delivered yet.
    machine.resume(pipe, (consumer) => nextLeases.get(consumer) ?? 0);
    writer.opened(machine.lastSequence(pipe), machine.isFenced(pipe), machine.consumersOf?.(pipe) ?? []);
    this.#markDirty(served);
  }

  #sink(served: Served): PipeSink {
    const { writer } = served;
    return {
      batchApplied: (sequence) => {
        if (served.ended) return;
        writer.batchApplied(sequence);
        this.#markDirty(served);
      },
      result: (sequence, ordinal, code, value, extra, text) => {
        if (served.ended) return;
        writer.result(sequence, ordinal, code, value, extra, text);
        this.#markDirty(served);
      },
      lease: (lease) => {
        if (served.ended) return;
        if (served.share.isNew(lease.entryIndex)) this.#beginEntry(served, lease.entryIndex);
        served.share.leased();
        writer.lease(lease);
        this.#markDirty(served);
      },
      consumerCancelled: (consumer) => {
        if (served.ended) return;
        writer.consumerCancelled(consumer);
        this.#markDirty(served);
      },
      reserveRecalled: (consumer) => {
        if (served.ended) return;
        writer.reserveRecalled(consumer);
        this.#markDirty(served);
      },
      fenced: () => {
        if (served.ended) return;
        writer.fenced();
        this.#markDirty(served);
      },
    };
  }

  /** Events are sent at the end of the turn, so the entry arrives before them. */
  #beginEntry({ node, open, share }: Served, entry: number): void {
    const payload = this.#context.payload(open.group, entry);
    const isSmall = payload !== null && payload.length <= 2 * this.#context.limits.frameBytes;
    if (share.begin(entry, isSmall ? commandCountOf(payload) : null))
      this.#context.sendEntry(node, encodeEntry(open.group, entry, payload!));
  }

  #markDirty(served: Served): void {
    if (!served.isDirty) {
      served.isDirty = true;
      this.#dirty.push(served);
      this.#context.schedule();
    }
    if (served.writer.bytes >= this.#context.limits.frameBytes) this.#flush(served);
  }

  #flush(served: Served): void {
    const { node, open, group, writer } = served;
    const number = ++served.lastNumber;
    const head: FeedHead = { feed: open.feed, group: open.group, number, applied: group.machine.appliedIndex };
    served.sentAt = this.#context.now();
    // The machine may be calling the sink at this moment. Its further events are dropped, and the feed is closed at the end of the turn.
    if (!this.#context.sendEvents(node, writer.take(head))) served.ended = true;
  }

  #refuse(served: Served): void {
    const { node, open } = served;
    this.#end(served);
    this.#context.sendClosed(node, open.feed, open.group);
  }

  #end(served: Served): void {
    const { node, open, group } = served;
    served.ended = true;
    this.#waiting.delete(served);
    const feeds = this.#byNode.get(node);
    if (feeds?.get(open.group) !== served) return;
    feeds.delete(open.group);
    if (feeds.size === 0) this.#byNode.delete(node);
    if (served.begun) group.machine.watch({ node, incarnation: open.incarnation }, null);
  }
}

const isNewer = (open: FeedOpen, known: FeedOpen): boolean =>
  open.incarnation > known.incarnation || (open.incarnation === known.incarnation && open.feed > known.feed);
