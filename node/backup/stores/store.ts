// The port through which backups reach a folder or a bucket.

export interface StoredObject {
  readonly name: string;
  readonly bytes: number;
  /** Milliseconds since 1970, by the store's clock. */
  readonly modified: number;
}

export interface ByteRange {
  readonly start: number;
  readonly length: number;
}

/** Names are ASCII paths such as `objects/ab12`. Calls reject with a `StoreError`, or after an abort with the signal's reason. */
export interface ObjectStore {
  /** The folder or s3:// address, for messages. */
  readonly location: string;
  /**
   * Whole or not at all, and durable when it resolves; replaces an object of that name. `sha256` (hex): of the pieces together, if the caller has it already.
   * The pieces are not used after the promise settles, so the caller can reuse their memory.
   */
  put(name: string, pieces: readonly Uint8Array[], sha256?: string): Promise<void>;
  /** Null: no such object (a missing bucket is an error; a missing folder has no objects). With `range`, fewer bytes if the object ends before. */
  get(name: string, range?: ByteRange): Promise<Buffer | null>;
  /** The objects directly below `folder` (such as `objects`), with full names, in any order. */
  list(folder: string): Promise<StoredObject[]>;
  /** Succeeds if the object is absent. A versioned bucket only hides the object; `onNotice` then reports that. */
  delete(name: string): Promise<void>;
  close(): Promise<void>;
}

/** The message is for the user: what happened, to which thing, and the way out. */
export class StoreError extends Error {}

export interface StoreOptions {
  readonly environment: NodeJS.ProcessEnv;
  readonly signal: AbortSignal;
  readonly endpoint?: string | undefined;
  /** S3's addressing style: `auto`, `path` or `virtual`. */
  readonly addressing?: string | undefined;
  /** Longest time without any progress, for each attempt. */
  readonly timeoutMilliseconds: number;
  readonly retriesMax: number;
  readonly onRetry?: (message: string) => void;
  /** Reports a fact that the user should know and that is not a failure. */
  readonly onNotice?: (message: string) => void;
}

export const objectBytesMax = 64 * 1024 * 1024;

export const bytesOf = (pieces: readonly Uint8Array[]): number => pieces.reduce((sum, { length }) => sum + length, 0);

/** Whether a path stays below the folder or prefix to which it is joined. */
export const isPlainPath = (path: string): boolean => path.split('/').every((part) => !/^\.{0,2}$|[\\\0]/.test(part));
