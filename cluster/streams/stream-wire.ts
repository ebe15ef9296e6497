// Questions about streams between nodes, and their answers. `wire.ts` names the frames. Nodes send them once streams are in force (`since.streams`).
//
//   question   u64 request, u32 group, u8 kind, then
//              read: u32 uid, u8 start, u64 its value, u32 bytes    status: u32 uid    await: u32 uid, u64 offset
//              bytes: u32 range, u64 place, u32 length              holds: u32 range, u64 1: the segment is read first
//              whole, loads: nothing                                readAll, awaitAll: as read and await (`since.transactions`)
//   answer     u64 request, u32 number of the frame, u8 state, then a part of the answer's bytes
//
// Answer to `read`: u8 0: u64 next offset, blocks of records as in a segment; 1: the stream was deleted; 2: records are lost, u64 the offset after them, u64 the first one;
// 3: as 0, with u32 bytes and the JSON of the aborted transactions before the blocks.
// To `status`: JSON. To `bytes`: those of a segment. To `holds`: u8 1: the node has the segment. To `whole`: u64 index, or nothing if records are missing. To `loads`: JSON.
// To `await`: nothing.

import { ByteWriter } from '../machine/bytes.ts';
import { readU64, viewOf, writeU64 } from '../peers/wire.ts';
import type { StreamAnswer, StreamRecord, StreamStart } from './api.ts';
import { BlockWriter, readBlock } from './segment-format.ts';

export type StreamQuestion =
  /** `read` and `await` end at the first open transaction. */
  | { readonly kind: 'read' | 'readAll'; readonly uid: number; readonly from: StreamStart; readonly bytesMax: number }
  | { readonly kind: 'status'; readonly uid: number }
  | { readonly kind: 'await' | 'awaitAll'; readonly uid: number; readonly from: number }
  | { readonly kind: 'bytes'; readonly range: number; readonly at: number; readonly length: number }
  /** Does the node have the segment of this range? */
  | { readonly kind: 'holds'; readonly range: number; readonly isChecked: boolean }
  /** Up to which entry does the replica have all records? */
  | { readonly kind: 'whole' }
  /** How full are the groups that the node leads? The question names any of them. */
  | { readonly kind: 'loads' };

export type ReadQuestion = Extract<StreamQuestion, { readonly kind: 'read' | 'readAll' }>;
export type AwaitQuestion = Extract<StreamQuestion, { readonly kind: 'await' | 'awaitAll' }>;

const kinds = ['read', 'status', 'await', 'bytes', 'whole', 'loads', 'holds', 'readAll', 'awaitAll'] as const;
const starts = ['offset', 'first', 'last', 'next', 'time'] as const;
const headBytes = 13;
const questionBytes = headBytes + 17;

export function encodeQuestion(request: number, group: number, question: StreamQuestion): Buffer {
  const frame = Buffer.alloc(questionBytes);
  const view = viewOf(frame);
  writeU64(view, request, 0);
  view.setUint32(8, group, true);
  view.setUint8(12, kinds.indexOf(question.kind));
  switch (question.kind) {
    case 'readAll':
    case 'read': {
      const { uid, from, bytesMax } = question;
      const start = typeof from === 'number' ? 'offset' : typeof from === 'object' ? 'time' : from;
      view.setUint32(13, uid, true);
      view.setUint8(17, starts.indexOf(start));
      writeU64(view, typeof from === 'number' ? from : typeof from === 'object' ? from.time : 0, 18);
      view.setUint32(26, bytesMax, true);
      break;
    }
    case 'status':
      view.setUint32(13, question.uid, true);
      break;
    case 'awaitAll':
    case 'await':
      view.setUint32(13, question.uid, true);
      writeU64(view, question.from, 17);
      break;
    case 'bytes':
      view.setUint32(13, question.range, true);
      writeU64(view, question.at, 17);
      view.setUint32(25, question.length, true);
      break;
    case 'holds':
      view.setUint32(13, question.range, true);
      writeU64(view, question.isChecked ? 1 : 0, 17);
      break;
    case 'whole':
    case 'loads':
      break;
  }
  return frame;
}

export interface ReceivedQuestion {
  readonly request: number;
  readonly group: number;
  readonly question: StreamQuestion;
}

