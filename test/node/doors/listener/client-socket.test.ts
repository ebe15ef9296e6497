// Backpressure between a socket and its protocol.

import { expect, test, vi } from 'vitest';
import { AnswerOutput } from '../../../../node/doors/kafka/output.ts';
import { ClientSocket, type ClientSocketHost } from '../../../../node/doors/listener/client-socket.ts';
import { Flushes } from '../../../../node/doors/listener/flushes.ts';
import { Counters } from '../../../../node/observe/statistics/connections.ts';
import { strictBulkhead } from '../../../support/bulkhead.ts';
import { FakeClock, MemorySocket } from '../amqp/harness.ts';

function open(socket = new MemorySocket()) {
  const [clock, output, drained] = [new FakeClock(), new AnswerOutput(), vi.fn()];
  const host = {
    options: { socketBufferBytesMax: 1_000, handshakeMilliseconds: 1_000, sendTimeoutMilliseconds: 0 },
    broker: {},
    bulkhead: strictBulkhead(),
    clock,
    flushes: new Flushes(clock),
    counters: new Counters(),
    open: () => ({ output, life: 'running', flush() {}, drained }),
  };
  const client = new ClientSocket(socket, host as unknown as ClientSocketHost, { number: 1, hasTls: false });
  return { client, clock, socket, output, drained };
}

test('writes are paced before any has filled the output', () => {
  const paceWrites = vi.fn();
  open(Object.assign(new MemorySocket(), { paceWrites }));
  expect(paceWrites).toHaveBeenCalled();
});

test('a protocol that has stopped for its replies resumes if the socket drains before the next flush', () => {
  const { client, clock, socket, output, drained } = open();
  const reply = () => {
    output.add([Buffer.alloc(600)], []);
    client.wake();
  };
  socket.isStuck = true;
  reply();
  clock.turn();
  reply();
  expect(client.isStuffed).toBe(true);
  socket.drain();
  clock.turn();
  expect(drained).toHaveBeenCalledTimes(1);
});
