// The frames by which a node follows a group on another node, little-endian. `wire.ts` names the kinds.
//
//   feedOpen    u64 feed, u32 group, u64 incarnation, u64 minApplied, u32 count, per consumer: u32 number, u64 next lease
//   feedEvents  u64 feed, u32 group, u32 number, u64 applied, then events, each a u8 kind and its numbers
//   feedClose   u64 feed, u32 group, u8 1: from the node that serves it
//   query       u64 request, u32 group, u8 what, then messages: u64 entry, u32 count, u32 ordinal each; status: u32 uid
//   answer      u64 request, u32 number, u8 state, then records of messages, or the status as JSON
//
// A record of an answer never spans two frames. It is `missing`, a `piece` of a body (a part), or a `message` with the rest of its body; the pieces
// of a message precede it. Pieces and messages are views of the frame and of the bytes read, never copies.
//
// Only the writer keeps state: it gathers the events of one turn.

import { ResultCode } from '../machine/commands.ts';
import { blankLease, type NewLease, type PipeId, type PipeSink, type QueueStatus } from '../machine/machine.ts';
import type { MessageView } from '../machine/message-view.ts';
import { readU64, viewOf, writeU64 } from '../peers/wire.ts';

export interface FeedOpen extends Pick<PipeId, 'incarnation'> {
  /** Ascends with every feed that a process opens. */
  readonly feed: number;
  readonly group: number;
  /** The applied index of the state that the origin has seen: an older state would take it back in time. */
  readonly minApplied: number;
  /** The origin's consumers in this group, each with the lowest lease that was not delivered to it yet. */
  readonly consumers: readonly FeedConsumer[];
}
export interface FeedConsumer {
  readonly consumer: number;
  readonly nextLease: number;
}
export interface FeedHead {
  readonly feed: number;
  readonly group: number;
  /** Number of this frame in its feed, from 1. A gap means that a frame was lost. */
  readonly number: number;
  /** The applied index of the serving replica. */
  readonly applied: number;
}
export interface FeedClose {
  readonly feed: number;
  readonly group: number;
  readonly byServer: boolean;
}
/** Receives the events of a frame. */
export interface FeedVisitor extends PipeSink {
  /** The whole state was reported. `existing`: all consumers of the pipe in the group, also ones that the origin did not name. */
  opened(lastSequence: number, fenced: boolean, existing: ReadonlySet<number>): void;
}

export type Query =
  | {
      readonly what: 'messages';
      readonly request: number;
      readonly group: number;
      readonly entry: number;
      readonly ordinals: readonly number[];
    }
  | { readonly what: 'status'; readonly request: number; readonly group: number; readonly uid: number };

/** `unavailable`: this node cannot know, because its replica is behind or gone. */
export const answerStates = ['more', 'last', 'unavailable', 'status'] as const;
export type AnswerState = (typeof answerStates)[number];
export interface AnswerHead {
  readonly request: number;
  /** Number of the frame in its answer, from 0. */
  readonly number: number;
  readonly state: AnswerState;
}

const openHeadBytes = 32;
const consumerBytes = 12;
const eventsHeadBytes = 24;
const closeBytes = 13;
const queryHeadBytes = 13;
const answerHeadBytes = 13;
const ordinalsMax = 65_536;

/**
 * `acquired`: a lease of a message that earlier consumers acquired, with their count. Machines count that from version 5 on, which comes into force
 * once every node knows this event. Before that the count is 0, and a plain `lease` is sent. In the same way `recalled` begins with version 12.
 */
const EventKind = {
  applied: 1,
  result: 2,
  lease: 3,
  cancelled: 4,
  fenced: 5,
  opened: 6,
  acquired: 7,
  recalled: 8,
} as const;
/** Bytes of each event; `opened` is followed by the numbers of consumers, and a `result` with `ResultCode.answered` by u32 bytes and its text. */
const eventBytes: Record<number, number> = { 1: 9, 2: 30, 3: 30, 4: 5, 5: 1, 6: 14, 7: 34, 8: 5 };

