// Writes the manifests of an open log, one after the other. Each contains at least the state at the moment it was requested.
//
// State owned: the generations of the manifest; which log files it covers, with the control state of all groups at their end; whether a manifest is
// being written, and whether another one is requested.
//
// Invariants:
//   - the covered part advances only when a file is sealed: control state in later files is replayed when the log is opened;
//   - new files name the last generation with two durable copies; `lastGeneration` is the last one that was begun;
//   - one manifest is written at a time; a failure ends the log.

import type { Disk } from '../ports.ts';
import { FileKind } from './codec.ts';
import { type Captured, capture, describeFile, manifestGroups } from './covered.ts';
import type { LogEnd } from './end-mark.ts';
import type { GroupLog } from './group.ts';
import type { Life } from './life.ts';
import type { LogFile } from './log-file.ts';
import { type Manifest, writeManifest } from './manifest.ts';
import type { LogOptions } from './types.ts';
import type { FileOwner, Identity } from './writer.ts';

export interface ManifestContext {
  readonly disk: Disk;
  readonly identity: Identity & Pick<LogOptions, 'encryption'>;
  readonly life: Life;
  readonly groups: ReadonlyMap<number, GroupLog>;
  /** The files that count, in the order of their sequences. */
  files(): readonly LogFile[];
  nextSequence(): number;
  /** The end of the durable part of the file that is being written. */
  durable(): LogEnd;
}

export class ManifestKeeper {
  readonly #context: ManifestContext;
  /** Identifies this log in the headers of its files. */
  readonly owner: FileOwner;
  /** The last generation with two durable copies. */
  #generation: number;
  #lastGeneration: number;
  #captured: Captured;
  #running: Promise<void> = Promise.resolve();
  #waiting: Promise<void> | null = null;

  constructor(context: ManifestContext, found: { readonly generation: number; readonly coveredTo: number }) {
    const { clusterId, nodeUuid, encryption } = context.identity;
    this.#context = context;
    const createCipher = () => encryption?.create() ?? null;
    this.owner = { clusterId, nodeUuid, generation: () => this.#generation, createCipher };
    this.#generation = found.generation;
    this.#lastGeneration = found.generation;
    this.#captured = this.capture(found.coveredTo);
  }

  /** The last generation that was begun. */
  get lastGeneration(): number {
    return this.#lastGeneration;
  }
  /** The next manifest covers log files up to this sequence. */
  get coveredTo(): number {
    return this.#captured.coveredTo;
  }

  /** The present control state of all groups, at the end of this file. */
  capture(sequence: number): Captured {
    return capture(this.#context.groups.values(), sequence);
  }

  /** The file that ends with this captured state is sealed. */
  cover(captured: Captured): void {
    this.#captured = captured;
  }

  /** Writes a manifest with at least the present state. Requests during a write share the next manifest. */
  save(): Promise<void> {
    this.#waiting ??= this.#running.then(() => {
      this.#waiting = null;
      this.#running = this.#context.life.guard(this.write());
      return this.#running;
    });
    return this.#waiting;
  }

  /** Writes the first manifest of this run, before any other can be requested. */
  async write(): Promise<void> {
    const manifest = this.#manifest();
    await writeManifest(this.#context.disk, manifest);
    this.#generation = manifest.generation;
  }

  /** Resolves once the present write has ended, with or without success. */
  ended(): Promise<void> {
    return this.#running.catch(() => {});
  }

  #manifest(): Manifest {
    const { groups, identity, files: allFiles, durable, nextSequence } = this.#context;
    const { clusterId, nodeUuid } = identity;
    const { coveredTo } = this.#captured;
    const files = allFiles();
    const covered = (kind: FileKind) =>
      files.filter((file) => file.kind === kind && (kind === FileKind.kept || file.sequence <= coveredTo));
    return {
      clusterId,
      nodeUuid,
      generation: ++this.#lastGeneration,
      coveredTo,
      files: covered(FileKind.log).map(describeFile),
      keptFiles: covered(FileKind.kept).map(describeFile),
      durable: { ...durable() },
      nextSequence: nextSequence(),
      groups: manifestGroups(groups.values(), this.#captured, files),
    };
  }
}
