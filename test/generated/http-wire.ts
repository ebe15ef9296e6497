// HTTP/1.1 as bytes on a socket, because client libraries refuse to send wrong lengths, cut bodies and invalid paths.

import { connect } from 'node:net';
import type { Random } from '../../cluster/ports.ts';
import { type Fields, isBranch, pick, Raw, textOf } from './json-trees.ts';

export interface WireRequest {
  readonly method: string;
  /** The path with its query. */
  readonly target: string;
  /** The service that a signature names; by default SQS. */
  readonly service?: string;
  readonly headers: Fields;
  readonly body: Buffer;
}

export interface WireAnswer {
  /** 0: the node has closed the connection without an answer. */
  readonly status: number;
  readonly head: string;
  readonly body: string;
  /** False: the body ends before its announced end. */
  readonly isWhole: boolean;
}

/** Percent-encodes a value. A lone surrogate becomes the three bytes that are no UTF-8. */
export const encoded = (value: unknown): string =>
  value instanceof Raw
    ? value.text
    : textOf(value)
        .split(/(\p{Surrogate})/u)
        .map((part, at) => (at % 2 === 0 ? encodeURIComponent(part) : '%ED%A0%80'))
        .join('');

/** Returns the fields as a query or a form. A list repeats its name. */
export const queryOf = (fields: unknown): string =>
  isBranch(fields)
    ? Object.entries(fields)
        .flatMap(([name, value]) => [value].flat().map((item) => [name, item]))
        .flatMap(([name, value]) => (value === undefined ? [] : `${encoded(name)}=${encoded(value)}`))
        .join('&')
    : encoded(fields ?? '');

export function bytesOf({ method, target, headers, body }: WireRequest): Buffer {
  const lines = Object.entries({ connection: 'close', 'content-length': body.length, ...headers }).flatMap(
    ([name, value]) => (value === undefined ? [] : `${name}: ${textOf(value)}\r\n`),
  );
  return Buffer.concat([Buffer.from(`${method} ${target} HTTP/1.1\r\n${lines.join('')}\r\n`), body]);
}

/** Returns the bytes of a request with a wrong length, a wrong chunk, or without its end. */
export function damaged(random: Random, request: WireRequest): Buffer {
  const { headers, body } = request;
  const withLength = (length: number) => bytesOf({ ...request, headers: { ...headers, 'content-length': length } });
  const chunked = (size: string, end: string) =>
    bytesOf({
      ...request,
      headers: { ...headers, 'content-length': undefined, 'transfer-encoding': 'chunked' },
      body: Buffer.concat([Buffer.from(`${size}\r\n`), body, Buffer.from(end)]),
    });
  const whole = bytesOf(request);
  return pick(random, [
    () => whole.subarray(0, random.integer(whole.length)),
    () => whole.subarray(0, whole.length - 1),
    () => bytesOf({ ...request, body: body.subarray(0, random.integer(body.length)) }),
    () => withLength(random.integer(body.length)),
    () => withLength(pick(random, [body.length + 1, -1, 2 ** 32, 2 ** 53])),
    () => chunked(body.length.toString(16), pick(random, ['', '\r\n', '\r\nzz\r\n', '\r\n0\r\n\r\n'])),
    () => chunked(pick(random, ['0', 'ffffffffffffffff', '-1']), '\r\n0\r\n\r\n'),
  ])();
}

/**
 * Sends bytes to a port of this machine, and reads until the connection ends, or an event stream has its first event. `hangUpMilliseconds`: the client
 * ends its side after this time.
 */
export function exchange(port: number, bytes: Buffer, hangUpMilliseconds: number | null = null): Promise<WireAnswer> {
  return new Promise((resolve) => {
    const pieces: Buffer[] = [];
    const socket = connect({ host: '127.0.0.1', port, noDelay: true });
    const timer = hangUpMilliseconds === null ? undefined : setTimeout(() => socket.end(), hangUpMilliseconds);
    socket.write(bytes);
    socket.on('data', (piece: Buffer) => {
      pieces.push(piece);
      if (pieces[0]!.includes('text/event-stream') && piece.includes('data:')) socket.destroy();
    });
    // A node resets the connection if it leaves a part of the request unread.
    socket.on('error', () => {});
    socket.on('close', () => {
      clearTimeout(timer);
      resolve(readAnswer(Buffer.concat(pieces)));
    });
  });
}

function readAnswer(bytes: Buffer): WireAnswer {
  const bodyAt = bytes.indexOf('\r\n\r\n') + 4;
  const head = bytes.toString('latin1', 0, bodyAt);
  const status = Number(/^HTTP\/1\.1 (\d+)/.exec(head)?.[1] ?? 0);
  if (!/^transfer-encoding: chunked/im.test(head)) {
    const length = Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? 0);
    return { status, head, body: bytes.toString('utf8', bodyAt), isWhole: bytes.length >= bodyAt + length };
  }
  const chunks: Buffer[] = [];
  for (let at = bodyAt; ;) {
    const start = bytes.indexOf('\r\n', at) + 2;
    const size = start < at ? Number.NaN : Number.parseInt(bytes.toString('latin1', at, start), 16);
    const isWhole = size === 0 || head.includes('text/event-stream');
    if (!(size > 0)) return { status, head, body: Buffer.concat(chunks).toString(), isWhole };
    chunks.push(bytes.subarray(start, start + size));
    at = start + size + 2;
  }
}
