// What Kafka's clients rely on: producers that number their records and repeat what was not confirmed, and the offsets of a consumer group.
//
// Each batch is stored once, at the offset that its producer was told, and after the earlier ones of its producer. The offset that a group has stored last is never
// forgotten, and an earlier coordinator does not move it back.

import {
  type Cluster,
  type GroupCommand,
  nextVersion,
  noExtras,
  ResultCode,
  type StreamAnswer,
} from '../../../cluster/index.ts';
import { newMessage } from '../../support/new-message.ts';
import type { Until } from '../drain.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';

const headBytes = 61;
const readBytes = 16_384;
/** A client asks again if it has not heard by then. */
const patienceMilliseconds = 3_000;
const endMilliseconds = 60_000;
const group = 'readers';

interface Place {
  readonly group: number;
  readonly uid: number;
}

export const sequencing: Workload = {
  name: 'sequencing',
  start(context): RunningWorkload {
    const stream = new Declared(context, `${context.name}-s`);
    const producers = Array.from({ length: context.between(1, 3) }, (_, i) => new Producer(context, stream, i + 1));
    const coordinator = new Committer(context, stream);
    let isPaused = false;
    for (const client of [...producers, coordinator])
      context.repeat(
        () => (isPaused && client.isIdle ? null : context.between(20, 600)),
        () => client.step(isPaused),
      );
    return {
      pause() {
        isPaused = true;
      },
      get isIdle() {
        return producers.every((one) => one.isIdle) && coordinator.isIdle;
      },
      stop() {},
      queues: () => [],
      async verify(until) {
        if (!(await until(() => producers.every((one) => one.isIdle) && coordinator.isIdle, endMilliseconds)))
          return `${context.name}: a batch or an offset is never confirmed`;
        if (stream.place === null) return null;
        const found = await readAll(context, stream.place, until);
        if (typeof found === 'string') return found;
        for (const producer of producers) {
          const problem = producer.problem ?? producer.compare(found);
          if (problem !== null) return `${context.name}: ${problem}`;
        }
        return coordinator.compare(until);
      },
    };
  },
};

class Declared {
  place: Place | null = null;

  constructor(context: WorkloadContext, name: string) {
    const declare = () => {
      const node = context.pick(context.world.nodesToTry());
      if (!context.world.hasNewFeatures(node)) return;
      context.world.inProcess(node, (cluster) => {
        const record = cluster.metadata.queue('/', name);
        if (record !== undefined) this.place = { group: record.shard, uid: record.uid };
        const queue = { vhost: '/', name, durable: true, autoDelete: false, exclusive: null };
        const home = { node, incarnation: cluster.incarnation };
        if (record === undefined)
          cluster.changeMetadata(
            { kind: 'declareQueue', ...queue, arguments: { 'x-queue-type': 'stream' }, home },
            () => {},
          );
      });
    };
    context.repeat(() => (this.place === null ? context.between(50, 500) : null), declare);
  }
}

interface Batch {
  readonly sequence: number;
  readonly records: number;
  readonly id: string;
  /** Where the producer was told that it is; null: it has not heard yet. */
  offset: number | null;
}

/** Has a few batches in flight. After a while without an answer it sends them again, in order and mostly through another node. */
class Producer {
  problem: string | null = null;
  readonly #context: WorkloadContext;
  readonly #stream: Declared;
  readonly #id: number;
  readonly #batches: Batch[] = [];
  #sequence = 0;
  #sentAt = Number.NEGATIVE_INFINITY;

  constructor(context: WorkloadContext, stream: Declared, id: number) {
    this.#context = context;
    this.#stream = stream;
    this.#id = id;
  }

