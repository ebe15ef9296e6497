// The bodies of received messages as texts, with their checksums. An AMQP client may have sent any bytes, and far more than SQS allows.

import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { StringDecoder } from 'node:string_decoder';
import type { Turns } from '../../base/turns.ts';
import { LongText } from '../http-kit/long-text.ts';
import { md5 } from './message-attributes.ts';

/** Longer bodies are read in turns of the event loop. */
export const longBytes = 256 * 1024;
const pieceBytes = 256 * 1024;
// biome-ignore lint/suspicious/noControlCharactersInRegex: these are the ones that XML cannot have.
const notInXml = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]/g;

export interface ReadBody {
  readonly text: string | LongText;
  /** MD5 of the text, as clients check it. */
  readonly sum: string;
}

export function readBody(body: Buffer, isXml: boolean): ReadBody {
  const whole = body.toString('utf8');
  const text = isXml ? whole.replace(notInXml, '\ufffd') : whole;
  return { text, sum: md5(text) };
}

export async function readLongBody(body: Buffer, turns: Turns): Promise<ReadBody> {
  const bytes = isUtf8(body) ? body : await withValidText(body, turns);
  const hash = createHash('md5');
  for (let at = 0; at < bytes.length; at += pieceBytes) {
    if (turns.isOver) await turns.next();
    hash.update(bytes.subarray(at, at + pieceBytes));
  }
  return { text: new LongText(bytes, 'utf8'), sum: hash.digest('hex') };
}

/** Replaces what is no text, as `toString` does. */
async function withValidText(body: Buffer, turns: Turns): Promise<Buffer> {
  const decoder = new StringDecoder('utf8');
  const pieces: Buffer[] = [];
  for (let at = 0; at < body.length; at += pieceBytes) {
    if (turns.isOver) await turns.next();
    pieces.push(Buffer.from(decoder.write(body.subarray(at, at + pieceBytes)), 'utf8'));
  }
  pieces.push(Buffer.from(decoder.end(), 'utf8'));
  return Buffer.concat(pieces);
}
