// Makes the frames of a shard's cut: it reads the messages that a copy of the machine lists from the log, which must keep them meanwhile.
//
// Messages on their way count for the queues that they are routed to, as these would store them.
//
// State owned: none beyond one cut.

import type { LetterRouter } from '../leading/letter-router.ts';
import { commandOffset } from '../machine/batch.ts';
import { lifetimeOf, publishLayout, publishOffset } from '../machine/commands.ts';
import { readExtras } from '../machine/extras.ts';
import type { MessageView } from '../machine/message-view.ts';
import type { Place } from '../machine/queue/queue.ts';
import type { QueueContents, ShardContents, TravellingMessage } from '../machine/shard/contents.ts';
import { chunksOf, shortRowsMax } from './chunks.ts';
import { messageFrame, noteFrame, type SavedMessage } from './frames.ts';
import type { Frames } from './pages.ts';
import type { Selection } from './scope.ts';

export interface ShardReader {
  readonly contents: ShardContents;
  readonly router: LetterRouter;
  readonly selection: Selection;
  exists(uid: number): boolean;
  rest(): Promise<void>;
  /** Reads some of these messages of an entry, at least the first. Rejects if one is not there. */
  read(entry: number, ordinals: readonly number[]): Promise<readonly MessageView[]>;
}

/** Entries that are read at a time. */
const readsMax = 4;
/** Messages that are listed, read and encoded in one turn. */
const messagesAtOnce = 512;

export async function* shardFrames(reader: ShardReader): Frames {
  const { contents, selection } = reader;
  for (const rows of chunksOf(contents.cursors, messagesAtOnce)) yield [noteFrame({ kind: 'cursors', rows })];
  for (const queue of contents.queues) if (selection.hasQueue(queue.uid)) yield* queueFrames(reader, queue);
  yield* travellingFrames(reader);
  yield* postponedFrames(reader);
}

async function* queueFrames(reader: ShardReader, queue: QueueContents): Frames {
  const { uid, ends, preparation, messages, expiresAt, listExpiresAt } = queue;
  const { now } = reader.contents;
  for (const _ of preparation) await reader.rest();
  yield [noteFrame({ kind: 'queue', uid })];
  for await (const some of withViews(reader, messages)) {
    const pieces: Buffer[] = [];
    for (const [listed, view] of some) {
      const { wasOut, due = 0, until } = listed;
      const end = until === undefined ? expiresAt(listed) : until || Number.POSITIVE_INFINITY;
      const lifetime = end === Number.POSITIVE_INFINITY ? -1 : Math.max(0, end - Math.max(now, due));
      const isLastValue = until !== undefined;
      pieces.push(
        ...messageFrame(Object.assign(published(view, listed), { wasOut, isLastValue, ends, due, lifetime })),
      );
    }
    yield pieces;
  }
  for (const rows of chunksOf(queue.ids, shortRowsMax))
    yield [noteFrame({ kind: 'publishers', uid, state: { kind: 'ids', rows } })];
  const milliseconds = Math.max(0, listExpiresAt - now);
  if (listExpiresAt > 0) yield [noteFrame({ kind: 'publishers', uid, state: { kind: 'timeout', milliseconds } })];
}

async function* travellingFrames(reader: ShardReader): Frames {
  const { router, contents, exists } = reader;
  let [present, count] = [0, 0];
  for await (const some of withViews(reader, contents.travelling))
    for (const [letter, view] of some) {
      count++;
      router.tick();
      let targets = letter.targets.filter(exists);
      if (targets.length === 0 && (letter.isKept || letter.targets.length === 0))
        targets = router.route(letter, view, () => {})!.flatMap(([, uids]) => uids);
      // A kept message without a target must not be lost, so it returns to its queue.
      const returns = targets.length === 0 && letter.isKept === true && exists(letter.uid);
      const frame = messageFrame(
        returns ? { ...published(view, letter), wasOut: true, lifetime: -1 } : arriving(reader, letter, view),
      );
      for (const uid of (returns ? [letter.uid] : targets).filter(reader.selection.hasQueue)) {
        yield uid === present ? frame : [noteFrame({ kind: 'travelling', uid }), ...frame];
        present = uid;
      }
    }
  if (count > 0) yield [noteFrame({ kind: 'routed', count })];
}

