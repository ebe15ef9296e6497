// Follows the files from before encryption was turned on, or off, until all are rewritten. The log and the streams' keeper rewrite them (`isOutdated`).
//
// After encryption was turned off, the node's key is put aside once no file needs it: from then on the node starts without the operator's key.

import type { Clock, Disk, Timer } from '../ports.ts';
import type { Encryption } from './encryption.ts';
import { putNodeKeyAside } from './node-key.ts';

const lookMilliseconds = 2_000;

export interface ConversionContext {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly encryption: Encryption;
  /** Files to rewrite; null: not all were counted yet. */
  filesLeft(): number | null;
  report(level: 'info' | 'warn', event: string, details: Record<string, unknown>): void;
}

export interface EncryptionStatus {
  /** New files are encrypted. */
  readonly isOn: boolean;
  /** Files from before encryption was turned on, or off, which are still to be rewritten; null: not all were counted yet. */
  readonly filesLeft: number | null;
}

export class Conversion {
  readonly #context: ConversionContext;
  #timer: Timer | null = null;

  constructor(context: ConversionContext) {
    this.#context = context;
    this.#wait();
  }

  get status(): EncryptionStatus {
    const { encryption, filesLeft } = this.#context;
    return { isOn: encryption.isOn, filesLeft: filesLeft() };
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #wait(): void {
    this.#timer = this.#context.clock.after(lookMilliseconds, () => this.#look());
  }

  #look(): void {
    const { disk, encryption, filesLeft, report } = this.#context;
    if (filesLeft() !== 0) return this.#wait();
    if (encryption.isOn) return report('info', 'all message files are encrypted', {});
    putNodeKeyAside(disk).then(
      () => report('info', 'all files are decrypted; the next start does not need a key', {}),
      (error: Error) => {
        report(
          'warn',
          'all files are decrypted, but the key files in the data directory could not be renamed to *.unused; retrying. Keep the encryption key configured until this succeeds',
          { error: error.message },
        );
        this.#wait();
      },
    );
  }
}
