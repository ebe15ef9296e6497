// A cluster in memory whose nodes speak MQTT, and clients that send exactly what a test wants. Their codec is that of `mqtt-packet`.

import {
  generate,
  type IConnackPacket,
  type IConnectPacket,
  type IPublishPacket,
  type ISubscribePacket,
  type ISubscription,
  type Packet,
  parser,
} from 'mqtt-packet';
import { type ClusterLimits, type Connection, isInForce, type Net, type TenantCommand } from '../../cluster/index.ts';
import type { MachineVersions } from '../../cluster/machine/versions.ts';
import { type Logins, refusedLogin } from '../../node/access/logins.ts';
import type { Broker, BrokerOptions } from '../../node/broker/broker.ts';
import type { Listener } from '../../node/doors/listener/listener.ts';
import { mqttOptions } from '../../node/doors/mqtt/door.ts';
import type { MqttOptions } from '../../node/doors/mqtt/options.ts';
import { createMqttServer } from '../../node/doors/mqtt/server.ts';
import { withDeath } from '../../node/message/deaths.ts';
import type { MessageProperties } from '../../node/message/fields.ts';
import { composeMessage } from '../../node/message/outgoing.ts';
import { readHeaders } from '../../node/message/properties.ts';
import type { PublishRequest } from '../../node/message/types.ts';
import { defaultSettings } from '../../node/settings/index.ts';
import { BrokerClient, createBroker } from './broker-client.ts';
import { strictBulkhead } from './bulkhead.ts';
import { MemoryCluster } from './memory-cluster.ts';

interface Terms {
  readonly nodes?: number;
  readonly seed?: number;
  readonly mqtt?: Partial<MqttOptions>;
  readonly broker?: Partial<BrokerOptions>;
  readonly limits?: Partial<ClusterLimits>;
  readonly versions?: MachineVersions;
}

export class MqttWorld {
  readonly cluster: MemoryCluster;
  /** By node, from 1 on. */
  readonly brokers: Broker[] = [];
  readonly listeners: Listener[] = [];
  readonly warnings: string[] = [];
  readonly #terms: Terms;
  readonly #accept: ((socket: Connection) => void)[] = [];
  readonly #devices: Device[] = [];
  #draws = 0;

  private constructor(terms: Terms) {
    this.#terms = terms;
    this.cluster = new MemoryCluster(terms.nodes ?? 3, terms.seed ?? 1, terms.limits);
    this.cluster.machineVersions = terms.versions;
    this.cluster.properties = { readHeaders, withDeath };
  }

  static async start(terms: Terms = {}): Promise<MqttWorld> {
    const world = new MqttWorld(terms);
    await world.cluster.start();
    const isRaised = () =>
      world.cluster.nodes.every(({ cluster }) => isInForce('sessions', cluster.metadata.machineVersion));
    if (terms.versions === undefined) await world.until(isRaised);
    for (const { node } of world.cluster.nodes) await world.#serve(node);
    return world;
  }

