// The port `Wires` on real connections, behind the guard.
//
// State owned: for each wire, its socket and the bytes that wait for it.

import type { Socket } from 'node:net';
import type { Wire, WireEvents, WirePlace, Wires } from '../ports.ts';
import type { Dialer } from './dialer.ts';
import { codeOf, DialFailure, placeText } from './failure.ts';
import type { TlsFiles } from './tls-files.ts';

export const createWires = (dialer: Dialer, files: TlsFiles): Wires => ({
  open(place, vhost, events) {
    const { host, port, tls } = place;
    const dial = async (signal: AbortSignal) => {
      const context = tls === null ? undefined : await files.contextOf(tls, vhost);
      return dialer.dial({ host, port, hasTls: tls !== null, ...tls, context }, signal);
    };
    return new SocketWire(dial, place, events);
  },
});

/** TLS encrypts all that it is given at once. */
const turnBytesMax = 1024 * 1024;

class SocketWire implements Wire {
  unsentBytes = 0;
  readonly #events: WireEvents;
  readonly #dialing = new AbortController();
  readonly #waiting: Buffer[] = [];
  #socket: Socket | null = null;
  #isWriting = false;

  constructor(dial: (signal: AbortSignal) => Promise<Socket>, place: WirePlace, events: WireEvents) {
    this.#events = events;
    dial(this.#dialing.signal).then(
      (socket) => this.#attach(socket, placeText(place)),
      (error) =>
        error instanceof DialFailure
          ? this.#end(error.message, error.kind === 'forbidden')
          : this.#end(`no connection to ${placeText(place)} (${codeOf(error)})`),
    );
  }

  write(pieces: readonly Buffer[]): void {
    for (const piece of pieces) {
      this.#waiting.push(piece);
      this.unsentBytes += piece.length;
    }
    this.#flush();
  }

  pause(isPaused: boolean): void {
    if (isPaused) this.#socket?.pause();
    else this.#socket?.resume();
  }

  close(): void {
    this.#dialing.abort();
    this.#socket?.destroy();
    this.#waiting.length = 0;
  }

  #attach(socket: Socket, place: string): void {
    const { signal } = this.#dialing;
    this.#socket = socket;
    if (signal.aborted) return this.close();
    socket.on('data', (chunk: Buffer) => signal.aborted || this.#events.data(chunk));
    socket.on('error', (error) => this.#end(`the connection to ${place} has failed (${codeOf(error)})`));
    socket.on('close', () => this.#end(`${place} has closed the connection`));
    this.#flush();
  }

  #flush(): void {
    if (this.#socket === null || this.#isWriting || this.#waiting.length === 0) return;
    let [count, bytes] = [0, 0];
    while (count < this.#waiting.length && bytes < turnBytesMax) bytes += this.#waiting[count++]!.length;
    const goOn = () => {
      this.unsentBytes -= bytes;
      this.#isWriting = false;
      this.#flush();
    };
    this.#isWriting = true;
    this.#socket.write(Buffer.concat(this.#waiting.splice(0, count), bytes), () => setImmediate(goOn));
  }

  #end(reason: string, isForbidden = false): void {
    if (this.#dialing.signal.aborted) return;
    this.close();
    this.#events.closed(reason, isForbidden);
  }
}
