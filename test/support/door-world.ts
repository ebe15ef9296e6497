// A cluster in memory whose nodes have one door for connections, and the sockets of its clients.

import {
  type ClusterLimits,
  type Connection,
  isInForce,
  type MetadataCommand,
  type Net,
  type Random,
} from '../../cluster/index.ts';
import type { MachineVersions } from '../../cluster/machine/versions.ts';
import { type Logins, refusedLogin } from '../../node/access/logins.ts';
import type { Grant } from '../../node/access/principal.ts';
import type { Broker, BrokerOptions } from '../../node/broker/broker.ts';
import { answerPeeks } from '../../node/broker/consume/peek.ts';
import type { Listener, ListenerNode } from '../../node/doors/listener/listener.ts';
import { withDeath, withoutDeaths } from '../../node/message/deaths.ts';
import type { MessageProperties } from '../../node/message/fields.ts';
import { selectRoute } from '../../node/message/filters/bindings.ts';
import { composeMessage } from '../../node/message/outgoing.ts';
import { readHeaders } from '../../node/message/properties.ts';
import type { PublishRequest } from '../../node/message/types.ts';
import { BrokerClient, createBroker } from './broker-client.ts';
import { strictBulkhead } from './bulkhead.ts';
import { MemoryCluster } from './memory-cluster.ts';
import { queueSelectors } from './selectors.ts';

type OpenDoor = (node: ListenerNode & { readonly random: Random }) => Listener;
type Accept = (socket: Connection) => void;

export interface Terms {
  readonly nodes?: number;
  readonly seed?: number;
  readonly broker?: Partial<BrokerOptions>;
  readonly limits?: Partial<ClusterLimits>;
  readonly versions?: MachineVersions;
  readonly doorsOf?: MemoryCluster['doorsOf'];
  readonly encryptionOf?: MemoryCluster['encryptionOf'];
}

export class DoorWorld {
  readonly cluster: MemoryCluster;
  /** By node, from 1 on. */
  readonly brokers: Broker[] = [];
  readonly listeners: Listener[] = [];
  readonly warnings: string[] = [];
  /** What the user `token` may do. */
  grant: Grant | null = null;
  readonly #terms: Terms;
  readonly #accept: Accept[] = [];
  readonly #open: OpenDoor;
  readonly #clients: MemoryClient[] = [];
  #draws = 0;

  protected constructor(terms: Terms, open: OpenDoor) {
    this.#open = open;
    this.#terms = terms;
    this.cluster = new MemoryCluster(terms.nodes ?? 3, terms.seed ?? 1, terms.limits);
    this.cluster.machineVersions = terms.versions;
    if (terms.doorsOf !== undefined) this.cluster.doorsOf = terms.doorsOf;
    if (terms.encryptionOf !== undefined) this.cluster.encryptionOf = terms.encryptionOf;
    this.cluster.properties = { readHeaders, withDeath, withoutDeaths, selectRoute, selectors: queueSelectors };
  }

