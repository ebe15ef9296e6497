// Loaded into the simulator of a release by `make-logs.ts`. Collects the entries that the state machines apply, and
// writes them to the file that GOLDEN_LOGS_FILE names when the process exits.

import process from 'node:process';
import type { AppliedEntry, Machine } from '../../cluster/machine/machine.ts';
import type { MetadataOptions } from '../../cluster/machine/metadata.ts';
import type { StreamBounds } from '../../cluster/machine/streams/bounds.ts';
import { type MachineOptions, writeLogs } from './simulator-logs.ts';

type MachineClass = new (...parameters: unknown[]) => Machine;

const groups = new Map<number, { machine: MachineOptions; entries: Map<number, AppliedEntry> }>();

/** Returns a subclass that records its entries. */
export function recording(Base: MachineClass, kind: MachineOptions['kind']): MachineClass {
  return class extends Base {
    readonly #machine: MachineOptions;

    constructor(...parameters: unknown[]) {
      super(...parameters);
      this.#machine = optionsOf(kind, parameters);
    }

    override apply(entry: AppliedEntry): void {
      const machine = this.#machine;
      if (!groups.has(machine.group)) groups.set(machine.group, { machine, entries: new Map() });
      // The node reuses the payload's memory.
      groups.get(machine.group)!.entries.set(entry.index, { ...entry, payload: Buffer.from(entry.payload) });
      super.apply(entry);
    }
  };
}

function optionsOf(kind: MachineOptions['kind'], [first, , third]: unknown[]): MachineOptions {
  if (kind === 'queues') return { kind, group: first as number };
  if (kind === 'streams') return { kind, group: first as number, bounds: third as StreamBounds };
  const { shards, initial } = first as MetadataOptions;
  return { kind, group: 0, options: { shards, initial } };
}

process.on('exit', () => {
  const logs = [...groups.values()].map(({ machine, entries }) => ({
    machine,
    entries: [...entries.values()].sort((a, b) => a.index - b.index),
  }));
  writeLogs(process.env.GOLDEN_LOGS_FILE!, logs);
});
