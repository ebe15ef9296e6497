// The streams of this node, as the broker and the host see them. It connects the parts of this folder:
//
//   local-reader.ts   reads replicas here        keeper.ts      copies, repairs and removes segments (`segments.ts`); missing-ranges.ts: those that no node gave
//   asker.ts          asks other nodes           answerer.ts    answers them
//   waiters.ts        tells of new records       first-group.ts   makes the first group of streams
//   wholeness.ts      which replicas have all records            loads.ts   how full groups are
//   compactor.ts      removes records that later ones replace      salvage.ts   saves ranges from a log that a snapshot replaces
//   time-search.ts    finds records by their own times             time-index.ts   knows which ones a search need not read
//   transaction-driver.ts   ends Kafka's transactions              isolation.ts    what readers see of them
//
// State owned: places of named readers until they are sent.

import type { Background } from '../background/background.ts';
import type { LeaderBatches } from '../leading/leader-batches.ts';
import { metadataGroup } from '../machine/groups.ts';
import type { Machine, Restoring } from '../machine/machine.ts';
import { streamsKind } from '../machine/metadata/group-table.ts';
import type { MetadataView } from '../machine/metadata-types.ts';
import { StreamMachine, type StreamsRestoring } from '../machine/streams/stream-machine.ts';
import { isInForce } from '../machine/versions.ts';
import type { ClusterLimits } from '../options.ts';
import type { Pipe } from '../origin/pipe.ts';
import type { Clock, Timer } from '../ports.ts';
import type { Questions } from '../questions/questions.ts';
import { type Attempt, closeAttempt, nextSource } from '../remote-reads/attempts.ts';
import type { Replica } from '../replica/replica.ts';
import { Answerer, type AnswererContext } from './answerer.ts';
import type {
  Isolation,
  ReadManner,
  StreamAnswer,
  StreamStart,
  StreamStatus,
  Streams,
  TimeAnswer,
  TimeQuestion,
} from './api.ts';
import { Asker, type AskerContext } from './asker.ts';
import { compactionStepMilliseconds, isCloseDue } from './compaction-deadlines.ts';
import { Compactor } from './compactor.ts';
import { committedPart } from './isolation.ts';
import { Keeper, type KeeperContext } from './keeper.ts';
import { Loads } from './loads.ts';
import { LocalReader, type LocalReaderContext } from './local-reader.ts';
import type { StreamGap } from './missing-ranges.ts';
import type { ReadBuffers } from './read-buffers.ts';
import type { RecordFormat } from './record-format.ts';
import { Salvage, type SalvageContext } from './salvage.ts';
import type { Segments } from './segments.ts';
import type { StreamReplica } from './stream-replica.ts';
import { decodePiece, decodeQuestion, encodePiece, type StreamQuestion } from './stream-wire.ts';
import { type Stretch, type StretchQuestion, TimeIndex } from './time-index.ts';
import { TimeSearches } from './time-search.ts';
import { TransactionDriver } from './transaction-driver.ts';
import { Waiters } from './waiters.ts';
import { Wholeness } from './wholeness.ts';

export interface StreamServiceContext {
  readonly node: number;
  readonly limits: ClusterLimits;
  readonly clock: Clock;
  readonly segments: Segments;
  readonly background: Background;
  readonly buffers: ReadBuffers;
  readonly metadata: MetadataView & { readonly lastUid: number };
  readonly groups: ReadonlyMap<number, Replica>;
  readonly batches: LeaderBatches;
  readonly reader: Pick<LocalReaderContext, 'log' | 'readMessages' | 'damaged'> &
    Pick<SalvageContext, 'log'> &
    Pick<KeeperContext, 'log'>;
  readonly asker: Pick<AskerContext, 'sources' | 'send'>;
  readonly answerer: Pick<AnswererContext, 'send' | 'bufferedBytes'>;
  readonly keeper: Pick<KeeperContext, 'disk' | 'report' | 'failed' | 'fatal' | 'isForeign' | 'holders' | 'keptRange'>;
  readonly questions: Pick<Questions, 'ask' | 'answer'>;
  /** Null: no stream is compacted, and the time of a record is that of its storing. */
  readonly format: RecordFormat | null;
  /** A rescued node compacts nothing. */
  readonly isRescue: boolean;
  /** An empty machine for this group. */
  createMachine(group: number): Machine;
  pipe(group: number): Pipe;
  leaderOf(group: number): number;
}

