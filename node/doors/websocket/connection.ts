// A WebSocket as a `Connection`: the bytes of its messages, without their boundaries.
//
//   socket ──► ws (holds a message until it is whole) ──► #messages ──► onData, `pieceBytes` in a turn
//
// A protocol bounds its memory and its turns by pausing between chunks, and one message can hold millions of packets. So the protocol gets a large
// message in pieces, as it would from TCP.
//
// State owned: whole messages that the protocol has not got yet, and an estimate of what `ws` holds. Invariants: the socket is not read while a
// message waits. `onClose` follows the last message, unless `close` was called.

import { isUtf8 } from 'node:buffer';
import type { Socket } from 'node:net';
import type { WebSocket } from 'ws';
import {
  type CertifiedName,
  type Connection,
  netDefaults,
  paceWrites,
  progressOf,
  type Timer,
} from '../../../cluster/index.ts';
import type { WebSocketProtocol } from '../door.ts';
import type { Assembly, Sender } from '../listener/assembly.ts';
import type { Handshakes } from '../listener/handshakes.ts';
import { endOfMessage } from '../listener/protocol.ts';
import { EarlyEvents } from './early-events.ts';

export interface WebSocketOptions {
  readonly remoteAddress: string;
  readonly localAddress: string;
  readonly certificate: CertifiedName | null;
  readonly frames: WebSocketProtocol['frames'];
  /** Memory for an unfinished message before `loggedIn`. */
  readonly loginBytesMax: number;
  readonly assembly: Assembly;
  readonly handshakes: Handshakes;
  /** Reports why the node disconnects the client. */
  warn(reason: string): void;
}

/** RFC 6455, section 7.4.1. */
const CloseCode = { normal: 1000, unsupportedData: 1003, tooBig: 1009, tryAgainLater: 1013 } as const;
const pieceBytes = 64 * 1024;
/** Memory of a chunk in `ws` beside its bytes. */
const chunkOverheadBytes = 256;
/** Memory of a message that waits for the socket, beside its bytes. */
const messageOverheadBytes = 512;
/** Header and mask of a client's ping or pong. */
const controlHeadBytes = 6;
const nothing: Buffer = Buffer.alloc(0);

export class WebSocketConnection implements Connection, Sender {
  readonly remoteAddress: string;
  readonly localAddress: string;
  readonly certificate: CertifiedName | null;
  onData: (chunk: Buffer) => void = () => {};
  onDrain: () => void = () => {};
  onClose: (error: Error | null) => void = () => {};
  heldBytes = 0;
  /** A connection that its protocol has paused must lose its turn too: the protocol may wait for a connection that this assembly holds. */
  readonly isRead = true;
  readonly #webSocket: WebSocket;
  readonly #socket: Socket;
  readonly #options: WebSocketOptions;
  readonly #early: EarlyEvents;
  #messages: Buffer[] = [];
  #messagesBytes = 0;
  /** Bytes of the first message that the protocol has got. */
  #offset = 0;
  /** What `ws` holds, without the rest of the chunk in which the last message ended. */
  #unfinishedBytes = 0;
  /** Bytes of pings and pongs in the present chunk. */
  #controlBytes = 0;
  /** Messages that the socket has not sent. */
  #unsent = 0;
  #hasMessageInChunk = false;
  #hasSpoken = false;
  #isPaused = false;
  #isHeld = false;
  #isScheduled = false;
  #wantsDrain = false;
  #isClosing = false;
  #hasEnded = false;
  #isTold = false;
  #error: Error | null = null;

