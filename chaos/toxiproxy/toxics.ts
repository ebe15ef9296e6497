// The effects of toxics on one direction of one connection. Each is a stage between source and destination, which passes bytes on later, in other
// pieces, or never.
//
// State owned: the held bytes of a stage, and its timer. A stage keeps the order of bytes, and loses none unless dropping is its purpose. After the
// end was passed in or out, it accepts no more bytes. It does not use sockets: it writes to `next`, and calls its host.
//
// The toxics behave like those of Shopify's Toxiproxy 2.x, with two exceptions: reset_peer also resets connections older than itself, and removing a
// timeout closes only the connections that it affected.

export const directions = ['upstream', 'downstream'] as const;
/** `upstream`: the bytes that clients send. */
export type Direction = (typeof directions)[number];

/** The attributes of each type; all are whole numbers, with default 0. */
export const toxicAttributes = {
  noop: [],
  latency: ['latency', 'jitter'],
  bandwidth: ['rate'],
  slow_close: ['delay'],
  timeout: ['timeout'],
  reset_peer: ['timeout'],
  slicer: ['average_size', 'size_variation', 'delay'],
  limit_data: ['bytes'],
} as const satisfies Record<string, readonly string[]>;
export type ToxicType = keyof typeof toxicAttributes;

/** The direction's name in the API. */
export interface Toxic {
  readonly attributes: Record<string, number>;
  readonly name: string;
  readonly type: ToxicType;
  /** The direction as it was given; case does not matter. */
  readonly stream: string;
  /** The share of connections that the toxic affects, from 0 to 1. */
  toxicity: number;
}

export interface Sink {
  write(chunk: Buffer): void;
  /** The source has closed, or must appear so. Further calls have no effect. */
  end(): void;
}

export interface Stage extends Sink {
  next: Sink;
  /** True if the source should pause. */
  readonly isFull: boolean;
  /** The toxic's attributes have changed. */
  refresh(): void;
  /** The toxic was removed: passes the held bytes on. */
  release(): void;
  /** The connection has closed: drops the held bytes. */
  drop(): void;
}

/** What a stage may ask of its connection. */
export interface StageHost {
  /** Closes both sides with RST. */
  reset(): void;
  /** The stage holds fewer bytes than before. */
  drained(): void;
}

/** Creates the stage of this toxic in front of `next`; null if it has no effect. */
export function createStage({ type, attributes }: Toxic, next: Sink, host: StageHost): Stage | null {
  switch (type) {
    case 'noop':
      return null;
    case 'latency':
      return new TimedStage(new LatencyPace(attributes), latencyBytesMax, next, host);
    case 'bandwidth':
      return new TimedStage(new BandwidthPace(attributes), pacedBytesMax, next, host);
    case 'slicer':
      return new TimedStage(new SlicerPace(attributes), pacedBytesMax, next, host);
    case 'slow_close':
      return new SlowCloseStage(attributes, next);
    case 'timeout':
      return new TimeoutStage(attributes, next);
    case 'reset_peer':
      return new ResetStage(attributes, next, host);
    case 'limit_data':
      return new LimitStage(attributes, next);
    default:
      throw new Error(`no such toxic: ${type satisfies never}`);
  }
}

/** Limit of delayed bytes; the same as Toxiproxy's. */
const latencyBytesMax = 32 * 1024 * 1024;
/** Limit of bytes that wait behind others: enough for several milliseconds of a fast link, which is the precision of timers. */
const pacedBytesMax = 256 * 1024;
/** Longest delay of a timer in Node.js. */
const timerMillisecondsMax = 2 ** 31 - 1;
/** Bandwidth passes large chunks on in pieces of this duration. */
const bandwidthPieceMilliseconds = 100;

type Attributes = Readonly<Record<string, number>>;
type Timer = ReturnType<typeof setTimeout>;

/** Attributes may exceed the longest timer. */
function later(milliseconds: number | undefined, act: () => void): Timer {
  return setTimeout(act, Math.min(Math.ceil(milliseconds ?? 0), timerMillisecondsMax));
}

/** Decides which piece of a chunk goes next, and when. */
interface Pace {
  /** Set by `plan`: the size of the next piece. */
  bytes: number;
  /** Set by `plan`: when the next piece is due. */
  dueAt: number;
  /** Plans the next piece of a chunk that arrived at `since` and has `bytesLeft`. */
  plan(bytesLeft: number, since: number): void;
  restart(): void;
}

class LatencyPace implements Pace {
  readonly #attributes: Attributes;
  bytes = 0;
  dueAt = 0;

