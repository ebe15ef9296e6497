// Accepts the clients of one protocol, creates a `ClientSocket` for each, and disconnects them in order.
//
// State owned: listening sockets and clients. Invariant: every accepted socket is in `#clients` until its `onClose`.

import type { Clock, ListenAddress, Net, Connection as Socket } from '../../../cluster/index.ts';
import type { Bulkhead } from '../../base/bulkhead.ts';
import { StopError } from '../../base/errors.ts';
import type { BrokerApi } from '../../broker/api.ts';
import type { Counters, ListenerMeasures } from '../../observe/statistics/connections.ts';
import { type Arrival, ClientSocket, type ClientSocketHost } from './client-socket.ts';
import { Flushes } from './flushes.ts';
import { Handshakes } from './handshakes.ts';
import type { ListenerLog, ListenerOptions, OpenProtocol } from './protocol.ts';

/** What a listener needs of its node. */
export interface ListenerNode {
  readonly broker: BrokerApi;
  readonly bulkhead: Bulkhead;
  readonly clock: Clock;
  readonly log: ListenerLog;
}

type Listening = Awaited<ReturnType<Net['listen']>>;

const plain = { hasTls: false };

export class Listener implements ClientSocketHost {
  readonly protocol: string;
  readonly options: ListenerOptions;
  readonly broker: BrokerApi;
  readonly bulkhead: Bulkhead;
  readonly clock: Clock;
  readonly log: ListenerLog;
  readonly counters: Counters;
  readonly open: OpenProtocol;
  readonly flushes: Flushes;
  readonly handshakes: Handshakes;
  #listening: Listening[] = [];
  readonly #clients = new Set<ClientSocket>();
  readonly #leaving = new Set<ClientSocket>();
  #lastNumber = 0;
  #isClosing = false;
  #onEmpty: (() => void) | null = null;

  /** `protocol`: the protocol's name in monitoring, such as `amqp091`. */
  constructor(
    protocol: string,
    options: ListenerOptions,
    { broker, bulkhead, clock, log }: ListenerNode,
    counters: Counters,
    open: OpenProtocol,
  ) {
    this.protocol = protocol;
    this.options = options;
    this.broker = broker;
    this.bulkhead = bulkhead;
    this.clock = clock;
    this.counters = counters;
    this.log = log;
    this.open = open;
    this.flushes = new Flushes(clock);
    this.handshakes = new Handshakes(clock);
  }

  get clients(): ReadonlySet<ClientSocket> {
    return this.#clients;
  }
  get logins(): { readonly succeeded: number; readonly failed: number } {
    return { succeeded: this.counters.connectionsOpened, failed: this.counters.loginsRefused };
  }

  get connectionsMax(): number {
    return this.options.connectionsMax;
  }

  /** Reads the state of every client. */
  measures(): ListenerMeasures {
    let [channels, held] = [0, 0];
    for (const client of this.#clients) {
      channels += client.channelCount;
      if (client.isHeld) held++;
    }
    return { connections: this.#clients.size, channels, held, counters: this.counters };
  }

  /** Listens at a further address; returns the port. */
  async listen(address: ListenAddress, net: Net, { hasTls }: { readonly hasTls: boolean } = plain): Promise<number> {
    const listening = await net.listen(address, (socket) => this.accept(socket, { hasTls }));
    this.#listening.push(listening);
    return listening.port;
  }

  /** Takes a new client, also one that another door has accepted. */
  accept(socket: Socket, arrival: Omit<Arrival, 'number'>): void {
    if (this.#isClosing || this.#clients.size >= this.options.connectionsMax) {
      this.counters.connectionsRefused++;
      socket.close();
      return;
    }
    this.#clients.add(new ClientSocket(socket, this, { number: ++this.#lastNumber, ...arrival }));
  }

  async stopAccepting(): Promise<void> {
    const listening = this.#listening;
    this.#listening = [];
    await Promise.all(listening.map((one) => one.close()));
  }

  /** Stops accepting, asks every client to disconnect, and closes the remaining sockets after `closeMilliseconds`. */
  async close(): Promise<void> {
    this.#isClosing = true;
    const accepting = this.stopAccepting();
    for (const client of [...this.#clients]) client.close(new StopError());
    if (this.#clients.size + this.#leaving.size > 0) await this.#whenEmpty();
    await accepting;
  }

  /** Resolves when all clients have gone. Each has a timeout of its own; a socket that does not even close is not waited for. */
  #whenEmpty(): Promise<void> {
    return new Promise((resolve) => {
      const draining = this.clock.after(this.options.closeMilliseconds, () => {
        for (const client of [...this.#clients]) client.stopDraining();
      });
      const deadline = this.clock.after(2 * this.options.closeMilliseconds, () => {
        this.#onEmpty = null;
        resolve();
      });
      this.#onEmpty = () => {
        draining.cancel();
        deadline.cancel();
        resolve();
      };
    });
  }

  ended(client: ClientSocket): void {
    this.#clients.delete(client);
    if (client.isLeaving) this.#leaving.add(client);
    else this.#leaving.delete(client);
    if (this.#clients.size + this.#leaving.size === 0) this.#onEmpty?.();
  }
}