  constructor(webSocket: WebSocket, socket: Socket, options: WebSocketOptions) {
    this.remoteAddress = options.remoteAddress;
    this.localAddress = options.localAddress;
    this.certificate = options.certificate;
    this.#webSocket = webSocket;
    this.#socket = socket;
    this.#options = options;
    this.#early = new EarlyEvents(socket, options.handshakes, () => this.#regulate());
    const countControl = ({ length }: Buffer) => (this.#controlBytes += controlHeadBytes + length);
    webSocket.on('ping', countControl).on('pong', countControl);
    webSocket.on('message', (message, isBinary) => this.#addMessage(message as Buffer, isBinary));
    // `ws` has closed the connection with the code for the error.
    webSocket.on('error', (error) => {
      this.#error ??= error;
      if (!this.#isClosing) options.warn(reasonOf(error));
    });
    webSocket.on('close', () => {
      this.#hasEnded = true;
      this.#deliver();
    });
    // `ws` has read each chunk before this handler gets it.
    socket.on('data', (chunk: Buffer) => this.#countChunk(chunk.length));
    socket.on('error', (error) => (this.#error ??= error));
    socket.on('drain', () => {
      if (!this.#isWritable || !this.#wantsDrain) return;
      this.#wantsDrain = false;
      this.onDrain();
    });
  }

  /** Allows large messages. */
  loggedIn(): void {
    this.#early.isLoggedIn = true;
    this.#regulate();
  }

  // ---- out

  get bufferedBytes(): number {
    const bytes = this.#socket.writableLength;
    return bytes === 0 ? 0 : bytes + this.#unsent * messageOverheadBytes;
  }
  get progress(): number {
    return progressOf(this.#socket);
  }
  get #isWritable(): boolean {
    return this.#webSocket.readyState === this.#webSocket.OPEN;
  }

  write(buffers: readonly Uint8Array[], sent?: () => void): boolean {
    if (!this.#isWritable) return false;
    const socket = this.#socket;
    const isText = this.#options.frames === 'text';
    const messages = isText ? splitAtMarks(buffers) : buffers.map((buffer) => [buffer]);
    const count = messages.length;
    const ended = (error?: Error) => {
      this.#unsent -= count;
      if (!error && !socket.destroyed) sent?.();
    };
    this.#unsent += count;
    socket.cork();
    for (const pieces of messages) {
      // A browser closes its connection at a text that is not UTF-8.
      const binary = !isText || !areUtf8(pieces);
      for (const [at, piece] of pieces.entries()) {
        const fin = at === pieces.length - 1;
        this.#webSocket.send(piece, { binary, fin }, fin && pieces === messages.at(-1) ? ended : undefined);
      }
    }
    socket.uncork();
    if (socket.writableLength <= netDefaults.highWaterBytes) return true;
    this.#wantsDrain = true;
    return false;
  }

  paceWrites(): void {
    paceWrites(this.#socket);
  }

  // ---- in

  pause(): void {
    this.#isPaused = true;
    this.#regulate();
  }
  resume(): void {
    this.#isPaused = false;
    this.#regulate();
  }
  hold(isHeld: boolean): void {
    this.#isHeld = isHeld;
    this.#regulate();
  }

  #addMessage(message: Buffer, isBinary: boolean): void {
    this.#hasMessageInChunk = true;
    if (this.#isClosing || message.length === 0) return;
    if (!isBinary && this.#options.frames === 'binary')
      return this.#refuse(CloseCode.unsupportedData, 'the subprotocol accepts only binary messages, not text');
    this.#hasSpoken = true;
    this.#messages.push(message);
    this.#messagesBytes += message.length;
  }

  #countChunk(chunkBytes: number): void {
    const dataBytes = chunkBytes - this.#controlBytes;
    const isPart = !this.#hasMessageInChunk && dataBytes > 0;
    if (this.#hasMessageInChunk) this.#unfinishedBytes = 0;
    else if (isPart) this.#unfinishedBytes += dataBytes + chunkOverheadBytes;
    this.#controlBytes = 0;
    this.#hasMessageInChunk = false;
    // A client that has sent a message may have sent its login: it only waits.
    if (!this.#hasSpoken && !this.#early.isLoggedIn && this.#unfinishedBytes > this.#options.loginBytesMax)
      this.#refuse(CloseCode.tooBig, 'the first message is too large (websocket.login.bytes.max)');
    // A client within a long message is not silent.
    if (isPart && !this.#isClosing && !this.#isTold) this.onData(nothing);
    this.#deliver();
  }

  #deliver(): void {
    let whole = 0;
    for (let bytes = 0; bytes < pieceBytes && whole < this.#messages.length && !this.#isPaused;) {
      const message = this.#messages[whole]!;
      const start = this.#offset;
      this.#offset += pieceBytes;
      // A copy, because the protocol may keep a few bytes of a piece, and would keep the whole message with them.
      const piece = message.length <= pieceBytes ? message : Buffer.from(message.subarray(start, this.#offset));
      if (this.#offset >= message.length) {
        whole++;
        this.#offset = 0;
        this.#messagesBytes -= message.length;
      }
      bytes += piece.length;
      this.onData(piece);
    }
    this.#messages.splice(0, whole);
    const isOver = this.#isClosing || this.#hasEnded;
    const change = this.#messagesBytes + (isOver ? 0 : this.#unfinishedBytes) - this.heldBytes;
    this.heldBytes += change;
    if (change !== 0) this.#options.assembly.changed(this, change);
    this.#regulate();
    if (!this.#hasEnded || this.#messages.length > 0 || this.#isTold) return;
    this.#isTold = true;
    this.onClose(this.#error);
  }

  /** Pauses or resumes the socket, and schedules the delivery of waiting messages. */
  #regulate(): void {
    const isLarge = this.#unfinishedBytes > this.#options.loginBytesMax;
    const hasMessages = this.#messagesBytes > 0;
    // A closing connection reads the client's answer, unless that is behind a large message.
    const mustPause = this.#isClosing
      ? isLarge
      : this.#isPaused || this.#isHeld || hasMessages || (isLarge && !this.#early.isLoggedIn);
    if (mustPause || this.#early.waiting > 0) this.#webSocket.pause();
    else if (this.#webSocket.isPaused) this.#webSocket.resume();
    if (hasMessages && !this.#isPaused) this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.#deliver();
    });
  }

  // ---- the end

  after(milliseconds: number, task: () => void): Timer {
    const timer = setTimeout(task, milliseconds).unref();
    return { cancel: () => clearTimeout(timer) };
  }

  fail(): void {
    const reason =
      'a large message arrived too slowly while other messages were waiting for memory (websocket.assembly.bytes.max)';
    this.#refuse(CloseCode.tryAgainLater, reason);
  }

  close(): void {
    this.#end(CloseCode.normal, '');
  }

  /** `reason`: at most 123 bytes. */
  #refuse(code: number, reason: string): void {
    if (!this.#isClosing) this.#options.warn(reason);
    this.#end(code, reason);
  }

  #end(code: number, reason: string): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    this.#messages = [];
    this.#messagesBytes = 0;
    this.#webSocket.close(code, reason);
    this.#schedule();
  }
}

/** Bytes after the last mark are a message too. */
function splitAtMarks(buffers: readonly Uint8Array[]): Uint8Array[][] {
  const messages: Uint8Array[][] = [[]];
  for (const buffer of buffers)
    if (buffer === endOfMessage) messages.push([]);
    else messages.at(-1)!.push(buffer);
  return messages.filter((pieces) => pieces.length > 0);
}

const continues = (byte: number | undefined): boolean => byte !== undefined && (byte & 0xc0) === 0x80;

/** A piece may end within a character. Only such characters are copied, since each subscriber's socket asks this of a large body. */
function areUtf8(pieces: readonly Uint8Array[]): boolean {
  if (pieces.length === 1) return isUtf8(pieces[0]!);
  let rest: Uint8Array = nothing;
  for (const piece of pieces) {
    let [start, end] = [0, piece.length];
    while (start < 3 && continues(piece[start])) start++;
    while (end > Math.max(start, piece.length - 3) && continues(piece[end - 1])) end--;
    if (end > start) end--;
    rest = Buffer.concat([rest, piece.subarray(0, start)]);
    if (start === piece.length) continue;
    if (!isUtf8(rest) || !isUtf8(piece.subarray(start, end))) return false;
    rest = piece.subarray(end);
  }
  return isUtf8(rest);
}

const reasonOf = ({ code, message }: NodeJS.ErrnoException): string =>
  code === 'WS_ERR_UNSUPPORTED_MESSAGE_LENGTH' ? 'a message is too large (websocket.message.bytes.max)' : message;
