// Reads the cuts of a backup (`cluster/backup/api.ts`): it stores the messages of shards, and gathers what groups of streams tell. No state beyond one cut.

import {
  type AbortedRow,
  type CutHandle,
  type CutNote,
  frameBytes,
  framesIn,
  noteOf,
  type ReaderState,
  type StreamOutline,
} from '../../cluster/index.ts';
import type { BackupCatalog, BackupSource } from '../http-answers/index.ts';
import type { MessageRun, SavedStream } from './manifest.ts';
import type { PieceWriter } from './pieces.ts';
import { ahead, BackupProblem, inParallel, type Source } from './site.ts';

/** Groups that are cut at a time: so many that the moments lie close together. */
export const cutsAtOnce = 64;
/** Messages that a restore sends in one request. */
const runBytes = 2 * 1024 * 1024;
/** Messages of all queues that wait to be stored. */
const waitingBytesMax = 4 * runBytes;

/** Yields the whole frames of each page. */
async function* framesOf(source: Source, cut: CutHandle): AsyncGenerator<Buffer[]> {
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
  if (bytes > 0) throw new BackupProblem('a node has ended a cut within a frame: run the command again');
}

export async function* notesOf(source: Source, cut: CutHandle): AsyncGenerator<CutNote> {
  for await (const frames of framesOf(source, cut)) for (const frame of frames) yield noteOf(frame)!;
}

/** The messages of all shards, by `sectionKey`. */
export type Sections = Map<string, MessageRun[]>;

export const sectionKey = (kind: 'queue' | 'travelling' | 'delayed', uid: number): string => `${kind} ${uid}`;

/** Returns the number of messages that the node has routed. */
export async function storeMessages(
  source: Source,
  cut: CutHandle,
  writer: PieceWriter,
  sections: Sections,
): Promise<number> {
  const waiting = new Map<string, { readonly frames: Buffer[]; bytes: number }>();
  let [key, waitingBytes, routed] = ['', 0, 0];
  const store = async (section: string) => {
    const { frames, bytes } = waiting.get(section)!;
    waiting.delete(section);
    waitingBytes -= bytes;
    if (!sections.has(section)) sections.set(section, []);
    sections.get(section)!.push({ count: frames.length, blob: await writer.add(Buffer.concat(frames)) });
  };
  for await (const frames of framesOf(source, cut)) {
    for (const frame of frames) {
      const note = noteOf(frame);
      if (note?.kind === 'queue') key = sectionKey(note.isTravelling ? 'travelling' : 'queue', note.uid);
      else if (note?.kind === 'delayed') key = sectionKey('delayed', note.vhost);
      else if (note?.kind === 'routed') routed = note.count;
      if (note !== null) continue;
      if (!waiting.has(key)) waiting.set(key, { frames: [], bytes: 0 });
      const run = waiting.get(key)!;
      run.frames.push(frame);
      waitingBytes += frame.length;
      if ((run.bytes += frame.length) >= runBytes) await store(key);
    }
    if (waitingBytes >= waitingBytesMax) for (const section of [...waiting.keys()]) await store(section);
  }
  for (const section of [...waiting.keys()]) await store(section);
  return routed;
}

/** A stream at the moment of a cut, without its records. */
export interface StreamCut extends StreamOutline {
  readonly group: number;
  readonly time: number;
  readonly aborted: AbortedRow[];
  readonly readers: ReaderState[];
}

/** `stream`: the uid of the only one. */
export async function cutStreams(source: Source, group: number, stream?: number): Promise<StreamCut[]> {
  const cut = await source.cut({ group, subject: 'streams', stream });
  const streams: StreamCut[] = [];
  if (cut === null) return streams;
  for await (const note of notesOf(source, cut))
    if (note.kind === 'stream') streams.push({ ...note.stream, group, time: cut.time, aborted: [], readers: [] });
    else if (note.kind === 'aborted') streams.at(-1)!.aborted.push(...note.rows);
    else if (note.kind === 'readers') streams.at(-1)!.readers.push(note.state);
  return streams;
}

/** By the uid of the stream. */
export type Offsets = Map<number, SavedStream['offsets'][number][]>;

export async function readOffsets(source: Source, cluster: BackupSource): Promise<Offsets> {
  const offsets: Offsets = new Map();
  await inParallel(
    cluster.groups.filter(({ streams }) => streams),
    cutsAtOnce,
    async ({ group }) => {
      const cut = await source.cut({ group, subject: 'offsets' });
      if (cut === null) return;
      for await (const note of notesOf(source, cut))
        if (note.kind === 'offsets')
          for (const [stream, offset, text] of note.rows) {
            if (!offsets.has(stream)) offsets.set(stream, []);
            offsets.get(stream)!.push([note.group, note.protocolType, offset, text]);
          }
    },
  );
  return offsets;
}

/** The stream's readers, with the shovels that have not begun. Of two places of one name the later row counts. */
export const readersOf = ({ uid, readers }: StreamCut, { shovel_starts: starts }: BackupCatalog): ReaderState[] => [
  ...starts
    .filter(({ stream }) => stream === uid)
    .map(({ reader, offset }): ReaderState => ({ kind: 'places', rows: [[reader, offset]] })),
  ...readers,
];

/** For a rescue, where the decision of a transaction may be lost, or on another node. A cut lists the open ones as aborted at its end. */
export function undecidedOf({ aborted, next }: StreamCut, what: string): string[] {
  const open = aborted.filter(([, , last]) => last === next).length;
  return open === 0
    ? []
    : [`open transactions in ${what} are left out, though their commits may be confirmed: ${open}`];
}
