// No faults: the baseline for all other scenarios. On a machine with few processors a part of every stall is the machine's.

import type { Scenario } from '../types.ts';

export const calm: Scenario = {
  name: 'calm',
  says: 'no faults; measures the baseline of this machine',
  needs: [],
  nodesMin: 1,
  stallMillisecondsMax: null,
  run: (stage) => stage.sleep(stage.milliseconds),
};
