// Frames that wait because an earlier method of their channel has no reply yet. PURE. State owned: copies of the frames, in order.

export interface WaitingFrame {
  readonly type: number;
  readonly payload: Buffer;
}

/** Approximate memory of a waiting frame beside its bytes. */
const frameBytes = 128;

export class Backlog {
  readonly #changed: (bytes: number) => void;
  #frames: WaitingFrame[] = [];
  #head = 0;

  /** `changed`: hears how much memory the waiting frames have taken or freed. */
  constructor(changed: (bytes: number) => void) {
    this.#changed = changed;
  }

  get first(): WaitingFrame | undefined {
    return this.#frames[this.#head];
  }

  add(type: number, bytes: Buffer, start: number, end: number): void {
    this.#frames.push({ type, payload: Buffer.from(bytes.subarray(start, end)) });
    this.#changed(end - start + frameBytes);
  }

  /** Removes the first frame, which must exist. */
  take(): WaitingFrame {
    const frame = this.#frames[this.#head++]!;
    if (this.#head === this.#frames.length) {
      this.#frames = [];
      this.#head = 0;
    }
    this.#changed(-frame.payload.length - frameBytes);
    return frame;
  }
}
