// The interface of the log. Types only; `index.ts` exports the implementation.

import type { Configuration, Entry, HardState, SnapshotMeta } from '#raft-ts';
import type { Background } from '../background/background.ts';
import type { Encryption } from '../encryption/encryption.ts';
import type { Durations } from './time-histogram.ts';

/** What the host stores with every entry. `checksum` is zlib.crc32 of the payload: the origin makes it, and every read from disk checks it. */
export interface EntryData {
  readonly stamp: number;
  readonly machineVersion: number;
  /** Hash of an earlier applied state; 0 if none. */
  readonly stateHash: number;
  readonly payload: Buffer;
  readonly checksum: number;
  /** Set if the log was rewritten and only the live messages of the entry remain, by their ordinals. */
  readonly remains?: true;
}
export type LogEntry = Entry<EntryData>;

export interface LogOptions {
  /** Identifies this node's log: the folder of another node or cluster is refused. */
  readonly clusterId: string;
  readonly nodeUuid: string;
  /** Durable groups that this node may have a replica of, under this id. Used if damage hides which groups it had. */
  readonly mayHold?: { readonly replica: number; readonly groups: readonly number[] };
  /** Encrypts new files, and decrypts those that are encrypted. Undefined: nothing here is encrypted. */
  readonly encryption?: Encryption | undefined;
  /** Shared by the logs of a process, and its segments. Absent: background work keeps its rates, and yields to nobody. */
  readonly background?: Background;
  /** Number of logs on the disk, as of a node's processes. Absent: 1. */
  readonly diskParts?: number;
  readonly fileBytesMax: number;
  /** Number of removed log files whose room is kept for new ones; 0: none. */
  readonly reusedFilesMax: number;
  /** Bytes of payload of recent entries held in memory. */
  readonly cacheBytesMax: number;
  /** Bytes of whole entries kept per group behind its snapshot, so that a slow follower needs no snapshot. */
  readonly keptBytesMax: number;
  /** Bytes of log files above which groups that keep the oldest files in use are asked for a snapshot (`onPressure`). */
  readonly pressureBytes: number;
  /** Bytes of a spare file beside the log, which is emptied on a full disk so that the log can continue. At most 1/50 of the disk. */
  readonly spareBytes: number;
  /** Bytes of volatile entries that may wait in memory for the disk. Above it, `done` of a volatile write waits for the disk too. */
  readonly volatileWaitingBytesMax: number;
  /** Bytes per second that compaction may read and write; four times as many while the disk's bound is exceeded. */
  readonly compactionBytesPerSecond: number;
  /** Bytes of dead entries that compaction tolerates, in addition to half of the live bytes. */
  readonly compactionSlackBytes: number;
  /** Bytes per second that `scrub` reads to find damage early; 0: it reads nothing. */
  readonly scrubBytesPerSecond: number;
}

/** All references to messages that a group's machine held at one moment, in entries applied by then. */
export interface LiveReferences {
  /**
   * About `bytesMax` more bytes. Each reference takes 12: the entry's index (low 32 bits), the message's ordinal in it (16), the index (high 16), the
   * bytes of the message (32; all ones: unknown). Null if that was all, or if the references were lost.
   */
  next(bytesMax: number): Buffer | null;
  readonly isLost: boolean;
  close(): void;
}

/** Tells which entries the machines no longer need. */
export interface LiveEntries {
  /** True if a message in entries [first, last] is live, or if that is unknown. */
  isLive(group: number, first: number, last: number): boolean;
  /**
   * The applied index on which these answers are based. Before the log deletes anything, it records durably that entries up to here are committed:
   * after a crash, a machine that restarted before this index would miss messages that it still holds.
   */
  applied(group: number): number;
}

/** What the machines know of the messages in applied entries. */
export interface Liveness extends LiveEntries {
  /** Number of references to messages in entries [first, last]; Infinity: unknown, and the entries are kept whole. */
  count(group: number, first: number, last: number): number;
  /** All references that `count` counts now; null if that is not possible now. */
  references(group: number): LiveReferences | null;
  /**
   * The part of an entry's payload to keep for these live messages (ordinals, ascending). Returns the payload itself if reducing it is not worth it.
   */
  remains(payload: Buffer, ordinals: Iterable<number>): Buffer;
}

/** `repairTo` of a replica that does not know what it lost: it may have acknowledged anything. */
export const unknownIndex = Number.MAX_SAFE_INTEGER;

/** One group as found on the disk. */
export interface RecoveredGroup {
  readonly group: number;
  readonly replica: number;
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta;
  readonly compacted: { readonly index: number; readonly term: number };
  /** Entries up to this index may have been acknowledged and are lost; 0 if none. */
  readonly repairTo: number;
  readonly entries: { index: number; term: number; bytes: number; configuration?: Configuration }[];
  /**
   * Descriptions of the damage, for people; empty if there is none. Otherwise all other fields are those of an empty replica, except the known term
   * and vote, which may be outdated too. A damaged replica must not take part: until `resetGroup`, only `append` of a hard state is allowed, and its
   * files stay on the disk. The damage is remembered across restarts.
   */
  readonly damage: readonly string[];
}

