// Bugs in the selection of messages, and in the drain of a consumer with a selector. The simulation of the whole cluster hunts them, in the runs whose
// consumers have selectors.

import type { Mutant } from '../museum/mutant.ts';

const rows: readonly Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>[] = [
  {
    name: 'search-misses-returned-messages',
    mistake: 'a search does not learn of a message that returns behind its cursor',
    file: 'cluster/machine/queue/queue.ts',
    find: 'this.noteReady(index, ordinal, priority);',
    replace: '',
  },
  {
    name: 'search-misses-due-messages',
    mistake: 'a search does not learn of a message whose delay has ended',
    file: 'cluster/machine/queue/expiry.ts',
    find: 'delays.lastDue(due)',
    replace: '[]',
  },
  {
    name: 'search-skips-the-rest-of-a-cut-page',
    mistake: 'the cursor of a search passes messages that it has not read from the disk',
    file: 'cluster/leading/selection/searches.ts',
    find: 'end: page.messages[length - 1]',
    replace: 'end: page.end',
  },
  {
    name: 'selector-passes-a-delay-in-its-group',
    mistake: 'a delayed message does not hold up the selected messages behind it in its group',
    file: 'cluster/machine/queue/message-groups.ts',
    find: 'isBehindDelay || (',
    replace: '(',
  },
  {
    name: 'search-misses-a-freed-group',
    mistake: 'a search does not learn that a group which it has passed is free again',
    file: 'cluster/machine/queue/selecting.ts',
    find: 'this.#watches.delete(key);',
    replace: 'watch.isChanged = false;',
  },
  {
    name: 'hand-over-ignores-expiry',
    mistake: 'a hand-over leases an expired message from the middle of its queue',
    file: 'cluster/machine/queue/hand-overs.ts',
    find: 'store.expiry.hasExpired(queue, place, taken.standing, dueAt)',
    replace: 'false',
  },
  {
    name: 'drain-does-not-await-its-search',
    mistake: 'a drain ends before the leader has looked at all messages',
    file: 'cluster/leading/selection/progress.ts',
    find: 'progress.emptyAt >= since',
    replace: 'true',
  },
];

export const selectorMutants: readonly Mutant[] = rows.map((row) => ({
  ...row,
  pitfall: 'selectors',
  simulation: 'cluster',
  workloads: ['selecting'],
  seedsMax: 2_000,
}));
