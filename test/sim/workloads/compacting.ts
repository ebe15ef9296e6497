// A compacted stream: publishers that change and delete the values of a few keys.
//
// The latest value of a key is never lost, and a value that was replaced or deleted never comes back. What goes may go at any time, but the oldest first: whoever
// finds a record finds all later ones of its key.

import { noExtras, type StreamPiece } from '../../../cluster/index.ts';
import { type KafkaRecord, writeBatch } from '../../../node/message/kafka-batch/batch.ts';
import { createRecordFormat } from '../../../node/message/kafka-batch/keyed.ts';
import { testLimits } from '../../support/batches.ts';
import { newMessage } from '../../support/new-message.ts';
import type { Until } from '../drain.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';

const headBytes = 61;
const readBytes = 16_384;
const keys = 24;
const endMilliseconds = 60_000;
const format = createRecordFormat(testLimits);

/** Null: the record deletes its key. */
type Value = string | null;
interface Sent {
  readonly key: string;
  readonly value: Value;
  /** -1: its publisher has not heard yet, so it may be anywhere or nowhere. */
  offset: number;
}

export const compacting: Workload = {
  name: 'compacting',
  start(context): RunningWorkload {
    const stream = new CompactedStream(context);
    let isPaused = false;
    context.repeat(
      () => (isPaused ? null : context.between(20, 300)),
      () => stream.step(),
    );
    return {
      pause() {
        isPaused = true;
      },
      isIdle: true,
      stop() {},
      queues: () => [],
      verify: (until) => stream.verify(until),
    };
  },
};

class CompactedStream {
  readonly #context: WorkloadContext;
  readonly #name: string;
  readonly #sent: Sent[] = [];
  #place: { readonly group: number; readonly uid: number } | null = null;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#name = `${context.name}-s`;
  }

  step(): void {
    const { world } = this.#context;
    const node = this.#context.pick(world.nodesToTry());
    if (this.#place === null) return this.#declare(node);
    const { group, uid } = this.#place;
    const records = Array.from({ length: this.#context.between(1, 4) }, (): Sent => {
      const number = this.#sent.length;
      const value = this.#context.oneIn(6) ? null : `${number}`.padEnd(this.#context.between(10, 300), '.');
      const record = { key: `k${this.#context.random.integer(keys)}`, value, offset: -1 };
      this.#sent.push(record);
      return record;
    });
    this.#context.operations += records.length;
    world.inProcess(node, (cluster) => {
      const pipe = cluster.pipe(group);
      if (pipe.isStalled || pipe.isCongestedFor()) return;
      const kafka = records.map(({ key, value }): KafkaRecord => {
        return { time: 0, key: Buffer.from(key), value: value === null ? null : Buffer.from(value), headers: [] };
      });
      const batch = writeBatch(kafka, 0);
      const extras = { ...noExtras, tellsPlace: true };
      const given = { key: Buffer.from([2]), properties: batch.subarray(0, headBytes), extras };
      const placed = (_tag: number, first: number) => {
        for (const [i, record] of records.entries()) record.offset = first + i;
      };
      const target = { confirmed() {}, unroutable() {}, placed };
      pipe.publish(this, [uid], newMessage(batch.subarray(headBytes), given), target, 0);
    });
  }

  #declare(node: number): void {
    const { world } = this.#context;
    if (!world.hasNewFeatures(node)) return;
    world.inProcess(node, (cluster) => {
      const record = cluster.metadata.queue('/', this.#name);
      if (record !== undefined) {
        this.#place = { group: record.shard, uid: record.uid };
        return;
      }
      const terms = { 'x-queue-type': 'stream', 'x-compact-after': 0, 'x-tombstone-age': 2_000 };
      const queue = { vhost: '/', name: this.#name, durable: true, autoDelete: false, exclusive: null };
      const home = { node, incarnation: cluster.incarnation };
      cluster.changeMetadata({ kind: 'declareQueue', ...queue, arguments: terms, home }, () => {});
    });
  }

  async verify(until: Until): Promise<string | null> {
    if (this.#place === null) return null;
    for (const node of this.#context.world.nodesToTry()) {
      const found = await this.#readAtOnce(node, until);
      const problem = typeof found === 'string' ? found : this.#problemIn(found);
      if (problem !== null) return `${this.#name}, read at node ${node}: ${problem}`;
    }
    return null;
  }

  #problemIn(found: ReadonlyMap<number, { readonly key: string; readonly value: Value }>): string | null {
    const oldest = new Map<string, number>();
    for (const [offset, { key }] of found) if (!oldest.has(key)) oldest.set(key, offset);
    const latest = new Map<string, Sent>();
    for (const record of this.#sent) {
      const { key, value, offset } = record;
      if (offset < 0) continue;
      if (offset > (latest.get(key)?.offset ?? -1)) latest.set(key, record);
      const there = found.get(offset);
      if (there !== undefined && (there.key !== key || there.value !== value))
        return `record ${offset} is of ${there.key}, and not what was confirmed of ${key}`;
      if (there === undefined && offset > (oldest.get(key) ?? Number.POSITIVE_INFINITY))
        return `record ${offset} of ${key} is gone, and an older one is there: ${this.#describe(key, found)}`;
    }
    for (const [key, { offset, value }] of latest) {
      const mayBeDeleted = this.#sent.some((other) => other.key === key && other.value === null && other.offset < 0);
      if (value !== null && !oldest.has(key) && !mayBeDeleted)
        return `${key} has lost its latest value, record ${offset}`;
    }
    return null;
  }

  /** The offsets of a key, deletions with a minus, and those that are there in brackets. */
  #describe(key: string, found: ReadonlyMap<number, unknown>): string {
    const own = this.#sent.filter((record) => record.key === key && record.offset >= 0);
    return own
      .sort((a, b) => a.offset - b.offset)
      .map(({ offset, value }) => `${value === null ? '-' : ''}${found.has(offset) ? `[${offset}]` : offset}`)
      .join(' ');
  }

  /** What was there at one moment: records that went never return, so two equal readings show it. */
  async #readAtOnce(node: number, until: Until) {
    for (let before = ''; ;) {
      const found = await this.#read(node, until);
      const offsets = typeof found === 'string' ? '' : [...found.keys()].join();
      if (typeof found === 'string' || offsets === before) return found;
      before = offsets;
    }
  }

  async #read(node: number, until: Until) {
    const { group, uid } = this.#place!;
    const found = new Map<number, { readonly key: string; readonly value: Value }>();
    for (let next = 0; ;) {
      let answer: { readonly piece: StreamPiece | null } | undefined;
      this.#context.world.inProcess(node, (cluster) =>
        cluster.readStream(
          group,
          uid,
          next,
          readBytes,
          () => true,
          (piece) => {
            answer = { piece: piece !== null && 'records' in piece ? piece : null };
          },
        ),
      );
      await until(() => answer !== undefined, endMilliseconds);
      const piece = answer?.piece;
      if (piece == null) return `the stream cannot be read from ${next} on`;
      if (piece.records.length === 0) return found;
      for (const record of piece.records)
        for (const { offset, key, content } of format.read(record) ?? []) {
          const { value } = (content as { readonly record: KafkaRecord }).record;
          found.set(offset, { key: key!, value: value?.toString() ?? null });
        }
      next = piece.next;
    }
  }
}