const RecordKind = { missing: 0, piece: 1, message: 2 } as const;
const recordHeadBytes = 16;

// ---- opening and closing ----

export function encodeFeedOpen(open: FeedOpen): Buffer {
  const { consumers } = open;
  const frame = Buffer.allocUnsafe(openHeadBytes + consumers.length * consumerBytes);
  const view = viewOf(frame);
  writeU64(view, open.feed, 0);
  view.setUint32(8, open.group, true);
  writeU64(view, open.incarnation, 12);
  writeU64(view, open.minApplied, 20);
  view.setUint32(28, consumers.length, true);
  for (let i = 0, at = openHeadBytes; i < consumers.length; i++, at += consumerBytes) {
    view.setUint32(at, consumers[i]!.consumer, true);
    writeU64(view, consumers[i]!.nextLease, at + 4);
  }
  return frame;
}

/** Null if the frame is malformed, as with all decoders here. */
export function decodeFeedOpen(frame: Buffer): FeedOpen | null {
  if (frame.length < openHeadBytes) return null;
  const view = viewOf(frame);
  const count = view.getUint32(28, true);
  if (frame.length !== openHeadBytes + count * consumerBytes) return null;
  const consumers: FeedConsumer[] = [];
  for (let i = 0, at = openHeadBytes; i < count; i++, at += consumerBytes)
    consumers.push({ consumer: view.getUint32(at, true), nextLease: readU64(view, at + 4) });
  return {
    feed: readU64(view, 0),
    group: view.getUint32(8, true),
    incarnation: readU64(view, 12),
    minApplied: readU64(view, 20),
    consumers,
  };
}

export function encodeFeedClose({ feed, group, byServer }: FeedClose): Buffer {
  const frame = Buffer.allocUnsafe(closeBytes);
  const view = viewOf(frame);
  writeU64(view, feed, 0);
  view.setUint32(8, group, true);
  view.setUint8(12, byServer ? 1 : 0);
  return frame;
}

export function decodeFeedClose(frame: Buffer): FeedClose | null {
  if (frame.length !== closeBytes) return null;
  const view = viewOf(frame);
  return { feed: readU64(view, 0), group: view.getUint32(8, true), byServer: view.getUint8(12) === 1 };
}

// ---- events ----

/** Gathers events until they are taken as one frame. */
export class FeedWriter implements PipeSink {
  #frame: Buffer;
  #view: DataView;
  #end = eventsHeadBytes;

  constructor() {
    this.#frame = Buffer.allocUnsafe(1024);
    this.#view = viewOf(this.#frame);
  }

  /** Bytes of the gathered events. */
  get bytes(): number {
    return this.#end - eventsHeadBytes;
  }

