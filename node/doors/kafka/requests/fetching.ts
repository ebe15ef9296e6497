// Sends records to consumers, and waits for new ones if there are too few.
//
//   each partition in its turn: read ──► enough bytes in all, or an error ──► answer
//                                └─► too few: wait for new records of any partition, read that one again, until the client's time is over
//
// An answer keeps to the client's limits, for each partition and in all. Only its first batch may be larger, or the consumer would stand still.
//
// State owned: that of one request.

import type { Isolation } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import {
  isLost,
  type PartitionState,
  type ReadAnswer,
  type ReadExtras,
  type Topic,
  type TopicPartition,
  type TopicRecord,
} from '../../../broker/topics/api.ts';
import type { HandlerOf, KafkaClient, WhenSent } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import { noPause } from '../schemas/api.ts';
import { fetchByIdSince, type fetchRecords, readCommitted } from '../schemas/records.ts';
import type { ValueOf } from '../wire/types.ts';
import { catchingUp } from './catching-up.ts';
import { listAborted, packRecords } from './fetched-records.ts';
import { mapTopics, mapTopicsById } from './lists.ts';

type Request = ValueOf<(typeof fetchRecords)['request']>;
type Answer = ValueOf<(typeof fetchRecords)['answer']>;
type PartitionAnswer = Answer['responses'][number]['partitions'][number];
type PartitionRequest = Request['topics'][number]['partitions'][number];

/** Longest wait that a client may ask for. */
const waitMillisecondsMax = 60_000;
/** Epochs of requests that name all their partitions: they want no session or a new one, whatever the id. This node has no sessions. */
const fullEpochs = [-1, 0];

export const answerFetch: HandlerOf<typeof fetchRecords> = async (client, request, version, whenSent) => {
  const isFull = request.sessionId === 0 || fullEpochs.includes(request.sessionEpoch);
  const errorCode = isFull ? ErrorCode.none : ErrorCode.fetchSessionNotFound;
  if (errorCode !== ErrorCode.none) return { throttleTimeMs: noPause, errorCode, sessionId: 0, responses: [] };
  const fetching = new Fetching(client, request);
  return {
    throttleTimeMs: noPause,
    errorCode,
    sessionId: 0,
    responses: await fetching.run(version >= fetchByIdSince, whenSent),
  };
};

interface Wanted {
  readonly request: PartitionRequest;
  readonly place: TopicPartition;
  answer: PartitionAnswer;
  /** Gives back the memory of the records in `answer`. The two change together. */
  giveBack?: (() => void) | undefined;
  /** What the partition takes of the request's limit. Records that were read and did not fit count too, so that the limit also bounds the reading. */
  bytes: number;
  /** Records in the answer. */
  count: number;
}

class Fetching {
  readonly #client: KafkaClient;
  readonly #request: Request;
  readonly #bytesMax: number;
  /** A client that reads committed records drops the aborted ones itself. It would not get past a long run of them if they were left out. */
  readonly #isolation: Isolation;
  readonly #wanted: Wanted[] = [];
  readonly #whenUpToDate: (group: number) => Promise<boolean>;
  #bytes = 0;
  #hasError = false;
  #isOver = false;
  #giveUp: () => void = () => {};

  constructor(client: KafkaClient, request: Request) {
    this.#client = client;
    this.#request = request;
    this.#isolation = request.isolationLevel === readCommitted ? 'stable' : 'all';
    this.#whenUpToDate = catchingUp(client);
    this.#bytesMax = Math.max(1, Math.min(request.maxBytes, client.options.fetchBytesMax));
  }