/** Null if the frame is malformed. */
export function decodeQuestion(frame: Buffer): ReceivedQuestion | null {
  if (frame.length !== questionBytes) return null;
  const view = viewOf(frame);
  const kind = kinds[view.getUint8(12)];
  const question = kind === undefined ? null : decodeBody(kind, view);
  return question === null ? null : { request: readU64(view, 0), group: view.getUint32(8, true), question };
}

function decodeBody(kind: (typeof kinds)[number], view: DataView): StreamQuestion | null {
  const number = view.getUint32(13, true);
  switch (kind) {
    case 'readAll':
    case 'read': {
      const start = starts[view.getUint8(17)];
      if (start === undefined) return null;
      const value = readU64(view, 18);
      const from = start === 'offset' ? value : start === 'time' ? { time: value } : start;
      return { kind, uid: number, from, bytesMax: view.getUint32(26, true) };
    }
    case 'status':
      return { kind, uid: number };
    case 'awaitAll':
    case 'await':
      return { kind, uid: number, from: readU64(view, 17) };
    case 'bytes':
      return { kind, range: number, at: readU64(view, 17), length: view.getUint32(25, true) };
    case 'holds':
      return { kind, range: number, isChecked: readU64(view, 17) === 1 };
    default:
      return { kind };
  }
}

/** `unavailable`: the node cannot tell. */
export const answerStates = ['more', 'last', 'unavailable'] as const;
export type StreamAnswerState = (typeof answerStates)[number];

export function answerHead(request: number, number: number, state: StreamAnswerState): Buffer {
  const head = Buffer.allocUnsafe(headBytes);
  const view = viewOf(head);
  writeU64(view, request, 0);
  view.setUint32(8, number, true);
  view.setUint8(12, answerStates.indexOf(state));
  return head;
}

export interface AnswerFrame {
  readonly request: number;
  readonly number: number;
  readonly state: StreamAnswerState;
  readonly bytes: Buffer;
}

export function decodeAnswer(frame: Buffer): AnswerFrame | null {
  if (frame.length < headBytes) return null;
  const view = viewOf(frame);
  const state = answerStates[view.getUint8(12)];
  if (state === undefined) return null;
  return { request: readU64(view, 0), number: view.getUint32(8, true), state, bytes: frame.subarray(headBytes) };
}

const pieceHeadBytes = 9;
const answerKinds = { piece: 0, deleted: 1, lost: 2, withAborted: 3 } as const;

export function encodePiece(answer: StreamAnswer): Buffer[] {
  if (answer === null) return [Buffer.of(answerKinds.deleted)];
  const head = Buffer.alloc(pieceHeadBytes);
  writeU64(viewOf(head), answer.next, 1);
  if (answer.lostFrom !== undefined) {
    head[0] = answerKinds.lost;
    const first = Buffer.alloc(8);
    writeU64(viewOf(first), answer.lostFrom, 0);
    return [head, first];
  }
  const { records, aborted } = answer;
  const blocks = new BlockWriter(0);
  if (records.length > 0) blocks.begin(0, records[0]!.offset);
  for (const { offset, message, time } of records) {
    blocks.follow(offset, time);
    blocks.add(message, time);
  }
  blocks.endBlock();
  if (aborted === undefined) return [head, ...blocks.take()];
  head[0] = answerKinds.withAborted;
  const writer = new ByteWriter();
  writer.text(JSON.stringify(aborted));
  return [head, ...writer.pieces(), ...blocks.take()];
}

/** Throws if the bytes are damaged. */
export function decodePiece(bytes: Buffer): StreamAnswer {
  if (bytes[0] === answerKinds.deleted) return null;
  const next = readU64(viewOf(bytes), 1);
  if (bytes[0] === answerKinds.lost) return { lostFrom: readU64(viewOf(bytes), pieceHeadBytes), next };
  const records: StreamRecord[] = [];
  const hasAborted = bytes[0] === answerKinds.withAborted;
  const blocksAt = pieceHeadBytes + (hasAborted ? 4 + bytes.readUInt32LE(pieceHeadBytes) : 0);
  for (let at = blocksAt; at < bytes.length;) at = readBlock(bytes, at, 0, (record) => records.push(record));
  if (!hasAborted) return { records, next };
  return { records, next, aborted: JSON.parse(bytes.toString('utf8', pieceHeadBytes + 4, blocksAt)) };
}
