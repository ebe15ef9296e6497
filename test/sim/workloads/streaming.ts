// Streams, by the functions that the cluster gives its broker: publishers through any node, readers that follow the end on theirs, and named places.
//
// What is confirmed is never missing, no offset ever has two records, and each reader gets all records in order, without being asked to look again. The
// records themselves tell which publish they are of.

import type { Cluster, LostRecords, StreamAnswer, StreamPiece } from '../../../cluster/index.ts';
import { newMessage } from '../../support/new-message.ts';
import type { Until } from '../drain.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';

const readBytes = 4_096;
/** A reader looks this often whether its node still serves. */
const lookMilliseconds = 500;
const endMilliseconds = 30_000;

const bodyOf = (id: string, bytes: number): Buffer => Buffer.alloc(Math.max(bytes, id.length + 1), `${id}|`);

/** The id in a body; null: it is damaged. */
function idOf(body: Buffer): string | null {
  const id = body.toString('latin1', 0, body.indexOf('|'));
  return body.equals(bodyOf(id, body.length)) ? id : null;
}

export const streaming: Workload = {
  name: 'streaming',
  start(context): RunningWorkload {
    const streams = Array.from({ length: context.between(1, 3) }, (_, i) => new Followed(context, `s${i + 1}`));
    const readers = streams.flatMap((stream) =>
      Array.from({ length: context.between(1, 3) }, () => new Reader(context, stream)),
    );
    let isPaused = false;
    context.repeat(
      () => (isPaused ? null : context.between(5, context.oneIn(10) ? 5_000 : 400)),
      () => context.pick(streams).publish(),
    );
    return {
      pause() {
        isPaused = true;
      },
      isIdle: true,
      stop() {},
      queues: () => [],
      async verify(until) {
        for (const stream of streams) {
          const problem = await stream.verify(until);
          if (problem !== null) return problem;
        }
        const isThere = () => readers.every(({ hasAll }) => hasAll);
        if (!(await until(isThere, endMilliseconds))) return readers.find(({ hasAll }) => !hasAll)!.describe();
        for (const reader of readers) reader.stop();
        return streams.map(({ problem }) => problem).find((problem) => problem !== null) ?? null;
      },
    };
  },
};

/** A stream and what is known of its records. */
class Followed {
  readonly name: string;
  readonly isLimited: boolean;
  place: { readonly group: number; readonly uid: number } | null = null;
  /** The first contradiction. */
  problem: string | null = null;
  /** The next offset, once that is known for good. */
  end = Number.POSITIVE_INFINITY;
  readonly #context: WorkloadContext;
  /** By offset: the id of the record. */
  readonly #seen = new Map<number, string>();
  readonly #confirmed = new Set<string>();
  #sent = 0;

  constructor(context: WorkloadContext, name: string) {
    this.#context = context;
    this.name = `${context.name}-${name}`;
    this.isLimited = context.oneIn(3);
    context.repeat(
      () => (this.place === null ? context.between(50, 500) : null),
      () => this.#declare(),
    );
  }

  #declare(): void {
    const { world } = this.#context;
    const node = this.#context.pick(world.nodesToTry());
    if (!world.hasNewFeatures(node)) return;
    world.inProcess(node, (cluster) => {
      const record = cluster.metadata.queue('/', this.name);
      if (record !== undefined) {
        this.place = { group: record.shard, uid: record.uid };
        return;
      }
      const limits = this.isLimited ? { 'x-max-length-bytes': 10_000 } : {};
      cluster.changeMetadata(
        {
          kind: 'declareQueue',
          vhost: '/',
          name: this.name,
          durable: true,
          autoDelete: false,
          exclusive: null,
          arguments: { 'x-queue-type': 'stream', ...limits },
          home: { node, incarnation: cluster.incarnation },
        },
        () => {},
      );
    });
  }

  publish(): void {
    const { place } = this;
    const context = this.#context;
    if (place === null) return;
    const node = context.pick(context.world.nodesToTry());
    const ids = Array.from({ length: context.between(1, 12) }, () => `${this.name}:${++this.#sent}`);
    const bodies = ids.map((id) => bodyOf(id, context.oneIn(80) ? 20_000 : context.between(20, 500)));
    context.world.inProcess(node, (cluster) => {
      const pipe = cluster.pipe(place.group);
      if (pipe.isStalled || pipe.isCongestedFor()) return;
      // A door routes by its node's metadata. Only a publish that runs ahead of it may come back.
      const isAhead = cluster.metadata.queue('/', this.name) === undefined;
      const returned = new Set<number>();
      const unroutable = (tag: number) => {
        if (isAhead) returned.add(tag);
      };
      const confirmed = (first: number, last: number, ok: boolean) => {
        for (let tag = first; ok && tag <= last; tag++) if (!returned.has(tag)) this.#confirmed.add(ids[tag]!);
      };
      context.operations += ids.length;
      for (const [tag, body] of bodies.entries())
        pipe.publish(this, [place.uid], newMessage(body), { confirmed, unroutable }, tag);
    });
  }

  /** A reader has got this piece. Returns where it goes on. */
  read(from: number, piece: StreamPiece, reader: string): number {
    let next = from;
    for (const { offset, message } of piece.records) {
      const { payload, bodyStart, bodyEnd, before } = message;
      const id = idOf(Buffer.concat([...before, payload.subarray(bodyStart, bodyEnd)]));
      const known = this.#seen.get(offset);
      if (id === null) this.#fail(`${reader} got a damaged record ${offset}`);
      else if (offset !== next && !(this.isLimited && offset > next))
        this.#fail(`${reader} got record ${offset} after ${next - 1}`);
      else if (known !== undefined && known !== id)
        this.#fail(`offset ${offset} had ${known}, and ${reader} got ${id}`);
      else this.#seen.set(offset, id);
      next = offset + 1;
    }
    if (piece.next !== next && !(this.isLimited && piece.next > next))
      this.#fail(`${reader} was told to go on at ${piece.next}, not at ${next}`);
    return piece.next;
  }

  /** Disks fail one at a time, so another node must have the records. */
  lost({ lostFrom, next }: LostRecords, node: number): void {
    this.#fail(`node ${node} says that records ${lostFrom} to ${next - 1} are lost`);
  }

  #fail(text: string): void {
    this.problem ??= `${this.name}: ${text}`;
  }

  /** Reads everything through each node. */
  async verify(until: Until): Promise<string | null> {
    const { place } = this;
    if (place === null) return null;
    for (const node of this.#context.world.nodesToTry()) {
      const read = new Map<string, number>();
      for (let next = 0; ;) {
        const answer = await askOnce<StreamAnswer>(this.#context, node, until, (cluster, done) =>
          cluster.readStream(place.group, place.uid, next, readBytes, () => true, done),
        );
        if (answer === undefined) return `${this.name}: node ${node} does not tell what follows record ${next - 1}`;
        if (answer === null) return `${this.name}: node ${node} says that it was deleted`;
        if (answer.lostFrom !== undefined) return `${this.name}: node ${node} says that ${answer.lostFrom} is lost`;
        for (const { offset } of answer.records) read.set(this.#idAt(offset, answer), offset);
        next = this.read(next, answer, `the last reader of node ${node}`);
        if (answer.records.length === 0) {
          this.end = next;
          break;
        }
      }
      if (this.problem !== null) return this.problem;
      const missing = [...this.#confirmed].filter((id) => !read.has(id));
      if (missing.length > 0 && !this.isLimited)
        return `${this.name}: node ${node} lacks ${missing.length} confirmed records, such as ${missing[0]}`;
    }
    return null;
  }

  #idAt(offset: number, { records }: StreamPiece): string {
    const { message } = records.find((record) => record.offset === offset)!;
    const start = message.before[0] ?? message.payload.subarray(message.bodyStart, message.bodyEnd);
    return start.toString('latin1', 0, start.indexOf('|'));
  }
}