/** A log file that a segment may give a further name. */
export interface SharedFile {
  /** Within the folder of its log. */
  readonly path: string;
  /** Differs from that of every other log file that this node has had. */
  readonly key: string;
  /** The size of the file; while it is being written, the size that it may reach. */
  readonly bytes: number;
}

/** Durable payloads in plain log files. Their bytes never change, also after the log has removed its name of the file. */
export interface PinnedPayloads {
  /** The bytes of these files from the first entry to the last, with those of other groups. */
  readonly spanBytes: number;
  /** Null: the entry is in no such file. */
  find(index: number): { readonly file: SharedFile; readonly place: number } | null;
  /** The log may remove the files from now on. `areLinked`: they may have further names, so it must not overwrite them. */
  release(areLinked: boolean): void;
}

/** One group's part of the next write. Order within it: truncate, entries, hard state. */
export interface GroupWrite {
  readonly group: number;
  readonly truncateFrom: number | null;
  readonly entries: readonly LogEntry[];
  readonly hardState: HardState | null;
}

/**
 * One append-only store for all groups of a node. Calls take effect in order. One write is in flight while the next one gathers; `done` is called
 * after fdatasync, in order. A write or sync error is passed to `onFatal` once, and every later operation fails: the process must end.
 */
export interface Log {
  /** Creates an empty group, or opens a recovered one. Call it before any other use of the group. Durable with the next write. */
  createGroup(group: number, replica: number, snapshot: SnapshotMeta): void;
  /**
   * Creates an empty volatile group, which must not exist yet. Its entries go to separate files that are never synced. They can be read like others,
   * and are lost when this process ends. If a write has only volatile entries, `done` is called before `append` returns, unless more than
   * `volatileWaitingBytesMax` bytes wait for the disk. A volatile group has no hard state (it is ignored), no truncations and no snapshots; its
   * compaction point is the applied index.
   */
  createVolatileGroup(group: number, replica: number): void;
  /** The group's machine has applied entries up to this index: from now on they are kept only while `collect` hears that they are live. */
  volatileApplied(group: number, index: number): void;
  /** Ends a volatile group: its entries become garbage. The same number may be created again. */
  dropVolatileGroup(group: number): void;
  /**
   * Erases a group's log and snapshot, except its term and vote and the index up to which it may have acknowledged. That index is
   * `RecoveredGroup.repairTo`, across restarts, until the replica has those entries again; the highest index ever given counts. For a replica that
   * will be rebuilt from its peers. It begins with `configuration`, because the one in the log may be lost.
   * Takes effect at once, and resolves when it is durable. Snapshots of the group that are being saved are dropped, those being installed are
   * refused.
   */
  resetGroup(group: number, repairTo: number, configuration: Configuration): Promise<void>;
  /** The replica has again all that it may have acknowledged: clears `repairTo`. Resolves once that is durable. */
  repaired(group: number): Promise<void>;
  /** Gathers writes, and starts writing at once if no write is in flight. One call is either for volatile groups or for others, never for both. */
  append(writes: readonly GroupWrite[], done: () => void): void;
  /** The entry if it is in memory, else undefined. */
  cached(group: number, index: number): LogEntry | undefined;
  /** The payload of an entry, if it is in memory and has one. */
  cachedPayload(group: number, index: number): Buffer | undefined;
  /**
   * Entries [first, last], from memory or disk, checked. Stops early after `bytesMax` bytes, but returns at least one entry. The number of reads at
   * once is bounded. Calls `done` with an error if an entry is missing or damaged. May call `done` before it returns if all entries are in memory.
   */
  read(
    group: number,
    first: number,
    last: number,
    bytesMax: number,
    done: (error: Error | null, entries: LogEntry[]) => void,
  ): void;
  /**
   * An entry with its live messages. Behind the compaction point, only these may remain (`EntryData.remains`). Only for reading messages: the entry
   * must never be applied or sent. `read` treats a reduced entry as missing.
   */
  readLive(group: number, index: number, done: (error: Error | null, entry: LogEntry | null) => void): void;
  /** Keeps the files of the committed entries [first, last] until `release`. Resolves once these entries are durable. */
  pinPayloads(group: number, first: number, last: number): Promise<PinnedPayloads>;
  /** `SharedFile.key` of the files that the log has now. */
  fileKeys(): string[];
  /** True if the entry can be read: it follows the compaction point, or has live messages. */
  has(group: number, index: number): boolean;
  /**
   * Writes a snapshot durably (temporary file, sync, rename, folder sync), records it in the manifest, and deletes older ones. Takes the pieces one
   * by one, as fast as the disk writes them, and closes `pieces` exactly once, also after an error. Does nothing if the group already has this or a
   * newer snapshot, or was reset.
   */
  saveSnapshot(group: number, meta: SnapshotMeta, pieces: PieceSource): Promise<void>;
  /** Passes the machine state of the newest snapshot, checked, to `into`. Null if the group has no snapshot. */
  loadSnapshot(group: number, into: StateSink): Promise<SnapshotMeta | null>;
  /**
   * The stream that installs a snapshot on another node: the live entries that the receiver lacks, then the state. Its bytes are opaque; while it is
   * pinned, the same snapshot has the same bytes at the same offset. `live`: at least all entries up to the snapshot that are live when this
   * resolves, ascending; read over many turns. `liveAbove`: the receiver has all entries up to this index.
   */
  openSnapshotStream(group: number, live: Iterable<number>, liveAbove: number): Promise<SnapshotReader>;
  /** Receives a snapshot stream from another node. */
  createSnapshotStaging(group: number, meta: SnapshotMeta): Promise<SnapshotStaging>;
  /**
   * Deletes log files that are no longer needed: every entry in them is at or below its group's compaction point (for a volatile group: applied),
   * `live` reports none of them as live, and the manifest covers their control records. The host calls this after snapshots and every now and then.
   */
  collect(live: LiveEntries): Promise<void>;
  /**
   * Runs one round of compaction, if the disk holds much more than the live messages: rewrites the files with the smallest live part, at a bounded
   * rate, in the background. Resolves at once while another round runs. A round touches only entries behind the compaction points. Rejects with
   * ENOSPC if there is no room: then nothing has changed, and it may be retried.
   */
  compact(live: Liveness): Promise<void>;
  /**
   * The index up to which the group drops whole entries: `keptBytesMax` behind its snapshot, or less if they are in files beyond `pressureBytes`.
   * `collect` deletes up to the last answer. So call this before every `collect`, and first tell the core. `keptFrom`: more bytes are kept if they are of entries
   * from there on.
   */
  compactionPoint(group: number, keptFrom?: number): { index: number; term: number };
  /** Checks some more stored data in the background. Call it once a second. */
  scrub(): void;
  /**
   * Tells whether the disk has enough room. Call it once a second. Without enough room, the log keeps no entries for slow followers, and asks all
   * groups that keep files in use for snapshots. With enough, it sets some room aside (`spareBytes`).
   */
  roomChanged(isEnough: boolean): void;
  /** Bytes appended since the start. */
  readonly appendedBytes: number;
  /** `scrub` found damage in data that a group needs. */
  onDamage: (group: number, error: Error) => void;
  /** Asks a group for a snapshot, because its entries after the last one keep old files in use. */
  onPressure: (group: number) => void;
  onFatal: (error: Error) => void;
  status(): {
    files: number;
    bytes: number;
    cachedBytes: number;
    /**
     * The part of `bytes` that is live behind the compaction points, as far as it was measured, including the headers needed to keep it. Live
     * messages in entries that are kept whole anyway are not counted.
     */
    liveBytes: number;
    /** The upper bound for `bytes`: twice `liveBytes`, plus a constant that follows from the options. */
    boundBytes: number;
    /** Bytes appended since the start. */
    appendedBytes: number;
    /** Bytes rewritten by compaction since the start. */
    rewrittenBytes: number;
    /** Complete passes of `scrub` over all sealed files, and the bytes that it has read. */
    scrubPasses: number;
    /** False if the file system cannot read past the system's cache, so that `scrub` checks the cache. Null if it has read nothing yet. */
    scrubsDisk: boolean | null;
    scrubbedBytes: number;
    /** Damaged files that were set aside. */
    setAside: readonly string[];
    /** Files from before encryption was turned on, or off. They are rewritten in the background. */
    outdatedFiles: number;
    syncs: number;
    lastSyncMilliseconds: number;
    /** Time of each durable write, until its sync was done. */
    writeTimes: Durations;
    writeInFlight: boolean;
  };
  /** Waits for all gathered writes, writes the footer of the open file, and closes. */
  close(): Promise<void>;
}

