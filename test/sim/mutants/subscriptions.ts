// Bugs in lasting sessions and retained messages. The simulation of the whole cluster hunts them, in the runs with clients of MQTT.

import type { Mutant } from '../museum/mutant.ts';

type Row = Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>;

const rows: readonly Row[] = [
  {
    name: 'successor-takes-no-leases',
    mistake: 'a resumed session gets its open messages as new ones, with other packet identifiers',
    file: 'cluster/machine/queue/consumers.ts',
    find: 'this.attach(owner, queue, options, earlier)',
    replace: 'this.attach(owner, queue, options)',
  },
  {
    name: 'resumed-session-lacks-dup',
    mistake: 'the open messages of a resumed session come without DUP',
    file: 'cluster/machine/queue/consumers.ts',
    find: 'leases.markLast(leases.unsettled, redeliveredBit);',
    replace: '',
  },
  {
    name: 'puback-before-the-commit',
    mistake: 'a message is acknowledged when it is routed',
    file: 'node/doors/mqtt/publishing.ts',
    find: "if (result === 'routed') return;",
    replace: "if (result === 'routed') return this.confirmed(tag, tag, true);",
  },
  {
    name: 'retained-message-is-read-from-a-late-replica',
    mistake: 'a new subscription reads the replica of its node, however far that is behind',
    file: 'node/broker/subscriptions/retained.ts',
    find: 'pipe.whenUpToDate(session, (result) => {',
    replace: 'pipe.whenApplied(session, (result) => {',
  },
];

export const subscriptionMutants: readonly Mutant[] = rows.map((row) => ({
  ...row,
  pitfall: 'subscriptions',
  simulation: 'cluster',
  nodes: 3,
  workloads: ['subscribing'],
  seedsMax: 200,
}));
