// The places of the messages that consumers hold of a list, so that they return in the list's order. Since machine version 24. PURE.
//
// A lease from `Queue.list` gets the next place, and so does a later lease of what was behind the list. A message returns into the list by its
// place, and keeps that for its next lease. A lease without a place is older or more urgent than all of these, and returns to before the list.
//
// Invariant: `Queue.listPlaces` is null unless a consumer holds a message with a place. Receivers get none: `Receivers` looks for their messages
// among the returned ones.

import type { ByteReader, Steps } from '../bytes.ts';
import type { Sections } from '../images.ts';
import type { Elements } from './elements.ts';
import { Expirations } from './expirations.ts';

/** Places count from 1 to this, and then begin again. */
const placeMax = 0xffff_ffff;

/** What places need of a queue. */
interface ListedQueue {
  readonly list: Elements | null;
  listPlaces: ListPlaces | null;
}

export class ListPlaces {
  /** Has a place instead of a time. Two copies of one message share a row, which goes with the first of them. */
  readonly byMessage = new Expirations();
  last = 0;

  capture(sections: Sections): void {
    sections.bytes.u32(this.last);
    this.byMessage.capture(sections);
  }

  *restore(reader: ByteReader): Steps {
    this.last = reader.u32();
    yield* this.byMessage.restore(reader);
  }
}

/** A consumer is about to get the list's first message, or a message behind the list. */
export function keepPlace(queue: ListedQueue, index: number, ordinal: number): void {
  // Places from before the count began again mean nothing.
  if (queue.listPlaces === null) queue.list?.forgetPlaces();
  const places = (queue.listPlaces ??= new ListPlaces());
  places.byMessage.set(index, ordinal, queue.list?.place || (places.last = (places.last % placeMax) + 1));
}

/** A lease ends. Returns its place; 0: it has none. */
export function takePlace(queue: ListedQueue, index: number, ordinal: number): number {
  const byMessage = queue.listPlaces?.byMessage;
  const place = byMessage?.due(index, ordinal) ?? Number.POSITIVE_INFINITY;
  if (place > placeMax) return 0;
  byMessage!.remove(index, ordinal);
  if (byMessage!.length === 0) queue.listPlaces = null;
  return place;
}
