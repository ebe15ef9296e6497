// A stream that is backed up, with compaction or with a limit by bytes: its publisher, a consumer group at its end, and the check of its copies.
//
// State owned: the fate of each record, and of each commit of the group. A record has its number as its time, since a tombstone has no value.

import { noExtras, type QueueRecord, type StreamAnswer, type StreamStatus } from '../../../cluster/index.ts';
import type { GroupSlot } from '../../../node/broker/consumer-groups/api.ts';
import { type KafkaRecord, writeBatch } from '../../../node/message/kafka-batch/batch.ts';
import { createRecordFormat } from '../../../node/message/kafka-batch/keyed.ts';
import { testLimits } from '../../support/batches.ts';
import { newMessage } from '../../support/new-message.ts';
import type { WorkloadContext } from '../workload.ts';
import { type Fate, momentProblem, newFate, type Original, type Period } from './moment.ts';
import { ask, askLeader, askOnce, fail } from './requests.ts';

const headBytes = 61;
const readBytes = 16_384;
const keys = 16;
const format = createRecordFormat(testLimits);

export const readersGroup = 'backed-up-readers';

interface Sent extends Fate {
  readonly key: string;
  /** Null: the record deletes its key. */
  readonly value: string | null;
  /** Infinity: the record is not confirmed. */
  offset: number;
}

/** `ids`: the numbers of the records by their offsets; -1 for a damaged one. */
interface Reading {
  readonly ids: ReadonlyMap<number, number>;
  readonly next: number;
}

export class OriginalStream implements Original {
  readonly record: QueueRecord;
  readonly #context: WorkloadContext;
  readonly #slot: GroupSlot;
  readonly #isCompacted: boolean;
  readonly #sent: Sent[] = [];
  /** The note of an offset is the number of its commit. */
  readonly #commits: (Fate & { readonly offset: number })[] = [];

  constructor(context: WorkloadContext, record: QueueRecord, slot: GroupSlot) {
    this.#context = context;
    this.record = record;
    this.#slot = slot;
    this.#isCompacted = 'x-compact-after' in record.arguments;
  }