  async #serve(node: number): Promise<void> {
    const row = this.cluster.node(node);
    const { cluster } = row;
    // The password of each user is its name. `guest` may do everything.
    const logins: Logins = {
      login: (user, password, _address, reply) => {
        const uid = user === 'guest' ? null : cluster.metadata.access.user(user)?.uid;
        const isRight = uid !== undefined && (password ?? user) === user;
        reply(isRight ? { ok: true, value: { user, uid, tags: [] } } : refusedLogin('wrong'));
      },
    };
    const broker = createBroker(row, this.cluster, 1000, logins, this.#terms.broker);
    broker.answerOthers();
    const warn = (details: object, message: string) => void this.warnings.push(`${message} ${JSON.stringify(details)}`);
    const options = { ...mqttOptions(defaultSettings()), ...this.#terms.mqtt };
    const random = { integer: () => 0, bytes: (length: number) => Buffer.alloc(length, `${++this.#draws} `) };
    const log = { debug() {}, info() {}, warn };
    const listener = createMqttServer(options, {
      broker,
      bulkhead: strictBulkhead(),
      clock: this.cluster.clock,
      log,
      random,
    });
    const listen: Net['listen'] = async (_address, accept) => {
      this.#accept[node] = accept;
      return { port: 1883, close: async () => {} };
    };
    await listener.listen({ host: 'memory', port: 1883 }, { listen } as Net);
    [this.brokers[node], this.listeners[node]] = [broker, listener];
  }

  /** The node's clients see their sockets close. The node does not. */
  kill(node: number): void {
    this.cluster.crash(node);
    for (const device of this.#devices) if (device.node === node) device.isClosed = true;
  }

  async restart(node: number): Promise<void> {
    await this.cluster.restart(node);
    await this.until(() => this.cluster.node(node).cluster.isReady, 30_000);
    await this.#serve(node);
  }

  /** A socket on which nothing was sent yet. */
  socket(node = 1, protocolVersion = 4): Device {
    const device = new Device(this, node, protocolVersion);
    this.#devices.push(device);
    this.#accept[node]!(device.socket);
    return device;
  }

  /** Sends CONNECT, and waits for its answer or the end of the socket. */
  async connect(node = 1, more: Partial<IConnectPacket> = {}): Promise<Device> {
    const device = this.socket(node, more.protocolVersion).send({
      cmd: 'connect',
      clientId: '',
      keepalive: 0,
      ...more,
    });
    await this.until(() => device.connack !== null || device.isClosed);
    return device;
  }

  /** As `connect`, with MQTT 5. */
  connect5(node = 1, more: Partial<IConnectPacket> = {}): Promise<Device> {
    return this.connect(node, { protocolVersion: 5, ...more });
  }

  /** A client of another protocol. */
  other(node = 1): BrokerClient {
    return new BrokerClient(this.brokers[node]!, this.cluster);
  }

  async change(command: TenantCommand): Promise<void> {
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

export class Device {
  readonly node: number;
  readonly socket: Connection;
  /** All but CONNACK and PUBLISH. */
  readonly answers: Packet[] = [];
  readonly messages: IPublishPacket[] = [];
  connack: { readonly code: number | undefined; readonly isPresent: boolean } | null = null;
  /** The properties of the CONNACK. */
  granted: IConnackPacket['properties'];
  isClosed = false;
  /** Answers PUBLISH and PUBREL. */
  acknowledges = true;
  /** Answers PUBREC. */
  releases = true;
  readonly #world: MqttWorld;
  readonly #dialect: { readonly protocolVersion: number };
  readonly #parser: ReturnType<typeof parser>;
  /** What the server has not read yet; null: the end of the socket. */
  readonly #sent: (Buffer | null)[] = [];
  /** What the client has not read yet; null: it reads at once. */
  #unread: Buffer[] | null = null;
  #isPaused = false;
  #lastId = 0;

  constructor(world: MqttWorld, node: number, protocolVersion: number) {
    this.#dialect = { protocolVersion };
    this.#parser = parser(this.#dialect);
    this.#world = world;
    this.node = node;
    this.#parser.on('packet', (packet) => this.#take(packet));
    this.#parser.on('error', (error) => {
      throw error;
    });
    const socket = {
      ...{ bufferedBytes: 0, progress: 0, remoteAddress: '127.0.0.1:1', localAddress: '127.0.0.1:1883' },
      ...{ onData: (_: Buffer) => {}, onDrain() {}, onClose(_: Error | null) {} },
      write: (buffers: readonly Uint8Array[]) => {
        const bytes = Buffer.concat(buffers);
        if (this.#unread === null) return this.isClosed || this.#parser.parse(bytes) >= 0;
        this.#unread.push(bytes);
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

  #take(packet: Packet): void {
    const { cmd, messageId = 0 } = packet;
    if (cmd === 'connack') {
      this.connack = { code: packet.returnCode ?? packet.reasonCode, isPresent: packet.sessionPresent };
      this.granted = packet.properties;
    } else if (cmd === 'publish') this.messages.push(packet);
    else this.answers.push(packet);
    if (cmd === 'pubrec' && this.releases && (packet.reasonCode ?? 0) < 0x80) this.send({ cmd: 'pubrel', messageId });
    if (!this.acknowledges) return;
    if (cmd === 'pubrel') this.send({ cmd: 'pubcomp', messageId });
    if (cmd === 'publish' && packet.qos > 0) this.send({ cmd: packet.qos === 1 ? 'puback' : 'pubrec', messageId });
  }

  /** The reason code of the server's DISCONNECT. */
  get goodbye(): number | undefined {
    return this.answers.find((packet) => packet.cmd === 'disconnect')?.reasonCode;
  }

  /** Reason codes of the acknowledgements of one type. */
  reasonsOf(cmd: 'puback' | 'pubrec' | 'pubrel' | 'pubcomp'): (number | undefined)[] {
    return this.answers.flatMap((packet) => (packet.cmd === cmd ? [packet.reasonCode] : []));
  }

  /** All that is sent in one turn arrives as one chunk. */
  send(...packets: (Packet | Buffer)[]): this {
    if (this.isClosed) return this;
    if (this.#sent.length === 0) this.#pass();
    for (const packet of packets) this.#sent.push(Buffer.isBuffer(packet) ? packet : generate(packet, this.#dialect));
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
    for (const bytes of unread) this.#parser.parse(bytes);
    this.socket.onDrain();
  }

  /** Returns the packet identifier. */
  publish(topic: string, payload: string | Buffer, more: Partial<IPublishPacket> = {}): number {
    this.#lastId = (this.#lastId % 0xffff) + 1;
    this.send({ cmd: 'publish', topic, payload, qos: 1, dup: false, retain: false, messageId: this.#lastId, ...more });
    return this.#lastId;
  }

  async retain(topic: string, payload: string | Buffer): Promise<void> {
    await this.#answer('puback', this.publish(topic, payload, { retain: true }));
  }

  /** Returns the return codes; none if the connection has ended. */
  async subscribe(
    filters: string | readonly string[],
    qos: 0 | 1 | 2 = 1,
    { properties, ...options }: Partial<ISubscription> & Pick<ISubscribePacket, 'properties'> = {},
  ): Promise<unknown[]> {
    const subscriptions = [filters].flat().map((topic) => ({ topic, qos, ...options }));
    this.send({ cmd: 'subscribe', messageId: ++this.#lastId, subscriptions, ...(properties && { properties }) });
    const answer = await this.#answer('suback', this.#lastId);
    return answer?.cmd === 'suback' ? answer.granted : [];
  }

  async unsubscribe(...unsubscriptions: string[]): Promise<Packet | undefined> {
    this.send({ cmd: 'unsubscribe', messageId: ++this.#lastId, unsubscriptions });
    return this.#answer('unsuback', this.#lastId);
  }

  async #answer(cmd: string, id: number): Promise<Packet | undefined> {
    const find = () => this.answers.findLast((packet) => packet.cmd === cmd && packet.messageId === id);
    await this.#world.until(() => this.isClosed || find() !== undefined);
    return find();
  }

  /** Identifiers of the answers of one type. */
  idsOf(cmd: Packet['cmd']): (number | undefined)[] {
    return this.answers.filter((packet) => packet.cmd === cmd).map(({ messageId }) => messageId);
  }

  get bodies(): string[] {
    return this.messages.map(({ payload }) => payload.toString());
  }

  /** Returns the messages since the last call, after a moment: `topic body q1 retain dup`. */
  async heard(): Promise<string[]> {
    await this.#world.run();
    return this.messages
      .splice(0)
      .map(
        ({ topic, payload, qos, retain, dup }) =>
          `${topic} ${payload} q${qos}${retain ? ' retain' : ''}${dup ? ' dup' : ''}`,
      );
  }
}
