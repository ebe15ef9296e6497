// Reads messages in reserves (`reserves.ts`) before their turn, if they are not in this node's memory: they come from the disk, or from another node.
// Those of one entry are read together, because each read loads the whole entry.
//
// State owned: what is to be read at the end of this turn, and the messages that were read and not delivered yet.

import type { Cluster, MessageView } from '../../../cluster/index.ts';

interface Wanted {
  readonly shard: number;
  readonly entryIndex: number;
  readonly ordinals: number[];
}

/** While read messages take more memory than this, others are read when their turn comes. */
const bytesMax = 1024 * 1024;

const bytesOf = ({ keyStart, bodyEnd, before }: MessageView): number =>
  before.reduce((sum, part) => sum + part.length, bodyEnd - keyStart);

const keyOf = (shard: number, entryIndex: number, ordinal: number): string => `${shard}/${entryIndex}/${ordinal}`;

export class EarlyReads {
  readonly #cluster: Pick<Cluster, 'payload' | 'readMessages'>;
  /** Called when messages were read. */
  readonly #goOn: () => void;
  #wanted: Wanted[] = [];
  /** Messages by their place. Undefined: being read. Null: the message was deleted. */
  #views = new Map<string, MessageView | null | undefined>();
  /** Bytes of the messages that were read. */
  #bytes = 0;

  constructor(cluster: Pick<Cluster, 'payload' | 'readMessages'>, goOn: () => void) {
    this.#cluster = cluster;
    this.#goOn = goOn;
  }

  /** A message will be delivered soon. */
  want(shard: number, entryIndex: number, ordinal: number): void {
    if (this.#bytes > bytesMax || this.#cluster.payload(shard, entryIndex) !== null) return;
    const last = this.#wanted.at(-1);
    if (last?.shard === shard && last.entryIndex === entryIndex) last.ordinals.push(ordinal);
    else this.#wanted.push({ shard, entryIndex, ordinals: [ordinal] });
  }

  /** The turn ends: begins the reads. */
  begin(): void {
    if (this.#wanted.length === 0) return;
    const wanted = this.#wanted;
    this.#wanted = [];
    const views = this.#views;
    for (const { shard, entryIndex, ordinals } of wanted) {
      const keys = ordinals.map((ordinal) => keyOf(shard, entryIndex, ordinal));
      for (const key of keys) views.set(key, undefined);
      const isWanted = () => views === this.#views;
      this.#cluster.readMessages(shard, entryIndex, ordinals, isWanted, (found) => {
        if (!isWanted()) return;
        for (const [i, key] of keys.entries()) {
          const view = found[i];
          // The answer may have fewer messages than asked for: the others are read when their turn comes.
          if (view === undefined) views.delete(key);
          else views.set(key, view);
          if (view) this.#bytes += bytesOf(view);
        }
        this.#goOn();
      });
    }
  }

  has(shard: number, entryIndex: number, ordinal: number): boolean {
    return this.#views.size > 0 && this.#views.has(keyOf(shard, entryIndex, ordinal));
  }

  /** Returns a message that was read. Null: it was deleted. Undefined: it is being read. */
  take(shard: number, entryIndex: number, ordinal: number): MessageView | null | undefined {
    const key = keyOf(shard, entryIndex, ordinal);
    const view = this.#views.get(key);
    if (view !== undefined) this.#views.delete(key);
    if (view) this.#bytes -= bytesOf(view);
    return view;
  }

  /** Forgets all: messages have returned to their queues. Others are read again when their turn comes. */
  clear(): void {
    this.#wanted = [];
    this.#views = new Map();
    this.#bytes = 0;
  }
}
