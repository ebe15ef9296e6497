// Drives a machine of streams by entries, for its tests.

import { expect } from 'vitest';
import { OriginKind } from '../../../../cluster/machine/batch.ts';
import { BatchBuilder } from '../../../../cluster/machine/batch-builder.ts';
import { PublishFlag } from '../../../../cluster/machine/commands.ts';
import { viewMessage } from '../../../../cluster/machine/message-view.ts';
import type { ShardChange } from '../../../../cluster/machine/metadata-types.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { type StreamBounds, streamBounds } from '../../../../cluster/machine/streams/bounds.ts';
import { ordinalsOf, rowAt } from '../../../../cluster/machine/streams/rows.ts';
import { StreamMachine } from '../../../../cluster/machine/streams/stream-machine.ts';
import { latestVersion, machineVersions } from '../../../../cluster/machine/versions.ts';
import { create, Recorder } from '../shard/support.ts';

export const small: StreamBounds = {
  ...streamBounds,
  rangeBytesMax: 2_000,
  rangeRowsMax: 24,
  bodyBytesMax: 600,
  placesMax: 3,
  sweepMilliseconds: 50,
  sweptPerEntryMax: 2,
  droppedPerEntryMax: 2,
};

/** A machine, its entries, and the batches of some nodes. */
export class Script {
  readonly entries: Buffer[] = [Buffer.alloc(0)];
  readonly sink = new Recorder();
  machine: StreamMachine;
  stamp = 1_000;
  machineVersion = 10;
  readonly #bounds: StreamBounds;
  readonly #builder = new BatchBuilder(256);
  readonly #sequences = new Map<number, number>();
  #version = 0;

  constructor(bounds: StreamBounds = small) {
    this.#bounds = bounds;
    this.machine = this.#newMachine();
  }

  #newMachine(): StreamMachine {
    const machine = new StreamMachine(30, latestVersion(machineVersions), this.#bounds);
    machine.watch({ node: 1, incarnation: 1 }, this.sink);
    return machine;
  }

  apply(payload: Buffer): void {
    this.entries.push(payload);
    const index = this.entries.length - 1;
    this.machine.apply({ index, term: 1, stamp: this.stamp, machineVersion: this.machineVersion, payload });
  }

  send(node: number, add: (builder: BatchBuilder) => void): string[] {
    const sequence = (this.#sequences.get(node) ?? 0) + 1;
    this.#sequences.set(node, sequence);
    add(this.#builder);
    this.apply(this.#builder.seal({ kind: OriginKind.node, id: node, incarnation: 1 }, sequence, 0, sequence - 1));
    return this.sink.take().filter((line) => !line.startsWith('applied'));
  }

  lead(add: (builder: BatchBuilder) => void = () => {}): void {
    add(this.#builder);
    this.apply(this.#builder.seal({ kind: OriginKind.group, id: 30, incarnation: 1 }, this.entries.length, 0, 0));
  }

  change(...changes: readonly (Omit<ShardChange, 'version'> & object)[]): void {
    const version = ++this.#version;
    const json = JSON.stringify({ changes: changes.map((change) => ({ ...change, version })) });
    this.lead((builder) => void builder.addChanges(version, json));
  }

  /** Goes on with a machine that was restored from a snapshot. */
  restart(): void {
    const bytes = this.snapshot();
    this.machine = this.#newMachine();
    this.machine.restore(bytes);
    expect(this.snapshot().equals(bytes), 'a restored state is the same state').toBe(true);
  }

  snapshot(): Buffer {
    return Buffer.concat(drain(this.machine.snapshot()));
  }

  /** The body of a record that is in the log, and its offset and time. */
  read(uid: number, offset: number) {
    const { machine, entries } = this;
    const place = machine.findOffset(machine.stream(uid)!, offset);
    if (place?.kind !== 'log') return null;
    const row = rowAt(place.part, place.range, place.part.findRow(offset - place.part.first));
    const [ordinal = -1] = ordinalsOf(entries[row.entry]!, uid, row.ordinal, offset - row.offset, 1);
    const view = viewMessage(entries[row.entry]!, ordinal);
    const places = (view.flags & PublishFlag.parts) === 0 ? [] : machine.partsOf(row.entry, ordinal);
    const before = places.map(({ index }) => entries[index]!.subarray(64, 64 + partBytes));
    const body = Buffer.concat([...before, view.payload.subarray(view.bodyStart, view.bodyEnd)]);
    return { body: body.toString('latin1'), time: row.time, range: place.range.number };
  }
}

export const partBytes = 40;
export const stream = (uid: number, further = {}) => create(0, uid, false, { 'x-queue-type': 'stream', ...further });
