// A client of a broker: opens a connection, and reconnects whenever it ends, until the client is stopped.
//
// State owned: the current connection. The caller's session uses it, and ends by itself or by throwing when the connection ends. Every connection is
// closed in the end, cleanly if the other side answers in time.

import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ChannelModel, connect } from 'amqplib';

const reconnectMilliseconds = 150;
export const connectMillisecondsMax = 4000;
export const leaveMillisecondsMax = 1000;

/** `heartbeatSeconds`: a peer is disconnected after two to three times this silence. */
export async function openConnection(url: string, heartbeatSeconds: number): Promise<ChannelModel> {
  const address = new URL(url);
  address.searchParams.set('heartbeat', String(heartbeatSeconds));
  const connection = await connect(address.href, { timeout: connectMillisecondsMax, noDelay: true });
  // The channels and the event `close` report errors, so this event needs no handling.
  connection.on('error', () => {});
  return connection;
}

/** Closes a connection that may have ended already, or whose other side may be paused. */
export async function leaveConnection(connection: ChannelModel): Promise<void> {
  const isClosed = connection.close().then(
    () => true,
    () => true,
  );
  if (!(await Promise.race([isClosed, sleep(leaveMillisecondsMax, false, { ref: false })]))) dropConnection(connection);
}

/** Breaks the connection as a failing network does; both sides detect it by themselves. */
function dropConnection({ connection }: ChannelModel): void {
  const { stream } = connection as unknown as { readonly stream: Socket };
  // Break the stream with an error, or the client library would not notice the end.
  stream.destroy(new Error('dropped'));
}

export interface Connector<Connection> {
  open(url: string, heartbeatSeconds: number): Promise<Connection>;
  leave(connection: Connection): Promise<void>;
  drop(connection: Connection): void;
}

export const amqpConnector: Connector<ChannelModel> = {
  open: openConnection,
  leave: leaveConnection,
  drop: dropConnection,
};

export class Client<Connection = ChannelModel> {
  readonly #connector: Connector<Connection>;
  readonly #url: () => string;
  readonly #heartbeatSeconds: number;
  readonly #session: (connection: Connection) => Promise<void>;
  readonly #running: Promise<void>;
  #connection: Connection | null = null;
  #isStopping = false;
  #opened = 0;

  /** `url` is called before each connection. */
  constructor(
    connector: Connector<Connection>,
    url: () => string,
    heartbeatSeconds: number,
    session: (connection: Connection) => Promise<void>,
  ) {
    this.#connector = connector;
    this.#url = url;
    this.#heartbeatSeconds = heartbeatSeconds;
    this.#session = session;
    this.#running = this.#run();
  }

  get isStopping(): boolean {
    return this.#isStopping;
  }

  /** Number of connections after the first. */
  get reconnects(): number {
    return Math.max(0, this.#opened - 1);
  }

  drop(): void {
    if (this.#connection !== null) this.#connector.drop(this.#connection);
  }

  /** Resolves when the current session has ended. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      try {
        const connection = await this.#connector.open(this.#url(), this.#heartbeatSeconds);
        this.#connection = connection;
        this.#opened++;
        try {
          await this.#session(connection);
        } finally {
          this.#connection = null;
          await this.#connector.leave(connection);
        }
      } catch {
        // The node is not reachable, or fails the session: the loop retries.
      }
      if (!this.#isStopping) await sleep(reconnectMilliseconds);
    }
  }
}
