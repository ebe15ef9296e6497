// Reads the copies that this node keeps (`copies.ts`): the frames of each group, and the records of its streams.
//
// State owned: for each copy that is being read, its spare machine and its pages. They are dropped with the copy.

import type { Background } from '../background/background.ts';
import { LetterRouter, type RouterContext } from '../leading/letter-router.ts';
import { nextTurn } from '../log/whole-files.ts';
import type { Machine } from '../machine/machine.ts';
import type { MessageView } from '../machine/message-view.ts';
import type { MetadataMachine } from '../machine/metadata.ts';
import type { ShardMachine } from '../machine/shard/shard.ts';
import { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { ClusterLimits } from '../options.ts';
import type { Clock } from '../ports.ts';
import { Messages, type MessagesContext, type MessageViews } from '../remote-reads/messages.ts';
import type { StreamAnswer } from '../streams/api.ts';
import type { LocalReaderContext } from '../streams/local-reader.ts';
import { BlockWriter } from '../streams/segment-format.ts';
import type { StreamService } from '../streams/stream-service.ts';
import { BackupError, type GroupCut, type RecordsRead, type Scope } from './api.ts';
import { type Copies, type Copy, takenOf } from './copies.ts';
import { noteFrame } from './frames.ts';
import { arrivalTest, type Handoffs } from './handoffs.ts';
import { type Frames, Pages } from './pages.ts';
import { selectionOf } from './scope.ts';
import { shardFrames } from './shard-frames.ts';
import { streamNotes } from './stream-notes.ts';

/** What the reader of one group must know about the rest of the cluster at the same instant. */
export interface Surroundings {
  readonly metadata: MetadataMachine;
  readonly handoffs: readonly Handoffs[];
  readonly scope: Scope | null;
}

export interface ReadersContext {
  readonly limits: ClusterLimits;
  readonly clock: Clock;
  readonly background: Background;
  readonly copies: Copies;
  readonly routing: RouterContext;
  readonly messages: Omit<MessagesContext, 'replica'>;
  readonly streams: Pick<StreamService, 'readerOfCopy'>;
}

interface Reading {
  /** Null: a shard has been read to its end. */
  machine: Promise<Machine> | null;
  readonly pages: Pages;
}

const pageBytesMax = 2 * 1024 * 1024;
/** Bytes of records between two pauses. */
const readBytes = 512 * 1024;

export class Readers {
  readonly #context: ReadersContext;
  readonly #surroundingsOf: (cut: string) => Promise<Surroundings>;
  readonly #readings = new WeakMap<Copy, Reading>();

  constructor(context: ReadersContext, surroundingsOf: (cut: string) => Promise<Surroundings>) {
    this.#context = context;
    this.#surroundingsOf = surroundingsOf;
  }

  /** In a reply to another node, bytes take a third more space. */
  get #bytesMax(): number {
    return Math.min(pageBytesMax, Math.floor(this.#context.limits.questions.answerBytesMax / 2));
  }

  async page(part: GroupCut, number: number): Promise<Buffer> {
    const [, { pages }] = await this.#open(part);
    const page = await pages.read(number);
    this.#context.copies.use(part.cut);
    return page;
  }

  async records(part: GroupCut, uid: number, from: number, end: number): Promise<RecordsRead> {
    const { copies, background, streams } = this.#context;
    const [copy, reading] = await this.#open(part);
    const machine = await reading.machine;
    if (!(machine instanceof StreamMachine) || machine.stream(uid) === undefined)
      throw new BackupError(
        'invalid',
        `cannot back up a stream that did not exist when the backup started (internal stream ID ${uid}, Raft group ${part.group}). Start a new backup`,
      );
    const reader = streams.readerOfCopy(machine, this.#messageReader(copy, machine));
    const work = background.begin();
    // The last read usually still fits, so that the answer is one buffer.
    const blocks = new BlockWriter(0, this.#bytesMax + 2 * readBytes);
    let next = from;
    while (next < end && blocks.bytes < this.#bytesMax) {
      const answer = await new Promise<StreamAnswer | 'unknown'>((done) => reader(uid, next, readBytes, done));
      copies.use(part.cut);
      if (!copy.replica.isReadable) throw replaced(part.group);
      // The replica may still be writing or repairing the segment.
      if (answer === 'unknown' || answer === null || answer.next <= next)
        throw new BackupError(
          'unavailable',
          `cannot read a stream at offset ${next}, because the node may still be writing or repairing that part of the stream (internal stream ID ${uid}, Raft group ${part.group}). Try again later`,
        );
      if (answer.lostFrom !== undefined) {
        if (next > from) break;
        return { blocks: [], next: Math.min(end, answer.next), isLost: true };
      }
      for (const { offset, time, message } of answer.records) {
        if (offset >= end) break;
        blocks.follow(offset, time);
        blocks.add(message, time);
      }
      answer.giveBack?.();
      next = Math.min(end, answer.next);
      await work.rest();
    }
    blocks.endBlock();
    return { blocks: blocks.take(), next, isLost: false };
  }

  async #open({ cut, group }: GroupCut): Promise<[Copy, Reading]> {
    const { copies, background } = this.#context;
    const surroundings = await this.#surroundingsOf(cut);
    const copy = copies.use(cut).copies.get(group);
    if (copy === undefined || group === 0)
      throw new BackupError(
        'invalid',
        `cannot back up the messages of Raft group ${group}: their snapshot was not found. Start a new backup`,
      );
    const reading = this.#readings.getOrInsertComputed(copy, () => {
      const machine = takenOf(copy).then(({ pieces }) => copies.spareOf(group, pieces));
      // The next request reports a failure.
      machine.catch(() => {});
      return { machine, pages: new Pages(this.#frames(copy, machine, surroundings), background, this.#bytesMax) };
    });
    return [copy, reading];
  }

  async *#frames(copy: Copy, spare: Promise<Machine>, { metadata, handoffs, scope }: Surroundings): Frames {
    const { clock, routing } = this.#context;
    const machine = await spare;
    const selection = selectionOf(metadata, scope);
    if (machine instanceof StreamMachine) {
      for (const { markers } of handoffs)
        for (const [marker, uids] of markers) for (const uid of uids) machine.anticipate(uid, marker);
      for (const note of streamNotes(machine, selection.hasQueue)) yield [noteFrame(note)];
      return;
    }
    const { id: group } = copy.replica;
    const readMessages = this.#messageReader(copy, machine);
    const committed = handoffs.flatMap((one) => one.committed);
    yield* shardFrames({
      contents: (machine as ShardMachine).contents({ committed, hasArrived: arrivalTest(handoffs, group) }),
      router: new LetterRouter({ ...routing, metadata }),
      selection,
      exists: (uid) => metadata.queueByUid(uid) !== undefined,
      rest: () => nextTurn(clock),
      async read(entry, ordinals) {
        const views = await new Promise<MessageViews | null>((done) => readMessages(group, entry, ordinals, done));
        if (views === null || views.includes(null)) throw replaced(group);
        return views as readonly MessageView[];
      },
    });
    copy.keptTo = 0;
    this.#readings.get(copy)!.machine = null;
  }

  #messageReader({ replica }: Copy, machine: Machine): LocalReaderContext['readMessages'] {
    const { limits, messages: context } = this.#context;
    const spare = { machine };
    const messages = new Messages({ ...context, replica: () => (replica.isReadable ? spare : undefined) });
    return (group, entry, ordinals, done) =>
      messages.read(group, entry, ordinals, limits.feed.answerBytesMax, true, done);
  }
}

const replaced = (group: number) =>
  new BackupError(
    'ended',
    `the replica of Raft group ${group} was moved or replaced while the backup was reading it. Start a new backup`,
  );
