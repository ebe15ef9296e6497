// Gives a machine the state of the newest snapshot in the log.

import { LogError } from '../log/index.ts';
import type { Log } from '../log/types.ts';
import type { Machine } from '../machine/machine.ts';

/** Restores a machine from the snapshot at `index`. Resolves with null, or with the reason why the state is missing, damaged or not understood. */
export async function restoreMachine(log: Log, group: number, machine: Machine, index: number): Promise<Error | null> {
  try {
    const restoring = machine.restoring();
    const meta = await log.loadSnapshot(group, restoring);
    if (meta?.index !== index) return new LogError('corrupt', `the snapshot at index ${index} is missing`);
    restoring.finish();
    return null;
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error));
  }
}
