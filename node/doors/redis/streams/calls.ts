// What the commands on streams share: their calls, and replies with entries. No state.

import type { EntryId } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import type {
  EntryPiece,
  EntryRequest,
  EntryStream,
  EntryUse,
  Plan,
  Span,
  Steps,
} from '../../../broker/entries/api.ts';
import { errorText, Refusal } from '../errors.ts';
import type { Call, Client, Company } from '../service.ts';
import type { ReplyWriter } from '../writer.ts';
import { encodeEntries, encodeRemoved } from './fields.ts';
import { idText } from './ids.ts';

export type Write = (writer: ReplyWriter) => void;

/** The keys of a command, the permissions that it needs on each, and its requests in a transaction. */
export interface Uses {
  readonly keys: readonly string[];
  readonly uses: readonly EntryUse[];
  readonly plan: Plan;
  readonly creates?: Call['creates'];
}

/** `run` resolves with what writes its reply, or the end of it. */
function callOf(
  client: Client,
  { keys, uses, plan, creates }: Uses,
  company: Company,
  run: (call: Call) => Promise<Write>,
): Call {
  let write: Write;
  return {
    requests: [],
    isOfStreams: true,
    company,
    streams: keys,
    creates,
    plan,
    refusal() {
      let refused: BrokerError | null = null;
      for (const key of keys) for (const use of uses) refused ??= client.login.entries.refusal(key, use);
      return refused;
    },
    begin(ready) {
      const end = (given: Write) => {
        write = given;
        ready();
      };
      const fail = (error: unknown) => {
        if (!(error instanceof BrokerError || error instanceof Refusal)) throw error;
        const text = error instanceof Refusal ? error.message : errorText(error);
        if (client.isWriting) client.breakOff(text);
        else end((writer) => writer.error(text));
      };
      run(this).then(
        (given) => client.host.attempt(() => end(given)),
        (error) => client.host.attempt(() => fail(error)),
      );
    },
    reply(writer) {
      client.isWriting = false;
      write(writer);
    },
  };
}

/** A call with prompt requests only (`BrokerEntries`), which it makes at once. It begins together with others of its name or of its key. */
export const promptCall = (
  client: Client,
  name: string,
  uses: Uses,
  run: (steps: Steps | null) => Promise<Write>,
): Call => callOf(client, uses, { name, key: uses.keys[0]! }, ({ steps }) => run(steps ?? null));

/** A call that begins when all earlier ones have their replies, and the socket has room. So it may write its reply in parts. */
export const loneCall = (client: Client, uses: Uses, run: (steps: Steps | null, call: Call) => Promise<Write>): Call =>
  callOf(client, uses, { name: null, key: null }, async (call) => {
    await whenWritable(client);
    if (call.takesEntries && client.hasHungUp && !call.steps?.planned?.hasResults)
      throw new Refusal(
        'ERR no entries were read, because the client has closed its sending side of the connection: wait for the replies before closing',
      );
    return call.onlyReads && client.hasLeft ? written : run(call.steps ?? null, call);
  });

/** For a command with a single operation, which is known in advance. */
export const usesOf = (key: string, use: EntryUse, request: EntryRequest): Uses => ({
  keys: [key],
  uses: [use],
  plan: () => [{ key, use, request }],
});

export const whenWritable = (client: Client): Promise<void> => new Promise((resolve) => client.whenWritable(resolve));

export const written: Write = () => {};

export function spansOf(ids: readonly EntryId[]): Span[] {
  const spans: [number, number][] = [];
  for (const [, offset] of ids)
    if (spans.at(-1)?.[1] === offset) spans.at(-1)![1]++;
    else spans.push([offset, offset + 1]);
  return spans;
}

export const chunksOf = (ids: readonly EntryId[], length: number): EntryId[][] =>
  Array.from({ length: Math.ceil(ids.length / length) }, (_, at) => ids.slice(at * length, (at + 1) * length));

/** The ids that have a record in the stream. Their entries may be trimmed or deleted. Reads each record at most once. */
export async function existingIds(stream: EntryStream, ids: readonly EntryId[]): Promise<EntryId[]> {
  const end = (await stream.end()) ?? 0;
  const next = ids.every(([, offset]) => offset < end) ? end : ((await stream.locate([]))?.next ?? 0);
  const found = new Set<string>();
  const byOffset = new Map(ids.filter(([, offset]) => offset < next).map((id) => [id[1], id]));
  for await (const { entries } of stream.read(spansOf([...byOffset.values()].sort((a, b) => a[1] - b[1]))))
    for (const { time, offset } of entries) found.add(idText([time, offset]));
  return ids.filter((id) => found.has(idText(id)));
}

/** Entries whose first ones are read, so that their number is known: trimming removes only the oldest. */
export interface Gathered {
  readonly count: number;
  /** Writes them, as fast as the socket takes them. */
  write(): Promise<void>;
}

/** `removed`: ascending ids of pending entries that were trimmed or deleted. They are written without fields, in their order among the others. */
export async function gather(
  client: Client,
  stream: EntryStream,
  spans: readonly Span[],
  { isBackwards = false, removed = [] as readonly EntryId[] } = {},
): Promise<Gathered> {
  const pieces: AsyncIterator<EntryPiece, undefined> = stream.read(spans, isBackwards);
  const unwritten = removed.toReversed();
  const encodeRemovedBefore = (offset: number) => {
    const encoded: Buffer[] = [];
    while (unwritten.length > 0 && unwritten.at(-1)![1] < offset)
      encoded.push(encodeRemoved(unwritten.pop()!, client.writer.version));
    return encoded;
  };
  const encode = ({ entries }: EntryPiece) =>
    unwritten.length === 0
      ? encodeEntries(entries)
      : entries.flatMap((entry) => [...encodeRemovedBefore(entry.offset), ...encodeEntries([entry])]);
  const first: Buffer[] = [];
  let [count, left, bytes] = [0, 0, 0];
  while (bytes < client.service.options.backlogBytesMax) {
    const { value: piece } = await pieces.next();
    left = piece?.left ?? 0;
    if (piece === undefined) break;
    count += piece.entries.length;
    for (const encoded of encode(piece)) {
      first.push(encoded);
      bytes += encoded.length;
    }
    if (piece.isCrowded || client.hasLeft) break;
  }
  // Apart from the loop, whose variables stay in memory while it waits for the socket.
  const writePiece = async () => {
    const { value: piece } = await pieces.next();
    left -= piece?.entries.length ?? 0;
    if (piece?.left !== left)
      throw new Refusal('ERR the requested stream entries were deleted before the reply could be sent');
    client.writeEntries(encode(piece));
  };
  const write = async () => {
    client.beginWriting();
    stream.delivered(count + left);
    client.writeEntries(first.splice(0));
    while (left > 0) {
      await whenWritable(client);
      if (client.hasLeft) return;
      await writePiece();
    }
    if (unwritten.length > 0) client.writeEntries(encodeRemovedBefore(Number.POSITIVE_INFINITY));
  };
  return { count: count + left + removed.length, write };
}
