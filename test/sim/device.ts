// A client of MQTT that survives every fault of the brokers: after each loss it connects to any node. Its codec is that of `mqtt-packet`.
//
// State owned: its socket, and one timer for the next attempt or the next PINGREQ.

import { generate, type IConnectPacket, type Packet, parser } from 'mqtt-packet';
import type { Connection, Net, Timer } from '../../cluster/ports.ts';
import { type ClientWorld, hostOf } from './actor.ts';

export const mqttPort = 1883;
const pingMilliseconds = 2_000;

export class Device {
  /** The connection has its CONNACK. */
  isOpen = false;
  /** Rises with each attempt to connect, and with each end. */
  connection = 0;
  /** The node of the latest attempt. */
  node = 0;
  will: (() => NonNullable<IConnectPacket['will']>) | null = null;
  readonly #world: ClientWorld;
  readonly #name: string;
  readonly #net: Net;
  readonly #connect: Pick<IConnectPacket, 'clientId' | 'clean'>;
  readonly #received: (packet: Packet) => void;
  #socket: Connection | null = null;
  #timer: Timer | null = null;
  #silentPings = 0;

  /** `received` gets the packets of the present connection, from a CONNACK that accepts it on. */
  constructor(world: ClientWorld, name: string, clean: boolean, received: (packet: Packet) => void) {
    this.#world = world;
    this.#name = name;
    this.#net = world.clientNet(name);
    this.#connect = { clientId: name, clean };
    this.#received = received;
    this.drop();
  }

  send(packet: Packet): void {
    this.#socket?.write([generate(packet)]);
  }

  /** Closes the socket without a DISCONNECT, and connects again. */
  drop(): void {
    this.stop();
    this.#timer = this.#world.clock.after(100 + this.#world.random.integer(400), () => this.#open());
  }

  stop(): void {
    this.connection++;
    this.isOpen = false;
    this.#timer?.cancel();
    this.#socket?.close();
    this.#socket = null;
  }

  #open(): void {
    const { random, trace } = this.#world;
    const nodes = this.#world.nodesToTry();
    this.node = nodes[random.integer(nodes.length)]!;
    const host = hostOf(this.node);
    const attempt = this.connection;
    trace.line(this.#name, `connects to ${host}`);
    this.#silentPings = 0;
    this.#ping();
    this.#net.connect({ host, port: mqttPort }, (error, socket) => {
      if (attempt !== this.connection) return socket?.close();
      if (error !== null || !socket) return this.drop();
      const reader = parser().on('packet', (packet) => attempt === this.connection && this.#take(packet));
      socket.onData = (chunk) => void reader.parse(chunk);
      socket.onClose = () => attempt === this.connection && this.drop();
      this.#socket = socket;
      this.send({ cmd: 'connect', keepalive: 30, ...this.#connect, ...(this.will && { will: this.will() }) });
    });
  }

  #take(packet: Packet): void {
    this.#silentPings = 0;
    const what = packet.cmd === 'publish' ? ` ${packet.topic} ${packet.payload}${packet.dup ? ' dup' : ''}` : '';
    this.#world.trace.line(this.#name, `gets ${packet.cmd} ${packet.messageId ?? ''}${what}`);
    if (packet.cmd === 'connack' && packet.returnCode !== 0) return this.drop();
    this.isOpen = true;
    this.#received(packet);
  }

  #ping(): void {
    if (this.#silentPings++ === 3) return this.drop();
    this.send({ cmd: 'pingreq' });
    this.#timer = this.#world.clock.after(pingMilliseconds, () => this.#ping());
  }
}