/** How long another node watches for new records before it is asked again. */
const awaitMilliseconds = 30_000;
const placesMilliseconds = 1_000;
/** Spare buffers go if no read has needed them for this long. At full load ranges follow each other sooner. */
const trimMilliseconds = 5_000;
/** Gaps that a node describes. */
const gapsMax = 100;
const stretchQuestion = 'streams.stretch';
const storedTimes: Pick<RecordFormat, 'eachTime'> = { eachTime: ({ offset, time }, visit) => visit(offset, time) };
const nothing: readonly Buffer[] = [Buffer.alloc(0)];

interface Place {
  readonly group: number;
  readonly uid: number;
  readonly name: Buffer;
  readonly flags: number;
  next: number;
}

export class StreamService implements Streams {
  readonly transactions: TransactionDriver;
  readonly #context: StreamServiceContext;
  readonly #reader: LocalReader;
  readonly #asker: Asker;
  readonly #answerer: Answerer;
  readonly #waiters: Waiters;
  readonly #keeper: Keeper;
  readonly #salvage: Salvage;
  /** By group, stream and reader: places that changed since the last ones were sent. */
  readonly #places = new Map<string, Place>();
  readonly #compactionStep = (uid: number) => compactionStepMilliseconds(this.#context.metadata, uid);
  /** When the deadlines of compaction are checked next. */
  #deadlinesAt = 0;
  #placesAt = 0;
  #trimAt = 0;
  readonly #wholeness: Wholeness;
  readonly #loads: Loads;
  readonly #compactor: Compactor | null;
  readonly #timeIndex: TimeIndex;
  readonly #searches: TimeSearches;

