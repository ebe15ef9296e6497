// The expected failures of encryption. Codes are stable; do not match on the text.

export type EncryptionErrorCode =
  /** The key that this file needs was not given, or is another one. Nothing was changed. */
  | 'locked'
  /** Bytes are damaged: they do not match the tag that was written with them. */
  | 'corrupt';

export class EncryptionError extends Error {
  readonly code: EncryptionErrorCode;

  constructor(code: EncryptionErrorCode, message: string) {
    super(message);
    this.name = 'EncryptionError';
    this.code = code;
  }
}

export const lostKeyText = (path: string): string =>
  `file ${path} is encrypted with a node key that is not in this data directory. Restore the files "encryption" and "encryption.copy" that belong to this directory`;