  batchApplied(sequence: number): void {
    const at = this.#begin(EventKind.applied, 0);
    writeU64(this.#view, sequence, at + 1);
  }

  result(sequence: number, ordinal: number, code: ResultCode, value: number, extra: number, text?: string): void {
    const textBytes = text === undefined ? 0 : Buffer.byteLength(text);
    const at = this.#begin(EventKind.result, text === undefined ? 0 : 4 + textBytes);
    const view = this.#view;
    view.setUint8(at + 1, code);
    view.setUint32(at + 2, ordinal, true);
    writeU64(view, sequence, at + 6);
    writeU64(view, value, at + 14);
    writeU64(view, extra, at + 22);
    if (text === undefined) return;
    view.setUint32(at + 30, textBytes, true);
    this.#frame.write(text, at + 34);
  }

  lease(lease: NewLease): void {
    const { consumer, leaseOrdinal, entryIndex, ordinal, redelivered, deliveryCount, acquiredCount } = lease;
    const at = this.#begin(acquiredCount > 0 ? EventKind.acquired : EventKind.lease, 0);
    const view = this.#view;
    view.setUint8(at + 1, redelivered ? 1 : 0);
    view.setUint32(at + 2, consumer, true);
    writeU64(view, leaseOrdinal, at + 6);
    writeU64(view, entryIndex, at + 14);
    view.setUint32(at + 22, ordinal, true);
    view.setUint32(at + 26, deliveryCount, true);
    if (acquiredCount > 0) view.setUint32(at + 30, acquiredCount, true);
  }

  consumerCancelled(consumer: number): void {
    const at = this.#begin(EventKind.cancelled, 0);
    this.#view.setUint32(at + 1, consumer, true);
  }

  reserveRecalled(consumer: number): void {
    const at = this.#begin(EventKind.recalled, 0);
    this.#view.setUint32(at + 1, consumer, true);
  }

  fenced(): void {
    this.#begin(EventKind.fenced, 0);
  }

  opened(lastSequence: number, fenced: boolean, existing: readonly number[]): void {
    const at = this.#begin(EventKind.opened, 4 * existing.length);
    const view = this.#view;
    view.setUint8(at + 1, fenced ? 1 : 0);
    writeU64(view, lastSequence, at + 2);
    view.setUint32(at + 10, existing.length, true);
    for (let i = 0; i < existing.length; i++) view.setUint32(at + 14 + 4 * i, existing[i]!, true);
  }

  /** Takes all gathered events as the body of one frame. Its memory is never written again. */
  take({ feed, group, number, applied }: FeedHead): Buffer {
    const view = this.#view;
    writeU64(view, feed, 0);
    view.setUint32(8, group, true);
    view.setUint32(12, number, true);
    writeU64(view, applied, 16);
    const body = Buffer.from(this.#frame.subarray(0, this.#end));
    this.#end = eventsHeadBytes;
    return body;
  }

  #begin(kind: number, extraBytes: number): number {
    const at = this.#end;
    const end = at + eventBytes[kind]! + extraBytes;
    if (end > this.#frame.length) {
      const larger = Buffer.allocUnsafe(Math.max(2 * this.#frame.length, end));
      this.#frame.copy(larger, 0, 0, at);
      this.#frame = larger;
      this.#view = viewOf(larger);
    }
    this.#view.setUint8(at, kind);
    this.#end = end;
    return at;
  }
}

export function decodeFeedHead(frame: Buffer): FeedHead | null {
  if (frame.length < eventsHeadBytes) return null;
  const view = viewOf(frame);
  return {
    feed: readU64(view, 0),
    group: view.getUint32(8, true),
    number: view.getUint32(12, true),
    applied: readU64(view, 16),
  };
}

/** Passes the events of a frame to the visitor, in order. False if one was malformed; the events before it were passed on. */
export function readFeedEvents(frame: Buffer, visitor: FeedVisitor): boolean {
  const view = viewOf(frame);
  const lease = blankLease();
  let at = eventsHeadBytes;
  while (at < frame.length) {
    const kind = view.getUint8(at);
    let end = at + (eventBytes[kind] ?? frame.length);
    if (end > frame.length) return false;
    switch (kind) {
      case EventKind.applied:
        visitor.batchApplied(readU64(view, at + 1));
        break;
      case EventKind.result: {
        const code = view.getUint8(at + 1) as ResultCode;
        const hasText = code === ResultCode.answered;
        if (hasText) end += 4 + (end + 4 > frame.length ? 0 : view.getUint32(end, true));
        if (end > frame.length) return false;
        const [value, extra] = [readU64(view, at + 14), readU64(view, at + 22)];
        const text = hasText ? frame.toString('utf8', at + 34, end) : undefined;
        visitor.result(readU64(view, at + 6), view.getUint32(at + 2, true), code, value, extra, text);
        break;
      }
      case EventKind.lease:
      case EventKind.acquired:
        lease.consumer = view.getUint32(at + 2, true);
        lease.leaseOrdinal = readU64(view, at + 6);
        lease.entryIndex = readU64(view, at + 14);
        lease.ordinal = view.getUint32(at + 22, true);
        lease.redelivered = view.getUint8(at + 1) === 1;
        lease.deliveryCount = view.getUint32(at + 26, true);
        lease.acquiredCount = kind === EventKind.acquired ? view.getUint32(at + 30, true) : 0;
        visitor.lease(lease);
        break;
      case EventKind.cancelled:
        visitor.consumerCancelled(view.getUint32(at + 1, true));
        break;
      case EventKind.recalled:
        visitor.reserveRecalled(view.getUint32(at + 1, true));
        break;
      case EventKind.fenced:
        visitor.fenced();
        break;
      case EventKind.opened: {
        const count = view.getUint32(at + 10, true);
        if (end + 4 * count > frame.length) return false;
        const existing = new Set<number>();
        for (let i = 0; i < count; i++) existing.add(view.getUint32(end + 4 * i, true));
        end += 4 * count;
        visitor.opened(readU64(view, at + 2), view.getUint8(at + 1) === 1, existing);
        break;
      }
      default:
        return false;
    }
    at = end;
  }
  return true;
}

// ---- questions and answers ----

export function encodeQuery(query: Query): Buffer {
  const ordinals = query.what === 'messages' ? query.ordinals : [];
  const bytes = query.what === 'messages' ? 12 + 4 * ordinals.length : 4;
  const frame = Buffer.allocUnsafe(queryHeadBytes + bytes);
  const view = viewOf(frame);
  writeU64(view, query.request, 0);
  view.setUint32(8, query.group, true);
  view.setUint8(12, query.what === 'messages' ? 1 : 2);
  if (query.what === 'status') view.setUint32(13, query.uid, true);
  else {
    writeU64(view, query.entry, 13);
    view.setUint32(21, ordinals.length, true);
    for (let i = 0; i < ordinals.length; i++) view.setUint32(25 + 4 * i, ordinals[i]!, true);
  }
  return frame;
}

export function decodeQuery(frame: Buffer): Query | null {
  if (frame.length < queryHeadBytes + 4) return null;
  const view = viewOf(frame);
  const [request, group, what] = [readU64(view, 0), view.getUint32(8, true), view.getUint8(12)];
  if (what === 2) return frame.length === 17 ? { what: 'status', request, group, uid: view.getUint32(13, true) } : null;
  if (what !== 1 || frame.length < 25) return null;
  const count = view.getUint32(21, true);
  if (count === 0 || count > ordinalsMax || frame.length !== 25 + 4 * count) return null;
  const ordinals = Array.from({ length: count }, (_, i) => view.getUint32(25 + 4 * i, true));
  return { what: 'messages', request, group, entry: readU64(view, 13), ordinals };
}

function answerHead({ request, number, state }: AnswerHead): Buffer {
  const head = Buffer.allocUnsafe(answerHeadBytes);
  const view = viewOf(head);
  writeU64(view, request, 0);
  view.setUint32(8, number, true);
  view.setUint8(12, answerStates.indexOf(state));
  return head;
}

export function encodeUnavailable(request: number): Buffer[] {
  return [answerHead({ request, number: 0, state: 'unavailable' })];
}

/** `undefined`: there is no such queue. `term`: the term in which the answering node leads the group (`standing.ts`), or null. */
export function encodeStatus(request: number, status: QueueStatus | undefined, term: number | null): Buffer[] {
  const text = JSON.stringify(status ?? null);
  const told = status === undefined || term === null ? text : `${text.slice(0, -1)},"term":${term}}`;
  return [answerHead({ request, number: 0, state: 'status' }), Buffer.from(told)];
}

export interface ToldStatus {
  readonly status: QueueStatus | undefined;
  readonly term: number | null;
}

type TermedStatus = Omit<QueueStatus, 'returning'> & { returning: number; term?: number };

export function decodeStatus(frame: Buffer): ToldStatus {
  try {
    const told = JSON.parse(frame.toString('utf8', answerHeadBytes)) as TermedStatus | null;
    if (told === null) return noStatus;
    // Older nodes send neither their term nor the number of returning messages.
    const { term = null } = told;
    delete told.term;
    told.returning ??= 0;
    return { status: told, term };
  } catch {
    return noStatus;
  }
}
const noStatus: ToldStatus = { status: undefined, term: null };

/** The frames of an answer, each of about `frameBytes` at most; a single larger record has a frame of its own. */
export function encodeAnswer(request: number, views: readonly (MessageView | null)[], frameBytes: number): Buffer[][] {
  const frames: Buffer[][] = [];
  let records: Buffer[] = [];
  let bytes = 0;
  const close = (state: AnswerState) => {
    frames.push([answerHead({ request, number: frames.length, state }), ...records]);
    records = [];
    bytes = 0;
  };
  const add = (head: Buffer, content: Buffer) => {
    if (bytes > 0 && bytes + content.length > frameBytes) close('more');
    records.push(head);
    if (content.length > 0) records.push(content);
    bytes += head.length + content.length;
  };
  for (const view of views) {
    for (const piece of view?.before ?? []) add(recordHead(RecordKind.piece, 0, 0, 0, piece.length), piece);
    if (view === null) add(recordHead(RecordKind.missing, 0, 0, 0, 0), nothing);
    else add(messageHead(view), view.payload.subarray(view.keyStart, view.bodyEnd));
  }
  close('last');
  return frames;
}
const nothing = Buffer.alloc(0);

function recordHead(kind: number, flags: number, keyBytes: number, propertiesBytes: number, bodyBytes: number): Buffer {
  const head = Buffer.allocUnsafe(recordHeadBytes);
  const view = viewOf(head);
  view.setUint8(0, kind);
  view.setUint8(1, flags);
  view.setUint16(2, 0, true);
  view.setUint32(4, keyBytes, true);
  view.setUint32(8, propertiesBytes, true);
  view.setUint32(12, bodyBytes, true);
  return head;
}

const messageHead = ({ flags, keyStart, propertiesStart, bodyStart, bodyEnd }: MessageView): Buffer =>
  recordHead(RecordKind.message, flags, propertiesStart - keyStart, bodyStart - propertiesStart, bodyEnd - bodyStart);

export function decodeAnswerHead(frame: Buffer): AnswerHead | null {
  if (frame.length < answerHeadBytes) return null;
  const view = viewOf(frame);
  const state = answerStates[view.getUint8(12)];
  return state === undefined ? null : { request: readU64(view, 0), number: view.getUint32(8, true), state };
}

/** Messages gathered from the frames of one answer. */
export interface GatheredMessages {
  readonly views: (MessageView | null)[];
  /** Pieces of the next message. */
  before: Buffer[];
}

/** Adds the records of one frame. False if it is malformed. */
export function readAnswer(frame: Buffer, into: GatheredMessages): boolean {
  const view = viewOf(frame);
  let at = answerHeadBytes;
  while (at < frame.length) {
    if (at + recordHeadBytes > frame.length) return false;
    const kind = view.getUint8(at);
    const keyStart = at + recordHeadBytes;
    const propertiesStart = keyStart + view.getUint32(at + 4, true);
    const bodyStart = propertiesStart + view.getUint32(at + 8, true);
    const bodyEnd = bodyStart + view.getUint32(at + 12, true);
    if (bodyEnd > frame.length) return false;
    if (kind === RecordKind.piece) into.before.push(frame.subarray(bodyStart, bodyEnd));
    else if (kind === RecordKind.missing) into.views.push(null);
    else if (kind === RecordKind.message) {
      const { before } = into;
      into.before = [];
      into.views.push({
        payload: frame,
        flags: view.getUint8(at + 1),
        keyStart,
        propertiesStart,
        bodyStart,
        bodyEnd,
        before,
      });
    } else return false;
    at = bodyEnd;
  }
  return true;
}
