// All I/O of the cluster goes through these four interfaces. `os/index.ts` has the real ones; tests and the simulator have their own. The hot paths use
// callbacks instead of promises, so that their order is the order of the events themselves.

/** Returns a buffer of exactly this length, with any content. */
export type Allocate = (length: number) => Buffer;

/** An open file. Offsets and lengths in bytes. Errors are passed on unchanged; nothing is retried. */
export interface DiskFile {
  /** Writes the buffers at `offset` with one gathered write. They must not change until `done`. */
  write(buffers: readonly Uint8Array[], offset: number, done: (error: Error | null) => void): void;
  /**
   * Like `write`, and durable when `done` is called: in one operation if the system allows. Earlier plain writes are not included. A write that fails
   * with ENOSPC may be retried unchanged.
   */
  writeDurably(buffers: readonly Uint8Array[], offset: number, done: (error: Error | null) => void): void;
  /** Makes every completed write of this file durable (fdatasync). */
  sync(done: (error: Error | null) => void): void;
  /** Reads up to `length` bytes; fewer only at the end of the file. The file may take their memory from `allocate`, and does not touch it after `done`. */
  read(offset: number, length: number, done: (error: Error | null, bytes: Buffer) => void, allocate?: Allocate): void;
  truncate(length: number): Promise<void>;
  close(): Promise<void>;
  readonly size: number;
  /** Set for a file opened as `direct`, if the system supports that: reads return what is on the disk. */
  readonly isDirect?: boolean;
}

export type OpenMode = 'read' | 'write' | 'overwrite' | 'create' | 'direct';

/** One folder tree. Paths are relative to it, with `/`. Created, renamed and removed names are durable only after `syncFolder` of the parent. */
export interface Disk {
  makeFolder(path: string): Promise<void>;
  /** Names in a folder, sorted. */
  list(path: string): Promise<string[]>;
  /**
   * `create`: the file must not exist (fails with code EEXIST). `overwrite`: it exists, and nobody needs its content; fails with code EMLINK if it has
   * another name, such as in a copy made of links. `direct`: reads past the system's cache, or like `read` if that is impossible. Opening it
   * so reads the first block, and may fail with code EIO. The file must not be removed while it is open like this.
   */
  open(path: string, mode: OpenMode): Promise<DiskFile>;
  /** The content of a small file, or null if it does not exist. */
  readFile(path: string): Promise<Buffer | null>;
  rename(from: string, to: string): Promise<void>;
  /** Gives a file a further name, which must not exist (a hard link). Some file systems cannot, and fail with a code of their own. */
  link(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
  syncFolder(path: string): Promise<void>;
  /** Bytes free for this process, and total bytes, of the file system. */
  space(): Promise<{ readonly free: number; readonly total: number }>;
}

/** The same disk, with another way to open its files. */
export const withOpen = (disk: Disk, open: Disk['open']): Disk => ({
  open,
  makeFolder: (path) => disk.makeFolder(path),
  list: (path) => disk.list(path),
  readFile: (path) => disk.readFile(path),
  rename: (from, to) => disk.rename(from, to),
  link: (from, to) => disk.link(from, to),
  remove: (path) => disk.remove(path),
  syncFolder: (path) => disk.syncFolder(path),
  space: () => disk.space(),
});

/** True for the errors of a full file system or quota. */
export function isWithoutRoom(error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException | null)?.code;
  return code === 'ENOSPC' || code === 'EDQUOT';
}

/** True for the errors of a disk that takes no more writes. */
export function isDiskFailure(error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException | null)?.code;
  return code === 'EIO' || code === 'EROFS';
}

/** The subject of a certificate that a trusted authority has signed. */
export interface CertifiedName {
  /** The full name, the most specific part first: `CN=client,O=shop`. */
  readonly subject: string;
  /** The subject's common name; '' if it has none; several are separated by commas. */
  readonly commonName: string;
  /** The subject alternative names in their order, each as `TYPE:VALUE` with OpenSSL's name of the type: `DNS:shop.example`. */
  readonly alternativeNames?: readonly string[];
  /** The two names in the form of the first release, by which users may still be called. */
  readonly released?: { readonly subject: string; readonly commonName: string };
}

