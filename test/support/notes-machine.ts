// A small second kind of group, for tests: it keeps the texts that it is sent. It shows what a kind has to bring, and that the code around machines
// knows no queues.
//
// State owned: the texts, the pipe table, the version of the metadata whose rows were applied.

import { checkBatch, commandOffset, OriginKind, readBatchHeader } from '../../cluster/machine/batch.ts';
import { ByteReader, type Steps } from '../../cluster/machine/bytes.ts';
import { CommandKind, ResultCode, readChangesVersion, readJson } from '../../cluster/machine/commands.ts';
import { type GroupKinds, groupKinds } from '../../cluster/machine/kinds.ts';
import type {
  AppliedEntry,
  Machine,
  PipeId,
  PipeSink,
  Restoring,
  SnapshotPieces,
} from '../../cluster/machine/machine.ts';
import { textHash } from '../../cluster/machine/metadata/hash.ts';
import type { ShardChange } from '../../cluster/machine/metadata-types.ts';
import { PipeTable } from '../../cluster/machine/pipes.ts';
import { restoreAtOnce, restoreInSteps } from '../../cluster/machine/restoring.ts';
import { piecesOf } from '../../cluster/machine/snapshot-pieces.ts';
import { type MachineVersions, machineVersions } from '../../cluster/machine/versions.ts';
import { Watchers } from '../../cluster/machine/watchers.ts';

/** Removes all texts. */
export const clearNotes = 'clear';

interface State {
  readonly appliedIndex: number;
  readonly version: number;
  readonly metadataVersion: number;
  readonly texts: readonly string[];
  readonly pipes: string;
}

export class NotesMachine implements Machine {
  appliedIndex = 0;
  version = 1;
  metadataVersion = 0;
  texts: string[] = [];
  readonly work = 0;
  readonly due = Number.POSITIVE_INFINITY;
  #pipes = new PipeTable();
  readonly #watchers = new Watchers();

  watch(pipe: PipeId, sink: PipeSink | null): void {
    this.#watchers.set(pipe, sink);
  }

  apply({ index, machineVersion, payload }: AppliedEntry): void {
    this.appliedIndex = index;
    this.version = Math.max(this.version, machineVersion);
    if (checkBatch(payload) !== null) return;
    const header = readBatchHeader(payload);
    const offsets = Array.from({ length: header.commandCount }, (_, ordinal) => commandOffset(payload, ordinal));
    if (header.kind === OriginKind.group) {
      for (const at of offsets) if (payload[at] === CommandKind.changes) this.#change(payload, at);
    } else if (this.#pipes.admit(header) === 'apply') {
      const sink = this.#watchers.sinkOf(header.id, header.incarnation);
      for (const [ordinal, at] of offsets.entries()) {
        const text = readJson(payload, at);
        if (text === clearNotes) this.texts = [];
        const value = text === clearNotes ? 0 : this.texts.push(text);
        this.#pipes.keep(header, ordinal, ResultCode.ok, value, 0);
        sink?.result(header.sequence, ordinal, ResultCode.ok, value, 0);
      }
      sink?.batchApplied(header.sequence);
    }
    this.#watchers.tellFenced((pipe) => this.isFenced(pipe));
  }

  #change(payload: Buffer, at: number): void {
    const version = readChangesVersion(payload, at);
    const { changes } = JSON.parse(readJson(payload, at)) as { changes: ShardChange[] };
    for (const change of changes) if (change.kind === 'fence') this.#pipes.fence(change.node, change.incarnation);
    this.metadataVersion = Math.max(this.metadataVersion, version);
  }

  resume(pipe: PipeId): void {
    const sink = this.#watchers.sinkOf(pipe.node, pipe.incarnation);
    for (const { sequence, ordinal, code, value, extra } of this.#pipes.results(pipe))
      sink?.result(sequence, ordinal, code, value, extra);
  }
  lastSequence = (pipe: PipeId) => this.#pipes.lastSequence(pipe);
  isFenced = (pipe: PipeId) => this.#pipes.isFenced(pipe);

  #state(): State {
    const { appliedIndex, version, metadataVersion, texts } = this;
    return { appliedIndex, version, metadataVersion, texts, pipes: this.#pipes.serialise().toString('base64') };
  }
  snapshot(): SnapshotPieces {
    const text = Buffer.from(JSON.stringify(this.#state()));
    const length = Buffer.alloc(4);
    length.writeUInt32LE(text.length);
    return piecesOf([length, text]);
  }
  restoring(): Restoring {
    const reader = new ByteReader(null, 1024);
    return restoreInSteps(reader, this.#restore(reader));
  }
  restore(bytes: Buffer): void {
    restoreAtOnce(this, bytes);
  }
  *#restore(reader: ByteReader): Steps<() => void> {
    const length = reader.u32();
    yield* reader.until(length);
    const { pipes, texts, ...rest } = JSON.parse(reader.take(length).toString()) as State;
    yield* reader.end();
    return () => {
      Object.assign(this, rest, { texts: [...texts] });
      this.#pipes = new PipeTable();
      this.#pipes.restore(Buffer.from(pipes, 'base64'));
    };
  }

  hasLiveEntries = () => false;
  liveEntries = () => [];
  countLive = () => 0;
  references = () => ({ next: () => null, isLost: false, close() {} });
  concerns = () => true;
  stateHash = () => textHash(JSON.stringify(this.#state()));
}

export const notesKinds: GroupKinds = {
  ...groupKinds,
  notes: {
    create: () => new NotesMachine(),
    isSpent: (machine) => machine instanceof NotesMachine && machine.texts.length === 0,
  },
};

/** The versions of a release that also knows this kind. */
export const notesVersions: MachineVersions = {
  shard: machineVersions.shard,
  metadata: machineVersions.metadata.map((rules) =>
    rules.groupKinds === undefined ? rules : { ...rules, groupKinds: Object.keys(notesKinds) },
  ),
};
