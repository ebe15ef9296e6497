// What a message remembers of a move, a replay or a redrive, which make a queue's name its routing key. PURE.
//
// A dead-letter exchange may not route that name. So a hidden header has the key that the message had in each queue, and the queue that it
// was taken from. The header stays until a queue gives its dead letters a key of its own.
//
//   header = list of lists of texts: [target, source], keys of BCC, then [queue, exchange, routing key] for each queue
//
// No client may choose these values, since they pass its permissions. So only keys count that the message has really had, whatever `x-death` says. And
// the header counts only with the flag `hiddenKeys` and without the header BCC: in no release can a client publish such a message.

import { PublishFlag } from '../machine/commands.ts';
import { exchangeOf, type MessageView, routingKeyOf } from '../machine/message-view.ts';
import type { Arguments } from '../machine/metadata-types.ts';
import { earlierKeysHeader, hiddenKeys, listOf, type Note, tablesOf, textsOf } from './deaths.ts';

/** How a message reached a queue. */
export interface Arrival {
  readonly exchange: string;
  readonly key: string;
}

type Row = readonly string[];

/** Queues in the header, beside the target. */
const queuesMax = 16;

/** The keys of one stored message. */
export class KeyHistory {
  readonly present: Arrival;
  /** The keys of BCC. */
  readonly hiddenKeys: readonly string[];
  /** The queue from which the message was last moved; empty: none. */
  readonly source: string;
  /** The queue to which the message was moved last; undefined: it remembers no move. */
  readonly #target: string | undefined;
  readonly #arrivals: readonly Row[];
  readonly #headers: Arguments;

  constructor(view: MessageView, headers: Arguments) {
    const isOfBroker = (view.flags & PublishFlag.hiddenKeys) !== 0 && headers.BCC === undefined;
    const [move = [], hidden, ...arrivals] = isOfBroker ? listOf(headers[earlierKeysHeader]).map(textsOf) : [];
    this.present = { exchange: exchangeOf(view), key: routingKeyOf(view) };
    this.hiddenKeys = hidden ?? hiddenKeys(view, headers);
    this.source = move[1] ?? '';
    this.#target = move[0];
    this.#arrivals = arrivals;
    this.#headers = headers;
  }

  /** The message has the exchange and the key that its last move gave it. */
  get #isAsMoved(): boolean {
    return this.present.exchange === '' && this.present.key === this.#target;
  }

  /** How the message may leave `queue` as a dead letter, the best first: as it did before the move, or by the key that the move gave it. */
  choicesAt(queue: string): readonly Arrival[] {
    const { present } = this;
    if (this.#target === undefined) return [present];
    if (present.key !== this.#target) return [present, { ...present, key: this.#target }];
    const row = this.#arrivals.find(([name]) => name === queue);
    if (row === undefined) return [present];
    const earlier = { exchange: row[1]!, key: row[2]! };
    return this.#isAsMoved ? [earlier, present] : [present, earlier];
  }

  /** The header of a message that has a source, and must not return there any more. */
  withoutSource(): Note {
    return headerOf([[this.#target!, ''], this.hiddenKeys, ...this.#arrivals]);
  }

  /** The header for a move between these queues. It replaces BCC. */
  afterMove(from: string, target: string): Note {
    const known = [...(this.#isAsMoved ? [] : this.#withPresentKey(from)), ...this.#arrivals];
    const byQueue = new Map<string | undefined, Row>();
    for (const row of known) {
      const [queue, , key] = row;
      if (key !== queue && !byQueue.has(queue) && (byQueue.size < queuesMax || queue === target))
        byQueue.set(queue, row);
    }
    return headerOf([[target, from], this.hiddenKeys, ...byQueue.values()]);
  }

  /** The arrivals with the present key: at `queue`, which holds the message, and at those where it died. */
  #withPresentKey(queue: string): Row[] {
    const { exchange, key } = this.present;
    const deaths = tablesOf(this.#headers['x-death'])
      .map((death) => textsOf([death.queue ?? null, death.exchange ?? null, listOf(death['routing-keys'])[0] ?? null]))
      .filter((row) => row[2] === key);
    return [[queue, exchange, key], ...deaths];
  }
}

const headerOf = (texts: readonly Row[]): Note => ({ header: earlierKeysHeader, texts });

/** Removes the header. */
export const noEarlierKeys = headerOf([]);
