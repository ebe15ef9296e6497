// Lets a start wait for what is left of the node's last run: killed processes that wait for the disk, and processes that hand over what they lead
// after their parent was killed. Both still hold ports and folders. Only reads.

import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeConfig } from '../config/config.ts';
import { folderOfProcess } from '../config/process-config.ts';
import { processesWithData } from '../supervisor/parent.ts';
import { recordedOwners } from './data-folder.ts';
import { livenessOf } from './liveness.ts';

const lookMilliseconds = 50;
/** Added to `stop.milliseconds`, after which a process without its parent ends anyway. */
const slackMilliseconds = 1_000;

/** Returns null once those processes have ended or the start is cancelled. After the timeout it returns what is still in the way. */
export async function untilLastRunEnded(
  { dataFolder, settings }: NodeConfig,
  isCancelled: () => boolean = () => false,
): Promise<string | null> {
  const milliseconds = settings['stop.milliseconds'] + slackMilliseconds;
  const until = performance.now() + milliseconds;
  for (const process of [1, ...furtherProcesses(dataFolder)]) {
    const folder = folderOfProcess(dataFolder, process);
    for (let pid = endingUser(folder); pid !== null && !isCancelled(); pid = endingUser(folder)) {
      if (performance.now() > until)
        return `data directory ${folder}: in use by process ${pid}, which is shutting down but has not exited after ${milliseconds} ms. Check whether the disk is hung or the process is paused, and start the node again after the process has exited`;
      await sleep(lookMilliseconds);
    }
  }
  return null;
}

function furtherProcesses(dataFolder: string): number[] {
  try {
    return processesWithData(dataFolder);
  } catch {
    // `checkDataFolder` says why they cannot be listed.
    return [];
  }
}

/** Returns the id of a process that has used the folder, or is the parent of one, and will end by itself. Null: there is none. */
export function endingUser(folder: string): number | null {
  for (const owner of recordedOwners(folder)) {
    // A running parent starts its killed process again, so the folder stays in use.
    const head = owner.parent ?? owner;
    if (livenessOf(head) === 'running') continue;
    const left = [owner, head].find((process) => livenessOf(process) !== 'ended');
    if (left !== undefined) return left.pid;
  }
  return null;
}