  constructor(attributes: Attributes) {
    this.#attributes = attributes;
  }

  plan(bytesLeft: number, since: number): void {
    const { latency = 0, jitter = 0 } = this.#attributes;
    this.bytes = bytesLeft;
    this.dueAt = since + latency + (jitter > 0 ? Math.floor(Math.random() * jitter * 2) - jitter : 0);
  }

  restart(): void {}
}

class BandwidthPace implements Pace {
  readonly #attributes: Attributes;
  bytes = 0;
  /** Time at which the link can take the next chunk. */
  dueAt = 0;

  constructor(attributes: Attributes) {
    this.#attributes = attributes;
  }

  plan(bytesLeft: number, since: number): void {
    const { rate = 0 } = this.#attributes;
    // As in Toxiproxy, a rate of 0 or less is no limit.
    this.bytes = rate > 0 ? Math.min(bytesLeft, Math.max(1, rate * bandwidthPieceMilliseconds)) : bytesLeft;
    // Count from the time when the piece could have started, not from now: this compensates for late timers.
    this.dueAt = rate > 0 ? Math.max(this.dueAt, since) + this.bytes / rate : since;
  }

  restart(): void {
    this.dueAt = 0;
  }
}

class SlicerPace implements Pace {
  readonly #attributes: Attributes;
  bytes = 0;
  dueAt = 0;
  #freeAt = 0;

  constructor(attributes: Attributes) {
    this.#attributes = attributes;
  }

  plan(bytesLeft: number, since: number): void {
    const { average_size: size = 0, size_variation: variation = 0, delay = 0 } = this.#attributes;
    const wanted = size + (variation > 0 ? Math.floor(Math.random() * variation * 2) - variation : 0);
    this.bytes = Math.min(bytesLeft, Math.max(1, wanted));
    this.dueAt = Math.max(this.#freeAt, since);
    this.#freeAt = this.dueAt + delay / 1000;
  }

  restart(): void {
    this.#freeAt = 0;
  }
}

/** Holds chunks in order, and passes each on at the time of its pace. */
class TimedStage implements Stage {
  readonly #pace: Pace;
  readonly #bytesMax: number;
  readonly #host: StageHost;
  next: Sink;
  #queue: { chunk: Buffer; at: number }[] = [];
  /** Index of the first chunk; earlier ones have been passed on. */
  #first = 0;
  #bytes = 0;
  /** True from the limit on, until half of it is left, so that the source does not pause and resume for every chunk. */
  isFull = false;
  /** The first chunk has been planned. */
  #isPlanned = false;
  #timer: Timer | null = null;
  #isEnded = false;

  constructor(pace: Pace, bytesMax: number, next: Sink, host: StageHost) {
    this.#pace = pace;
    this.#bytesMax = bytesMax;
    this.next = next;
    this.#host = host;
  }

  write(chunk: Buffer): void {
    if (this.#isEnded) return;
    this.#queue.push({ chunk, at: performance.now() });
    this.#bytes += chunk.length;
    if (this.#bytes >= this.#bytesMax) this.isFull = true;
    if (this.#queue.length === this.#first + 1) this.#pump();
  }

  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    if (this.#first === this.#queue.length) this.next.end();
  }

  refresh(): void {
    this.#stopTimer();
    const head = this.#queue[this.#first];
    if (!head) return;
    this.#pace.restart();
    // The waiting chunk was planned with the old attributes: pass it on at once.
    this.#pass(head, head.chunk.length);
    this.#pump();
  }

  release(): void {
    this.#stopTimer();
    const queue = this.#queue.slice(this.#first);
    this.#empty();
    for (const { chunk } of queue) this.next.write(chunk);
    if (this.#isEnded) this.next.end();
  }

  drop(): void {
    this.#stopTimer();
    this.#empty();
    this.#isEnded = true;
  }

  /** Passes due pieces on, and sets the timer for the next one. */
  #pump(): void {
    for (let head = this.#queue[this.#first]; head !== undefined; head = this.#queue[this.#first]) {
      if (!this.#isPlanned) this.#pace.plan(head.chunk.length, head.at);
      this.#isPlanned = true;
      const { bytes, dueAt } = this.#pace;
      const wait = dueAt - performance.now();
      if (wait > 0) {
        if (wait !== Number.POSITIVE_INFINITY) this.#setTimer(wait);
        break;
      }
      this.#pass(head, bytes);
    }
    if (this.#isEnded && this.#first === this.#queue.length) this.next.end();
    if (!this.isFull || this.#bytes > this.#bytesMax / 2) return;
    this.isFull = false;
    this.#host.drained();
  }

  /** Passes on the first `bytes` of the first chunk. */
  #pass(head: { chunk: Buffer }, bytes: number): void {
    const { chunk } = head;
    this.#isPlanned = false;
    this.#bytes -= bytes;
    if (bytes < chunk.length) head.chunk = chunk.subarray(bytes);
    else if (++this.#first * 2 > this.#queue.length) {
      this.#queue = this.#queue.slice(this.#first);
      this.#first = 0;
    }
    this.next.write(bytes < chunk.length ? chunk.subarray(0, bytes) : chunk);
  }

  #empty(): void {
    this.#queue = [];
    this.#first = 0;
    this.#bytes = 0;
    this.isFull = false;
  }

  #setTimer(milliseconds: number): void {
    this.#timer = later(milliseconds, () => {
      this.#timer = null;
      this.#pump();
    });
  }

  #stopTimer(): void {
    if (this.#timer) clearTimeout(this.#timer);
    this.#timer = null;
  }
}

/** Passes bytes on at once, and the end after a delay. */
class SlowCloseStage implements Stage {
  readonly #attributes: Attributes;
  readonly isFull = false;
  next: Sink;
  #timer: Timer | null = null;

