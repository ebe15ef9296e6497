// The cuts that this node keeps for backups.
//
//   up to date → a shard: its state is copied, and the log keeps what that refers to → the first page: a spare machine gets the copy → pages → the end
//              → a group of streams: its own machine is read, page by page
//
// State owned: the cuts, each with its last page. A cut ends with its last page, when its backup is silent, or when it keeps room from a disk that fills.
//
// Invariant: a cut has every message of its moment, or fails.

import type { Background } from '../background/background.ts';
import { LetterRouter, type RouterContext } from '../leading/letter-router.ts';
import { nextTurn } from '../log/whole-files.ts';
import type { Machine } from '../machine/machine.ts';
import type { MessageView } from '../machine/message-view.ts';
import { ShardMachine } from '../machine/shard/shard.ts';
import { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { ClusterLimits } from '../options.ts';
import type { Clock, Random } from '../ports.ts';
import { Messages, type MessagesContext } from '../remote-reads/messages.ts';
import type { Replica } from '../replica/replica.ts';
import { BackupError, type CutHandle, type CutRequest } from './api.ts';
import { type CutNote, noteFrame } from './frames.ts';
import { shardFrames } from './shard-frames.ts';
import { offsetNotes, streamNotes } from './stream-notes.ts';

export interface CutsContext {
  readonly node: number;
  readonly limits: ClusterLimits;
  readonly clock: Clock;
  readonly random: Random;
  readonly background: Background;
  readonly routing: RouterContext;
  readonly messages: Omit<MessagesContext, 'replica'>;
  /** The replica here, once it has all that its group has confirmed by now. Undefined: there is none, or that takes too long. */
  upToDate(group: number): Promise<Replica | undefined>;
  createMachine(group: number): Machine;
  /** True while the disk is near its alarm. */
  isShortOfRoom(): boolean;
  /** Bytes that the logs have taken. */
  written(): number;
}

type Frames = Iterator<readonly Buffer[]> | AsyncIterator<readonly Buffer[]>;

interface Cut {
  readonly backup: string;
  readonly group: number;
  readonly writtenBefore: number;
  /** The log keeps the messages of the entries up to this one; 0: none. */
  keptTo: number;
  usedAt: number;
  frames: Frames | null;
  /** Pieces of frames that are on no page yet. */
  rest: Buffer[];
  last: { readonly number: number; readonly bytes: Promise<Buffer> } | null;
  /** Why the cut has ended early. */
  problem: string | null;
}

const pageBytesMax = 1024 * 1024;
/** Bytes of frames, or of a snapshot, between two rests. */
const stepBytes = 128 * 1024;
/** Steps of restoring between two rests: about two milliseconds. */
const restoreSteps = 8;

export class Cuts {
  readonly #context: CutsContext;
  readonly #cuts = new Map<string, Cut>();

  constructor(context: CutsContext) {
    this.#context = context;
  }

  /** The log must keep all messages of a group's entries up to the returned one; 0: only live ones. */
  keptTo(group: number): number {
    let index = 0;
    for (const cut of this.#cuts.values()) if (cut.group === group) index = Math.max(index, cut.keptTo);
    return index;
  }

  async take({ backup, group, subject, stream }: CutRequest): Promise<CutHandle> {
    const { node, clock, random, limits, upToDate, written } = this.#context;
    const replica = await upToDate(group);
    if (replica === undefined) throw new BackupError('unavailable', 'it has no replica that is up to date');
    const { machine } = replica;
    if (!(machine instanceof (subject === 'messages' ? ShardMachine : StreamMachine)))
      throw new BackupError('invalid', `group ${group} has no ${subject}`);
    if (this.#cuts.size >= limits.backup.cutsMax)
      throw new BackupError('unavailable', `it keeps ${this.#cuts.size} cuts for backups already (backup.cuts.max)`);
    const name = random.bytes(12).toString('hex');
    const cut: Cut = {
      backup,
      group,
      writtenBefore: written(),
      keptTo: 0,
      usedAt: clock.now(),
      frames: null,
      rest: [],
      last: null,
      problem: null,
    };
    this.#cuts.set(name, cut);
    if (machine instanceof StreamMachine) {
      cut.frames = framesOf(subject === 'offsets' ? offsetNotes(machine) : streamNotes(machine, stream));
      return { node, cut: name, time: replica.stamp() };
    }
    cut.keptTo = Number.POSITIVE_INFINITY;
    const copy = await replica.copyState(stepBytes, () => nextTurn(clock));
    if (copy === null || cut.problem !== null) {
      this.#cuts.delete(name);
      throw new BackupError('unavailable', cut.problem ?? 'its replica is being replaced');
    }
    cut.keptTo = copy.index;
    cut.frames = this.#messages(replica, copy.pieces);
    return { node, cut: name, time: replica.stamp() };
  }

  page(name: string, number: number): Promise<Buffer> {
    const cut = this.#cuts.get(name);
    if (cut === undefined || cut.problem !== null) {
      const problem =
        cut?.problem ?? 'the node has restarted, or the backup was silent for longer than backup.idle.seconds';
      return Promise.reject(new BackupError('ended', problem));
    }
    cut.usedAt = this.#context.clock.now();
    const { last } = cut;
    if (last?.number === number) return last.bytes;
    if (number !== (last?.number ?? -1) + 1)
      return Promise.reject(new BackupError('invalid', `page ${number} is not the next one`));
    const bytes = (last?.bytes ?? Promise.resolve()).then(() => this.#fill(cut));
    cut.last = { number, bytes };
    return bytes;
  }

  keep(backup: string, isKept: boolean): void {
    for (const [name, cut] of this.#cuts)
      if (cut.backup === backup && !isKept) this.#end(name, cut, 'the backup has ended');
      // A cut that was read to its end stays only for a repeated request.
      else if (cut.backup === backup && cut.frames !== null) cut.usedAt = this.#context.clock.now();
  }

  /** Called every now and then. */
  drive(): void {
    const { clock, limits, isShortOfRoom, written } = this.#context;
    for (const [name, cut] of this.#cuts)
      if (clock.now() - cut.usedAt > limits.backup.idleMilliseconds) this.#end(name, cut, 'the backup was silent');
      else if (cut.keptTo > 0 && isShortOfRoom() && written() - cut.writtenBefore > limits.log.fileBytesMax)
        release(
          cut,
          'the disk is nearly full, and the backup keeps log files there: make room, or stop the publishers',
        );
  }

  #end(name: string, cut: Cut, problem: string): void {
    release(cut, problem);
    this.#cuts.delete(name);
  }

  async #fill(cut: Cut): Promise<Buffer> {
    const { limits, background } = this.#context;
    // In a question a page is a third longer.
    const bytesMax = Math.min(pageBytesMax, Math.floor(limits.questions.answerBytesMax / 2));
    const work = background.begin();
    const page = Buffer.allocUnsafe(bytesMax);
    let [length, restAt] = [0, stepBytes];
    while (length < bytesMax && (cut.rest.length > 0 || cut.frames !== null)) {
      if (cut.rest.length === 0) {
        const { done, value } = await cut.frames!.next();
        if (done === true) release(cut, cut.problem);
        else cut.rest = [...value].reverse();
      }
      for (let piece = cut.rest.pop(); piece !== undefined; piece = length < bytesMax ? cut.rest.pop() : undefined) {
        const copied = piece.copy(page, length);
        length += copied;
        if (copied < piece.length) cut.rest.push(piece.subarray(copied));
      }
      if (length < restAt) continue;
      restAt = length + stepBytes;
      await work.rest();
    }
    if (cut.problem !== null) throw new BackupError('ended', cut.problem);
    return page.subarray(0, length);
  }

  async *#messages(replica: Replica, pieces: Buffer[]): AsyncGenerator<readonly Buffer[]> {
    const { clock, limits, routing, background, createMachine } = this.#context;
    const machine = createMachine(replica.id) as ShardMachine;
    const restoring = machine.restoring();
    const work = background.begin();
    for (let steps = 0; pieces.length > 0;) {
      restoring.add(pieces.shift()!, pieces.length === 0);
      while (restoring.step()) if (++steps % restoreSteps === 0) await work.rest();
    }
    restoring.finish();
    const spare = { machine };
    const messages = new Messages({
      ...this.#context.messages,
      replica: () => (replica.isReadable ? spare : undefined),
    });
    const read = (entry: number, ordinals: readonly number[]) =>
      new Promise<readonly MessageView[]>((resolve, reject) =>
        messages.read(replica.id, entry, ordinals, limits.feed.answerBytesMax, true, (views) => {
          if (views !== null && !views.includes(null)) resolve(views as readonly MessageView[]);
          else reject(new BackupError('ended', 'its replica has moved, or was replaced'));
        }),
      );
    const exists = (uid: number) => routing.metadata.queueByUid(uid) !== undefined;
    const rest = () => nextTurn(clock);
    yield* shardFrames({ contents: machine.contents(), router: new LetterRouter(routing), exists, rest, read });
  }
}

/** Frees the copy and the log. `problem` null: all frames were made. */
function release(cut: Cut, problem: string | null): void {
  Object.assign(cut, { keptTo: 0, frames: null, rest: [], problem });
}

function* framesOf(notes: Iterable<CutNote>): Generator<readonly Buffer[]> {
  for (const note of notes) yield [noteFrame(note)];
}
