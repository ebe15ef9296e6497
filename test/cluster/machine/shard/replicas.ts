// Four replicas of a shard with the nodes 1 and 2, for tests with random batches. One follows; a second one is sometimes replaced by a snapshot of it; a
// third one's snapshots are written while it continues: all must stay equal. A fourth one's references are read while it continues, and must equal the
// counted ones. At the end nothing may be live.

import { ok, strictEqual } from 'node:assert';
import { expect } from 'vitest';
import { findCommand } from '../../../../cluster/machine/batch.ts';
import { CommandKind, PublishFlag, publishOffset } from '../../../../cluster/machine/commands.ts';
import type { References, SnapshotPieces } from '../../../../cluster/machine/machine.ts';
import { viewPublish } from '../../../../cluster/machine/message-view.ts';
import type { ShardChange } from '../../../../cluster/machine/metadata-types.ts';
import type { StoreBounds } from '../../../../cluster/machine/queue/bounds.ts';
import { ShardMachine } from '../../../../cluster/machine/shard/shard.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { type Command, encode, type FurtherCommand, metadataOrigin, nodeOrigin, type Settle } from './support.ts';

const snapshotOf = (machine: ShardMachine) => Buffer.concat(drain(machine.snapshot()));

export class Replicas {
  readonly random: (bound: number) => number;
  readonly bounds: StoreBounds;
  readonly machine: ShardMachine;
  restored: ShardMachine;
  readonly slow: ShardMachine;
  readonly read: ShardMachine;
  index = 0;
  stamp = 1000;
  version = 0;
  readonly stamps = [0];
  readonly incarnations = [0, 1, 1];
  readonly sequences = [0, 0, 0];
  #pieces: Buffer[] = [];
  #snapshot: SnapshotPieces | null = null;
  #references: References | null = null;
  /** By entry: references counted when the reading began. */
  #counted: number[] = [];
  /** By entry: references that were read. */
  #found: number[] = [];
  readonly #payloads: Buffer[] = [Buffer.alloc(0)];
  #expected = Buffer.alloc(0);

  constructor(random: (bound: number) => number, bounds: StoreBounds) {
    this.random = random;
    this.bounds = bounds;
    this.machine = this.#newMachine();
    this.restored = this.#newMachine();
    this.slow = this.#newMachine();
    this.read = this.#newMachine();
  }

