// Reads the groups of a cut (`cluster/backup/api.ts`): stores the messages of shards, and gathers what else the groups contain.
//
// State owned: what was read of one cut.

import {
  type AbortedRow,
  type CutNote,
  frameBytes,
  framesIn,
  type GroupCut,
  noteOf,
  type PublisherState,
  type ReaderState,
  type StreamOutline,
} from '../../cluster/index.ts';
import type { MessageRun, SavedStream } from './contents.ts';
import type { Blob, PieceWriter } from './pieces.ts';
import { ahead, BackupProblem, type Source } from './site.ts';

/** Messages that a restore sends in one request. */
const runBytes = 2 * 1024 * 1024;
/** Messages of all queues that wait to be stored. */
const waitingBytesMax = 4 * runBytes;

/** Yields the complete frames of each page. */
async function* framesOf(source: Source, cut: GroupCut): AsyncGenerator<Buffer[]> {
  let [rest, bytes, needed] = [[] as Buffer[], 0, 0];
  for (let [number, reading] = [1, source.page(cut, 0)]; ; number++) {
    const page = await reading;
    if (page.length === 0) break;
    reading = ahead(source.page(cut, number));
    rest.push(page);
    bytes += page.length;
    if (bytes < needed) continue;
    const joined = rest.length === 1 ? page : Buffer.concat(rest);
    const frames = [...framesIn(joined)];
    const read = frames.reduce((sum, { length }) => sum + length, 0);
    [rest, bytes] = [read < bytes ? [joined.subarray(read)] : [], bytes - read];
    needed = Number.isFinite(frameBytes(joined, read)) ? frameBytes(joined, read) : 0;
    yield frames;
  }
  if (bytes > 0) throw new BackupProblem('a node sent incomplete backup data: run the command again');
}

export async function* notesOf(source: Source, cut: GroupCut): AsyncGenerator<CutNote> {
  for await (const frames of framesOf(source, cut)) for (const frame of frames) yield noteOf(frame)!;
}

/** A stream at the instant of a cut, without its records. */
export interface StreamCut extends StreamOutline {
  readonly part: GroupCut;
  readonly aborted: AbortedRow[];
  readonly readers: ReaderState[];
}

type Section = 'queue' | 'travelling' | 'delayed';

/** Rows about publishers in one blob: about a MiB. */
const publisherRowsMax = 16_384;

export class CutReader {
  readonly streams: StreamCut[] = [];
  /** The counters of shovels, by their names. */
  readonly cursors = new Map<string, number>();
  /** The number of messages on their way that each shard's node has routed. */
  readonly routed = new Map<GroupCut, number>();
  readonly #source: Source;
  readonly #writer: PieceWriter;
  readonly #groups = new Set<number>();
  readonly #sections = new Map<string, MessageRun[]>();
  /** By uid. */
  readonly #offsets = new Map<number, SavedStream['offsets'][number][]>();
  readonly #publishers = new Map<number, Blob[]>();

  constructor(source: Source, writer: PieceWriter) {
    this.#source = source;
    this.#writer = writer;
  }

  /** `uid`: of a queue, or for `delayed` of a virtual host. */
  section(kind: Section, uid: number): MessageRun[] {
    return this.#sections.get(`${kind} ${uid}`) ?? [];
  }

  /** Messages that were on their way to the queue or stream come last. */
  contentsOf(uid: number): Pick<SavedStream, 'messages' | 'publishers'> {
    const messages = [...this.section('queue', uid), ...this.section('travelling', uid)];
    return { messages, publishers: this.#publishers.get(uid) ?? [] };
  }

  offsetsOf(uid: number): SavedStream['offsets'] {
    return this.#offsets.get(uid) ?? [];
  }

  hasRead(group: number): boolean {
    return this.#groups.has(group);
  }

  async read(part: GroupCut): Promise<void> {
    this.#groups.add(part.group);
    const waiting = new Map<string, { readonly frames: Buffer[]; bytes: number }>();
    let [key, waitingBytes] = ['', 0];
    let stream: StreamCut | undefined;
    let publishers = { uid: 0, states: [] as PublisherState[], rows: 0 };
    const store = async (section: string) => {
      const { frames, bytes } = waiting.get(section)!;
      waiting.delete(section);
      waitingBytes -= bytes;
      const blob = await this.#writer.add(Buffer.concat(frames));
      this.#sections.getOrInsert(section, []).push({ count: frames.length, blob });
    };
    const storePublishers = async (next: number) => {
      const { uid, states } = publishers;
      publishers = { uid: next, states: [], rows: 0 };
      if (states.length > 0)
        this.#publishers.getOrInsert(uid, []).push(await this.#writer.add(Buffer.from(JSON.stringify(states))));
    };
    for await (const frames of framesOf(this.#source, part)) {
      for (const frame of frames) {
        const note = noteOf(frame);
        if (note === null) {
          const run = waiting.getOrInsertComputed(key, () => ({ frames: [], bytes: 0 }));
          run.frames.push(frame);
          waitingBytes += frame.length;
          if ((run.bytes += frame.length) >= runBytes) await store(key);
        } else if (note.kind === 'queue' || note.kind === 'travelling') key = `${note.kind} ${note.uid}`;
        else if (note.kind === 'delayed') key = `delayed ${note.vhost}`;
        else if (note.kind === 'stream')
          this.streams.push((stream = { ...note.stream, part, aborted: [], readers: [] }));
        else if (note.kind === 'publishers') {
          if (note.uid !== publishers.uid || publishers.rows >= publisherRowsMax) await storePublishers(note.uid);
          publishers.states.push(note.state);
          publishers.rows += 'rows' in note.state ? note.state.rows.length : 1;
        } else this.#gather(note, part, stream!);
      }
      if (waitingBytes >= waitingBytesMax) for (const section of [...waiting.keys()]) await store(section);
    }
    for (const section of [...waiting.keys()]) await store(section);
    await storePublishers(0);
  }

  /** `stream`: the one that the notes are about at present. */
  #gather(note: CutNote, part: GroupCut, stream: StreamCut): void {
    if (note.kind === 'aborted') stream.aborted.push(...note.rows);
    else if (note.kind === 'readers') stream.readers.push(note.state);
    else if (note.kind === 'routed') this.routed.set(part, note.count);
    else if (note.kind === 'cursors') for (const [name, value] of note.rows) this.cursors.set(name, value);
    else if (note.kind === 'offsets')
      for (const [uid, offset, text] of note.rows)
        this.#offsets.getOrInsert(uid, []).push([note.group, note.protocolType, offset, text]);
  }
}
