// The port `Wires` on real connections, behind the guard. A wire to this cluster's own AMQP port stays in the process.
//
// State owned: for each wire, its socket and the bytes that wait for it.

import { Socket } from 'node:net';
import type { OwnAccess, Wire, WireEvents, WirePlace, Wires } from '../ports.ts';
import type { Dialer } from './dialer.ts';
import { codeOf, DialFailure, placeText } from './failure.ts';
import type { TlsFiles } from './tls-files.ts';

/** This cluster's own AMQP service. */
export interface OwnBroker {
  /** Rejects with a `DialFailure`. */
  isAt(place: WirePlace): Promise<boolean>;
  open(access: OwnAccess, events: WireEvents): Promise<Wire>;
}

export const createWires = (dialer: Dialer, files: TlsFiles, own: OwnBroker): Wires => ({
  open(place, vhost, events) {
    const { host, port, tls } = place;
    const dial = async (signal: AbortSignal) => {
      if (place.own.isCertain || (await own.isAt(place))) return own.open(place.own, events);
      const context = tls === null ? undefined : await files.contextOf(tls, vhost);
      return dialer.dial({ host, port, hasTls: tls !== null, ...tls, context }, signal);
    };
    return new DialedWire(dial, place, events);
  },
});

/** TLS encrypts all that it is given at once. */
const turnBytesMax = 1024 * 1024;

class DialedWire implements Wire {
  readonly #events: WireEvents;
  readonly #dialing = new AbortController();
  readonly #waiting: Buffer[] = [];
  #socket: Socket | null = null;
  #own: Wire | null = null;
  #unsentBytes = 0;
  #isWriting = false;

  constructor(dial: (signal: AbortSignal) => Promise<Socket | Wire>, place: WirePlace, events: WireEvents) {
    this.#events = events;
    dial(this.#dialing.signal).then(
      (opened) => (opened instanceof Socket ? this.#attach(opened, placeText(place)) : this.#attachOwn(opened)),
      (error) =>
        error instanceof DialFailure
          ? this.#end(error.message, error.kind === 'forbidden')
          : this.#end(`cannot connect to ${placeText(place)} (${codeOf(error)})`),
    );
  }

  get isOwn(): boolean {
    return this.#own !== null;
  }

  get unsentBytes(): number {
    return this.#own?.unsentBytes ?? this.#unsentBytes;
  }

  write(pieces: readonly Buffer[]): void {
    if (this.#own !== null) return this.#own.write(pieces);
    for (const piece of pieces) {
      this.#waiting.push(piece);
      this.#unsentBytes += piece.length;
    }
    this.#flush();
  }

  pause(isPaused: boolean): void {
    this.#own?.pause(isPaused);
    if (isPaused) this.#socket?.pause();
    else this.#socket?.resume();
  }

  close(): void {
    this.#dialing.abort();
    this.#socket?.destroy();
    this.#own?.close();
    this.#waiting.length = 0;
  }

  #attachOwn(own: Wire): void {
    this.#own = own;
    if (this.#dialing.signal.aborted) own.close();
    else own.write(this.#waiting.splice(0));
  }

  #attach(socket: Socket, place: string): void {
    const { signal } = this.#dialing;
    this.#socket = socket;
    if (signal.aborted) return this.close();
    socket.on('data', (chunk: Buffer) => signal.aborted || this.#events.data(chunk));
    socket.on('error', (error) => this.#end(`the connection to ${place} failed (${codeOf(error)})`));
    socket.on('close', () => this.#end(`${place} closed the connection`));
    this.#flush();
  }

  #flush(): void {
    if (this.#socket === null || this.#isWriting || this.#waiting.length === 0) return;
    let [count, bytes] = [0, 0];
    while (count < this.#waiting.length && bytes < turnBytesMax) bytes += this.#waiting[count++]!.length;
    const goOn = () => {
      this.#unsentBytes -= bytes;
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
