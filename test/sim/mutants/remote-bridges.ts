// Bugs in bridges between brokers. The simulation of the whole cluster hunts them, in the runs with such bridges.

import type { Mutant } from '../museum/mutant.ts';

const publisher = 'node/bridges/shovels/publisher.ts';

const rows: readonly Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>[] = [
  {
    name: 'shovel-settles-before-the-confirm',
    mistake: 'a message leaves its source once it is sent to the other broker',
    file: publisher,
    find: 'this.#bytes += message.bytes;',
    replace: 'this.#bytes += message.bytes; this.#taken.add(message);',
  },
  {
    name: 'returned-publish-is-settled',
    mistake: 'the confirm that follows a return counts',
    file: publisher,
    find: 'flight.isReturned = true',
    replace: 'flight.isReturned = false',
  },
  {
    name: 'nacked-publish-is-settled',
    mistake: 'a nack counts as a confirm',
    file: 'node/bridges/remote/connection.ts',
    find: "method.kind === 'basic.ack'",
    replace: 'true',
  },
  {
    name: 'confirm-covers-earlier-publishes',
    mistake: 'a shovel expects confirms in the order of its publishes',
    file: publisher,
    find: 'isMultiple ? this.#flights.keys() : [tag]',
    replace: 'this.#flights.keys()',
  },
  {
    name: 'shovel-awaits-a-lost-confirm',
    mistake: 'a shovel keeps a connection that has heartbeats and no confirms',
    file: publisher,
    find: "this.#connection.fail('is not confirming messages')",
    replace: '',
  },
  {
    name: 'upstream-is-acknowledged-before-the-forward',
    mistake: 'a message leaves the other broker when its forward is sent, and not when it is stored',
    file: 'node/bridges/shovels/forwarder.ts',
    find: 'this.#flights.add(flight);',
    replace:
      "this.#flights.add(flight); intake.isTold = true; intake.connection?.send({ kind: 'basic.ack', deliveryTag: intake.pending[intake.sent - 1].leaseOrdinal, multiple: true });",
    also: [
      {
        file: 'node/bridges/shovels/deliveries.ts',
        find: 'connection?.acknowledge(',
        replace: 'if (!this.isTold) connection?.acknowledge(',
      },
    ],
  },
  {
    name: 'old-tag-is-acknowledged-on-a-new-connection',
    mistake: 'a shovel takes the deliveries of a lost connection for those of the next one',
    file: 'node/bridges/shovels/deliveries.ts',
    find: 'this.old = this.pending.length + (spooledRecords ?? 0);',
    replace: '',
  },
  {
    name: 'backlog-is-overtaken',
    mistake: 'a message that finds memory does not wait for those on the disk',
    file: 'node/bridges/shovels/inflow.ts',
    find: 'this.hasBacklog || !this.#admit(',
    replace: '!this.#admit(',
  },
  {
    name: 'backlog-outlives-its-connection',
    mistake: 'messages on the disk are taken for those of the next connection',
    file: 'node/bridges/shovels/inflow.ts',
    find: 'if (records === null || records === 0) this.#giveUp(reason);',
    replace: '',
  },
  {
    name: 'remote-stream-resumes-too-far',
    mistake: 'a new connection skips one record of the stream',
    file: 'node/bridges/shovels/remote-place.ts',
    find: ': offsetIn(position)',
    replace: ': offsetIn(position) + 2',
  },
  {
    name: 'ended-connection-keeps-its-wire',
    mistake: 'a bridge leaves it to the other broker to close the socket',
    file: 'node/bridges/remote/transport.ts',
    find: 'this.#wire.close();',
    replace: '',
    also: [{ file: 'node/bridges/session-wires.ts', find: 'of this.#open', replace: 'of []' }],
  },
  {
    name: 'link-unbinds-before-it-binds',
    mistake: "a federated exchange's new connection first deletes the bindings of the former one",
    file: 'node/bridges/federation/exchange-feed.ts',
    find: 'this.#addOrigin = originOf(',
    replace: "for (const end of [' A', ' B']) remove(connection, this.queue + end); this.#addOrigin = originOf(",
  },
];

export const remoteBridgeMutants: readonly Mutant[] = rows.map((row) => ({
  nodes: 3,
  ...row,
  pitfall: 'bridging',
  simulation: 'cluster',
  workloads: ['bridging'],
  seedsMax: 2_000,
}));