/** What a connection between nodes proves about the other side. */
export type PeerProof =
  | {
      readonly subject: string;
      /** Whether the certificate is for the node of this name. */
      isFor(name: string): boolean;
    }
  /** Why the other side must be refused, as the end of a sentence about it. */
  | { readonly problem: string };

/**
 * One connection, a stream of bytes. After `close`, after an error, or when the other side ends, `onClose` is called exactly once, never during a
 * call of `close`, and no other handler after it. `close` still sends buffered data, for a limited time. Handlers must be set in the turn in which
 * the connection is received.
 */
export interface Connection {
  /**
   * Returns false if more than the high-water mark is buffered; `onDrain` follows. The buffers must not change until `bufferedBytes` is 0. After
   * `close` it does nothing and returns false. `sent` is called at most once, when the connection reads these buffers no more; that may be after
   * `onClose`, or never.
   */
  write(buffers: readonly Uint8Array[], sent?: () => void): boolean;
  /** From now on large writes share the turns of the event loop with those of other such connections. */
  paceWrites?(): void;
  readonly bufferedBytes: number;
  /** Changes whenever the system takes written bytes, even if it is only a part of one buffer. */
  readonly progress: number;
  /** `address:port` of the other side, for people and for the rule about loopback addresses. */
  readonly remoteAddress: string;
  readonly localAddress: string;
  /** The proven identity of the other side; null or absent if it has proved none. */
  readonly certificate?: CertifiedName | null;
  /** Between nodes with TLS; null or absent: the connection has none, and is taken as it is. */
  readonly proof?: PeerProof | null;
  /** Stops reading, or resumes it: backpressure towards the sender. */
  pause(): void;
  resume(): void;
  /** `lingerMilliseconds`: the other side gets at least this long to read the rest and close its end. */
  close(lingerMilliseconds?: number): void;
  /** After `close`: drops the bytes that are not sent yet, which frees their memory at once. */
  discard?(): void;
  onData: (chunk: Buffer) => void;
  onDrain: () => void;
  /** The other side sends no more. True: writes go on until `close`, and `onClose` waits for them. False or absent: `onClose` follows at once. */
  onEnd?: () => boolean;
  onClose: (error: Error | null) => void;
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface ListenAddress extends Address {
  /** True for an IPv6 listener if IPv4 has its own. Absent: the listener accepts both if it can. */
  readonly ipv6Only?: boolean;
  /** The most connections at a time, for a port that several processes share. One that listens by itself counts them itself. */
  readonly connectionsMax?: number;
}

export interface Net {
  listen(
    address: ListenAddress,
    onConnection: (connection: Connection) => void,
  ): Promise<{ readonly port: number; close(): Promise<void> }>;
  /** `done` gets a connection or an error. */
  connect(address: Address, done: (error: Error | null, connection: Connection | null) => void): void;
}

export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** Milliseconds, monotonic, with fractions. */
  now(): number;
  /** Milliseconds since 1970. May jump. */
  wall(): number;
  /** Runs `task` once, after at least `milliseconds`. */
  after(milliseconds: number, task: () => void): Timer;
  /** Runs `task` at the end of this turn of the event loop, after all sockets that are readable now were read. */
  soon(task: () => void): void;
  /** Runs `task` at the end of the next turn, after new input was read. For code that has done enough work in this turn. */
  nextTurn(task: () => void): void;
}

export interface Random {
  /** An integer in [0, bound). */
  integer(bound: number): number;
  /** Unpredictable bytes, for nonces and ids. */
  bytes(length: number): Buffer;
}

export interface Ports {
  readonly disk: Disk;
  readonly net: Net;
  readonly clock: Clock;
  readonly random: Random;
}
