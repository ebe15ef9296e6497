// The requests of one connection that wait for an earlier one. Its socket is read meanwhile, up to a limit.
//
// Many clients publish and close their socket without waiting for any answer. Such a connection is `leaving`: it still works off its backlog, within
// a time, and within a memory that all leaving connections share. The listener's limit counts only connections with a socket.
//
// PURE. State owned: the requests, the bytes behind them that wait for the login, and this connection's share of `BacklogService.leavingBytes`.

import type { Timer } from '../../../cluster/index.ts';
import type { SocketHost } from './protocol.ts';

/** What the connections of one protocol share. */
export interface BacklogService {
  readonly options: {
    readonly backlogBytesMax: number;
    /** Also bounds `leavingBytes`. */
    readonly assemblyBytesMax: number;
    /** Longest time that a connection which has ended waits for its last requests. */
    readonly lingerMilliseconds: number;
  };
  /** Memory of the connections that are leaving. */
  leavingBytes: number;
}

/** Memory of a connection without its requests. */
const connectionBytes = 16 * 1024;
/** Before the login so many bytes are parsed at a time. */
const pieceBytes = 1024;

/** Makes requests of bytes. */
interface Reader {
  push(chunk: Buffer): void;
}

/** `heldBytes`: the memory of a request. */
export class Backlog<Request extends { readonly heldBytes: number }> {
  readonly #service: BacklogService;
  readonly #host: SocketHost;
  readonly #requests: Request[] = [];
  /** Null after the login. */
  #unparsed: Buffer[] | null = [];
  #bytes = 0;
  #leavingBytes = 0;
  #linger: Timer | null = null;

  constructor(service: BacklogService, host: SocketHost) {
    this.#service = service;
    this.#host = host;
  }

  get first(): Request | undefined {
    return this.#requests[0];
  }
  get last(): Request | undefined {
    return this.#requests.at(-1);
  }
  get isLeaving(): boolean {
    return this.#leavingBytes > 0;
  }
  get isEmpty(): boolean {
    return this.#requests.length === 0;
  }

  /** The reader is still needed, even if the socket has closed. */
  get hasUnparsed(): boolean {
    return this.#unparsed !== null && this.#unparsed.length > 0;
  }

  /** Gives the reader a chunk. Before the login it gets only what fills the backlog: tiny requests take forty times their bytes in memory. */
  parse(chunk: Buffer, reader: Reader): void {
    let rest = chunk;
    for (; this.#unparsed !== null && rest.length > 0; rest = rest.subarray(pieceBytes)) {
      if (this.#bytes > this.#service.options.backlogBytesMax) {
        this.#unparsed.push(rest);
        this.#bytes += rest.length;
        return;
      }
      reader.push(rest.subarray(0, pieceBytes));
    }
    if (rest.length > 0) reader.push(rest);
  }

  /** The client has logged in: gives the reader all that `parse` has kept back. */
  parseRest(reader: Reader): void {
    const chunks = this.#unparsed ?? [];
    this.#unparsed = null;
    for (const chunk of chunks) {
      this.#bytes -= chunk.length;
      reader.push(chunk);
    }
  }

  add(request: Request): void {
    this.#requests.push(request);
    this.#bytes += request.heldBytes;
  }

  /** There must be a request. */
  take(): Request {
    const request = this.#requests.shift()!;
    this.#bytes -= request.heldBytes;
    return request;
  }

  /** `furtherBytes`: what counts beside the requests. */
  pauseIfFull(furtherBytes: number): void {
    if (this.#bytes + furtherBytes > this.#service.options.backlogBytesMax) this.#host.setPaused('backlog', true);
  }

  resumeIfRoom(): void {
    if (this.#bytes <= this.#service.options.backlogBytesMax / 2) this.#host.setPaused('backlog', false);
  }

  /** Begins to leave. Calls `giveUp` with the reason, at once if there is no room, or when the time is over. `setting`: that of `assemblyBytesMax`. */
  leave(setting: string, giveUp: (why: string) => void): void {
    const { assemblyBytesMax, lingerMilliseconds } = this.#service.options;
    const bytes = this.#bytes + connectionBytes;
    if (this.#service.leavingBytes + bytes > assemblyBytesMax)
      return giveUp(`too much data from closed connections is waiting to be processed (${setting})`);
    this.#service.leavingBytes += this.#leavingBytes = bytes;
    this.#linger = this.#host.after(lingerMilliseconds, () =>
      giveUp('they were not processed in time after the connection closed (publish.deadline.milliseconds)'),
    );
  }

  /** Drops the requests. Call it once. */
  close(): void {
    this.#linger?.cancel();
    this.#service.leavingBytes -= this.#leavingBytes;
    this.#requests.length = 0;
    this.#unparsed = null;
  }
}
