// Divides frames into pages that a backup reads one after the other. State owned: the last page, so that a request can be repeated.

import type { Background } from '../background/background.ts';
import { BackupError } from './api.ts';

/** Frames in pieces. */
export type Frames = AsyncGenerator<readonly Buffer[]>;

/** Bytes of frames between two pauses. */
const stepBytes = 128 * 1024;

export class Pages {
  readonly #background: Background;
  readonly #bytesMax: number;
  #frames: Frames | null;
  /** Pieces of frames that are on no page yet, the next one last. */
  #rest: Buffer[] = [];
  #last: { readonly number: number; readonly bytes: Promise<Buffer> } | null = null;

  constructor(frames: Frames, background: Background, bytesMax: number) {
    this.#frames = frames;
    this.#background = background;
    this.#bytesMax = bytesMax;
  }

  read(number: number): Promise<Buffer> {
    const last = this.#last;
    if (last?.number === number) return last.bytes;
    if (number !== (last?.number ?? -1) + 1)
      throw new BackupError(
        'invalid',
        `the backup failed, because part ${number} of its data was requested out of order. Start a new backup`,
      );
    const bytes = (last?.bytes ?? Promise.resolve()).then(() => this.#fill());
    this.#last = { number, bytes };
    return bytes;
  }

  async #fill(): Promise<Buffer> {
    const work = this.#background.begin();
    const pieces: Buffer[] = [];
    for (let [length, restAt] = [0, stepBytes]; length < this.#bytesMax;) {
      const piece = this.#rest.pop();
      if (piece !== undefined) {
        const space = this.#bytesMax - length;
        if (piece.length > space) this.#rest.push(piece.subarray(space));
        pieces.push(piece.length > space ? piece.subarray(0, space) : piece);
        length += pieces.at(-1)!.length;
        continue;
      }
      if (length >= restAt) {
        restAt = length + stepBytes;
        await work.rest();
      }
      const next = await this.#frames?.next();
      if (next?.done !== false) {
        this.#frames = null;
        break;
      }
      this.#rest = next.value.toReversed();
    }
    return Buffer.concat(pieces);
  }
}
