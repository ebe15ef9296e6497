// Backpressure between a socket and its protocol.

import { expect, test, vi } from 'vitest';
import { AnswerOutput } from '../../../../node/doors/kafka/output.ts';
import { ClientSocket, type ClientSocketHost } from '../../../../node/doors/listener/client-socket.ts';
import { Flushes } from '../../../../node/doors/listener/flushes.ts';
import { Handshakes } from '../../../../node/doors/listener/handshakes.ts';
import { Counters } from '../../../../node/observe/statistics/connections.ts';
import { strictBulkhead } from '../../../support/bulkhead.ts';
import { FakeClock, MemorySocket } from '../amqp/harness.ts';

function open(socket = new MemorySocket()) {
  const [clock, output, drained] = [new FakeClock(), new AnswerOutput(), vi.fn()];
  const connection = { output, life: 'running', flush() {}, drained, push: vi.fn() };
  const host = {
    options: { socketBufferBytesMax: 1_000, handshakeMilliseconds: 1_000, sendTimeoutMilliseconds: 0 },
    broker: {},
    bulkhead: strictBulkhead(),
    clock,
    flushes: new Flushes(clock),
    counters: new Counters(),
    handshakes: new Handshakes(clock),
    open: () => connection,
  };
  const client = new ClientSocket(socket, host as unknown as ClientSocketHost, { number: 1, hasTls: false });
  return { client, connection, host, clock, socket, output, drained };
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

test('a closing client, whose socket is not paused, adds nothing to the handshakes that wait', () => {
  const { socket, connection, host } = open();
  const wait = vi.spyOn(host.handshakes, 'wait');
  for (const life of ['opening', 'opening', 'closing', 'closing']) {
    connection.life = life;
    socket.onData(Buffer.alloc(300_000));
  }
  expect([connection.push.mock.calls.length, wait.mock.calls.length]).toEqual([1, 1]);
});
