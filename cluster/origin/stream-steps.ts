// The steps of a Redis transaction in one stream group (`../machine/streams/entries/locks.ts`): how they are divided into chunks, and the text in which
// the group stores them. PURE, without state.

import type { NewMessage } from '../machine/batch-builder.ts';
import { partBytesMax } from '../machine/commands.ts';
import { noExtras } from '../machine/extras.ts';
import { type EntryOperation, isPrompt } from '../machine/streams/entries/command.ts';

/** An entry to append, or an operation. */
export type StreamStep =
  | { readonly stream: number; readonly key: Buffer; readonly properties: Buffer; readonly body: Buffer }
  | { readonly stream: number; readonly json: string; readonly isCostly: boolean };

/** With the places that a batch reserves for credits, a full batch has room for this many further commands. */
const stepsPerChunkMax = 4_000;
/** An entry has time for this many of the largest operations, if these count as retried. */
const costlyPerChunkMax = 4;
/** The approximate bytes of a command beside its content. */
const stepBytes = 32;

const extras = { ...noExtras, tellsPlace: true };

/** The message of an entry. Its result has the offset and the time, which are the entry's id. */
export const appendedEntry = (key: Buffer, properties: Buffer, body: Buffer): NewMessage => ({
  flags: 0,
  priority: 0,
  expiration: 0xffff_ffff,
  key,
  properties,
  body: [body],
  bodyBytes: body.length,
  extras,
});

export function operationStep(stream: number, operation: EntryOperation): StreamStep {
  const isCostly = !isPrompt(operation);
  return { stream, json: JSON.stringify(isCostly ? { ...operation, isRetried: true } : operation), isCostly };
}

export const isCostly = (step: StreamStep): boolean => 'json' in step && step.isCostly;

export const bytesOfStep = (step: StreamStep): number =>
  stepBytes + ('json' in step ? step.json.length : step.key.length + step.properties.length + step.body.length);

/** Each chunk fits into one entry, and a body that needs parts is the first step of its chunk. */
export function chunksOf(steps: readonly StreamStep[]): StreamStep[][] {
  const chunks: StreamStep[][] = [];
  let [bytes, costly] = [Number.POSITIVE_INFINITY, 0];
  for (const step of steps) {
    bytes += bytesOfStep(step);
    costly += Number(isCostly(step));
    if (bytes > partBytesMax || costly > costlyPerChunkMax || chunks.at(-1)!.length === stepsPerChunkMax) {
      chunks.push([]);
      [bytes, costly] = [bytesOfStep(step), Number(isCostly(step))];
    }
    chunks.at(-1)!.push(step);
  }
  return chunks;
}

/** Returns the pieces of a text that holds the chunks. Each piece fits into one entry. */
export function encodeChunks(chunks: readonly (readonly StreamStep[])[]): string[] {
  const rowOf = (step: StreamStep) =>
    'json' in step
      ? [step.stream, Number(step.isCostly), Buffer.from(step.json).toString('base64')]
      : [step.stream, ...[step.key, step.properties, step.body].map((bytes) => bytes.toString('base64'))];
  const text = JSON.stringify(chunks.map((chunk) => chunk.map(rowOf)));
  return Array.from({ length: Math.ceil(text.length / partBytesMax) }, (_, i) =>
    text.slice(i * partBytesMax, (i + 1) * partBytesMax),
  );
}

export function decodeChunks(pieces: readonly string[]): StreamStep[][] {
  type Row =
    [stream: number, isCostly: number, json: string] | [stream: number, key: string, properties: string, body: string];
  const bytesOf = (text: string) => Buffer.from(text, 'base64');
  const stepOf = (row: Row): StreamStep =>
    row.length === 3
      ? { stream: row[0], isCostly: row[1] === 1, json: bytesOf(row[2]).toString() }
      : { stream: row[0], key: bytesOf(row[1]), properties: bytesOf(row[2]), body: bytesOf(row[3]) };
  return (JSON.parse(pieces.join('')) as Row[][]).map((chunk) => chunk.map(stepOf));
}
