// The tables of a group of streams: all that a snapshot replaces at once. PURE.

import { Inbox } from '../messages/outbox.ts';
import { PipeTable } from '../pipes.ts';
import type { StreamBounds } from './bounds.ts';
import { Rewriting } from './compaction.ts';
import { Entries } from './entries/entries.ts';
import { OpenRange } from './open-range.ts';
import { RecordParts } from './parts.ts';
import { ProducerPlaces } from './producer-places.ts';
import { type ClosedRange, type RangePart, Ranges } from './ranges.ts';
import { Retention } from './retention.ts';
import type { Stream } from './stream.ts';
import { Transactions } from './transactions/transactions.ts';

export class State {
  readonly streams = new Map<number, Stream>();
  readonly range = new OpenRange();
  readonly ranges = new Ranges();
  readonly retention = new Retention();
  readonly rewriting = new Rewriting();
  readonly inbox = new Inbox();
  readonly transactions = new Transactions(this.retention);
  readonly bounds: StreamBounds;
  readonly entries: Entries;
  readonly parts: RecordParts;
  readonly pipes: PipeTable;
  readonly producerPlaces: ProducerPlaces;

  constructor(bounds: StreamBounds) {
    this.bounds = bounds;
    this.parts = new RecordParts(bounds.bodyBytesMax);
    this.entries = new Entries(bounds);
    this.producerPlaces = new ProducerPlaces(bounds);
    this.pipes = new PipeTable((origin) => this.parts.drop(origin.id));
  }

  neededParts(range: ClosedRange | undefined): Map<number, RangePart> {
    const needed = new Map<number, RangePart>();
    for (let slot = 0; range !== undefined && slot < range.length; slot++) {
      const part = range.part(slot);
      const stream = this.streams.get(part.uid);
      if (stream !== undefined && Ranges.counts(range, part, stream)) needed.set(part.uid, part);
    }
    return needed;
  }
}