/** The answer of a node; undefined: there was none in time. */
async function askOnce<T>(
  { world }: WorkloadContext,
  node: number,
  until: Until,
  ask: (cluster: Cluster, done: (answer: T) => void) => void,
): Promise<T | undefined> {
  let answer: { readonly value: T } | null = null;
  world.inProcess(node, (cluster) =>
    ask(cluster, (value) => {
      answer = { value };
    }),
  );
  await until(() => answer !== null, endMilliseconds);
  return (answer as { readonly value: T } | null)?.value;
}

/** Follows the end of a stream, at one node as long as that serves. */
class Reader {
  readonly #context: WorkloadContext;
  readonly #stream: Followed;
  #node = 0;
  #next = 0;
  /** Counts its attempts: answers to earlier ones do not count. */
  #attempt = 0;
  #cluster: Cluster | null = null;
  #isStopped = false;
  #state = 'has not begun';

  constructor(context: WorkloadContext, stream: Followed) {
    this.#context = context;
    this.#stream = stream;
    context.repeat(
      () => (this.#isStopped ? null : lookMilliseconds),
      () => this.#look(),
    );
  }

  get hasAll(): boolean {
    return this.#stream.place === null || this.#next >= this.#stream.end;
  }
  describe(): string {
    return `${this.#stream.name}: a reader at node ${this.#node} ends at ${this.#next} of ${this.#stream.end}: it ${this.#state}`;
  }
  stop(): void {
    this.#isStopped = true;
  }

  /** Begins again at another node if the process of its own is another one. */
  #look(): void {
    if (this.#stream.place === null) return;
    const { world } = this.#context;
    let now: Cluster | null = null;
    const serves = world.inProcess(this.#node, (cluster) => {
      now = cluster;
    });
    // A paused process does nothing, and may go on.
    if (serves && (now === null || now === this.#cluster)) return;
    this.#node = this.#context.pick(world.nodesToTry());
    this.#attempt++;
    this.#read(this.#attempt);
  }

  #read(attempt: number): void {
    const place = this.#stream.place!;
    const isCurrent = () => attempt === this.#attempt && !this.#isStopped;
    this.#state = 'reads';
    this.#context.world.inProcess(this.#node, (cluster) => {
      if (!isCurrent()) return;
      this.#cluster = cluster;
      cluster.readStream(
        place.group,
        place.uid,
        this.#next,
        readBytes,
        isCurrent,
        (piece) => {
          if (!isCurrent() || piece === null) return;
          if (piece.lostFrom !== undefined) return this.#stream.lost(piece, this.#node);
          this.#next = this.#stream.read(this.#next, piece, `a reader of node ${this.#node}`);
          piece.giveBack?.();
          if (piece.records.length > 0) return this.#read(attempt);
          this.#state = 'waits';
          cluster.storeStreamPlace(place.group, place.uid, 'reader', this.#next);
          cluster.awaitStream(place.group, place.uid, this.#next, () => {
            if (isCurrent()) this.#read(attempt);
          });
        },
        { borrows: true },
      );
    });
  }
}
