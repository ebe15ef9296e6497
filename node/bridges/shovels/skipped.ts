// The sizes of a source's next messages, which an earlier connection has brought and not kept. They tell a prefetch with which none is skipped twice:
// that would cost another failed delivery, and can change their order. PURE.
//
// State owned: those sizes, from the first unsettled message on, and the prefetch that fits from each one on.

/** A broker adds headers to a message that it delivers again. */
const redeliveryBytes = 256;

export class Skipped {
  readonly #sizes: number[] = [];
  #fits: number[] = [];

  get isEmpty(): boolean {
    return this.#sizes.length === 0;
  }

  /** So many messages in a row fit the planned bytes, anywhere among those that are left; at least one. */
  get fit(): number {
    return this.#fits[0] ?? Number.POSITIVE_INFINITY;
  }

  note(index: number, bytes: number): void {
    this.#sizes[index] = bytes + redeliveryBytes;
  }

  settled(count: number): void {
    this.#sizes.splice(0, count);
    this.#fits.splice(0, count);
  }

  plan(bytesMax: number): void {
    const sizes = this.#sizes;
    let [end, bytes, fit] = [sizes.length, 0, Number.POSITIVE_INFINITY];
    this.#fits = new Array(end);
    for (let first = end - 1; first >= 0; first--) {
      bytes += sizes[first]!;
      while (bytes > bytesMax) bytes -= sizes[--end]!;
      if (end < sizes.length) fit = Math.max(1, Math.min(fit, end - first));
      this.#fits[first] = fit;
    }
  }
}
