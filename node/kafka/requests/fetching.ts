// Sends records to consumers, and waits for new ones if there are too few.
//
//   each partition in its turn: read ──► enough bytes in all, or an error ──► answer
//                                └─► too few: wait for new records of any partition, read that one again, until the client's time is over
//
// State owned: that of one request.

import {
  isLost,
  type PartitionState,
  type ReadAnswer,
  type Topic,
  type TopicPartition,
  type TopicRecord,
} from '../../broker/topics/api.ts';
import { BrokerError } from '../../errors.ts';
import { type KafkaRecord, writeBatch, writePlace } from '../../records/batch.ts';
import { recordOf } from '../../records/mapping.ts';
import type { HandlerOf, KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import { noPause } from '../messages/api.ts';
import type { fetchRecords } from '../messages/records.ts';
import type { ValueOf } from '../wire/types.ts';
import { mapTopics } from './lists.ts';

type Request = ValueOf<(typeof fetchRecords)['request']>;
type Answer = ValueOf<(typeof fetchRecords)['answer']>;
type PartitionAnswer = Answer['topics'][number]['partitions'][number];
type PartitionRequest = Request['topics'][number]['partitions'][number];

/** Longest wait that a client may ask for. */
const waitMillisecondsMax = 60_000;
/** The client's offsets are the same after records of aborted transactions were left out: there are none. */
const committed = 1;

export const answerFetch: HandlerOf<typeof fetchRecords> = async (client, request) => {
  const error = request.session === 0 ? ErrorCode.none : ErrorCode.fetchSessionNotFound;
  if (error !== ErrorCode.none) return { pause: noPause, error, session: 0, topics: [] };
  const fetching = new Fetching(client, request);
  return { pause: noPause, error, session: 0, topics: await fetching.run() };
};

interface Wanted {
  readonly request: PartitionRequest;
  readonly place: TopicPartition;
  answer: PartitionAnswer;
  bytes: number;
  /** Records in the answer. */
  count: number;
}

class Fetching {
  readonly #client: KafkaClient;
  readonly #request: Request;
  readonly #bytesMax: number;
  readonly #wanted: Wanted[] = [];
  #bytes = 0;
  #hasError = false;
  #isOver = false;
  #giveUp: () => void = () => {};

  constructor(client: KafkaClient, request: Request) {
    this.#client = client;
    this.#request = request;
    this.#bytesMax = Math.min(request.bytesMax, client.options.fetchBytesMax);
  }

  async run(): Promise<Answer['topics']> {
    const stopListening = this.#client.onGone(() => {
      this.#isOver = true;
      this.#giveUp();
    });
    try {
      const topics = await this.#findPartitions();
      for (const wanted of this.#wanted) if (!this.#isOver && this.#bytes < this.#bytesMax) await this.#read(wanted);
      if (!this.#isEnough) await this.#wait();
      return topics.map(({ name, topic, partitions }) => ({ name, partitions: this.#answersOf(topic, partitions) }));
    } finally {
      stopListening();
    }
  }

  #findPartitions() {
    return mapTopics(this.#client, this.#request.topics, 'read', ({ name, partitions }, topic) => {
      return {
        name,
        topic,
        partitions: partitions.map((request) => {
          const place = topic instanceof BrokerError ? undefined : topic.partitions[request.partition];
          if (place !== undefined) {
            const wanted = {
              request,
              place,
              answer: this.#empty(request.partition, ErrorCode.none),
              bytes: 0,
              count: 0,
            };
            this.#wanted.push(wanted);
            return wanted;
          }
          this.#hasError = true;
          const code = topic instanceof BrokerError ? codeOf(topic) : ErrorCode.unknownTopicOrPartition;
          return { answer: this.#empty(request.partition, code) };
        }),
      };
    });
  }

  #answersOf(topic: Topic | BrokerError, asked: readonly (Wanted | Pick<Wanted, 'answer'>)[]): PartitionAnswer[] {
    const { topics } = this.#client;
    const filled = asked.filter((one): one is Wanted => 'count' in one && one.count > 0);
    // The user may have lost the right while the request waited.
    const refused = topic instanceof BrokerError || filled.length === 0 ? null : topics.readRefusal(topic);
    if (refused !== null) return asked.map(({ answer }) => this.#empty(answer.partition, codeOf(refused)));
    for (const { place, count } of filled) topics.delivered(place, count);
    return asked.map(({ answer }) => answer);
  }

  get #isEnough(): boolean {
    return this.#hasError || this.#isOver || this.#bytes >= Math.min(this.#request.bytesMin, this.#bytesMax);
  }

  #empty(partition: number, error: ErrorCode, { first, next }: Pick<PartitionState, 'first' | 'next'> = unknown) {
    const aborted = this.#request.isolation === committed ? [] : null;
    return { partition, error, next, lastStable: next, first, aborted, preferredReplica: -1, records: [] };
  }

  async #read(wanted: Wanted): Promise<void> {
    const { request, place } = wanted;
    const bytesMax = Math.min(request.bytesMax, this.#bytesMax - this.#bytes + wanted.bytes);
    const found = await new Promise<ReadAnswer>((resolve) => {
      const giveUp = this.#client.topics.read(place, request.offset, Math.max(1, bytesMax), resolve);
      this.#giveUp = () => {
        giveUp();
        resolve([]);
      };
    });
    // Read the state afterwards: the end must not lie before the records.
    const state = await this.#stateFor(wanted);
    const problem = this.#problemOf(wanted, found, state);
    this.#hasError ||= problem !== ErrorCode.none;
    const sent = problem === ErrorCode.none ? (found as readonly TopicRecord[]) : [];
    const records = piecesOf(sent);
    const bytes = records.reduce((sum, { length }) => sum + length, 0);
    this.#bytes += bytes - wanted.bytes;
    wanted.bytes = bytes;
    wanted.count = sent.reduce((sum, { count }) => sum + count, 0);
    wanted.answer = { ...this.#empty(request.partition, problem, state ?? unknown), records };
  }

  /** Null: the partition is gone, or this node cannot tell where it ends. */
  async #stateFor(wanted: Wanted): Promise<PartitionState | null> {
    const { topics } = this.#client;
    const ask = () => new Promise<PartitionState | null>((resolve) => topics.state(wanted.place, resolve));
    const state = await ask();
    if (state === null || !this.#isBeyond(wanted, state)) return state;
    // A node that is named as the leader may be behind, as during an election. A client that hears `offsetOutOfRange` gives up its place.
    const isUpToDate = await new Promise<boolean>((resolve) => topics.whenUpToDate(wanted.place.group, resolve));
    return isUpToDate ? ask() : null;
  }

  #problemOf(wanted: Wanted, found: ReadAnswer, state: PartitionState | null): ErrorCode {
    if (found === null || state === null) return ErrorCode.notLeader;
    // Clients stop at this error. With `offsetOutOfRange` they would jump to the first or the next record.
    if (isLost(found)) return ErrorCode.corruptMessage;
    const isOutside = wanted.request.offset < state.first || this.#isBeyond(wanted, state);
    return isOutside ? ErrorCode.offsetOutOfRange : ErrorCode.none;
  }

  /** A node that does not lead the partition may not have the end yet, and lets the client wait for it. */
  #isBeyond({ request, place }: Wanted, { next }: PartitionState): boolean {
    return request.offset > next && place.leader === this.#client.topics.node;
  }

  #wait(): Promise<void> {
    const { topics } = this.#client;
    return new Promise((resolve, reject) => {
      const stops = new Map<Wanted, () => void>();
      const end = () => {
        this.#isOver = true;
        timer.cancel();
        for (const stop of stops.values()) stop();
        resolve();
      };
      const milliseconds = Math.max(0, Math.min(this.#request.waitMilliseconds, waitMillisecondsMax));
      const timer = this.#client.after(milliseconds, end);
      this.#giveUp = end;
      const listen = (wanted: Wanted) => {
        const from = Math.max(wanted.request.offset, wanted.answer.next);
        stops.set(
          wanted,
          topics.wait(wanted.place, from, () => void readAgain(wanted).catch(fail)),
        );
      };
      const readAgain = async (wanted: Wanted) => {
        stops.delete(wanted);
        if (this.#isOver) return;
        await this.#read(wanted);
        this.#giveUp = end;
        if (this.#isOver) return;
        if (this.#isEnough) end();
        else listen(wanted);
      };
      const fail = (error: unknown) => {
        reject(error);
        end();
      };
      for (const wanted of this.#wanted) listen(wanted);
    });
  }
}

const unknown = { first: -1, next: -1 };

/** The records as one batch after the other: those of Kafka's producers as they came, but for their place. */
export function piecesOf(records: readonly TopicRecord[]): Buffer[] {
  const pieces: Buffer[] = [];
  for (let at = 0; at < records.length; ) {
    const { offset, isBatch, message } = records[at]!;
    if (isBatch) {
      const { payload, propertiesStart, bodyStart, bodyEnd, before } = message;
      const place = Buffer.from(payload.subarray(propertiesStart, propertiesStart + placeBytes));
      writePlace(place, 0, offset);
      pieces.push(place);
      if (before.length === 0) pieces.push(payload.subarray(propertiesStart + placeBytes, bodyEnd));
      else
        pieces.push(
          payload.subarray(propertiesStart + placeBytes, bodyStart),
          ...before,
          payload.subarray(bodyStart, bodyEnd),
        );
      at++;
      continue;
    }
    const singles: KafkaRecord[] = [];
    // Compaction leaves gaps.
    const places: number[] = [];
    for (; at < records.length && !records[at]!.isBatch; at++) {
      const single = records[at]!;
      if (single.offset - offset > placeMax) break;
      singles.push(recordOf(single.message, single.time));
      places.push(single.offset - offset);
    }
    pieces.push(writeBatch(singles, offset, places));
  }
  return pieces;
}
/** First offset, length and epoch. */
const placeBytes = 16;
/** The highest offset of a record, counted from that of its batch. */
const placeMax = 2 ** 31 - 1;