  constructor(context: StreamServiceContext) {
    this.#context = context;
    const { clock, limits, segments, background, reader, keeper } = context;
    const machine = (group: number) => {
      const replica = context.groups.get(group);
      return replica?.isReadable === true && replica.machine instanceof StreamMachine ? replica.machine : undefined;
    };
    // The metadata here may be older than the stream.
    const exists = (uid: number) => uid > context.metadata.lastUid || context.metadata.queueByUid(uid) !== undefined;
    const now = () => clock.now();
    this.#reader = this.#createReader({ machine, exists });
    this.#asker = new Asker({ ...context.asker, limits: limits.feed, now });
    this.#answerer = new Answerer({ ...context.answerer, limits: limits.feed });
    this.#waiters = new Waiters({
      clock,
      machine,
      exists,
      askElsewhere: (group, question, told) => this.#asker.ask(group, question, () => true, told, awaitMilliseconds),
    });
    this.transactions = new TransactionDriver({ clock, metadata: context.metadata, exists, pipe: context.pipe });
    this.#wholeness = new Wholeness({
      node: context.node,
      lookMilliseconds: limits.balanceMilliseconds,
      now,
      isWhole: (group) => this.isWhole(group),
      offeredAt: ({ machine }) => (machine instanceof StreamMachine ? machine.offeredAt : 0),
      ask: (node, group) => this.#asker.askNode(node, group, { kind: 'whole' }),
    });
    this.#loads = new Loads({
      limits: limits.streams,
      now,
      ask: (groups, told) => this.#askLeaders(groups, told),
    });
    const { format, batches } = context;
    const areCopied = (group: Replica, index: number) => this.#wholeness.areCopied(group, index);
    const { report, failed, fatal } = keeper;
    this.#compactor =
      format === null
        ? null
        : new Compactor({
            limits: limits.streams.compaction,
            clock,
            segments,
            background,
            format,
            batches,
            areCopied,
            deadlineMilliseconds: this.#compactionStep,
            isPackingFirst: (bytes) => this.#keeper.isPackingFirst(bytes),
            report,
            failed,
            fatal,
          });
    const createMachine = (group: number) => context.createMachine(group) as StreamMachine;
    this.#salvage = new Salvage({ log: reader.log, clock, segments, createMachine });
    this.#keeper = new Keeper({
      ...keeper,
      clock,
      segments,
      background,
      buffers: context.buffers,
      log: reader.log,
      links: limits.streams.links,
      diskLimits: limits.disk,
      logFileBytes: limits.streams.log.fileBytesMax,
      damaged: reader.damaged,
      repairBytesPerSecond: limits.catchUpBytesPerSecond,
      scrubBytesPerSecond: limits.streams.scrubBytesPerSecond,
      replicas: () => this.#replicas(),
      holds: async (node, { group, range }, isChecked) => {
        const answer = await this.#asker.askNode(node, group, { kind: 'holds', range, isChecked });
        return answer === null ? null : answer[0] === 1;
      },
      fetchBytes: (node, group, range, at, length) =>
        this.#asker.askNode(node, group, { kind: 'bytes', range, at, length }),
    });
    const timing = { limits: limits.streams.search, clock, format: format ?? storedTimes };
    this.#timeIndex = new TimeIndex({
      ...timing,
      segments,
      log: reader.log,
      waitMilliseconds: limits.feed.queryMilliseconds / 2,
      replicas: () => this.#replicas(),
      machine,
      failed,
      fatal,
    });
    context.questions.answer(stretchQuestion, (question) => this.#timeIndex.stretch(question as StretchQuestion));
    this.#searches = new TimeSearches({
      ...timing,
      retryMilliseconds: limits.feed.retryMilliseconds,
      readStream: this.readStream.bind(this),
      stretch: (question) => this.#stretch(question),
    });
  }

  #createReader(own: Pick<LocalReaderContext, 'machine' | 'exists'> & Partial<LocalReaderContext>): LocalReader {
    const { reader, keeper, segments } = this.#context;
    return new LocalReader({
      ...reader,
      report: keeper.report,
      segments,
      isLost: (id) => this.#keeper.isLost(id),
      ...own,
    });
  }

  /** Returns a function that reads all records, also uncommitted ones, by the state of a backup's copy. The answer may have borrowed memory. */
  readerOfCopy(copy: StreamMachine, readMessages: LocalReaderContext['readMessages']) {
    const reader = this.#createReader({ machine: () => copy, exists: () => false, readMessages });
    return (uid: number, from: number, bytesMax: number, done: (answer: StreamAnswer | 'unknown') => void): void =>
      reader.read(copy.group, { kind: 'readAll', uid, from, bytesMax }, done, this.#context.buffers.lend());
  }

  // ---- what the broker calls ----

  streamStatus(
    group: number,
    uid: number,
    done: (status: StreamStatus | undefined) => void,
    seesRestoring = false,
  ): void {
    const { clock, limits } = this.#context;
    let isOver = false;
    const end = (status: StreamStatus | undefined) => {
      if (!isOver) done(status);
      isOver = true;
    };
    const timer = clock.after(limits.feed.statusMilliseconds, () => end(undefined));
    const told = (status: StreamStatus | undefined | 'unknown') =>
      typeof status === 'object' && status.isRestoring && !seesRestoring ? 'unknown' : status;
    const here = (answer: (status: StreamStatus | undefined | 'unknown') => void) =>
      answer(told(this.#reader.status(group, uid)));
    const decode = (bytes: Buffer) => told((JSON.parse(bytes.toString('utf8')) as StreamStatus | null) ?? undefined);
    this.#findOut<StreamStatus | undefined>(
      group,
      { kind: 'status', uid },
      () => !isOver,
      here,
      decode,
      (status) => {
        timer.cancel();
        end(status);
      },
    );
  }

  readStream(
    group: number,
    uid: number,
    from: StreamStart,
    bytesMax: number,
    isWanted: () => boolean,
    done: (answer: StreamAnswer) => void,
    { isolation = 'committed', borrows = false }: ReadManner = {},
  ): void {
    const question = { kind: this.#seesAll(isolation) ? 'readAll' : 'read', uid, from, bytesMax } as const;
    const here = (answer: (found: StreamAnswer | 'unknown') => void) =>
      // Each attempt has its own loan: an earlier one may still be reading when a later one answers.
      this.#reader.read(group, question, answer, borrows ? this.#context.buffers.lend() : undefined);
    const take = isolation === 'committed' ? (answer: StreamAnswer) => done(committedPart(answer)) : done;
    this.#findOut(group, question, isWanted, here, decodePiece, take);
  }

  /** Without transactions all records are stable, and an older node knows no other question. */
  #seesAll(isolation: Isolation): boolean {
    return isolation === 'all' && isInForce('transactions', this.#context.metadata.machineVersion);
  }

  /** Asks the replica here and other nodes in turn, until one can tell or `isWanted` returns false. */
  #findOut<T>(
    group: number,
    question: StreamQuestion,
    isWanted: () => boolean,
    here: (answer: (found: T | 'unknown') => void) => void,
    decode: (answer: Buffer) => T | 'unknown',
    done: (found: T) => void,
  ): void {
    const { clock, limits, asker } = this.#context;
    const { queryMilliseconds, retryMilliseconds } = limits.feed;
    const open: Attempt[] = [];
    let last = 0;
    let timer: Timer | undefined;
    let isOver = false;
    const isOpen = () => !isOver && isWanted();
    const end = (found: T) => {
      isOver = true;
      timer?.cancel();
      done(found);
    };
    const lookAfter = (milliseconds: number) => {
      timer?.cancel();
      timer = clock.after(milliseconds, () => isOpen() && look());
    };
    const askNext = () => {
      const node = nextSource(asker.sources(group), last, open, clock.now(), queryMilliseconds);
      lookAfter(node === 0 && open.length === 0 ? retryMilliseconds : queryMilliseconds);
      if (node === 0) return;
      last = node;
      const attempt = { node, heardAt: clock.now() };
      open.push(attempt);
      const progressed = () => {
        attempt.heardAt = clock.now();
        if (isOpen()) lookAfter(queryMilliseconds);
      };
      void this.#asker.askNode(node, group, question, { isWanted: isOpen, progressed }).then((answer) => {
        if (!isOpen()) return;
        const found = answer === null ? null : decoded(answer, decode);
        if (found !== null && found.value !== 'unknown') return end(found.value);
        if (closeAttempt(open, attempt)) lookAfter(retryMilliseconds);
      });
    };
    const look = (): void =>
      here((found) => {
        if (!isOpen()) return;
        if (found === 'unknown') askNext();
        else end(found);
      });
    look();
  }

  searchStream(owner: object, question: TimeQuestion, isWanted: () => boolean): Promise<TimeAnswer> {
    return this.#searches.find(owner, question, isWanted);
  }

  /** Asks the replica here, and then each other one once. */
  async #stretch(question: StretchQuestion): Promise<Stretch | null> {
    const { asker, limits, questions } = this.#context;
    const here = await this.#timeIndex.stretch(question);
    if (here !== null) return here;
    for (const node of asker.sources(question.group)) {
      const options = { nodes: [node], milliseconds: limits.feed.queryMilliseconds };
      const [answer] = (await questions.ask(stretchQuestion, question, options)).answers;
      if (answer !== undefined && answer.value !== null) return answer.value as Stretch;
    }
    return null;
  }

  awaitStream(
    group: number,
    uid: number,
    from: number,
    readable: () => void,
    isolation: Isolation = 'committed',
  ): () => void {
    return this.#waiters.wait(group, { kind: this.#seesAll(isolation) ? 'awaitAll' : 'await', uid, from }, readable);
  }

  storeStreamPlace(group: number, uid: number, name: string, next: number, flags = 0): void {
    const key = `${group}/${uid}/${name}`;
    const place = this.#places.get(key);
    if (place?.flags === flags) place.next = next;
    else this.#places.set(key, { group, uid, name: Buffer.from(name).subarray(0, 255), flags, next });
  }

  // ---- what the host tells ----

  /** Entries of the group were applied here. */
  applied(group: Replica): void {
    if (!(group.machine instanceof StreamMachine)) return;
    this.#waiters.applied(group.id);
    if (group.machine.transactions.ending.size > 0 && group.leads)
      this.transactions.mark({ group, machine: group.machine });
    if (group.machine.closed.length > 0) this.#keeper.copy();
  }

  /** A snapshot with this state is about to replace the replica's log. Resolves once no range is lost with that. */
  async beforeInstall(group: Replica, coming: Restoring): Promise<void> {
    const { machine } = group;
    if (machine instanceof StreamMachine) await this.#salvage.run({ group, machine }, coming as StreamsRestoring);
  }

  /** The replica's state was replaced, or it halted, left this node, or became readable. */
  groupChanged(group: number): void {
    this.#waiters.groupChanged(group);
  }

  peerDown(node: number): void {
    this.#asker.peerDown(node);
    this.#answerer.peerDown(node);
  }

  tick(): void {
    this.#asker.tick();
    this.#answerer.tick();
    if (this.#places.size > 0 && this.#context.clock.now() >= this.#placesAt) this.sendStreamPlaces();
  }

  sendStreamPlaces(): void {
    const { clock, pipe } = this.#context;
    this.#placesAt = clock.now() + placesMilliseconds;
    for (const { group, uid, name, next, flags } of this.#places.values())
      pipe(group).place(this, uid, name, next, flags);
    this.#places.clear();
  }

  /** Called every now and then. */
  drive(): void {
    this.#keeper.drive();
    this.#keeper.scrub();
    this.#timeIndex.drive();
    this.#trimBuffers();
    const led = this.#replicas().filter(({ group }) => group.leads);
    for (const replica of led) this.#closeOld(replica);
    this.#closeForCompaction(led);
    this.#loads.drive(led, this.#groupsToPlan());
    if (!this.#context.isRescue) this.#compactor?.drive(led);
    this.transactions.drive(led);
  }

  #trimBuffers(): void {
    const { clock, buffers } = this.#context;
    if (clock.now() < this.#trimAt) return;
    this.#trimAt = clock.now() + trimMilliseconds;
    buffers.trim();
  }

  /** All groups of streams if this node leads the metadata, and so plans; else none. */
  #groupsToPlan(): number[] {
    const { groups, metadata } = this.#context;
    if (groups.get(metadataGroup)?.leads !== true) return [];
    return Array.from(metadata.placements()).flatMap(([group, { kind }]) => (kind === streamsKind ? [group] : []));
  }

  #askLeaders(groups: readonly number[], told: (answer: Buffer) => void): void {
    const { node: self, leaderOf } = this.#context;
    const leaders = new Map(groups.map((group) => [leaderOf(group), group]));
    for (const [node, group] of leaders) {
      if (node === 0 || node === self) continue;
      void this.#asker.askNode(node, group, { kind: 'loads' }).then((answer) => answer !== null && told(answer));
    }
  }

  /** How full each group of streams is, while this node leads the metadata. */
  get fullness(): ReadonlyMap<number, number> {
    return this.#loads.fullness;
  }

  stop(): void {
    this.#keeper.stop();
    this.#timeIndex.stop();
    this.#compactor?.stop();
  }

  #replicas(): StreamReplica[] {
    const replicas: StreamReplica[] = [];
    for (const group of this.#context.groups.values()) {
      const { machine } = group;
      if (machine instanceof StreamMachine && group.halted === null) replicas.push({ group, machine });
    }
    return replicas;
  }

  /** Limits by age count for closed ranges only, and a slow group may not fill its range for weeks, while its readers fill the log. */
  #closeOld({ group, machine }: StreamReplica): void {
    const { openSince } = machine;
    if (openSince === null) return;
    const open = group.stamp() - openSince.time;
    const { closeMilliseconds, closeRequestBytes } = this.#context.limits.streams;
    const isOld = open >= closeMilliseconds && open >= machine.shortestAge;
    if (isOld || machine.requestBytes >= closeRequestBytes) this.#close(group, openSince.number);
  }

  #closeForCompaction(led: readonly StreamReplica[]): void {
    const { clock, limits } = this.#context;
    if (clock.now() < this.#deadlinesAt) return;
    this.#deadlinesAt = clock.now() + limits.streams.compaction.lookMilliseconds;
    for (const { group, machine } of led)
      if (isCloseDue(machine, group.stamp(), this.#compactionStep, limits.streams.closeMilliseconds))
        this.#close(group, machine.openSince!.number);
  }

  #close(group: Replica, range: number): void {
    this.#context.batches.append(group, (batch) => void batch.addCloseRange(range));
  }

  /** The log has grown long, and records of this group are in its oldest files. A few are written again there; many go into a segment, which ends their use of the log. */
  pressed(group: Replica): void {
    const { machine, leads } = group;
    if (!leads || !(machine instanceof StreamMachine)) return;
    const { openSince } = machine;
    if (openSince !== null && openSince.bytes >= this.#context.limits.streams.earlyCloseBytesMin)
      this.#close(group, openSince.number);
  }

  /** The stream with the most bytes on this node. */
  largest(): { readonly uid: number; readonly bytes: number } | null {
    let largest: { readonly uid: number; readonly bytes: number } | null = null;
    for (const { machine } of this.#replicas())
      for (const { uid, bytes } of machine.streams()) if (bytes > (largest?.bytes ?? -1)) largest = { uid, bytes };
    return largest;
  }

  // ---- replicas ----

  /** Records that replicas here lack, and could not copy from other nodes. */
  gaps(): StreamGap[] {
    return this.#keeper.gaps(gapsMax);
  }

  /** True if the replica here has all records: in segments, or in its log. */
  isWhole(group: Replica): boolean {
    return !(group.machine instanceof StreamMachine) || this.#keeper.isWhole({ group, machine: group.machine });
  }

  /** True if a group led here may have these voters without leaving records with fewer copies. */
  mayChange(group: Replica, voters: readonly number[], needsAll: boolean): boolean {
    return !(group.machine instanceof StreamMachine) || this.#wholeness.mayChange(group, voters, needsAll);
  }

  // ---- other nodes' questions ----

  question(from: number, frame: Buffer): boolean {
    const asked = decodeQuestion(frame);
    if (asked === null) return false;
    const { request, group, question } = asked;
    this.#answer(group, question, (pieces) => this.#answerer.answer(from, request, pieces));
    return true;
  }

  answer(from: number, frame: Buffer): boolean {
    return this.#asker.answer(from, frame);
  }

  #answer(group: number, question: StreamQuestion, done: (pieces: readonly Buffer[] | null) => void): void {
    const { limits, segments, groups } = this.#context;
    switch (question.kind) {
      case 'readAll':
      case 'read': {
        const bytesMax = Math.min(question.bytesMax, limits.feed.answerBytesMax);
        return this.#reader.read(group, { ...question, bytesMax }, (piece) =>
          done(piece === 'unknown' ? null : encodePiece(piece)),
        );
      }
      case 'status': {
        const status = this.#reader.status(group, question.uid);
        return done(status === 'unknown' ? null : [Buffer.from(JSON.stringify(status ?? null))]);
      }
      case 'awaitAll':
      case 'await': {
        if (groups.get(group)?.isReadable !== true) return done(null);
        const stop = this.#waiters.wait(group, question, () => done(nothing));
        // By then the node asks again.
        this.#context.clock.after(awaitMilliseconds, stop);
        return;
      }
      case 'bytes': {
        const { range, at, length } = question;
        segments.bytes({ group, range }, at, Math.min(length, limits.feed.answerBytesMax)).then(
          (bytes) => done(bytes === null ? null : [bytes]),
          () => done(null),
        );
        return;
      }
      case 'holds':
        this.#keeper.holds({ group, range: question.range }, question.isChecked).then(
          (holds) => done(holds === null ? null : [Buffer.of(holds ? 1 : 0)]),
          () => done(null),
        );
        return;
      case 'whole': {
        const answer = this.#wholeness.tellWhole(groups.get(group));
        return done(answer === null ? null : [answer]);
      }
      case 'loads':
        return done([this.#loads.encode()]);
      default:
        question satisfies never;
    }
  }
}

/** Null: the answer is of a later version, or damaged. */
function decoded<T>(answer: Buffer, decode: (answer: Buffer) => T): { readonly value: T } | null {
  try {
    return { value: decode(answer) };
  } catch {
    return null;
  }
}

/** True if this is a stream. `shard`: the group in the record of the queue. */
export const isStream = (metadata: Pick<MetadataView, 'placement'>, shard: number): boolean =>
  shard !== metadataGroup && metadata.placement(shard)?.kind === streamsKind;