  #newMachine(): ShardMachine {
    return new ShardMachine(3, [this.bounds]);
  }

  apply(payload: Buffer): void {
    this.stamps[++this.index] = this.stamp;
    const entry = { index: this.index, term: 1, stamp: this.stamp, machineVersion: 1, payload };
    this.#payloads.push(payload);
    for (const replica of [this.machine, this.restored, this.slow, this.read]) replica.apply(entry);
    this.machine.validate();
    if (this.restored.stateHash() !== this.machine.stateHash()) throw new Error(`entry ${this.index}: hashes differ`);
    if (this.restored.due !== this.machine.due) throw new Error(`entry ${this.index}: due differs`);
  }

  lead(...commands: (Command | FurtherCommand)[]): void {
    this.apply(encode({ origin: metadataOrigin, sequence: 1, acknowledged: 0, settles: [], commands }));
  }

  node(node: number, commands: (Command | FurtherCommand)[], settles: Settle[] = []): void {
    const sequence = ++this.sequences[node]!;
    this.apply(
      encode({ origin: nodeOrigin(node, this.incarnations[node]!), sequence, acknowledged: 0, settles, commands }),
    );
  }

  changes(...changes: ShardChange[]): void {
    this.lead({ kind: 'changes', version: this.version, changes });
  }

  /** The node goes on with its next incarnation. Raise `version` first. */
  fence(node: number): void {
    this.changes({ kind: 'fence', version: this.version, node, incarnation: this.incarnations[node]!++ });
    this.sequences[node] = 0;
  }

  /** Goes on with the snapshots and the references. */
  compare(): void {
    this.#compareSnapshots();
    this.#readReferences();
  }

  #compareSnapshots(): void {
    if (this.#snapshot === null && this.random(10) === 0) {
      this.#expected = snapshotOf(this.machine);
      expect(snapshotOf(this.restored).equals(this.#expected), `entry ${this.index}`).toBe(true);
      this.restored = this.#newMachine();
      this.restored.restore(this.#expected);
      this.restored.validate();
      // While no consumer is active any one is shown, so `active` may differ.
      for (const { active: _, ...status } of this.machine.queues())
        expect(this.restored.queueStatus(status.uid)).toMatchObject(status);
      expect(this.restored.countLive(1, this.index)).toBe(this.machine.countLive(1, this.index));
      expect(snapshotOf(this.restored).equals(this.#expected)).toBe(true);
      this.#snapshot = this.slow.snapshot();
      this.#pieces = [];
    }
    for (let count = this.random(3); count > 0 && this.#snapshot !== null; count--) {
      const piece = this.#snapshot.next(1 + this.random(500));
      if (piece !== null) this.#pieces.push(piece);
      else {
        this.#snapshot.close();
        this.#snapshot = null;
        expect(Buffer.concat(this.#pieces).equals(this.#expected), `entry ${this.index}`).toBe(true);
      }
    }
  }

  #readReferences(): void {
    const { read } = this;
    if (this.#references === null) {
      this.#references = read.references()!;
      this.#counted = this.#payloads.map((_, index) => read.countLive(index, index));
      this.#found = this.#payloads.map(() => 0);
      expect(read.countLive(1, this.index)).toBe(this.#counted.reduce((sum, count) => sum + count, 0));
      return;
    }
    const piece = this.#references.next(1 + this.random(600));
    for (let at = 0; piece !== null && at < piece.length; at += 12) this.#found[this.#check(piece, at)]!++;
    if (piece !== null) return;
    expect(this.#references.isLost).toBe(false);
    this.#references = null;
    expect(this.#found.join(), `entry ${this.index}`).toBe(this.#counted.join());
  }

  /** The entry of a reference, which must name a message or a part of one, and its bytes. */
  #check(piece: Buffer, at: number): number {
    const index = piece.readUInt32LE(at) + piece.readUInt16LE(at + 6) * 2 ** 32;
    const payload = this.#payloads[index]!;
    const command = findCommand(payload, piece.readUInt16LE(at + 4));
    const bytes = piece.readUInt32LE(at + 8);
    const kind = payload[command];
    if (kind !== CommandKind.part) {
      ok(kind === CommandKind.publish || kind === CommandKind.transfer || kind === CommandKind.value);
      const view = viewPublish(payload, publishOffset(payload, command));
      const isWhole = (view.flags & PublishFlag.parts) === 0;
      if (isWhole && bytes !== 0xffff_ffff) strictEqual(bytes, view.bodyEnd - view.bodyStart);
    }
    return index;
  }

  /** Every message ends: then nothing is live. */
  finish(): void {
    for (const { uid } of [...this.machine.queues()]) this.changes({ kind: 'delete', version: ++this.version, uid });
    for (const node of [1, 2])
      this.changes({ kind: 'fence', version: ++this.version, node, incarnation: this.incarnations[node]! });
    const { machine } = this;
    for (
      let ticks = 0;
      ticks < 1_000 && (machine.due < Number.POSITIVE_INFINITY || machine.hasLiveEntries(1, this.index));
      ticks++
    ) {
      const left = machine.letters(1e6);
      this.lead({
        kind: 'route',
        json: JSON.stringify({ first: machine.lettersRouted, version: 0, letters: left.map(() => []) }),
      });
      for (const target of machine.outbox.targets())
        this.lead({ kind: 'done', target, row: machine.outbox.rows(target, 1e6).at(-1)!.row });
      // Dead letters that no queue took wait for their next attempt.
      if (machine.heldLetters > 0) this.stamp += 1_000;
      this.lead();
    }
    expect([machine.due, [...machine.liveEntries(1, this.index)]]).toEqual([Number.POSITIVE_INFINITY, []]);
    expect(machine.refusals).toMatchObject({ malformed: 0, gaps: 0 });
  }
}
