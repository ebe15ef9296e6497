// Writes kept files: live entries from behind a compaction point, whole or reduced to their live messages, in files apart from the log's stream. A
// kept file counts only once a checkpoint record or the manifest names it; until then it is garbage that the next start removes. Kept entries of
// volatile groups are in volatile files: never synced, without a footer, named by no manifest.

import type { Clock, Disk, DiskFile } from '../ports.ts';
import { EntryKind, FileKind, recordHeaderBytes, writeKeptHeader } from './codec.ts';
import { decodeConfiguration } from './configuration.ts';
import { logFolder } from './file-names.ts';
import { type LogFile, sealFile } from './log-file.ts';
import { type RawEntry, sealPayload, storedBytes } from './payloads.ts';
import { removeIfPresent, writeAll, writeAllDurably } from './whole-files.ts';
import { createLogFile, type FileOwner, newLogFile } from './writer.ts';

/** Bytes are gathered up to this size, then written durably. One large sync at the end would delay the log's own syncs. */
const gatherBytesMax = 1024 * 1024;

export type KeptKind = typeof FileKind.kept | typeof FileKind.volatile;

export class KeptWriter {
  readonly files: LogFile[] = [];
  /** Bytes written or gathered. */
  bytes = 0;
  readonly #kind: KeptKind;
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #identity: FileOwner;
  readonly #fileBytesMax: number;
  readonly #nextSequence: () => number;
  #handle: DiskFile | null = null;
  #buffers: Buffer[] = [];
  #gathered = 0;

  constructor(
    disk: Disk,
    clock: Clock,
    identity: FileOwner,
    fileBytesMax: number,
    nextSequence: () => number,
    kind: KeptKind,
  ) {
    this.#kind = kind;
    this.#disk = disk;
    this.#clock = clock;
    this.#identity = identity;
    this.#fileBytesMax = fileBytesMax;
    this.#nextSequence = nextSequence;
  }

  /** Entries must come by group, ascending. */
  async add(group: number, replica: number, { header, payload }: RawEntry): Promise<void> {
    const current = this.files[this.files.length - 1];
    const roomWanted = recordHeaderBytes + storedBytes(current?.cipher ?? null, payload.length);
    if (this.#handle !== null && current!.bytes + roomWanted > this.#fileBytesMax) await this.#seal();
    if (this.#handle === null) await this.#open();
    const file = this.files[this.files.length - 1]!;
    const { cipher } = file;
    const bytes = recordHeaderBytes + storedBytes(cipher, payload.length);
    const { index, term } = header;
    const head = Buffer.allocUnsafe(recordHeaderBytes);
    const sealed =
      cipher === null || payload.length === 0 ? null : sealPayload(cipher, payload, header.payloadChecksum, file.bytes);
    writeKeptHeader(head, file.salt, replica, sealed === null ? header : { ...header, payloadChecksum: 0 });
    file.index.add(group, replica, index, term, 0, file.bytes, payload.length, true);
    if (header.entryKind === EntryKind.configuration)
      file.index.group(group, replica).configurations.set(index, decodeConfiguration(payload));
    file.bytes += bytes;
    this.bytes += bytes;
    if (sealed === null) this.#buffers.push(head, payload);
    else this.#buffers.push(head, sealed.payload, sealed.end);
    this.#gathered += bytes;
    if (this.#gathered >= gatherBytesMax) await this.#flush(file);
  }

  /** Resolves once all files are sealed and durable, including their names. */
  async finish(): Promise<void> {
    if (this.#handle !== null) await this.#seal();
    if (this.#kind === FileKind.kept) await this.#disk.syncFolder(logFolder);
  }

  async abort(): Promise<void> {
    await this.#handle?.close();
    this.#handle = null;
    for (const file of this.files) await removeIfPresent(this.#disk, file.path);
  }

  async #open(): Promise<void> {
    const file = newLogFile(this.#identity, this.#nextSequence(), this.#kind, this.#clock.wall());
    this.files.push(file);
    this.#handle = await createLogFile(this.#disk, this.#identity, file, 0);
  }

  async #flush(file: LogFile): Promise<void> {
    const buffers = this.#buffers;
    const at = file.bytes - this.#gathered;
    this.#buffers = [];
    this.#gathered = 0;
    if (buffers.length === 0) return;
    await (this.#kind === FileKind.kept ? writeAllDurably : writeAll)(this.#handle!, buffers, at);
  }

  async #seal(): Promise<void> {
    const file = this.files[this.files.length - 1]!;
    const handle = this.#handle!;
    await this.#flush(file);
    if (this.#kind === FileKind.kept) await sealFile(file, handle);
    else {
      file.index.finish();
      file.sealed = true;
    }
    await handle.close();
    this.#handle = null;
  }
}