  constructor(attributes: Attributes, next: Sink) {
    this.#attributes = attributes;
    this.next = next;
  }

  write(chunk: Buffer): void {
    if (!this.#timer) this.next.write(chunk);
  }

  end(): void {
    this.#timer ??= later(this.#attributes.delay, () => this.next.end());
  }

  refresh(): void {
    if (!this.#timer) return;
    this.drop();
    this.end();
  }

  release(): void {
    if (!this.#timer) return;
    this.drop();
    this.next.end();
  }

  drop(): void {
    if (this.#timer) clearTimeout(this.#timer);
    this.#timer = null;
  }
}

/** Drops every byte. Closes the connection after its timeout without a byte, unless that is 0, and when its toxic is removed. */
class TimeoutStage implements Stage {
  readonly #attributes: Attributes;
  readonly isFull = false;
  next: Sink;
  #timer: Timer | null = null;

  constructor(attributes: Attributes, next: Sink) {
    this.#attributes = attributes;
    this.next = next;
    this.refresh();
  }

  write(): void {
    this.#timer?.refresh();
  }

  end(): void {
    this.drop();
    this.next.end();
  }

  refresh(): void {
    this.drop();
    const { timeout = 0 } = this.#attributes;
    if (timeout > 0) this.#timer = later(timeout, () => this.next.end());
  }

  release(): void {
    this.end();
  }

  drop(): void {
    if (this.#timer) clearTimeout(this.#timer);
    this.#timer = null;
  }
}

/** Drops every byte, and resets the connection this long after the first. */
class ResetStage implements Stage {
  readonly #attributes: Attributes;
  readonly #host: StageHost;
  readonly isFull = false;
  next: Sink;
  #timer: Timer | null = null;

  constructor(attributes: Attributes, next: Sink, host: StageHost) {
    this.#attributes = attributes;
    this.next = next;
    this.#host = host;
  }

  write(): void {
    this.#timer ??= later(this.#attributes.timeout, () => this.#host.reset());
  }

  end(): void {
    this.write();
  }

  refresh(): void {}

  release(): void {
    // Bytes are missing already, so nothing may follow them.
    if (this.#timer) this.#host.reset();
  }

  drop(): void {
    if (this.#timer) clearTimeout(this.#timer);
  }
}

/** Closes the connection after this many bytes. */
class LimitStage implements Stage {
  readonly #attributes: Attributes;
  readonly isFull = false;
  next: Sink;
  #bytesPassed = 0;
  #isEnded = false;

  constructor(attributes: Attributes, next: Sink) {
    this.#attributes = attributes;
    this.next = next;
  }

  write(chunk: Buffer): void {
    if (this.#isEnded) return;
    const { bytes = 0 } = this.#attributes;
    const passed = chunk.subarray(0, Math.max(0, bytes - this.#bytesPassed));
    this.#bytesPassed += passed.length;
    if (passed.length > 0) this.next.write(passed);
    if (this.#bytesPassed >= bytes) this.end();
  }

  end(): void {
    this.#isEnded = true;
    this.next.end();
  }

  refresh(): void {}

  release(): void {}

  drop(): void {
    this.#isEnded = true;
  }
}
