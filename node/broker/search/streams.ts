// Searches the records of streams, one partition after the other. Of Kafka's batches only the matches are converted to messages. Stateless.

import {
  isRecordBatch,
  offsetsOf,
  type QueueRecord,
  type StreamAnswer,
  type StreamRecord,
  type StreamStatus,
  type TimeAnswer,
} from '../../../cluster/index.ts';
import { StoredRecords } from '../../message/kafka-batch/batch.ts';
import { messageOf } from '../../message/kafka-batch/mapping.ts';
import { readHeaders } from '../../message/kafka-batch/record-scan.ts';
import { bodyOf } from '../../message/stored.ts';
import { shownMessage } from '../hidden-headers.ts';
import { unpackShared } from '../streams/unpacked-batches.ts';
import { noQueue, unavailable } from '../topology/topology.ts';
import type { Step } from './step.ts';

const pieceBytesMax = 256 * 1024;

/** Resolves with true at the end of the last stream. */
export async function searchStreams(step: Step, streams: readonly QueueRecord[]): Promise<boolean> {
  const { position } = step;
  if (position.uid === 0 && position.partition === 0) {
    const ofShards = new Map(streams.map((stream) => [stream.shard, stream]));
    for (const [shard, stream] of ofShards) if (!(await step.catchUp(shard))) throw unavailable(stream);
    const states = await Promise.all(streams.map((stream) => stateOf(step, stream)));
    position.total = states.reduce((sum, { first, next, stable = next }) => sum + stable - first, 0);
  }
  while (position.partition < streams.length) {
    const stream = streams[position.partition]!;
    if (position.uid === 0) await enter(step, stream);
    while (position.offset < position.end) if (await searchPiece(step, stream)) return false;
    position.partition++;
    position.uid = 0;
    if (step.endsAfterOne()) break;
  }
  return position.partition >= streams.length;
}

async function stateOf(step: Step, stream: QueueRecord): Promise<StreamStatus> {
  const { cluster } = step.session.broker;
  const status = await step.wait<StreamStatus | undefined>((done) =>
    cluster.streamStatus(stream.shard, stream.uid, done),
  );
  if (status === undefined) throw unavailable(stream);
  return status;
}

/** Times come in any order, so `since` can spare the search a beginning, but `until` cannot spare it an end. */
async function enter(step: Step, stream: QueueRecord): Promise<void> {
  const { session, position, request } = step;
  const { uid, shard: group } = stream;
  const { first, next, stable = next } = await stateOf(step, stream);
  Object.assign(position, { uid, offset: first, end: stable });
  const target = request.criteria.since;
  if (target === null) return;
  const found = await step.wait<TimeAnswer>((done, isWanted) =>
    session.broker.cluster
      .searchStream(session, { group, uid, first, next, target }, isWanted)
      .then(done, () => done(null)),
  );
  // Without an answer the search reads all records.
  if (found === 'none') passTo(step, next);
  else if (found && 'offset' in found) passTo(step, found.offset);
}

function passTo({ position }: Step, offset: number): void {
  const passed = Math.max(0, Math.min(offset, position.end) - position.offset);
  position.offset += passed;
  position.passed += passed;
}

function passUnreadable(step: Step, offset: number): void {
  const { position } = step;
  const before = position.offset;
  passTo(step, offset);
  position.unreadable += position.offset - before;
}

/** Resolves with true if the step is over. */
async function searchPiece(step: Step, stream: QueueRecord): Promise<boolean> {
  const { position, request } = step;
  const from = position.offset;
  const piece = await step.wait<StreamAnswer>((done, isWanted) =>
    step.session.broker.cluster.readStream(stream.shard, stream.uid, from, pieceBytesMax, isWanted, done),
  );
  if (piece === null) throw noQueue(stream.vhost, stream.name);
  // A replica that is behind lacks records that another node has seen.
  if (piece === undefined || piece.next <= from) throw unavailable(stream);
  if (piece.lostFrom !== undefined) {
    passTo(step, piece.lostFrom);
    passUnreadable(step, piece.next);
    return step.endsAfterOne();
  }
  for (const record of piece.records) {
    if (record.offset >= position.end) break;
    if (request.turns.isOver) await request.turns.next();
    if (await (isRecordBatch(record.message) ? searchBatch(step, stream, record) : searchMessage(step, record)))
      return true;
  }
  passTo(step, piece.next);
  return piece.records.length === 0 && step.endsAfterOne();
}

async function searchMessage(step: Step, { offset, time: storedAt, message: stored }: StreamRecord): Promise<boolean> {
  const message = shownMessage(stored);
  const own = await step.compare(message);
  const time = Number.isNaN(own) ? storedAt : own;
  if (time !== null && step.fitsTime(time))
    step.add({ where: { partition: step.position.partition, offset }, time, message, redelivered: false });
  passTo(step, offset + 1);
  return step.endsAfterOne();
}

async function searchBatch(
  step: Step,
  stream: QueueRecord,
  { offset: first, message: batch }: StreamRecord,
): Promise<boolean> {
  const { position, request } = step;
  const { criteria, turns } = request;
  const { unpackedBytesMax, recordHeadersMax } = step.session.broker.options.batchLimits;
  const stored = new StoredRecords(batch.payload, batch.propertiesStart, bodyOf(batch), unpackedBytesMax, unpackShared);
  while (stored.next()) {
    if (turns.isOver) await turns.next();
    const offset = first + stored.place;
    if (offset < position.offset) continue;
    const { key, value, headers: encoded } = stored.scan.content();
    const time = Number(stored.time);
    const hasKey = criteria.key === null || key?.equals(criteria.key);
    if (hasKey && step.fitsTime(time) && (criteria.text === null || value?.includes(criteria.text))) {
      const headers = readHeaders(encoded, recordHeadersMax);
      if (step.fitsHeaders(headers)) {
        const message = messageOf({ time: stored.time, key, value, headers }, stream.name, request.propertiesBytesMax);
        step.add({ where: { partition: position.partition, offset }, time, message, redelivered: false });
      } else if (headers.length < stored.scan.headerCount) position.unreadable++;
    }
    passTo(step, offset + 1);
    if (step.endsAfterOne()) return true;
  }
  if (!stored.isDamaged) return false;
  passUnreadable(step, first + offsetsOf(batch));
  return step.endsAfterOne();
}
