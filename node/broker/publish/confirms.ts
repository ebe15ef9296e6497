// Results of a channel's publishes, on their way from the pipes to the channel. A message for several shards is confirmed when the last of them has
// it, and refused if one of them refused it. The processes with subscribers (hubs) count like shards, so a subscriber gets every confirmed message or
// is disconnected.

import type { ConfirmTarget, MessageView } from '../../../cluster/index.ts';
import { PublishFlag, ResultCode } from '../../../cluster/index.ts';
import type { ChannelEvents } from '../api.ts';
import { shownMessage } from '../hidden-headers.ts';
import type { Traffic } from '../traffic.ts';

type Targets = readonly [ofShards: ConfirmTarget, ofHubs: ConfirmTarget];

export class Confirms {
  /** Receives results of messages that go to one shard. */
  readonly one: ConfirmTarget;
  /** For messages with one destination, with one shard besides their hubs, and with several shards. */
  readonly #single: Targets;
  readonly #oneShard: Targets;
  readonly #severalShards: Targets;
  readonly #events: ChannelEvents;
  readonly #tallies: Pick<Traffic, 'confirmed' | 'refused' | 'returned'>;
  /** By tag: the number of pending shards, and whether all others accepted the message. */
  readonly #waiting = new Map<number, { shards: number; ok: boolean }>();
  /** Publishes that this node refused; reported at the end of the turn. */
  #refused: { readonly target: ConfirmTarget; readonly tag: number }[] = [];

  constructor(events: ChannelEvents, tallies: Pick<Traffic, 'confirmed' | 'refused' | 'returned'>) {
    this.#events = events;
    this.#tallies = tallies;
    const refused = (tag: number, code: ResultCode) => {
      if (code === ResultCode.rejected && tag > 0) events.full?.(tag);
    };
    const acceptsEnd = events.acceptsEnd === true;
    this.one = {
      acceptsEnd,
      refused,
      confirmed: (first, last, ok) => {
        if (first === 0) return;
        if (ok) tallies.confirmed += last - first + 1;
        else tallies.refused += last - first + 1;
        events.confirmed(first, last, ok);
      },
      unroutable: (tag, message) => this.#return(message, tag),
      placed: (tag, index, ordinal, isRepeat) => events.placed?.(tag, { index, ordinal, isRepeat }),
    };
    const part: ConfirmTarget = {
      acceptsEnd,
      refused,
      confirmed: (first, last, ok) => {
        for (let tag = first; tag <= last; tag++) this.#confirmPart(tag, ok);
      },
      // The message found a queue in another shard; or its queues were deleted while it was in flight, and it counts as routed.
      unroutable: () => {},
    };
    const hubPart = { acceptsEnd: true, confirmed: part.confirmed, unroutable: part.unroutable };
    this.#single = [this.one, { ...hubPart, confirmed: this.one.confirmed }];
    this.#oneShard = [{ ...this.one, confirmed: part.confirmed }, hubPart];
    this.#severalShards = [part, hubPart];
  }

  /** Returns the targets for the results of one message that goes to this many shards and hubs. */
  expect(tag: number, shards: number, hubs: number): Targets {
    if (shards + hubs === 1) return this.#single;
    if (tag > 0) this.#waiting.set(tag, { shards: shards + hubs, ok: true });
    return shards === 1 ? this.#oneShard : this.#severalShards;
  }

  refuse(target: ConfirmTarget, tag: number): void {
    this.#refused.push({ target, tag });
  }

  /** Reports the refused publishes. */
  flush(): void {
    if (this.#refused.length === 0) return;
    const refused = this.#refused;
    this.#refused = [];
    for (const { target, tag } of refused) target.confirmed(tag, tag, false);
  }

  #confirmPart(tag: number, ok: boolean): void {
    const waiting = this.#waiting.get(tag);
    if (waiting === undefined) return;
    waiting.ok &&= ok;
    if (--waiting.shards > 0) return;
    this.#waiting.delete(tag);
    if (waiting.ok) this.#tallies.confirmed++;
    else this.#tallies.refused++;
    this.#events.confirmed(tag, tag, waiting.ok);
  }

  #return(message: MessageView, tag: number): void {
    if ((message.flags & PublishFlag.mandatory) === 0) return;
    this.#tallies.returned++;
    this.#events.returned(shownMessage(message), tag, true);
  }
}
