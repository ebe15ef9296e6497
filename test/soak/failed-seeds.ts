// Reads `failed-seeds.txt`.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../support/root.ts';

const simulator = 'npm run sim -- ';
const isOneRun = (command: string) => command.startsWith(`${simulator}--seed `);

export const failedCommands: readonly string[] = readFileSync(join(root, 'test/soak/failed-seeds.txt'), 'utf8')
  .split('\n')
  .map((line) => line.trim())
  .filter((line) => line !== '' && !line.startsWith('#'));

/** The flags of each command that runs one seed of the simulator. */
export const failedSimulatorFlags: readonly string[][] = failedCommands
  .filter(isOneRun)
  .map((command) => command.slice(simulator.length).split(/ +/));

export const otherFailedCommands: readonly string[] = failedCommands.filter((command) => !isOneRun(command));
