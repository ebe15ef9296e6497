// Bugs in lasting sessions, retained messages, QoS 2 and wills. The simulation of the whole cluster hunts them, in the runs with clients of MQTT.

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
    name: 'broadcast-is-confirmed-when-sent',
    mistake: 'a copy for the clean sessions of another node is confirmed before it arrives',
    file: 'cluster/origin/pipe.ts',
    find: 'this.publish(source, queues, copy, target, tag);',
    replace: 'this.publish(source, queues, copy, null, 0); target?.confirmed(tag, tag, true);',
    workloads: ['broadcasting'],
  },
  {
    name: 'receipt-before-the-broadcast',
    mistake: 'a STOMP RECEIPT does not wait for the nodes of the subscribers',
    file: 'node/doors/stomp/receipts.ts',
    find: 'if (this.unconfirmed === 0) return this.#send(id);',
    replace: 'return this.#send(id);',
    workloads: ['broadcasting'],
  },
  {
    name: 'retained-message-is-read-from-a-late-replica',
    mistake: 'a new subscription reads the replica of its node, however far that is behind',
    file: 'node/broker/subscriptions/retained.ts',
    find: 'pipe.whenUpToDate(session, (result) => {',
    replace: 'pipe.whenApplied(session, (result) => {',
  },
  {
    name: 'session-forgets-its-receipts',
    mistake: 'a message of QoS 2 that a later connection repeats is published again',
    file: 'cluster/machine/shard/sessions.ts',
    find: 'if (queue.receipts?.get(receipt.number) === receipt.checksum)',
    replace: 'if (false)',
  },
  {
    name: 'answered-lease-is-sent-again',
    mistake: 'a resumed session gets a message of QoS 2 again after its PUBREL',
    file: 'cluster/machine/shard/sessions.ts',
    find: "given.kind === 'pin' ? pinnedBit : answeredBit",
    replace: '0',
  },
  {
    name: 'successor-drops-the-will',
    mistake: 'the will of a dead node is lost if its client is back before the node is fenced',
    file: 'cluster/machine/shard/sessions.ts',
    find: '(isSpared ? dropWill : publishWill)',
    replace: '(dropWill)',
  },
  {
    name: 'will-is-published-by-its-node-too',
    mistake: 'the node publishes a will that the shard keeps',
    file: 'node/doors/mqtt/connection.ts',
    find: 'own: isKept ? null : will',
    replace: 'own: will',
  },
];

export const subscriptionMutants: readonly Mutant[] = rows.map((row) => ({
  workloads: ['subscribing'],
  ...row,
  pitfall: 'subscriptions',
  simulation: 'cluster',
  nodes: 3,
  seedsMax: 200,
}));
