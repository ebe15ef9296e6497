// Writes answers: short ones at once, lists (`Rows`) and long texts in their rows (`LongText`) piece by piece, in turns, as fast as the client reads.

import type { ServerResponse } from 'node:http';
import type { Turns } from '../../base/turns.ts';
import { Rows } from './lists.ts';
import { LongText } from './long-text.ts';
import type { Answer } from './routes.ts';
import { isObject } from './values.ts';

/** Characters gathered before they are written. */
const pieceLength = 32 * 1024;
/** A client that reads nothing for this time is disconnected. */
const unreadMilliseconds = 60_000;

export async function writeAnswer(response: ServerResponse, answer: Answer, turns: Turns): Promise<void> {
  const { status, body, location, headers = {} } = answer;
  response.setHeader('cache-control', 'no-store');
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
  if (location !== undefined) response.setHeader('location', location);
  if (body === undefined) {
    response.writeHead(status).end();
    return;
  }
  if (Buffer.isBuffer(body)) {
    response.writeHead(status, { 'content-length': body.length }).end(body);
    return;
  }
  if (!response.hasHeader('content-type')) response.setHeader('content-type', 'application/json');
  if (!hasRows(body)) {
    // The answer is written as text: Node.js writes it together with the headers, which costs less than two pieces.
    const text = JSON.stringify(body);
    response.writeHead(status, { 'content-length': Buffer.byteLength(text) }).end(text);
    return;
  }
  response.writeHead(status);
  await writePieces(response, piecesOf(body, turns));
}

/** Writes the rest of an answer as fast as the client reads, and ends it. `pieces` take turns themselves. */
export async function writePieces(response: ServerResponse, pieces: AsyncIterable<string>): Promise<void> {
  response.setTimeout(unreadMilliseconds, () => response.destroy());
  try {
    let text = '';
    for await (const piece of pieces) {
      text += piece;
      if (text.length < pieceLength) continue;
      if (response.destroyed) return;
      if (!response.write(text)) await drained(response);
      text = '';
    }
    response.end(text);
  } catch (error) {
    // Close the connection: half an answer must not look like a whole one.
    response.destroy();
    throw error;
  }
}

/** Returns the whole answer as JSON; null: it has more than `lengthMax` characters. */
export async function textOf({ body = null }: Answer, turns: Turns, lengthMax: number): Promise<string | null> {
  if (!hasRows(body)) {
    const text = JSON.stringify(body);
    return text.length > lengthMax ? null : text;
  }
  let text = '';
  for await (const piece of piecesOf(body, turns)) {
    text += piece;
    if (text.length > lengthMax) return null;
  }
  return text;
}

const hasRows = (body: unknown): boolean =>
  body instanceof Rows || (isObject(body) && Object.values(body).some((value) => value instanceof Rows));

/** Resolves when the response takes more data, or is closed. */
export function drained(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      response.off('drain', done);
      response.off('close', done);
      resolve();
    };
    response.on('drain', done);
    response.on('close', done);
  });
}

async function* piecesOf(body: unknown, turns: Turns): AsyncGenerator<string> {
  if (body instanceof Rows) yield* rowsOf(body, turns);
  else yield* fieldsOf(body as object, turns);
}

async function* fieldsOf(object: object, turns: Turns): AsyncGenerator<string> {
  let before = '{';
  for (const [name, value] of Object.entries(object)) {
    if (value === undefined) continue;
    yield `${before}${JSON.stringify(name)}:`;
    before = ',';
    if (value instanceof Rows) yield* rowsOf(value, turns);
    else if (value instanceof LongText) yield* longTextOf(value, turns);
    else yield JSON.stringify(value);
  }
  yield before === '{' ? '{}' : '}';
}

async function* longTextOf(text: LongText, turns: Turns): AsyncGenerator<string> {
  yield '"';
  for (const piece of text.pieces()) {
    if (turns.isOver) await turns.next();
    yield JSON.stringify(piece).slice(1, -1);
  }
  yield '"';
}

async function* rowsOf(rows: Rows, turns: Turns): AsyncGenerator<string> {
  let before = '[';
  for await (const some of rows.batches())
    for (const row of some) {
      if (turns.isOver) await turns.next();
      yield before;
      if (Object.values(row).some((value) => value instanceof LongText)) yield* fieldsOf(row, turns);
      else yield JSON.stringify(row);
      before = ',';
    }
  yield before === '[' ? '[]' : ']';
}
