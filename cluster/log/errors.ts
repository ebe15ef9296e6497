// The expected failures of the log. Codes are stable; do not match on the text.

export type LogErrorCode =
  /** The folder belongs to another cluster or node. */
  | 'foreign'
  /** Durable bytes are damaged or missing. Nothing was deleted or changed. */
  | 'corrupt'
  /** The file was written by a version that this one does not know. */
  | 'version'
  /** The requested entry or snapshot is not here. */
  | 'missing'
  /** The snapshot is older than what the group already has. */
  | 'stale'
  /** The snapshot or a piece of it is not what was announced, or is damaged. */
  | 'invalid'
  | 'aborted'
  | 'closed'
  /** A write or sync failed earlier, so every later call fails. */
  | 'failed';

export class LogError extends Error {
  readonly code: LogErrorCode;
  /** The message without file and offset. */
  readonly detail: string;
  /** Path of the file within the disk; '' if there is none. */
  readonly file: string;
  /** Offset in the file in bytes; -1 if there is none. */
  readonly offset: number;

  constructor(code: LogErrorCode, detail: string, file = '', offset = -1) {
    const place = file === '' ? '' : offset < 0 ? ` (file: ${file})` : ` (file: ${file}, byte ${offset})`;
    super(`${detail}${place}`);
    this.name = 'LogError';
    this.code = code;
    this.detail = detail;
    this.file = file;
    this.offset = offset;
  }
}

/** True if bytes of the log are damaged or unreadable, so that the replica must be rebuilt. */
export function isDamage(error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException | null)?.code;
  return code === ('corrupt' satisfies LogErrorCode) || code === 'EIO';
}

/** True for the error of work that a stop of the node has overtaken. */
export const isLogClosed = (error: unknown): boolean => error instanceof LogError && error.code === 'closed';

/** Checks an internal invariant: a failure is a bug in the log or its caller. */
export function assert(condition: boolean, what: string): asserts condition {
  if (!condition) throw new Error(`log invariant broken: ${what}`);
}