  get #open(): Batch[] {
    return this.#batches.filter(({ offset }) => offset === null);
  }
  get isIdle(): boolean {
    return this.#open.length === 0;
  }

  step(isPaused: boolean): void {
    const { world } = this.#context;
    const now = world.clock.now();
    if (!this.isIdle && now - this.#sentAt < patienceMilliseconds) return;
    // Kafka's clients have at most five batches without an answer.
    for (let left = isPaused || !this.isIdle ? 0 : this.#context.between(1, 5); left > 0; left--) {
      const records = this.#context.between(1, 4);
      const id = `p${this.#id}:${this.#sequence}|`;
      this.#batches.push({ sequence: this.#sequence, records, id, offset: null });
      this.#sequence += records;
    }
    const { place } = this.#stream;
    if (place === null) return;
    this.#sentAt = now;
    const open = this.#open;
    this.#context.operations += open.length;
    world.inProcess(this.#context.pick(world.nodesToTry()), (cluster) => {
      const pipe = cluster.pipe(place.group);
      if (pipe.isStalled) return;
      const placed = (tag: number, offset: number) => this.#placed(open[tag]!, offset);
      const target = { confirmed() {}, unroutable() {}, placed };
      for (const [tag, batch] of open.entries()) pipe.publish(this, [place.uid], this.#message(batch), target, tag);
    });
  }

  #placed(batch: Batch, offset: number): void {
    if (batch.offset !== null && batch.offset !== offset)
      this.problem ??= `${batch.id} was first at ${batch.offset}, then at ${offset}`;
    batch.offset = offset;
  }

  #message({ sequence, records, id }: Batch) {
    const head = Buffer.alloc(headBytes);
    head.writeInt32BE(records - 1, 23);
    head.writeInt32BE(this.#id, 47);
    head.writeInt32BE(sequence, 53);
    head.writeInt32BE(records, 57);
    const extras = { ...noExtras, tellsPlace: true };
    return newMessage(Buffer.alloc(100, id), { key: Buffer.from([2]), properties: head, extras });
  }

  /** `found`: the ids of all batches, by their offsets. */
  compare(found: ReadonlyMap<number, string>): string | null {
    const own = [...found].filter(([, id]) => id.startsWith(`p${this.#id}:`));
    for (const { id, offset } of this.#batches)
      if (found.get(offset!) !== id) return `${id} is not at offset ${offset}, where its producer was told`;
    if (own.length !== this.#batches.length)
      return `producer ${this.#id} has sent ${this.#batches.length} batches, and ${own.length} are there`;
    const isInOrder = own.every(([, id], at) => id === this.#batches[at]!.id);
    return isInOrder ? null : `the batches of producer ${this.#id} are out of order`;
  }
}

async function readAll(
  context: WorkloadContext,
  place: Place,
  until: Until,
): Promise<ReadonlyMap<number, string> | string> {
  const found = new Map<number, string>();
  const { world, name } = context;
  const node = context.pick(world.nodesToTry());
  for (let next = 0; ;) {
    let answer: { readonly piece: StreamAnswer } | undefined;
    world.inProcess(node, (cluster) =>
      cluster.readStream(
        place.group,
        place.uid,
        next,
        readBytes,
        () => true,
        (piece) => {
          answer = { piece };
        },
      ),
    );
    await until(() => answer !== undefined, endMilliseconds);
    const piece = answer?.piece;
    if (piece == null || piece.lostFrom !== undefined)
      return `${name}: node ${node} cannot read the stream from ${next} on`;
    if (piece.records.length === 0) return found;
    for (const { offset, message } of piece.records) {
      const text = message.payload.toString('latin1', message.bodyStart, message.bodyEnd);
      found.set(offset, text.slice(0, text.indexOf('|') + 1));
    }
    next = piece.next;
  }
}

/** Coordinates a group as the door for Kafka's clients does: at the node that leads, which saves the group before it stores offsets. */
class Committer {
  problem: string | null = null;
  readonly #context: WorkloadContext;
  readonly #stream: Declared;
  #cluster: Cluster | null = null;
  #term = 0;
  #version = 0;
  #offset = 0;
  #confirmed = 0;
  #isWaiting = false;
  #sentAt = 0;

  constructor(context: WorkloadContext, stream: Declared) {
    this.#context = context;
    this.#stream = stream;
  }

  get isIdle(): boolean {
    return this.#confirmed === this.#offset;
  }

  step(isPaused: boolean): void {
    const { world } = this.#context;
    const { place } = this.#stream;
    if (place === null || (isPaused && this.isIdle)) return;
    const now = world.clock.now();
    const isPatient = this.#isWaiting && now - this.#sentAt < patienceMilliseconds;
    for (const node of world.nodesToTry())
      world.inProcess(node, (cluster) => {
        const term = cluster.ledTerm(place.group);
        // A new coordinator is asked at once, while the earlier one may still have a commit to send.
        if (term < this.#term || term === 0 || (isPatient && term === this.#term)) return;
        const pipe = cluster.pipe(place.group);
        // Another node may hear of a commit before the leader's own state has it, so the door asks like this before it tells offsets.
        const stored = this.#confirmed;
        pipe.whenUpToDate(this, (result) => {
          // The door tells no offsets at a node that has stopped leading meanwhile: its replica may have moved away.
          if (result === null || cluster.ledTerm(place.group) === 0) return;
          const found = cluster.consumerGroups(place.group, place.uid)?.get(group)?.offsets.get(1)?.offset ?? 0;
          if (found < stored) this.problem ??= `the group had stored offset ${stored}, and now has ${found}`;
        });
        const change = (command: GroupCommand, done: (isStored: boolean) => void) =>
          pipe.consumerGroup(this, place.uid, command, (result) => done(result?.code === ResultCode.ok));
        const isNew = term !== this.#term || cluster !== this.#cluster;
        if (isNew) {
          [this.#cluster, this.#term] = [cluster, term];
          this.#version = cluster.consumerGroups(place.group, place.uid)?.get(group)?.version ?? 0;
        }
        // Each rebalance saves the group again.
        if (isNew || this.#context.oneIn(2)) {
          const version = this.#version;
          this.#version = nextVersion(version, term, cluster.metadata.machineVersion);
          const saved = {
            kind: 'save',
            name: group,
            version,
            next: this.#version,
            generation: 0,
            members: null,
          } as const;
          change(saved, (isStored) => {
            if (!isStored && this.#cluster === cluster) this.#term = 0;
          });
        }
        // A commit in the same batch would hide from the question above that the offset had moved back.
        if (this.isIdle && this.#context.oneIn(2)) return;
        if (!isPaused || this.isIdle) this.#offset++;
        const offset = this.#offset;
        this.#isWaiting = true;
        this.#sentAt = now;
        change({ kind: 'commit', name: group, version: this.#version, offsets: [[1, offset, '']] }, (isStored) => {
          if (isStored) this.#confirmed = Math.max(this.#confirmed, offset);
          if (offset === this.#offset) this.#isWaiting = false;
        });
      });
  }

  async compare(until: Until): Promise<string | null> {
    const { world, name } = this.#context;
    const { place } = this.#stream;
    if (this.problem !== null) return `${name}: ${this.problem}`;
    if (place === null || this.#confirmed === 0) return null;
    let stored = -1;
    const isThere = () => {
      for (const node of world.nodesToTry())
        world.inProcess(node, (cluster) => {
          if (cluster.ledTerm(place.group) === 0) return;
          stored = cluster.consumerGroups(place.group, place.uid)?.get(group)?.offsets.get(1)?.offset ?? -1;
        });
      return stored === this.#offset;
    };
    await until(isThere, endMilliseconds);
    return stored === this.#offset ? null : `${name}: the group has stored offset ${this.#offset}, and finds ${stored}`;
  }
}
