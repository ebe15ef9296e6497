// Copies ranges out of a replica's log before a snapshot replaces that log.
//
// The entry that closes a range is committed on a majority, and each replica of it has the whole range in its log. A replica may be behind by then, and
// never learn that the entry is committed. If it dropped its log for a snapshot, the range could be left on one disk until others have copied it.
//
// So a spare machine takes the saved state and applies the whole log, committed or not. A range that it closes gets its segment if the coming state
// has the same checksums for it. No other node is asked, so the time depends on the log here alone.
//
// State owned: whose turn it is. One replica salvages at a time, because a range is in memory while it is copied.

import { isLogClosed } from '../log/index.ts';
import type { Log, LogEntry } from '../log/types.ts';
import { nextTurn } from '../log/whole-files.ts';
import type { ClosedRecords } from '../machine/streams/open-range.ts';
import type { StreamMachine, StreamsRestoring } from '../machine/streams/stream-machine.ts';
import type { Clock } from '../ports.ts';
import type { Replica } from '../replica/replica.ts';
import { readEntries, readSome, writeRange } from './copier.ts';
import type { Segments } from './segments.ts';
import type { StreamReplica } from './stream-replica.ts';
import { Turns } from './turns.ts';

export interface SalvageContext {
  readonly log: Pick<Log, 'read' | 'cachedPayload' | 'loadSnapshot'>;
  readonly clock: Clock;
  readonly segments: Segments;
  createMachine(group: number): StreamMachine;
}

/** Bytes of entries that are applied in one turn. */
const stepBytes = 256 * 1024;

export class Salvage {
  readonly #context: SalvageContext;
  readonly #turns = new Turns(1);

  constructor(context: SalvageContext) {
    this.#context = context;
  }

  /** The replica's log and saved state must not change until this resolves. Rejects if a segment cannot be written, or the replica has halted. */
  async run({ group, machine }: StreamReplica, coming: StreamsRestoring): Promise<void> {
    if (machine.closed.length === 0 && group.appliedIndex === group.raft.lastIndex) return;
    await this.#turns.run(() => this.#replay(group, coming));
  }

  async #replay(group: Replica, coming: StreamsRestoring): Promise<void> {
    const { log, clock, segments, createMachine } = this.#context;
    const { id, raft } = group;
    const failed = (error: Error) => haltFor(group, error);
    const spare = createMachine(id);
    const restoring = spare.restoring();
    const saved = await log.loadSnapshot(id, restoring).catch(failed);
    if (saved !== null) restoring.finish();
    for (let next = (saved?.index ?? 0) + 1; next <= raft.lastIndex;) {
      await nextTurn(clock);
      next += await readSome(log, id, next, raft.lastIndex, stepBytes)
        .then((entries) => applyAll(spare, entries))
        .catch(failed);
      for (const closed of [...spare.closed]) {
        if (!segments.has({ group: id, range: closed.number }) && isNeeded(closed, coming))
          await writeRange(segments, id, closed, await readEntries(log, id, closed).catch(failed));
        spare.copied(closed.number);
      }
    }
  }
}

/** Returns the number of entries. */
function applyAll(machine: StreamMachine, entries: readonly LogEntry[]): number {
  for (const entry of entries) {
    if (entry.kind !== 'data') continue;
    const { stamp, machineVersion, payload } = entry.data;
    machine.apply({ index: entry.index, term: entry.term, stamp, machineVersion, payload });
  }
  return entries.length;
}

/** False also if entries that were never committed closed the range: then the coming state has other records under its number. */
function isNeeded({ number, range }: ClosedRecords, coming: StreamsRestoring): boolean {
  const parts = [...coming.neededParts(number).values()];
  return (
    parts.length > 0 &&
    parts.every(({ uid, first, count, lastTime, sum }) => {
      const slot = range.find(uid);
      const own = slot < 0 ? null : range.part(slot);
      return own?.first === first && own.count === count && own.lastTime === lastTime && own.sum === sum;
    })
  );
}

/** A log that cannot be read or applied halts its replica, as it would have without the snapshot. A closed log means that the process stops. */
function haltFor(group: Replica, error: Error): never {
  if (!isLogClosed(error)) group.halt(error);
  throw error;
}
