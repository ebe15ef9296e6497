// A wire to this cluster's own AMQP service. The bytes stay in the process, so no socket is opened and `bridges.allow` does not apply.
// The service treats the bridge like any client: it checks the login, the permissions and the limits.
//
// State owned: the bytes on their way in each direction.

import type { Clock, Connection as Socket } from '../../../cluster/index.ts';
import type { OwnAccess, Wire, WireEvents } from '../ports.ts';

/** What one direction passes on in a turn of the event loop. Above it the service stops writing. */
const turnBytesMax = 256 * 1024;

export function openOwnWire(
  clock: Clock,
  accept: (socket: Socket) => void,
  { provenUser, isLocalClient }: OwnAccess,
  events: WireEvents,
): Wire {
  const closeSocket = () => {
    if (toService.stop()) clock.soon(() => socket.onClose(null));
  };
  const toService = new Pipe(clock, (chunk) => socket.onData(chunk));
  const toBridge = new Pipe(clock, (chunk) => {
    events.data(chunk);
    if (toBridge.bytes === 0 && toService.isOpen) socket.onDrain();
  });
  const socket: Socket = {
    remoteAddress: isLocalClient ? '127.0.0.1:0' : 'bridge:0',
    localAddress: '127.0.0.1:0',
    certificate: provenUser === null ? null : { subject: provenUser, commonName: provenUser },
    get bufferedBytes() {
      return toService.isOpen ? toBridge.bytes : 0;
    },
    get progress() {
      return toBridge.chunksPassed;
    },
    write(buffers, sent) {
      if (!toService.isOpen) return false;
      toBridge.add([Buffer.concat(buffers)]);
      if (sent !== undefined) clock.soon(sent);
      return toBridge.bytes <= turnBytesMax;
    },
    pause: () => toService.pause(true),
    resume: () => toService.pause(false),
    close() {
      closeSocket();
      toBridge.end(() => events.closed('this cluster closed the connection', false));
    },
    onData() {},
    onDrain() {},
    onClose() {},
  };
  accept(socket);
  return {
    isOwn: true,
    get unsentBytes() {
      return toService.bytes;
    },
    write: (pieces) => toService.add(pieces),
    pause: (isPaused) => toBridge.pause(isPaused),
    close() {
      toBridge.stop();
      closeSocket();
    },
  };
}

/** One direction. The reader gets the bytes in later turns, so neither side runs within a call of the other. */
class Pipe {
  bytes = 0;
  chunksPassed = 0;
  isOpen = true;
  readonly #clock: Clock;
  readonly #read: (chunk: Buffer) => void;
  #pieces: Buffer[] = [];
  #isPaused = false;
  #isScheduled = false;
  #ended: (() => void) | null = null;

  constructor(clock: Clock, read: (chunk: Buffer) => void) {
    this.#clock = clock;
    this.#read = read;
  }

  add(pieces: readonly Buffer[]): void {
    if (!this.isOpen) return;
    for (const piece of pieces) {
      this.#pieces.push(piece);
      this.bytes += piece.length;
    }
    this.#schedule();
  }

  pause(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#schedule();
  }

  /** Calls `ended` when the reader has all bytes. */
  end(ended: () => void): void {
    this.#ended = ended;
    this.#schedule();
  }

  /** Drops the waiting bytes. Returns false if the pipe was stopped before. */
  stop(): boolean {
    const { isOpen } = this;
    this.isOpen = false;
    this.#pieces = [];
    this.bytes = 0;
    return isOpen;
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isPaused || !this.isOpen || (this.bytes === 0 && this.#ended === null)) return;
    this.#isScheduled = true;
    this.#clock.nextTurn(() => {
      this.#isScheduled = false;
      if (this.#isPaused || !this.isOpen) return;
      if (this.bytes > 0) this.#read(this.#take());
      else if (this.stop()) this.#ended!();
      this.#schedule();
    });
  }

  #take(): Buffer {
    const length = Math.min(this.bytes, turnBytesMax);
    let [count, bytes] = [0, 0];
    while (bytes < length) bytes += this.#pieces[count++]!.length;
    const taken = this.#pieces.splice(0, count);
    if (bytes > length) this.#pieces.unshift(taken.at(-1)!.subarray(length - bytes));
    this.bytes -= length;
    this.chunksPassed++;
    return Buffer.concat(taken, length);
  }
}
