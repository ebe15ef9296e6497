// Reads records of a stream for a single request, and waits for the next one if there is none yet. Stateless.

import { isStream, type QueueRecord, type StreamAnswer, type StreamStart, type Timer } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { bodyBytesOf } from '../../message/stored.ts';
import type { ReadRecord, ReadRecords, ReadRequest, Reply } from '../api.ts';
import { note } from '../auditing.ts';
import type { SessionContext } from '../context.ts';
import { whenFresh } from '../fresh.ts';
import { shownMessage } from '../hidden-headers.ts';
import { queueFor, unavailable } from '../topology/topology.ts';
import { recordsLost } from './lost.ts';
import { type Slices, singles } from './singles.ts';

/** Records that one request can read. */
export const readMax = 1_000;
/** One piece of the log at most, so that a request for one record reads no more than it needs. */
const pieceBytesMax = 256 * 1024;
/** Longest wait for nodes that have the records. */
const answerMilliseconds = 5_000;

/** Returns a function that gives up: then no reply follows. */
export function readRecords(session: SessionContext, request: ReadRequest, reply: Reply<ReadRecords>): () => void {
  const { cluster, clock, options, tallies } = session.broker;
  const found: ReadRecord[] = [];
  let bytes = 0;
  /** The offset after the last piece with nothing but markers and aborted records. */
  let skippedTo: number | null = null;
  let isOver = false;
  let isWaiting = false;
  let stopWaiting: (() => void) | null = null;
  let timer: Timer | null = null;
  const end = (outcome: Parameters<Reply<ReadRecords>>[0] | null) => {
    if (isOver) return;
    isOver = true;
    timer?.cancel();
    stopWaiting?.();
    if (outcome !== null) reply(outcome);
  };
  const fail = (error: BrokerError) => end({ ok: false, error });
  const answer = (next: number) => end({ ok: true, value: { records: found, next } });
  const afterFound = () => (found.length === 0 ? skippedTo : found.at(-1)!.offset + 1);

  const startTimeout = (queue: QueueRecord) => {
    timer?.cancel();
    timer = clock.after(answerMilliseconds, () => {
      const next = afterFound();
      if (next === null) fail(unavailable(queue));
      else answer(next);
    });
  };

  const read = (queue: QueueRecord, from: StreamStart) => {
    const bytesMax = Math.min(pieceBytesMax, request.bytesMax - bytes);
    const taken = (whole: StreamAnswer) => session.attempt(() => take(queue, from, whole));
    cluster.readStream(queue.shard, queue.uid, from, bytesMax, () => !isOver, taken);
  };
  const take = (queue: QueueRecord, from: StreamStart, whole: StreamAnswer) => {
    if (whole === null) return fail(new BrokerError('not-found', `queue '${queue.name}' was deleted`));
    // The client first gets what comes before the lost records.
    if (whole.lostFrom !== undefined)
      return found.length > 0 ? answer(whole.lostFrom) : fail(recordsLost(queue, whole));
    if (whole.records.length === 0 && whole.aborted !== undefined) skippedTo = whole.next;
    const terms = { queue: queue.name, limits: options.batchLimits, propertiesBytesMax: request.propertiesBytesMax };
    takeSlice(queue, from, singles(whole, from, terms));
  };
  const later = (work: () => void) =>
    clock.nextTurn(() => {
      if (!isOver) session.attempt(work);
    });
  const takeSlice = (queue: QueueRecord, from: StreamStart, slices: Slices): void => {
    const { value: piece, done } = slices.next();
    for (const { offset, time, message } of piece.records) {
      found.push({ offset, time, message: shownMessage(message) });
      tallies.read(session.traffic, queue.uid, 1);
      bytes += bodyBytesOf(message) + message.bodyStart - message.propertiesStart;
      if (found.length === request.count || bytes >= request.bytesMax) return answer(offset + 1);
    }
    if (done !== true) {
      // The time of unpacking is no wait for other nodes.
      startTimeout(queue);
      return later(() => takeSlice(queue, from, slices));
    }
    if (piece.next !== from) return later(() => read(queue, piece.next));
    if (found.length > 0 || request.waitMilliseconds === 0) return answer(piece.next);
    if (!isWaiting) {
      isWaiting = true;
      timer?.cancel();
      timer = clock.after(request.waitMilliseconds, () => answer(afterFound() ?? piece.next));
    }
    stopWaiting = cluster.awaitStream(queue.shard, queue.uid, piece.next, () => {
      stopWaiting = null;
      if (!isOver) read(queue, piece.next);
    });
  };

  whenFresh<ReadRecords>(session, end, () => {
    if (isOver) return;
    const queue = streamNamed(session, request.queue);
    if (queue instanceof BrokerError) return fail(queue);
    note(session, { event: 'readMessages', object: queue.name, result: 'ok', isFrequent: true });
    startTimeout(queue);
    read(queue, request.from);
  });
  return () => end(null);
}

function streamNamed(session: SessionContext, name: string): QueueRecord | BrokerError {
  const queue = queueFor(session, 'look at waiting messages', name);
  if (queue instanceof BrokerError || isStream(session.broker.cluster.metadata, queue.shard)) return queue;
  const where = `queue '${name}' in vhost '${session.vhost}'`;
  return new BrokerError('precondition-failed', `${where} is not a stream, so its messages have no offsets`);
}
