// A stream whose records have times in any order, and clients that search it by time through any node.
//
// A search finds the first record of its time or a later one, among the offsets that it was asked about.

import type { StreamPiece, TimeAnswer, TimeTarget } from '../../../cluster/index.ts';
import { writeBatch } from '../../../node/message/kafka-batch/batch.ts';
import { createRecordFormat } from '../../../node/message/kafka-batch/keyed.ts';
import { testLimits } from '../../support/batches.ts';
import { newMessage } from '../../support/new-message.ts';
import type { Until } from '../drain.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';

const headBytes = 61;
const readBytes = 65_536;
const timeMax = 1_000_000;
const endMilliseconds = 60_000;
const format = createRecordFormat(testLimits);

interface Search {
  readonly target: TimeTarget;
  /** The offset after the last record that it was asked about. */
  readonly next: number;
  readonly answer: TimeAnswer;
}

export const searching: Workload = {
  name: 'searching',
  start(context): RunningWorkload {
    const stream = new SearchedStream(context);
    let isPaused = false;
    context.repeat(
      () => (isPaused ? null : context.between(50, 500)),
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

class SearchedStream {
  readonly #context: WorkloadContext;
  readonly #name: string;
  readonly #searches: Search[] = [];
  #place: { readonly group: number; readonly uid: number } | null = null;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#name = `${context.name}-s`;
  }

  step(): void {
    const context = this.#context;
    const node = context.pick(context.world.nodesToTry());
    context.operations++;
    if (this.#place === null) this.#declare(node);
    else if (context.oneIn(3)) this.#search(node);
    else this.#publish(node);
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
      const queue = { vhost: '/', name: this.#name, durable: true, autoDelete: false, exclusive: null };
      const home = { node, incarnation: cluster.incarnation };
      cluster.changeMetadata(
        { kind: 'declareQueue', ...queue, arguments: { 'x-queue-type': 'stream' }, home },
        () => {},
      );
    });
  }

  #publish(node: number): void {
    const context = this.#context;
    const { group, uid } = this.#place!;
    const records = Array.from({ length: context.between(1, 4) }, () => ({
      ...{ time: context.between(0, timeMax), key: null, headers: [] },
      value: Buffer.alloc(context.between(1, 200)),
    }));
    context.world.inProcess(node, (cluster) => {
      const pipe = cluster.pipe(group);
      if (pipe.isStalled || pipe.isCongestedFor()) return;
      const batch = writeBatch(records, 0);
      const given = { key: Buffer.from([2]), properties: batch.subarray(0, headBytes) };
      pipe.publish(this, [uid], newMessage(batch.subarray(headBytes), given), { confirmed() {}, unroutable() {} }, 0);
    });
  }

  #search(node: number): void {
    const context = this.#context;
    const { group, uid } = this.#place!;
    // Most times are found among the first records, so the search is for the late ones.
    const target = context.oneIn(3) ? 'highest' : timeMax - context.between(0, timeMax / 20);
    context.world.inProcess(node, (cluster) =>
      cluster.streamStatus(group, uid, (status) => {
        if (status === undefined) return;
        const { first, next } = status;
        void cluster
          .searchStream(this, { group, uid, first, next, target }, () => true)
          .then((answer) => this.#searches.push({ target, next, answer }));
      }),
    );
  }

  async verify(until: Until): Promise<string | null> {
    if (this.#place === null) return null;
    const times = await this.#readTimes(until);
    if (typeof times === 'string') return times;
    for (const { target, next, answer } of this.#searches) {
      // The search took too long, or its node could not read.
      if (answer === null) continue;
      const asked = times.slice(0, next);
      const least = target === 'highest' ? Math.max(...asked) : target;
      const wanted = asked.findIndex((time) => time >= least);
      const found = answer === 'none' ? -1 : answer.lostFrom === undefined ? answer.offset : 'lost records';
      if (found !== wanted)
        return `${this.#name}: a search for ${target} before ${next} found ${found}, and not ${wanted}`;
    }
    return null;
  }

  /** By offset. */
  async #readTimes(until: Until): Promise<number[] | string> {
    const { world } = this.#context;
    const { group, uid } = this.#place!;
    const times: number[] = [];
    const end = Math.max(0, ...this.#searches.map(({ next }) => next));
    while (times.length < end) {
      let piece: StreamPiece | null | undefined;
      world.inProcess(world.nodesToTry()[0]!, (cluster) =>
        cluster.readStream(
          group,
          uid,
          times.length,
          readBytes,
          () => true,
          (answer) => {
            piece = answer !== null && 'records' in answer ? answer : null;
          },
        ),
      );
      await until(() => piece !== undefined, endMilliseconds);
      if (piece == null || piece.records.length === 0) return `${this.#name} cannot be read from ${times.length} on`;
      for (const record of piece.records) format.eachTime(record, (_, time) => times.push(Number(time)));
    }
    return times;
  }
}
