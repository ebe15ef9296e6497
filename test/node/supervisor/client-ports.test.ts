// The parent's ports for clients, with processes that are played here: who gets a connection, and what happens to it when that one dies.

import { connect, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ClientPorts, type Taker } from '../../../node/supervisor/client-ports.ts';
import type { ToProcess } from '../../../node/supervisor/messages.ts';
import { freeHttpPort } from '../../support/ports.ts';

/** A process that only notes what it is sent. */
class Played implements Taker {
  isServing = true;
  readonly heard: ToProcess[] = [];
  readonly sockets: Socket[] = [];

  send(message: ToProcess, socket?: Socket): void {
    this.heard.push(message);
    if (socket !== undefined) this.sockets.push(socket);
  }

  get connections(): number[] {
    return this.heard.flatMap((message) => (message.kind === 'connection' ? [message.connection] : []));
  }
}

let port: number;
let ports: ClientPorts;
let takers: Played[];
let clients: Socket[];

beforeEach(async () => {
  port = await freeHttpPort();
  ports = new ClientPorts(100);
  takers = [new Played(), new Played()];
  clients = [];
});
afterEach(() => {
  for (const taker of takers) ports.remove(taker);
  for (const socket of [...clients, ...takers.flatMap(({ sockets }) => sockets)]) socket.destroy();
});

const listen = (taker: Played, connectionsMax = 100) =>
  ports.listen(taker, 7, { host: '127.0.0.1', port, connectionsMax });

/** Connects a client, and waits until a process was sent the connection. */
async function connectClient(): Promise<Socket> {
  const before = takers.flatMap(({ connections }) => connections).length;
  const socket = connect(port, '127.0.0.1');
  socket.on('error', () => {});
  clients.push(socket);
  await expect.poll(() => takers.flatMap(({ connections }) => connections).length).toBe(before + 1);
  return socket;
}
const counts = () => takers.map(({ connections }) => connections.length);

it('gives each connection to the process with the fewest', async () => {
  const [first, second] = takers as [Played, Played];
  await Promise.all([listen(first), listen(second)]);
  expect(first.heard).toEqual([{ kind: 'listening', listener: 7, port }]);
  for (let i = 0; i < 4; i++) await connectClient();
  expect(counts()).toEqual([2, 2]);
  ports.ended(second, 7, 2);
  await connectClient();
  await connectClient();
  expect(counts()).toEqual([2, 4]);
});

it('prefers processes that serve clients', async () => {
  const [first, second] = takers as [Played, Played];
  await Promise.all([listen(first), listen(second)]);
  second.isServing = false;
  await connectClient();
  await connectClient();
  expect(counts()).toEqual([2, 0]);
  first.isServing = false;
  await connectClient();
  expect(counts()).toEqual([2, 1]);
});

it('gives what a dead process had not taken to another, and keeps nothing that was taken', async () => {
  const [first, second] = takers as [Played, Played];
  await listen(first);
  const taken = await connectClient();
  const waiting = await connectClient();
  ports.taken(first.connections[0]!);
  // No process has a handle of its own here, so the parent's was the last one.
  await expect.poll(() => taken.destroyed).toBe(true);
  await listen(second);
  ports.remove(first);
  expect(second.connections).toHaveLength(1);
  expect(second.sockets[0]!.remotePort).toBe(waiting.localPort);
  expect(waiting.destroyed).toBe(false);
});

it('lets the node have as many connections as one process may', async () => {
  const [first, second] = takers as [Played, Played];
  await Promise.all([listen(first, 2), listen(second, 2)]);
  await connectClient();
  await connectClient();
  const third = connect(port, '127.0.0.1');
  clients.push(third);
  await new Promise((resolve) => third.once('close', resolve));
  expect(counts()).toEqual([1, 1]);
});

it('closes a port that no process wants, and says why one cannot be opened', async () => {
  const [first, second] = takers as [Played, Played];
  await listen(first);
  const other = new ClientPorts(100);
  await other.listen(second, 3, { host: '127.0.0.1', port });
  expect(second.heard).toMatchObject([
    { kind: 'refused', listener: 3, error: { code: 'EADDRINUSE', syscall: 'listen' } },
  ]);
  ports.close(first, 7);
  const refused = new Promise((resolve) => connect(port, '127.0.0.1').once('error', resolve));
  expect(await refused).toMatchObject({ code: 'ECONNREFUSED' });
});