async function* postponedFrames(reader: ShardReader): Frames {
  let present = 0;
  const rows = Iterator.from(reader.contents.postponed).filter(({ history }) => reader.selection.hasVhost(history));
  for await (const some of withViews(reader, rows))
    yield some.flatMap(([row, view]) => {
      const note = row.history === present ? [] : [noteFrame({ kind: 'delayed', vhost: row.history })];
      present = row.history;
      return [...note, ...messageFrame({ ...published(view, row), due: row.time })];
    });
}

const plain = { wasOut: false, isLastValue: false, ends: 0 } as const;

/** The message as its publish has it. */
function published(view: MessageView, { ordinal }: Place): SavedMessage {
  const { payload, flags, keyStart, propertiesStart, bodyStart, bodyEnd, before } = view;
  const at = publishOffset(payload, commandOffset(payload, ordinal));
  const extras = payload[at + publishLayout.extras]!;
  return {
    flags,
    priority: payload[at + publishLayout.priority]!,
    wasOut: false,
    isLastValue: false,
    ends: 0,
    due: 0,
    lifetime: lifetimeOf(flags, payload.readUInt32LE(at + publishLayout.expiration)),
    group: extras === 0 ? 0 : readExtras(payload, bodyEnd, extras).group,
    key: payload.subarray(keyStart, propertiesStart),
    properties: payload.subarray(propertiesStart, bodyStart),
    body: [...before, payload.subarray(bodyStart, bodyEnd)],
  };
}

function arriving({ router, contents }: ShardReader, letter: TravellingMessage, view: MessageView): SavedMessage {
  const { ordinal, reason, index } = letter;
  const { expiration, extras, ...message } = router.remake({ view, ordinal, policy: letter, reason }, index).message;
  const due =
    extras === null || extras.delay === 0 ? 0 : Math.min(contents.now + extras.delay, Number.MAX_SAFE_INTEGER);
  return { ...message, ...plain, due, lifetime: lifetimeOf(message.flags, expiration), group: extras?.group ?? 0 };
}

/** The messages with their views, in their order, some at a time. Reads a few entries ahead. */
async function* withViews<Listed extends Place>(
  { read }: ShardReader,
  messages: Iterable<Listed>,
): AsyncGenerator<(readonly [Listed, MessageView])[]> {
  const start = (run: readonly Listed[]) => {
    const views = read(
      run[0]!.index,
      run.map(({ ordinal }) => ordinal),
    );
    // The failure is noticed in its turn, unless an earlier one ends the cut.
    views.catch(() => {});
    return { run, views };
  };
  const runs = runsOf(messages);
  const reading: ReturnType<typeof start>[] = [];
  for (;;) {
    while (reading.length < readsMax) {
      const { done, value } = runs.next();
      if (done === true) break;
      reading.push(start(value));
    }
    const first = reading.shift();
    if (first === undefined) return;
    const views = await first.views;
    if (views.length < first.run.length) reading.unshift(start(first.run.slice(views.length)));
    yield views.map((view, at) => [first.run[at]!, view]);
  }
}

/** Consecutive messages of one entry. */
function* runsOf<Listed extends Place>(messages: Iterable<Listed>): Generator<readonly Listed[]> {
  let run: Listed[] = [];
  for (const message of messages) {
    if (run.length === messagesAtOnce || (run.length > 0 && run[0]!.index !== message.index)) {
      yield run;
      run = [];
    }
    run.push(message);
  }
  if (run.length > 0) yield run;
}
