// Faults of disks that lose nothing durable: slow, hanging and full disks, single late operations, failing writes and syncs, and a loss of power or a kill at a chosen
// operation.

import type { DiskOperation, OperationPhase } from '../../support/memory-disk.ts';
import type { FaultKind, Profile } from './target.ts';

const everywhere: readonly Profile[] = ['network', 'disk', 'membership'];

const slow: FaultKind = {
  kind: 'slow-disk',
  profiles: everywhere,
  everyMilliseconds: 5_000,
  begin({ target, pick, between }) {
    const node = pick(target.nodes());
    const disk = target.disk(node);
    const normal = disk.latency;
    const leastMilliseconds = between(1, 30);
    const mostMilliseconds = between(leastMilliseconds, 100);
    const bytesPerMillisecond = pick([100, 1_000, 100_000]);
    disk.latency = { leastMilliseconds, mostMilliseconds, bytesPerMillisecond };
    return {
      details: { node, leastMilliseconds, mostMilliseconds, bytesPerMillisecond },
      milliseconds: between(200, 8_000),
      end: () => {
        disk.latency = normal;
      },
    };
  },
};

const stall: FaultKind = {
  kind: 'disk-stall',
  profiles: everywhere,
  everyMilliseconds: 6_000,
  begin({ target, pickNode, oneIn, between }) {
    const node = pickNode('up');
    if (node === null) return null;
    const disk = target.disk(node);
    const how = oneIn(3) ? 'hung' : 'stalled';
    disk[how] = true;
    return {
      details: { node, how },
      milliseconds: between(20, oneIn(6) ? 60_000 : oneIn(2) ? 8_000 : 1_000),
      end: () => {
        disk[how] = false;
      },
    };
  },
};

/** Single operations take long while the others overtake them, as when a thread of the pool gets no processor. */
export const lateOperations: FaultKind = {
  kind: 'late-operations',
  profiles: everywhere,
  separateSeeds: 5,
  everyMilliseconds: 500,
  begin({ target, pick, between, oneIn }) {
    const operations = pick<readonly DiskOperation[]>([
      ['read'],
      ['read', 'open'],
      ['write', 'sync'],
      ['open', 'rename', 'remove', 'syncFolder', 'truncate'],
    ]);
    const share = pick([5, 20, 100]);
    const mostMilliseconds = pick([50, 500, 3_000]);
    const disks = target.nodes().map((node) => target.disk(node));
    for (const disk of disks)
      disk.lag = (operation) => (operations.includes(operation) && oneIn(share) ? between(1, mostMilliseconds) : 0);
    return {
      details: { operations: operations.join(), oneIn: share, mostMilliseconds },
      milliseconds: between(1_000, 10_000),
      end: () => {
        for (const disk of disks) disk.lag = null;
      },
    };
  },
};

const full: FaultKind = {
  kind: 'disk-full',
  profiles: ['disk'],
  everyMilliseconds: 8_000,
  begin({ target, pickNode, between }) {
    const node = pickNode('up');
    if (node === null) return null;
    const disk = target.disk(node);
    const room = between(0, 64 * 1024);
    disk.capacity = disk.usedBytes() + room;
    return {
      details: { node, room },
      milliseconds: between(500, 10_000),
      end: () => {
        disk.capacity = Infinity;
      },
    };
  },
};

/** The process must end by itself, without reporting lost bytes as durable. */
const failing: FaultKind = {
  kind: 'failing-write',
  profiles: ['disk'],
  everyMilliseconds: 10_000,
  begin({ target, pickNode, pick, mayStop }) {
    const node = pickNode('up');
    if (node === null || !mayStop()) return null;
    const operation = pick(['sync', 'sync', 'write', 'syncFolder', 'rename', 'truncate'] as const);
    target.disk(node).failNext(operation, 'EIO');
    return { details: { node, operation }, milliseconds: 0 };
  },
};

/** The process dies, and the system fails to write back its data: the next process can read it, but it is lost when the machine restarts. */
export const lostWriteBack: FaultKind = {
  kind: 'lost-write-back',
  profiles: ['disk'],
  separateSeeds: 6,
  everyMilliseconds: 4_000,
  begin({ target, pickNode, mayStop, between, keepDown }) {
    const node = pickNode('up');
    if (node === null || !mayStop()) return null;
    const down = between(0, 1_000);
    target.kill(node);
    target.disk(node).failWriteBack();
    keepDown(node, down);
    return { details: { node, down }, milliseconds: 0 };
  },
};

const boundaries: readonly (readonly DiskOperation[])[] = [
  ['write'],
  ['write', 'sync'],
  ['sync'],
  ['rename'],
  ['syncFolder'],
  ['remove'],
  ['open'],
  ['write', 'sync', 'rename', 'syncFolder', 'remove', 'open', 'truncate', 'makeFolder'],
];

/** The process ends at the k-th operation from now, before it or right after it took effect, and does nothing afterwards. */
const atOperation: FaultKind = {
  kind: 'end-at-operation',
  profiles: everywhere,
  everyMilliseconds: 3_000,
  begin({ target, pickNode, pick, oneIn, mayStop, between, keepDown, report }) {
    const node = pickNode(oneIn(4) ? 'starting' : 'up') ?? pickNode('up');
    if (node === null || !mayStop()) return null;
    const disk = target.disk(node);
    const operations = pick(boundaries);
    const phase: OperationPhase = oneIn(2) ? 'before' : 'after';
    const how = oneIn(4) ? 'kill' : 'crash';
    const down = between(0, 3_000);
    let left = between(1, oneIn(2) ? 3 : 40);
    const details = { node, operations: operations.join(), phase, count: left, how };
    const end = () => {
      disk.watch = null;
    };
    disk.watch = (operation, path, reached) => {
      if (reached !== phase || !operations.includes(operation) || --left > 0) return;
      end();
      disk.halt();
      report('ended-at-operation', { node, operation, path, phase, how });
      // The caller of the disk is still running; the process ends with its turn.
      target.clock.soon(() => {
        keepDown(node, down);
        target[how](node);
      });
    };
    return { details, milliseconds: 15_000, end };
  },
};

export const diskKinds: readonly FaultKind[] = [slow, stall, full, failing, atOperation];