  async run(isById: boolean, whenSent: WhenSent): Promise<Answer['responses']> {
    const stopListening = this.#client.onGone(() => {
      this.#isOver = true;
      this.#giveUp();
    });
    try {
      const topics = await this.#findPartitions(isById);
      for (const wanted of this.#wanted) if (!this.#isOver) await this.#read(wanted);
      if (!this.#isEnough) await this.#wait();
      // Only the reads in this answer are given back. One that was replaced, or that ends later, is left to the garbage collector.
      for (const { giveBack } of this.#wanted) if (giveBack !== undefined) whenSent(giveBack);
      return topics.map(({ name, topicId, topic, partitions }) => ({
        topic: name,
        topicId,
        partitions: this.#answersOf(topic, partitions),
      }));
    } finally {
      stopListening();
    }
  }

  #findPartitions(isById: boolean) {
    const find = (
      { topic: name, topicId, partitions }: Request['topics'][number],
      topic: Topic | BrokerError | null,
    ) => {
      return {
        name,
        topicId,
        topic,
        partitions: partitions.map((request) => {
          const place = topic instanceof BrokerError ? undefined : topic?.partitions[request.partition];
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
          const missing = topic === null ? ErrorCode.unknownTopicId : ErrorCode.unknownTopicOrPartition;
          const code = topic instanceof BrokerError ? codeOf(topic) : missing;
          return { answer: this.#empty(request.partition, code) };
        }),
      };
    };
    const { topics } = this.#request;
    return isById ? mapTopicsById(this.#client, topics, 'read', find) : mapTopics(this.#client, topics, 'read', find);
  }

  #answersOf(
    topic: Topic | BrokerError | null,
    asked: readonly (Wanted | Pick<Wanted, 'answer'>)[],
  ): PartitionAnswer[] {
    const { topics } = this.#client;
    const filled = asked.filter((one): one is Wanted => 'count' in one && one.count > 0);
    // The user may have lost the right while the request waited.
    const refused =
      topic === null || topic instanceof BrokerError || filled.length === 0 ? null : topics.readRefusal(topic);
    if (refused !== null) return asked.map(({ answer }) => this.#empty(answer.partitionIndex, codeOf(refused)));
    for (const { place, count } of filled) topics.delivered(place, count);
    return asked.map(({ answer }) => answer);
  }

  get #isEnough(): boolean {
    return this.#hasError || this.#isOver || this.#bytes >= Math.min(this.#request.minBytes, this.#bytesMax);
  }

  #empty(
    partitionIndex: number,
    errorCode: ErrorCode,
    { first, next, stable = next }: Omit<PartitionState, 'bytes'> = unknown,
    aborted: PartitionAnswer['abortedTransactions'] = [],
  ) {
    const abortedTransactions = this.#isolation === 'all' ? null : aborted;
    return {
      partitionIndex,
      errorCode,
      highWatermark: next,
      lastStableOffset: stable,
      logStartOffset: first,
      abortedTransactions,
      preferredReadReplica: -1,
      records: [],
    };
  }

  async #read(wanted: Wanted): Promise<void> {
    const { request, place } = wanted;
    const [found, { giveBack, aborted = [] } = {}] = await new Promise<[ReadAnswer, (ReadExtras | undefined)?]>(
      (resolve) => {
        if (wanted.count === 0 && this.#bytes >= this.#bytesMax) return resolve([[]]);
        const giveUp = this.#client.topics.read(
          place,
          request.fetchOffset,
          Math.max(1, this.#bytesLeftFor(wanted)),
          this.#isolation,
          (...read) => resolve(read),
        );
        this.#giveUp = () => {
          giveUp();
          resolve([[]]);
        };
      },
    );
    // Read the state afterwards: the end must not lie before the records.
    const state = await this.#stateFor(wanted);
    const problem = this.#problemOf(wanted, found, state);
    this.#hasError ||= problem !== ErrorCode.none;
    const sent = problem === ErrorCode.none ? (found as readonly TopicRecord[]) : [];
    const bytesMax = this.#bytesLeftFor(wanted);
    // A partition that is read again keeps the first batch that it has.
    const needsOne = this.#bytes === 0 || wanted.count > 0;
    const { pieces, bytes, count, nextBytes, sharesMemory } = packRecords(sent, bytesMax, needsOne);
    // A read that is half full may end before a batch that would not fit: waiting adds nothing then.
    const last = sent.at(-1);
    const empty = this.#empty(
      request.partition,
      problem,
      state ?? unknown,
      count > 0 ? listAborted(aborted, sent) : [],
    );
    const isFull = last !== undefined && last.offset + last.count < this.#endOf(empty) && 2 * bytes >= bytesMax;
    const taken = count === 0 ? nextBytes : Math.max(bytes, isFull ? bytesMax : Math.min(bytes + nextBytes, bytesMax));
    this.#bytes += taken - wanted.bytes;
    wanted.bytes = taken;
    wanted.count = count;
    wanted.answer = { ...empty, records: pieces };
    // A fetch may wait for long, and must not keep memory that its limit does not count.
    wanted.giveBack = sharesMemory ? giveBack : undefined;
    if (!sharesMemory) giveBack?.();
  }

  /** The offset after the last record that the client can get. */
  #endOf({ highWatermark, lastStableOffset }: PartitionAnswer): number {
    return this.#isolation === 'all' ? highWatermark : lastStableOffset;
  }

  #bytesLeftFor({ request, bytes }: Wanted): number {
    return Math.min(request.partitionMaxBytes, this.#bytesMax - this.#bytes + bytes);
  }

  /** Null: the partition is gone, or this node cannot tell where it ends. */
  async #stateFor(wanted: Wanted): Promise<PartitionState | null> {
    const { topics } = this.#client;
    const ask = () => new Promise<PartitionState | null>((resolve) => topics.state(wanted.place, resolve));
    const state = await ask();
    if (state === null || wanted.request.fetchOffset <= state.next) return state;
    // Any node may be behind, even one that is named as the leader. A client that hears `offsetOutOfRange` gives up its place.
    return (await this.#whenUpToDate(wanted.place.group)) ? ask() : null;
  }

  #problemOf(wanted: Wanted, found: ReadAnswer, state: PartitionState | null): ErrorCode {
    if (found === null || state === null) return ErrorCode.notLeader;
    // Clients stop at this error. With `offsetOutOfRange` they would jump to the first or the next record.
    if (isLost(found)) return ErrorCode.corruptMessage;
    const isOutside = wanted.request.fetchOffset < state.first || wanted.request.fetchOffset > state.next;
    return isOutside ? ErrorCode.offsetOutOfRange : ErrorCode.none;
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
      const milliseconds = Math.max(0, Math.min(this.#request.maxWaitMs, waitMillisecondsMax));
      const timer = this.#client.after(milliseconds, end);
      this.#giveUp = end;
      const listen = (wanted: Wanted) => {
        const from = Math.max(wanted.request.fetchOffset, this.#endOf(wanted.answer));
        stops.set(
          wanted,
          topics.wait(wanted.place, from, this.#isolation, () => void readAgain(wanted).catch(fail)),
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
