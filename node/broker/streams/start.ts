// Finds where a new reader of a stream begins. Stateless.
//
// The place is fixed before the client hears that it consumes, so it gets all records from then on. For a reader with a name it is also stored by then:
// if that reader ends before its first acknowledgement, it comes back to the same place.

import {
  isInForce,
  PlaceFlag,
  type QueueRecord,
  type StreamStart,
  type StreamStatus,
  streamBounds,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { SessionContext } from '../context.ts';

/** Before machine version 12 a first place can replace that of a reader which has acknowledged records. So first places fill only a part of the table. */
const olderFirstPlacesMax = streamBounds.placesMax / 8;

interface Wish {
  readonly start: StreamStart;
  /** The name under which the stream keeps the place; null: none. */
  readonly name: string | null;
}

/** `done` gets null if the stream was deleted, or does not answer in time, and an error if the stream cannot keep another named reader. */
export function findStart(
  session: SessionContext,
  stream: QueueRecord,
  { start, name }: Wish,
  isWanted: () => boolean,
  done: (from: StreamStart | BrokerError | null) => void,
): void {
  const { cluster } = session.broker;
  const { shard, uid } = stream;
  const withStatus = (go: (status: StreamStatus) => void) =>
    cluster.streamStatus(shard, uid, (status) => (status === undefined ? done(null) : go(status)));
  if (name === null) return withStatus((status) => done(offsetOf(start, status)));

  const upToDate = (go: () => void) =>
    cluster.pipe(shard).whenUpToDate(session, (result) => (result === null ? done(null) : go()));
  const unlessStored = (go: (status: StreamStatus) => void) =>
    withStatus((status) => (Object.hasOwn(status.places, name) ? done(status.places[name]!) : go(status)));
  const areApart = isInForce('firstPlaces', cluster.metadata.machineVersion);
  const isLimited = isInForce('keptReaders', cluster.metadata.machineVersion);
  const isFull = ({ places }: StreamStatus) =>
    isLimited && !Object.hasOwn(places, name) && Object.keys(places).length >= streamBounds.placesMax;
  const store = (offset: number) => {
    cluster.pipe(shard).place(session, uid, Buffer.from(name), offset, areApart ? PlaceFlag.first : 0);
    // Readers on other nodes may have taken the last free slots meanwhile.
    upToDate(() => withStatus((status) => done(isFull(status) ? tooManyReaders(stream, name) : offset)));
  };
  const begin = (status: StreamStatus) => {
    if (isFull(status)) return done(tooManyReaders(stream, name));
    const from = offsetOf(start, status);
    if (!areApart && Object.keys(status.places).length >= olderFirstPlacesMax) return done(from);
    if (typeof from !== 'number') return findTime(from);
    // The stream keeps no place beyond its end: such a reader names its offset again.
    if (from > status.next) done(from);
    else store(from);
  };
  const findTime = (from: StreamStart) =>
    cluster.readStream(shard, uid, from, 1, isWanted, (answer) =>
      answer === null ? done(null) : store(answer.lostFrom ?? answer.records[0]?.offset ?? answer.next),
    );
  // A replica that is behind may lack the place, which the new one must not replace.
  unlessStored(() => upToDate(() => unlessStored(begin)));
}

const tooManyReaders = ({ name: stream }: QueueRecord, reader: string): BrokerError =>
  new BrokerError(
    'limit-reached',
    `stream '${stream}' has reached its limit of ${streamBounds.placesMax} named readers (consumers with a stored offset). Delete unused ones with "warren groups delete NAME --protocol amqp", then start reader '${reader}' again`,
  );

function offsetOf(
  start: StreamStart,
  { first, next, stable = next, last = next - 1 }: StreamStatus,
): number | { readonly time: number } {
  if (start === 'first') return first;
  if (start === 'last') return Math.max(first, last);
  return start === 'next' ? stable : start;
}