/** A stream that is made piece by piece. */
export interface PieceSource {
  /** About `bytesMax` more bytes, which never change afterwards; empty: none in this turn; null: that was all. */
  next(bytesMax: number): Buffer | null;
  close(): void;
}

/** A state that is built while its bytes arrive, a part per turn. An error that it throws also ends the source of the bytes. */
export interface StateSink {
  /** The next bytes, in order. They never change. */
  add(bytes: Buffer, isLast: boolean): void;
  /** Does a bounded piece of work. False if it needs more bytes first, or nothing is left to do. */
  step(): boolean;
}

export interface SnapshotReader {
  readonly meta: SnapshotMeta;
  read(offset: number, bytesMax: number, done: (error: Error | null, bytes: Buffer, end: boolean) => void): void;
  close(): void;
}

export interface SnapshotStaging {
  /** Pieces must come in order. */
  write(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void;
  /**
   * Checks the whole stream and passes its machine state to `into`, then installs it in one atomic step: live entries become readable, the group's
   * log restarts after the snapshot (later entries stay if they continue it), snapshot and manifest are durable. The machine must take over the state
   * in the turn in which this resolves: from the next turn on, `collect` may ask about the installed entries. `before` runs once `into` has the whole
   * state, while the log is unchanged; if it rejects, nothing is installed.
   */
  install(into: StateSink, before?: () => Promise<void>): Promise<void>;
  abort(): Promise<void>;
}