  protected async begin(): Promise<this> {
    await this.cluster.start();
    const isRaised = () =>
      this.cluster.nodes.every(({ cluster }) => isInForce('entries', cluster.metadata.machineVersion));
    if (this.#terms.versions === undefined) await this.until(isRaised);
    for (const { node } of this.cluster.nodes) await this.#serve(node);
    return this;
  }

  async #serve(node: number): Promise<void> {
    const row = this.cluster.node(node);
    const { cluster } = row;
    // The password of each user is its name. `guest` may do everything.
    const logins: Logins = {
      login: (user, password, _address, reply) => {
        const uid = user === 'guest' ? null : cluster.metadata.access.user(user)?.uid;
        const { grant } = this;
        if (user === 'token' && grant !== null) return reply({ ok: true, value: { user, uid: 0, tags: [], grant } });
        const isRight = uid !== undefined && (password ?? user) === user;
        reply(isRight ? { ok: true, value: { user, uid, tags: [] } } : refusedLogin('wrong'));
      },
    };
    const broker = createBroker(row, this.cluster, 1000, logins, this.#terms.broker);
    broker.answerOthers();
    answerPeeks(cluster);
    this.brokers[node] = broker;
    [this.listeners[node], this.#accept[node]] = await this.openDoor(node, this.#open);
  }

  /** Opens a door on a node, until that ends. Returns its listener, and the function that takes its sockets. */
  async openDoor(node: number, open: OpenDoor): Promise<[Listener, Accept]> {
    const broker = this.brokers[node]!;
    const warn = (details: object, message: string) => void this.warnings.push(`${message} ${JSON.stringify(details)}`);
    const random = { integer: () => 0, bytes: (length: number) => Buffer.alloc(length, `${++this.#draws} `) };
    const log = { debug() {}, info() {}, warn };
    const listener = open({ broker, bulkhead: strictBulkhead(), clock: this.cluster.clock, log, random });
    let accept: Accept;
    const listen: Net['listen'] = async (_address, given) => {
      accept = given;
      return { port: 1883, close: async () => {} };
    };
    await listener.listen({ host: 'memory', port: 1883 }, { listen } as Net);
    return [listener, accept!];
  }

  /** The node's clients see their sockets close. The node does not. */
  kill(node: number): void {
    this.cluster.crash(node);
    for (const client of this.#clients) if (client.node === node) client.isClosed = true;
  }

  async restart(...nodes: number[]): Promise<void> {
    for (const node of nodes) await this.cluster.restart(node);
    await this.until(() => nodes.every((node) => this.cluster.node(node).cluster.isReady), 30_000);
    for (const node of nodes) await this.#serve(node);
  }

  /** Connects the client's socket to its node. */
  attach<Client extends MemoryClient>(client: Client, accept = this.#accept[client.node]!): Client {
    this.#clients.push(client);
    accept(client.socket);
    return client;
  }

  /** A client of another protocol. */
  other(node = 1): BrokerClient {
    return new BrokerClient(this.brokers[node]!, this.cluster);
  }

  async change(command: MetadataCommand): Promise<void> {
    let code: number | undefined;
    this.cluster.node(1).cluster.changeMetadata(command, (result) => {
      code = result?.code ?? -1;
    });
    await this.until(() => code !== undefined);
    if (code !== 0) throw new Error(`${command.kind} has the result ${code}`);
  }

  run(milliseconds = 100): Promise<void> {
    return this.cluster.clock.run(milliseconds);
  }

  async until(condition: () => boolean, milliseconds = 20_000): Promise<void> {
    if (!(await this.cluster.until(condition, milliseconds)))
      throw new Error(`not within ${milliseconds} ms: ${condition}`);
  }
}

/** A message of another protocol. */
export const foreign = (routingKey: string, body: string, properties: MessageProperties = {}, exchange = 'amq.topic') =>
  composeMessage(
    { exchange, routingKey, mandatory: false, properties, body: Buffer.from(body) },
    'guest',
  ) as PublishRequest;

export abstract class MemoryClient {
  readonly node: number;
  readonly socket: Connection;
  isClosed = false;
  readonly #world: DoorWorld;
  /** What the server has not read yet; null: the end of the socket. */
  readonly #sent: (Buffer | null)[] = [];
  /** What the client has not read yet; null: it reads at once. */
  #unread: Buffer[] | null = null;
  readonly #whenRead: (() => void)[] = [];
  #isPaused = false;

  constructor(world: DoorWorld, node: number) {
    this.#world = world;
    this.node = node;
    const socket = {
      ...{ bufferedBytes: 0, progress: 0, remoteAddress: '127.0.0.1:1', localAddress: '127.0.0.1:1883' },
      ...{ onData: (_: Buffer) => {}, onDrain() {}, onClose(_: Error | null) {} },
      write: (buffers: readonly Uint8Array[], sent?: () => void) => {
        const bytes = Buffer.concat(buffers);
        if (this.#unread === null) {
          if (!this.isClosed && sent !== undefined) world.cluster.clock.soon(sent);
          if (!this.isClosed) this.receive(bytes);
          return true;
        }
        this.#unread.push(bytes);
        if (sent !== undefined) this.#whenRead.push(sent);
        socket.bufferedBytes += bytes.length;
        return false;
      },
      pause: () => {
        this.#isPaused = true;
      },
      resume: () => {
        this.#isPaused = false;
        this.#pass();
      },
      close: () => {
        this.isClosed = true;
        this.#sent.length = 0;
        world.cluster.clock.after(0, () => socket.onClose(null));
      },
    };
    this.socket = socket;
  }

  protected abstract receive(bytes: Buffer): void;

  /** All that is written in one turn arrives as one chunk. */
  write(...pieces: Buffer[]): this {
    if (this.isClosed) return this;
    if (this.#sent.length === 0) this.#pass();
    for (const piece of pieces) this.#sent.push(piece);
    return this;
  }

  #pass(): void {
    this.#world.cluster.clock.after(0, () => {
      if (!this.#world.cluster.node(this.node).alive) return;
      while (!this.#isPaused && this.#sent.length > 0) {
        let bytes = 0;
        const end = this.#sent.findIndex((piece, at) => piece === null || ((bytes += piece.length) > 65_536 && at > 0));
        const pieces = this.#sent.splice(0, end < 0 ? this.#sent.length : Math.max(1, end));
        if (pieces[0] === null) this.socket.onClose(null);
        else this.socket.onData(Buffer.concat(pieces as Buffer[]));
      }
    });
  }

  /** Closes the socket after what was sent. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#sent.push(null);
    this.#pass();
  }

  stopReading(): void {
    this.#unread ??= [];
  }

  readAgain(): void {
    const unread = this.#unread ?? [];
    this.#unread = null;
    Object.assign(this.socket, { bufferedBytes: 0, progress: this.socket.progress + 1 });
    for (const bytes of unread) this.receive(bytes);
    for (const sent of this.#whenRead.splice(0)) sent();
    this.socket.onDrain();
  }
}
