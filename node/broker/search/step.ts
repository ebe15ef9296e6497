// One step of a search: compares messages with the criteria, and knows when the step is over.
//
// State owned: the step's position, its matches, and what it has used of its bounds.

import type { KafkaRecord } from '../../message/kafka-batch/batch.ts';
import { recordOf } from '../../message/kafka-batch/mapping.ts';
import { bodyBytesOf } from '../../message/stored.ts';
import type { StoredMessage } from '../../message/types.ts';
import { waitFor } from '../consume/peek.ts';
import type { SessionContext } from '../context.ts';
import type { Match, Position, SearchRequest } from './api.ts';

export class Step {
  readonly session: SessionContext;
  readonly request: SearchRequest;
  readonly position: Position;
  readonly matches: Match[] = [];
  readonly #endsAt: number;
  #looked = 0;
  #bytes = 0;

  constructor(session: SessionContext, request: SearchRequest) {
    this.session = session;
    this.request = request;
    this.position = { ...request.from };
    this.#endsAt = session.broker.clock.now() + request.milliseconds;
  }

  /** Counts a message or partition that the search has dealt with, and tells whether the step ends after it. So every step gets further. */
  endsAfterOne(): boolean {
    const { count, bytesMax, messagesMax } = this.request;
    const isFull = ++this.#looked >= messagesMax || this.matches.length >= count || this.#bytes >= bytesMax;
    return isFull || this.session.broker.clock.now() >= this.#endsAt;
  }

  add(match: Match): void {
    const { message } = match;
    this.matches.push(match);
    this.#bytes += bodyBytesOf(message) + message.bodyStart - message.propertiesStart;
  }

  get hasTimes(): boolean {
    const { since, until } = this.request.criteria;
    return since !== null || until !== null;
  }

  fitsTime(time: number): boolean {
    const { since, until } = this.request.criteria;
    return (since === null || time >= since) && (until === null || time < until);
  }

  fitsHeaders(headers: KafkaRecord['headers']): boolean {
    const { header } = this.request.criteria;
    if (header === null) return true;
    return headers.some(
      ([name, value]) => name === header.name && (header.value === null || value?.equals(header.value)),
    );
  }

  /** Compares all but the time. Resolves with the message's own time, NaN if it has none; null: it does not match. */
  async compare(message: StoredMessage): Promise<number | null> {
    const { text, key } = this.request.criteria;
    if (text !== null && !(await this.#hasText(message, text))) return null;
    // Without its earlier parts, which would be copied.
    const record = recordOf({ ...message, before: [] }, Number.NaN);
    const { payload, keyStart, propertiesStart } = message;
    const routingKey = payload.subarray(keyStart + 2 + payload[keyStart]!, propertiesStart);
    const hasKey = key === null || routingKey.equals(key) || record.key?.equals(key);
    return hasKey && this.fitsHeaders(record.headers) ? Number(record.time) : null;
  }

  async #hasText({ payload, bodyStart, bodyEnd, before }: StoredMessage, text: Buffer): Promise<boolean> {
    const { turns } = this.request;
    let rest: Uint8Array | null = null;
    for (const part of [...before, payload.subarray(bodyStart, bodyEnd)]) {
      if (rest !== null && turns.isOver) await turns.next();
      // The text may begin in the part before.
      const bytes: Buffer = rest === null ? part : Buffer.concat([rest, part]);
      if (bytes.includes(text)) return true;
      rest = bytes.subarray(-text.length);
    }
    return false;
  }

  /** Resolves with the answer of a read, or with undefined if none comes in time. */
  wait<T>(read: (done: (answer: T) => void, isWanted: () => boolean) => void): Promise<T | undefined> {
    return waitFor(this.session.broker.clock, read);
  }

  /** Resolves with true once reads find all that was confirmed before this call. */
  async catchUp(shard: number): Promise<boolean> {
    const { session } = this;
    return Boolean(
      await this.wait<object | null>((done) => session.broker.cluster.pipe(shard).whenUpToDate(session, done)),
    );
  }
}
