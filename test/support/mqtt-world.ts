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
import { mqttOptions } from '../../node/doors/mqtt/door.ts';
import type { MqttOptions } from '../../node/doors/mqtt/options.ts';
import { createMqttServer } from '../../node/doors/mqtt/server.ts';
import { defaultSettings } from '../../node/settings/index.ts';
import { DoorWorld, MemoryClient, type Terms } from './door-world.ts';

export class MqttWorld extends DoorWorld {
  static start(terms: Terms & { readonly mqtt?: Partial<MqttOptions> } = {}): Promise<MqttWorld> {
    const options = { ...mqttOptions(defaultSettings()), ...terms.mqtt };
    return new MqttWorld(terms, (node) => createMqttServer(options, node)).begin();
  }

  /** A socket on which nothing was sent yet. */
  socket(node = 1, protocolVersion = 4): Device {
    return this.attach(new Device(this, node, protocolVersion));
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
}

export class Device extends MemoryClient {
  /** All but CONNACK and PUBLISH. */
  readonly answers: Packet[] = [];
  readonly messages: IPublishPacket[] = [];
  connack: { readonly code: number | undefined; readonly isPresent: boolean } | null = null;
  /** The properties of the CONNACK. */
  granted: IConnackPacket['properties'];
  /** Answers PUBLISH and PUBREL. */
  acknowledges = true;
  /** Answers PUBREC. */
  releases = true;
  readonly #world: MqttWorld;
  readonly #dialect: { readonly protocolVersion: number };
  readonly #parser: ReturnType<typeof parser>;
  #lastId = 0;

  constructor(world: MqttWorld, node: number, protocolVersion: number) {
    super(world, node);
    this.#dialect = { protocolVersion };
    this.#parser = parser(this.#dialect);
    this.#world = world;
    this.#parser.on('packet', (packet) => this.#take(packet));
    this.#parser.on('error', (error) => {
      throw error;
    });
  }

  protected receive(bytes: Buffer): void {
    this.#parser.parse(bytes);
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

  send(...packets: (Packet | Buffer)[]): this {
    return this.write(...packets.map((packet) => (Buffer.isBuffer(packet) ? packet : generate(packet, this.#dialect))));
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
