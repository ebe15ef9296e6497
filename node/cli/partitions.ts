// Topics for the commands that publish and read: the partition that a flag names, and a reader of all partitions.

import type { TopicPartitions } from '../http-answers/index.ts';
import { type Api, pathOf } from './api.ts';
import type { Call } from './command.ts';
import { CommandError } from './errors.ts';
import { countOf } from './format.ts';
import type { IncomingMessage, MessageTransport } from './transport.ts';

/** The header by which other protocols see the key of a record. */
export const keyHeader = 'x-kafka-key';

export type Partition = TopicPartitions['partitions'][number];

/** Null: there is no such topic that the user may see. The request for a queue of that name then tells what is wrong. */
export async function findTopic(api: Api, vhost: string, name: string): Promise<TopicPartitions | null> {
  const { status, value } = await api.answer(`${pathOf('topics', vhost, name)}/partitions`);
  return status === 200 ? (value as TopicPartitions) : null;
}

/** The partition that `--partition` names; undefined without that flag. */
export function chosenPartition({ given, words }: Call, topic: TopicPartitions | null): Partition | undefined {
  if (!given.has('partition')) return undefined;
  const number = given.whole('partition', 0, 0, 1e9);
  const chosen = topic?.partitions[number];
  if (chosen !== undefined) return chosen;
  const why =
    topic === null ? 'it is not a topic' : `it has ${countOf(topic.partitions.length, 'partition')}, numbered from 0`;
  throw new CommandError(`'${words[0]}' has no partition ${number}: ${why}`);
}

/** Requests of one reader that wait at a node. Further partitions take turns. */
const waitingMax = 64;
/** Records read at once in the search for a key. */
const searchedAtOnce = 500;

interface Cursor extends Partition {
  offset: string;
  /** The last request found no record. */
  isAtEnd: boolean;
}

/** Reads each partition in its order, and the partitions in no particular one. */
export class TopicReader {
  readonly #transport: MessageTransport;
  readonly #key: string | undefined;
  readonly #waitSeconds: number;
  /** The partitions without a pending request, the next one first. */
  readonly #idle: Cursor[];
  readonly #pending = new Map<Cursor, Promise<{ cursor: Cursor; messages: readonly IncomingMessage[] }>>();
  readonly #ready: IncomingMessage[] = [];

  /** `key`: only records with this key. `waitSeconds` 0: the reader ends with the records that are there. */
  constructor(
    transport: MessageTransport,
    partitions: readonly Partition[],
    offset: string,
    key: string | undefined,
    waitSeconds: number,
  ) {
    this.#transport = transport;
    this.#key = key;
    this.#waitSeconds = partitions.length > waitingMax ? Math.min(1, waitSeconds) : waitSeconds;
    this.#idle = partitions.map((partition) => ({ ...partition, offset, isAtEnd: false }));
  }

  /** Resolves with up to `count` records. None: all partitions have ended, which only happens without a wait. */
  async read(count: number): Promise<readonly IncomingMessage[]> {
    while (this.#ready.length === 0 && this.#idle.length + this.#pending.size > 0) {
      const pendingMax = this.#waitSeconds === 0 ? 1 : waitingMax;
      while (this.#pending.size < pendingMax && this.#idle.length > 0) this.#ask(this.#idle.shift()!, count);
      const { cursor, messages } = await Promise.race(this.#pending.values());
      this.#pending.delete(cursor);
      if (this.#waitSeconds > 0) this.#idle.push(cursor);
      else if (!cursor.isAtEnd) this.#idle.unshift(cursor);
      for (const message of messages)
        if (this.#key === undefined || Object(message.properties.headers)[keyHeader] === this.#key)
          this.#ready.push({ ...message, partition: cursor.partition });
    }
    return this.#ready.splice(0, count);
  }

  /** The first request of a partition does not wait, so that `next` and ages mean the same moment in all partitions. */
  #ask(cursor: Cursor, count: number): void {
    const size = this.#key === undefined ? count : searchedAtOnce;
    const read = this.#transport.read(cursor.stream, cursor.offset, size, cursor.isAtEnd ? this.#waitSeconds : 0);
    const answer = read.then(({ messages, next }) => {
      // An answer can be empty and yet get further, past removed records.
      cursor.isAtEnd = messages.length === 0 && (next === cursor.offset || this.#waitSeconds > 0);
      cursor.offset = next;
      return { cursor, messages };
    });
    // The failure is thrown by the next `read`, or does not matter any more.
    answer.catch(() => {});
    this.#pending.set(cursor, answer);
  }
}
