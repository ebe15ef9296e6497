// TCP relays on loopback that look for a text in everything that passes.
//
// State owned: their servers and connections.

import { connect, createServer, type Server, type Socket } from 'node:net';

/** A relay that listens on `port` and passes everything to `to`. */
export interface Link {
  readonly port: number;
  readonly to: number;
}

export class WatchedLinks {
  /** Bytes that have passed since the last `reset`. */
  bytes = 0;
  /** How often the text has passed since the last `reset`. */
  found = 0;
  readonly #text: Buffer;
  readonly #sockets = new Set<Socket>();
  #servers: readonly Server[] = [];

  static async open(links: readonly Link[], text: string): Promise<WatchedLinks> {
    const watched = new WatchedLinks(text);
    watched.#servers = await Promise.all(links.map((link) => watched.#listen(link)));
    return watched;
  }

  private constructor(text: string) {
    this.#text = Buffer.from(text);
  }

  reset(): void {
    this.bytes = 0;
    this.found = 0;
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await Promise.all(this.#servers.map((server) => new Promise((resolve) => server.close(resolve))));
  }

  #listen({ port, to }: Link): Promise<Server> {
    const server = createServer((near) => {
      const far = connect(to, '127.0.0.1');
      this.#relay(near, far);
      this.#relay(far, near);
    });
    return new Promise((resolve, reject) => {
      server.once('error', reject).listen(port, '127.0.0.1', () => resolve(server));
    });
  }

  #relay(from: Socket, to: Socket): void {
    this.#sockets.add(from);
    // The text may arrive in two parts.
    let end = Buffer.alloc(0);
    from.on('data', (chunk: Buffer) => {
      const seen = Buffer.concat([end, chunk]);
      this.bytes += chunk.length;
      if (seen.includes(this.#text)) this.found++;
      end = seen.subarray(Math.max(0, seen.length - this.#text.length + 1));
    });
    from
      .on('error', () => {})
      .on('close', () => {
        this.#sockets.delete(from);
        to.destroy();
      });
    from.pipe(to);
  }
}