  step(): void {
    const context = this.#context;
    const { clock } = context.world;
    void askOnce(context, (cluster) => {
      const pipe = cluster.pipe(this.record.shard);
      if (pipe.isStalled || pipe.isCongestedFor()) return;
      const records = Array.from({ length: context.between(1, 4) }, () => this.#newRecord());
      const kafka = records.map(({ id, key, value }): KafkaRecord => {
        return { time: id, key: Buffer.from(key), value: value === null ? null : Buffer.from(value), headers: [] };
      });
      const batch = writeBatch(kafka, 0);
      const extras = { ...noExtras, tellsPlace: true };
      const given = { key: Buffer.from([2]), properties: batch.subarray(0, headBytes), extras };
      const placed = (_tag: number, first: number) => {
        for (const [i, record] of records.entries()) [record.offset, record.confirmed] = [first + i, clock.now()];
        if (context.oneIn(2)) void this.#commit(first + records.length);
      };
      const target = { confirmed() {}, unroutable() {}, placed };
      pipe.publish(this, [this.record.uid], newMessage(batch.subarray(headBytes), given), target, 0);
    });
  }

  async observe() {
    const before = await this.#read(this.record);
    return async (copy: QueueRecord, period: Period) => {
      const found = await this.#read(copy);
      const { first } = await this.#status(this.record);
      const fates = this.#sent.map((one) => ({ ...one, removable: this.#removable(one, first) }));
      return (
        this.#offsetsProblem(found, before) ??
        momentProblem(fates, [...found.ids.values()], period) ??
        this.#groupProblem(copy, found.next, period)
      );
    };
  }

  #newRecord(): Sent {
    const context = this.#context;
    const fate = newFate(this.#sent.length, context.world.clock.now());
    // Retention removes the oldest records first, as compaction does within one key.
    const key = `k${this.#isCompacted ? context.random.integer(keys) : 0}`;
    const value = context.oneIn(6) ? null : `${fate.id}`.padEnd(context.between(10, 400), '.');
    this.#sent.push({ ...fate, key, value, offset: Infinity });
    return this.#sent.at(-1)!;
  }

  async #commit(offset: number): Promise<void> {
    const { clock } = this.#context.world;
    const commit = { ...newFate(this.#commits.length, clock.now()), offset };
    const earlier = this.#commits.filter(({ confirmed, removed }) => confirmed < commit.sent && removed === Infinity);
    this.#commits.push(commit);
    const offsets = [[this.record.uid, offset, `${commit.id}`]] as const;
    const command = { kind: 'commit', name: readersGroup, version: 0, offsets } as const;
    const outcome = await askOnce<string>(
      this.#context,
      (_, { consumerGroups }) => new Promise((done) => consumerGroups.change(this.#slot, command, done)),
    );
    if (outcome !== 'stored') return;
    commit.confirmed = clock.now();
    for (const replaced of earlier) replaced.removed = Math.min(replaced.removed, commit.confirmed);
  }

  /** `first`: the stream's first offset after the backup. */
  #removable(record: Sent, first: number): number {
    if (!this.#isCompacted) return record.offset < first ? record.sent : Infinity;
    if (record.value === null) return record.sent;
    return this.#sent.find(({ key, offset }) => key === record.key && offset > record.offset)?.sent ?? Infinity;
  }

  #offsetsProblem({ ids, next }: Reading, before: Reading): string | null {
    const oldest = new Map<string | undefined, number>();
    for (const [offset, id] of ids) {
      if (offset < before.next && before.ids.get(offset) !== id)
        return `it has record ${offset}, which the stream did not have before the backup`;
      const { key, offset: told = Infinity } = this.#sent[id] ?? {};
      if (told !== Infinity && told !== offset) return `it has record ${told} at offset ${offset}`;
      if (!oldest.has(key)) oldest.set(key, offset);
    }
    const gone = this.#sent.find(
      ({ key, offset }) => offset < next && !ids.has(offset) && offset > (oldest.get(key) ?? next),
    );
    if (gone !== undefined) return `it lacks record ${gone.offset}, and has an older one of ${gone.key}`;
    return next < before.next ? `it ends at ${next}, and the stream had reached ${before.next}` : null;
  }

  /** A restore lowers an offset to the end of the records, so the committed offset must be within them too. */
  async #groupProblem({ uid }: QueueRecord, next: number, { began }: Period): Promise<string | null> {
    const { group, stream } = this.#slot;
    const stored = await askLeader(
      this.#context,
      group,
      (cluster) => cluster.consumerGroups(group, stream)?.get(readersGroup)?.offsets.get(uid) ?? null,
    );
    if (stored === null)
      return this.#commits.some(({ confirmed }) => confirmed < began) ? 'its group has no offset' : null;
    const { offset, removed } = this.#commits[Number(stored.note)]!;
    if (offset > next) return `its group had offset ${offset} in the backup, and its records end at ${next}`;
    if (removed < began) return `its group has offset ${offset}, which was replaced before the backup`;
    return stored.offset === offset ? null : `its group has offset ${stored.offset} instead of ${offset}`;
  }

  #status({ shard, uid }: QueueRecord): Promise<StreamStatus> {
    return askLeader(this.#context, shard, (cluster) => new Promise((done) => cluster.streamStatus(shard, uid, done)));
  }

  async #read(stream: QueueRecord): Promise<Reading> {
    const { shard, uid, name } = stream;
    const { next } = await this.#status(stream);
    const ids = new Map<number, number>();
    for (let from = 0; from < next;) {
      const start = from;
      const piece = await ask(this.#context, async (cluster) => {
        const answer = await new Promise<StreamAnswer>((done) =>
          cluster.readStream(shard, uid, start, readBytes, () => true, done),
        );
        // A replica that is behind lacks the stream, or the records.
        return answer === null || answer.next <= start ? undefined : answer;
      });
      if (piece.lostFrom !== undefined) fail(`${name} has lost its records from ${start} on`);
      for (const batch of piece.records)
        for (const { offset, key, content } of format.read(batch) ?? []) {
          const { time, value } = (content as { readonly record: KafkaRecord }).record;
          // Compaction may have joined this batch with one that was read already.
          if (offset < start) continue;
          if (ids.has(offset)) fail(`${name} has record ${offset} twice`);
          const sent = this.#sent[Number(time)];
          ids.set(offset, sent?.key === key && sent.value === (value?.toString() ?? null) ? sent.id : -1);
        }
      from = piece.next;
    }
    return { ids, next };
  }
}
