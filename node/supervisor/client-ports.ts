// The ports for clients of a node with several processes: the parent listens, and hands each connection to the process that has the fewest of that port.
//
// State owned: the listening sockets, and connections that no process has taken yet.
//
// Invariants:
// - A port is open while at least one process wants its connections.
// - The parent keeps its own handle of a connection until the process has confirmed it: a process may die with it, though it was sent. Then another
//   process gets it. The parent reads nothing from it.

import { createServer, type Server, type Socket } from 'node:net';
import { type ListenAddress, startListening } from '../../cluster/index.ts';
import type { ListenError, ToProcess } from './messages.ts';

/** A process that gets connections. */
export interface Taker {
  /** Passes a message on, with a connection. The process may die before it gets either. */
  send(message: ToProcess, socket?: Socket): void;
  /** True while the process serves clients. Without such a process others get connections: they can answer requests about the node. */
  readonly isServing: boolean;
}

/** What a process wants from a port. */
interface Wish {
  readonly taker: Taker;
  /** The process's own number for it. */
  readonly listener: number;
  /** Connections of the process, those on their way included. */
  connections: number;
  /** When it got its last connection, counted in connections. */
  last: number;
}

interface Port {
  readonly key: string;
  readonly opened: Promise<{ readonly server: Server; readonly port: number }>;
  readonly wishes: Wish[];
  /** The most connections of all processes together. */
  readonly connectionsMax: number;
}

interface Handed {
  readonly socket: Socket;
  readonly port: Port;
  wish: Wish;
}

const keepAliveMilliseconds = 30_000;

export class ClientPorts {
  readonly #waitingMax: number;
  readonly #ports = new Map<string, Port>();
  readonly #handed = new Map<number, Handed>();
  #last = 0;

  /** `waitingMax`: connections of each port that are handed over at a time. */
  constructor(waitingMax: number) {
    this.#waitingMax = waitingMax;
  }

  /** Gives a process its share of the connections of an address, and tells it the port or the reason why that is impossible. */
  async listen(taker: Taker, listener: number, address: ListenAddress): Promise<void> {
    const key = `${address.host} ${address.port} ${address.ipv6Only === true}`;
    const port = this.#ports.get(key) ?? this.#open(key, address);
    const wish: Wish = { taker, listener, connections: 0, last: 0 };
    port.wishes.push(wish);
    try {
      const { port: number } = await port.opened;
      taker.send({ kind: 'listening', listener, port: number });
    } catch (error) {
      this.#withdraw(port, wish);
      const { message, code, syscall } = error as ListenError;
      taker.send({ kind: 'refused', listener, error: { message, code, syscall } as ListenError });
    }
  }

  #open(key: string, address: ListenAddress): Port {
    const server = createServer({
      pauseOnConnect: true,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: keepAliveMilliseconds,
    });
    // Counts the connections that this process still has.
    server.maxConnections = this.#waitingMax;
    const opened = startListening(server, address).then((port) => ({ server, port }));
    const { connectionsMax = Number.POSITIVE_INFINITY } = address;
    const port: Port = { key, opened, wishes: [], connectionsMax };
    server.on('connection', (socket) => this.#accept(port, socket));
    this.#ports.set(key, port);
    return port;
  }

  #accept(port: Port, socket: Socket): void {
    // The client may reset its connection at any time; the process that has it notices that, too.
    socket.on('error', () => {});
    this.#hand(port, socket);
  }

  #hand(port: Port, socket: Socket): void {
    const wish = chooseFor(port);
    if (wish === null) return void socket.destroy();
    const connection = ++this.#last;
    wish.connections++;
    wish.last = connection;
    this.#handed.set(connection, { socket, port, wish });
    wish.taker.send({ kind: 'connection', listener: wish.listener, connection }, socket);
  }

  taken(connection: number): void {
    const handed = this.#handed.get(connection);
    if (handed === undefined) return;
    this.#handed.delete(connection);
    // The process has a handle of its own, so the connection stays open.
    handed.socket.destroy();
  }

  ended(taker: Taker, listener: number, count: number): void {
    for (const { wishes } of this.#ports.values())
      for (const wish of wishes) if (wish.taker === taker && wish.listener === listener) wish.connections -= count;
  }

  /** The process wants no more connections of this kind. */
  close(taker: Taker, listener: number): void {
    this.#forget((wish) => wish.taker === taker && wish.listener === listener);
  }

  /** The process has ended: what it had not taken goes to others. */
  remove(taker: Taker): void {
    this.#forget((wish) => wish.taker === taker);
    for (const [connection, { socket, port, wish }] of this.#handed)
      if (wish.taker === taker) {
        this.#handed.delete(connection);
        this.#hand(port, socket);
      }
  }

  #forget(isGone: (wish: Wish) => boolean): void {
    for (const port of [...this.#ports.values()])
      for (const wish of port.wishes.filter(isGone)) this.#withdraw(port, wish);
  }

  #withdraw(port: Port, wish: Wish): void {
    port.wishes.splice(port.wishes.indexOf(wish), 1);
    if (port.wishes.length > 0 || this.#ports.get(port.key) !== port) return;
    this.#ports.delete(port.key);
    port.opened.then(
      ({ server }) => server.close(),
      () => {},
    );
  }
}

/** Returns the process that gets the next connection. Null: there are as many as the node may have. */
function chooseFor({ wishes, connectionsMax }: Port): Wish | null {
  const total = wishes.reduce((sum, { connections }) => sum + connections, 0);
  const serving = wishes.filter(({ taker }) => taker.isServing);
  const [best] = (serving.length > 0 ? serving : [...wishes]).sort(
    (one, other) => one.connections - other.connections || one.last - other.last,
  );
  return best === undefined || total >= connectionsMax ? null : best;
}
