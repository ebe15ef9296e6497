// The part of one process in what its machine has: the processes of a node share one disk and one memory. PURE.

import type { ClusterLimits } from './options.ts';

const mib = 1024 * 1024;
/** No log gets less than this for messages that are dead, or being replaced. */
const pressureBytesMin = 4 * mib;

/** Returns the limits of one of a node's `processes`. All of them together use as much of the machine as a single one would. */
export function limitsOfProcess(limits: ClusterLimits, processes: number): ClusterLimits {
  if (processes === 1) return limits;
  const share = (all: number) => Math.ceil(all / processes);
  const shareLog = (log: ClusterLimits['log']): ClusterLimits['log'] => {
    const pressureBytes = Math.max(share(log.pressureBytes), Math.min(log.pressureBytes, pressureBytesMin));
    return {
      ...log,
      pressureBytes,
      // A file is deleted as a whole, so there must be several.
      fileBytesMax: Math.min(log.fileBytesMax, pressureBytes / 2),
      cacheBytesMax: share(log.cacheBytesMax),
      keptBytesMax: share(log.keptBytesMax),
      compactionSlackBytes: share(log.compactionSlackBytes),
      compactionBytesPerSecond: share(log.compactionBytesPerSecond),
      scrubBytesPerSecond: share(log.scrubBytesPerSecond),
    };
  };
  const { pipe, streams } = limits;
  return {
    ...limits,
    catchUpBytesPerSecond: share(limits.catchUpBytesPerSecond),
    log: shareLog(limits.log),
    pipe: { ...pipe, windowBytes: Math.max(share(pipe.windowBytes), 2 * pipe.batchBytesMax) },
    streams: {
      ...streams,
      spareBytesMax: share(streams.spareBytesMax),
      scrubBytesPerSecond: share(streams.scrubBytesPerSecond),
      links: { ...streams.links, slackBytes: share(streams.links.slackBytes) },
      log: shareLog(streams.log),
    },
  };
}
