// Bugs in pushes. The simulation of the whole cluster hunts them, in the runs with pushes.

import type { Mutant } from '../museum/mutant.ts';

const queuePush = 'node/bridges/pushes/queue-push.ts';
const streamPush = 'node/bridges/pushes/stream-push.ts';

const rows: readonly Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>[] = [
  {
    name: 'push-settles-before-the-answer',
    mistake: 'a message leaves its queue when its request begins',
    file: queuePush,
    find: 'const count = this.#target.send(',
    replace: 'for (const one of messages) this.#accept(this.#leaseOf(one)); const count = this.#target.send(',
  },
  {
    name: 'partial-failure-settles-all',
    mistake: 'the messages in batchItemFailures count as taken',
    file: 'node/bridges/pushes/verdicts.ts',
    find: 'failedIds.has(',
    replace: 'failedIds.size === ids.length && failedIds.has(',
  },
  {
    name: 'outage-counts-as-failures',
    mistake: 'a target that is down turns messages into dead letters',
    file: queuePush,
    find: 'this.#release(others)',
    replace: 'this.#retry(others)',
  },
  {
    name: 'node-death-counts-as-a-failure',
    mistake: 'the messages that a dead node was pushing count a failed delivery',
    file: 'cluster/machine/queue/receivers.ts',
    find: 'this.#abandoned, SettleOperation.requeue, false',
    replace: 'this.#abandoned, SettleOperation.requeue, true',
  },
  {
    name: 'place-is-stored-ahead-of-the-target',
    mistake: "a stream's push moves its place when it has read a record",
    file: streamPush,
    find: 'this.#pending.add(',
    replace: "this.#channel.settle('accept', this.#reader, offset + 1, 1); this.#pending.add(",
  },
  {
    name: 'returned-dead-letter-is-settled',
    mistake: 'a record counts as a dead letter though no queue has taken it',
    file: streamPush,
    find: 'problem === null',
    replace: "problem === null || problem === 'the queue does not exist'",
  },
  {
    name: 'no-runner-after-an-election',
    mistake: 'only the first leader of a group runs its pushes',
    file: 'node/bridges/bridges.ts',
    find: 'ledTerm(group) > 0',
    replace: 'ledTerm(group) === 1',
  },
  {
    name: 'push-outlives-its-user',
    mistake: 'the push of a deleted user goes on',
    file: 'node/bridges/runner.ts',
    find: 'uid: user.uid',
    replace: 'uid: null',
  },
  {
    name: 'push-exceeds-its-concurrency',
    mistake: 'requests in flight do not count against the concurrency',
    file: 'node/bridges/pushes/target.ts',
    find: 'this.#window - this.inFlight',
    replace: 'this.#window',
  },
  {
    name: 'push-id-changes-with-each-try',
    mistake: 'a target cannot know a repeat by its id',
    file: 'node/bridges/pushes/formats.ts',
    find: "'ce-id': id",
    replace: "'ce-id': id + '-' + leased.receives",
  },
  {
    name: 'records-pass-a-failed-one',
    mistake: 'a record that has failed goes behind the later ones',
    file: streamPush,
    find: 'record.failures++',
    replace: 'record.failures++, this.#pending.delete(record), this.#pending.add(record)',
  },
];

export const pushMutants: readonly Mutant[] = rows.map((row) => ({
  nodes: 3,
  ...row,
  pitfall: 'pushes',
  simulation: 'cluster',
  workloads: ['pushing'],
  seedsMax: 1_000,
}));
