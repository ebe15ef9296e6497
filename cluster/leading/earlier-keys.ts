// The routing keys that a message had before a move, a replay or a redrive made a queue's name its key. PURE.
//
// A dead-letter exchange may not route that name. So the message keeps its earlier keys in a header that is hidden like BCC, and lives as long: until a
// queue gives its dead letters a key of its own. At each death the message takes the first of these that reaches a queue:
//
//   1. if it was sent back to this queue, the keys with which it died here before, the latest first
//   2. its present key
//   3. its other earlier keys
//
//   header = list of lists of texts: queue, exchange, routing key, keys of CC

import { PublishFlag } from '../machine/commands.ts';
import { exchangeOf, type MessageView, routingKeyOf } from '../machine/message-view.ts';
import type { Arguments } from '../machine/metadata-types.ts';
import { earlierKeysHeader, furtherKeys, lastDeathOf, listOf, type Note, tablesOf, textsOf } from './deaths.ts';

/** The exchange and the routing keys by which a message reached a queue. */
export interface Arrival {
  /** The queue in which the message died after this arrival; empty: none. */
  readonly queue: string;
  readonly exchange: string;
  /** The routing key, then the keys of CC. */
  readonly keys: readonly string[];
}

/** Arrivals in the header. Part of its format, so that every leader makes the same choice. */
const arrivalsMax = 8;

/** The keys of one stored message. */
export class KeyHistory {
  readonly #headers: Arguments;
  readonly #present: Arrival;
  readonly #earlier: readonly Arrival[];

  constructor(view: MessageView, headers: Arguments) {
    this.#headers = headers;
    this.#present = { queue: '', exchange: exchangeOf(view), keys: [routingKeyOf(view), ...furtherKeys(headers)] };
    const rows = (view.flags & PublishFlag.hiddenKeys) === 0 ? [] : listOf(headers[earlierKeysHeader]);
    this.#earlier = rows.slice(0, arrivalsMax).flatMap((row) => {
      const [queue, exchange, ...keys] = textsOf(row);
      return arrivalOf(queue, exchange, keys);
    });
  }

  /** The arrivals by which the message may leave `queue` as a dead letter, the best first. There is at least one. */
  choicesAt(queue: string): Arrival[] {
    const present = this.#present;
    if (present.exchange !== '')
      return [present, ...this.#earlier.map((arrival) => ({ ...arrival, exchange: present.exchange }))];
    const [here, others] = divide(this.#earlier, present.keys[0] === queue ? queue : null);
    return [...here, present, ...others];
  }

  /** The headers that change if the message leaves `queue` by the arrival `chosen`. */
  afterDeath(queue: string, reason: string, chosen: Arrival): Note[] {
    // `x-death` has only the keys of the first death for each queue and reason.
    const known = [...this.#earlier, ...this.#deaths(reason)].filter((arrival) => arrival.queue === queue);
    const latest = known.some((arrival) => !haveSameKeys(arrival, chosen)) ? [{ ...chosen, queue }] : [];
    if (haveSameKeys(chosen, this.#present)) return [headerOf([...latest, ...this.#earlier])];
    return [headerOf([...latest, this.#present, ...this.#earlier]), { header: 'CC', texts: chosen.keys.slice(1) }];
  }

  /** The header for the message that is sent to the queue `target`. */
  afterMove(target: string): Note {
    const [there, others] = divide([...this.#earlier, ...this.#deaths()], target);
    // A broker has given such a message the name of a queue in which it only waited.
    const isParked = this.#present.exchange === '' && (this.#earlier.length > 0 || lastDeathOf(this.#headers) !== null);
    return headerOf([...there, ...others, ...(isParked ? [] : [this.#present])]);
  }

  /** The arrivals in `x-death`, the latest first. */
  #deaths(reason?: string): Arrival[] {
    return tablesOf(this.#headers['x-death'])
      .filter((death) => reason === undefined || death.reason === reason)
      .flatMap((death) => arrivalOf(death.queue, death.exchange, textsOf(death['routing-keys'])));
  }
}

/** Clients can write these headers, so the result is empty for values of another form. */
const arrivalOf = (queue: unknown, exchange: unknown, keys: readonly string[]): Arrival[] =>
  typeof queue === 'string' && typeof exchange === 'string' && keys.length > 0 ? [{ queue, exchange, keys }] : [];

const haveSameKeys = (a: Arrival, b: Arrival): boolean =>
  a.keys.length === b.keys.length && a.keys.every((key, at) => key === b.keys[at]);

/** Returns the arrivals at `queue`, and the others. */
const divide = (all: readonly Arrival[], queue: string | null): [Arrival[], Arrival[]] => [
  all.filter((arrival) => arrival.queue === queue),
  all.filter((arrival) => arrival.queue !== queue),
];

/** Leaves out repeats. If there are still too many arrivals, those go first whose keys another one has too. */
function headerOf(arrivals: readonly Arrival[]): Note {
  const kept: Arrival[] = [];
  // A client can write an `x-death` of any length.
  for (const arrival of arrivals.slice(0, 4 * arrivalsMax)) {
    if (kept.some((other) => haveSameKeys(other, arrival) && [other.queue, ''].includes(arrival.queue))) continue;
    if (kept.push(arrival) <= arrivalsMax) continue;
    // Without such an arrival the result is -1, which removes the last one.
    kept.splice(
      kept.findLastIndex((one, at) => kept.findIndex((other) => haveSameKeys(one, other)) < at),
      1,
    );
  }
  return { header: earlierKeysHeader, texts: kept.map(({ queue, exchange, keys }) => [queue, exchange, ...keys]) };
}
