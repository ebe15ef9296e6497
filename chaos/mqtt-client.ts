// A client of MQTT 3.1.1 with a lasting session: connects, and reconnects whenever its connection ends, until the client is stopped.
//
// State owned: the current connection, and its node. The caller keeps the state of the session. No packet of a connection reaches the caller after
// the end of that connection.

import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { generate, type Packet, parser } from 'mqtt-packet';

export interface MqttClientOptions {
  /** HOST:PORT of each node. */
  readonly brokers: readonly string[];
  readonly clientId: string;
  /** The node of the first connection, from 1 on. */
  readonly node: number;
  /** The client switches to the next node after each failure. */
  readonly roams: boolean;
  /** Each side disconnects a peer that is silent for three intervals. */
  readonly heartbeatSeconds: number;
}

export interface MqttSession {
  /** The broker has accepted a connection. */
  opened(node: number): void;
  packet(packet: Packet): void;
  /** Called every few milliseconds while the connection is open. */
  tick(): void;
  /** `graceful`: the client was stopped. */
  ended(graceful: boolean): void;
  /** The broker has broken the protocol. */
  nonsense(what: string): void;
}

const tickMilliseconds = 10;
const reconnectMilliseconds = 150;
const leaveMillisecondsMax = 1000;

export class MqttClient {
  readonly #options: MqttClientOptions;
  readonly #session: MqttSession;
  readonly #running: Promise<void>;
  #socket: Socket | null = null;
  #node: number;
  #nextNode: number;
  #isOpen = false;
  #isStopping = false;
  #opened = 0;

  constructor(options: MqttClientOptions, session: MqttSession) {
    this.#options = options;
    this.#session = session;
    this.#node = this.#nextNode = options.node;
    this.#running = this.#run();
  }

  /** The node that has accepted the current connection; 0: none. */
  get node(): number {
    return this.#isOpen && this.#socket?.destroyed === false ? this.#node : 0;
  }

  /** Number of connections after the first. */
  get reconnects(): number {
    return Math.max(0, this.#opened - 1);
  }

  send(packet: Packet): void {
    this.#socket?.write(generate(packet));
  }

  /** Breaks the connection as a failing network does. */
  drop(): void {
    this.#socket?.destroy();
  }

  /** Breaks the connection, and resumes the session at this node. */
  moveTo(node: number): void {
    this.#nextNode = node;
    this.drop();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    const { brokers, roams } = this.#options;
    while (!this.#isStopping) {
      this.#node = this.#nextNode;
      if (roams) this.#nextNode = (this.#node % brokers.length) + 1;
      await this.#useConnection();
      if (!this.#isStopping) await sleep(reconnectMilliseconds);
    }
  }

  async #useConnection(): Promise<void> {
    const { brokers, clientId, heartbeatSeconds } = this.#options;
    const { hostname: host, port } = new URL(`mqtt://${brokers[this.#node - 1]}`);
    const socket = connect({ host, port: Number(port), noDelay: true });
    this.#socket = socket;
    let [heardAt, pingedAt] = [performance.now(), performance.now()];
    const reader = parser();
    reader.on('packet', (packet) => socket.writable && this.#take(packet));
    reader.on('error', ({ message }: Error) => {
      this.#session.nonsense(`got a malformed packet: ${message}`);
      socket.destroy();
    });
    // The loop below notices the end.
    socket.on('error', () => {});
    socket.on('data', (chunk: Buffer) => {
      heardAt = performance.now();
      reader.parse(chunk);
    });
    // The broker waits one and a half times the keep alive.
    this.send({ cmd: 'connect', clientId, clean: false, keepalive: 2 * heartbeatSeconds });
    for (; !socket.destroyed && !this.#isStopping; await sleep(tickMilliseconds)) {
      const now = performance.now();
      if (now - heardAt > 3000 * heartbeatSeconds) socket.destroy();
      if (this.node === 0) continue;
      this.#session.tick();
      if (now - pingedAt < 500 * heartbeatSeconds) continue;
      pingedAt = now;
      this.send({ cmd: 'pingreq' });
    }
    const isLeaving = this.node !== 0;
    if (this.#isOpen) this.#session.ended(isLeaving);
    this.#isOpen = false;
    if (isLeaving) socket.end(generate({ cmd: 'disconnect' }));
    const deadline = performance.now() + leaveMillisecondsMax;
    while (isLeaving && !socket.destroyed && performance.now() < deadline) await sleep(tickMilliseconds);
    socket.destroy();
  }

  #take(packet: Packet): void {
    if (this.#isOpen) {
      if (packet.cmd !== 'pingresp') this.#session.packet(packet);
      return;
    }
    if (packet.cmd !== 'connack') this.#session.nonsense(`got ${packet.cmd} before CONNACK`);
    if (packet.cmd !== 'connack' || packet.returnCode !== 0) return this.drop();
    if (this.#opened > 0 && !packet.sessionPresent)
      this.#session.nonsense('reconnected and found that the broker had lost its persistent session');
    this.#opened++;
    this.#isOpen = true;
    this.#session.opened(this.#node);
  }
}
