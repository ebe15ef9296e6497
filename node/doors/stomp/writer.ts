// Writes the frames of one connection. PURE.
//
// A line feed follows each frame, as with RabbitMQ and ActiveMQ. By WebSocket each frame is a message of its own, because some clients read no
// second one.

import { copyBytes } from '../../message/bytes.ts';
import { bodyBytesOf, referencedBytesMin } from '../../message/stored.ts';
import type { StoredMessage } from '../../message/types.ts';
import { OutputBuffer } from '../listener/output-buffer.ts';
import { endOfMessage, type SocketHost } from '../listener/protocol.ts';
import type { Version } from './frames.ts';

const escapes: Readonly<Record<string, string>> = {
  '\n': '\\n',
  '\r': '\\r',
  ':': '\\c',
  '\\': '\\\\',
  '\0': '\ufffd',
};
/** STOMP 1.0 has no escapes, but a value of another publisher must not end its line or its frame. */
const escapedIn: Readonly<Record<Version, RegExp>> = { '1.0': /[\n\0]/g, '1.1': /[\n:\\\0]/g, '1.2': /[\n\r:\\\0]/g };
const escaped = (text: string, pattern: RegExp): string => text.replace(pattern, (character) => escapes[character]!);

export const headerLine = (name: string, value: string, version: Version): string =>
  `${escaped(name, escapedIn[version === '1.0' ? '1.1' : version])}:${escaped(value, escapedIn[version])}\n`;

const frameEnd = '\0\n';
/** Indexed by `redelivered`. */
const flagLines = [false, true].map((flag) => Buffer.from(`\nredelivered:${flag}`));
const flagAndLengthLines = flagLines.map((line) => Buffer.from(`${line}\ncontent-length:`));

const hasNul = ({ payload, bodyStart, bodyEnd, before }: StoredMessage): boolean =>
  payload.subarray(bodyStart, bodyEnd).includes(0) || before.some((piece) => piece.includes(0));

/** For a few characters, which `Buffer.write` takes longer for. */
function writeAscii(buffer: Buffer, start: number, text: string): number {
  for (let i = 0; i < text.length; i++) buffer[start + i] = text.charCodeAt(i);
  return start + text.length;
}

/** stompit throws at an ERROR of the type `text/plain` without a charset. */
export function frameText(command: string, lines: string, body = ''): string {
  const length =
    body === '' ? '' : `content-type:text/plain;charset=utf-8\ncontent-length:${Buffer.byteLength(body)}\n`;
  return `${command}\n${lines}${length}\n${body}${frameEnd}`;
}

export class FrameWriter {
  version: Version = '1.0';
  readonly output: OutputBuffer;
  readonly #isWebSocket: boolean;

  constructor(host: SocketHost) {
    this.output = new OutputBuffer(() => host.wake());
    this.#isWebSocket = host.isWebSocket;
  }

  line(name: string, value: string): string {
    return headerLine(name, value, this.version);
  }

  /** Writes a whole frame, or a heart-beat. */
  text(text: string): void {
    const { output } = this;
    const at = output.reserve(Buffer.byteLength(text));
    output.buffer.write(text, at);
    if (this.#isWebSocket) output.refer(endOfMessage);
  }

  /**
   * Writes a MESSAGE, and returns its bytes. `own`: ASCII that continues `first`, without its last line feed. `lines`: those of `LastHeaders`.
   * `isText`: the frame gets no `content-length` if it can do without, which is how ActiveMQ marks a text.
   */
  message(
    first: Buffer,
    own: string,
    redelivered: boolean,
    lines: Buffer,
    message: StoredMessage,
    isText: boolean,
  ): number {
    const { output } = this;
    const { payload, bodyStart, bodyEnd, before } = message;
    const bodyBytes = bodyBytesOf(message);
    const isCopied = bodyBytes < referencedBytesMin && before.length === 0;
    const hasLength = !isText || hasNul(message);
    const flag = (hasLength ? flagAndLengthLines : flagLines)[Number(redelivered)]!;
    const length = hasLength ? `${bodyBytes}` : '';
    const headBytes = first.length + own.length + flag.length + length.length + lines.length + 2;
    const bytes = headBytes + bodyBytes + frameEnd.length;
    let at = output.reserve(isCopied ? bytes : headBytes);
    const { buffer } = output;
    at = copyBytes(buffer, at, first, 0, first.length);
    at = writeAscii(buffer, at, own);
    at = writeAscii(buffer, copyBytes(buffer, at, flag, 0, flag.length), length);
    buffer[at++] = 0x0a;
    at = copyBytes(buffer, at, lines, 0, lines.length);
    buffer[at++] = 0x0a;
    if (isCopied) at = copyBytes(buffer, at, payload, bodyStart, bodyEnd);
    else {
      for (const piece of [...before, payload.subarray(bodyStart, bodyEnd)]) if (piece.length > 0) output.refer(piece);
      at = output.reserve(frameEnd.length);
    }
    output.buffer[at] = 0;
    output.buffer[at + 1] = 0x0a;
    if (this.#isWebSocket) output.refer(endOfMessage);
    return bytes;
  }
}
