// Bounds what stream readers have read and cannot deliver. A read brings at least one whole record, so its own limit does not bound that.
//
// State owned: these readers in the order in which they stalled, and their bytes.

const keptBytesMax = 128 * 1024 * 1024;

interface Keeper {
  /** The reader reads these records again when its client takes more. */
  dropPiece(): void;
}

export class KeptPieces {
  readonly #kept = new Map<Keeper, number>();
  #bytes = 0;

  /** Makes the earliest other readers drop their pieces, as far as the limit demands. */
  keep(reader: Keeper, bytes: number): void {
    if (this.#kept.get(reader) === bytes) return;
    this.forget(reader);
    for (const other of this.#kept.keys()) {
      if (this.#bytes + bytes <= keptBytesMax) break;
      this.forget(other);
      other.dropPiece();
    }
    this.#kept.set(reader, bytes);
    this.#bytes += bytes;
  }

  forget(reader: Keeper): void {
    this.#bytes -= this.#kept.get(reader) ?? 0;
    this.#kept.delete(reader);
  }
}
