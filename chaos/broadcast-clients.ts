// Publishers and subscribers of one topic, with clean MQTT sessions and STOMP subscriptions. They reconnect after every failure, and report to a
// `BroadcastJudge`. The chaos suite runs them over TCP, and the simulator over its own network.
//
// State owned: the clients, each with its current connection and one timer.

import { BroadcastJudge, type Subscription } from './broadcast-judge.ts';
import {
  type BroadcastProtocol,
  type Conversation,
  publisherProtocols,
  subscriberProtocols,
} from './broadcast-protocols.ts';

export interface Link {
  write(bytes: Buffer): void;
  close(): void;
}

export interface LinkEvents {
  opened(link: Link): void;
  data(chunk: Buffer): void;
  /** The connection has ended, or could not be opened. */
  closed(): void;
}

export interface BroadcastPorts {
  /** Returns a function that connects the client to a node of the caller's choice. */
  dialerOf(client: string): (listener: BroadcastProtocol['listener'], events: LinkEvents) => void;
  after(milliseconds: number, task: () => void): { cancel(): void };
}

const unacknowledgedMax = 8;
const reconnectMilliseconds = 200;
const pingMilliseconds = 2_000;
/** A client disconnects after this many pings without a byte from the broker. */
const silentPingsMax = 3;

export class BroadcastClients {
  readonly judge = new BroadcastJudge();
  readonly #publishers: readonly Client[];
  readonly #all: readonly Client[];

  /** `name` is the topic, and the prefix of the clients' names. `subscribers`: how many there are of each kind. */
  constructor(name: string, subscribers: number, ports: BroadcastPorts) {
    const create = (role: string, protocol: BroadcastProtocol) =>
      new Client(`${name}-${protocol.name}-${role}`, name, role !== 'publisher', protocol, ports, this.judge);
    this.#publishers = publisherProtocols.map((protocol) => create('publisher', protocol));
    const roles = Array.from({ length: subscribers }, (_, i) => `subscriber${i + 1}`);
    this.#all = [...this.#publishers, ...roles.flatMap((role) => subscriberProtocols.map((one) => create(role, one)))];
  }

  /** No connected publisher waits for an acknowledgement. */
  get isIdle(): boolean {
    return this.#publishers.every(({ unacknowledged }) => unacknowledged === 0);
  }

  /** The clients that have never had an acknowledgement or a message: the run says nothing about them. */
  get unserved(): string[] {
    return this.#all.filter(({ wasServed }) => !wasServed).map(({ name }) => name);
  }

  get reconnects(): number {
    return this.#all.reduce((sum, { connections }) => sum + Math.max(0, connections - 1), 0);
  }

  /** Sends one message, if the publisher whose turn it is can send. */
  publish(turn: number): void {
    this.#publishers[turn % this.#publishers.length]!.publish();
  }

  dropAll(): void {
    for (const client of this.#all) client.reconnect();
  }

  stop(): void {
    for (const client of this.#all) client.stop();
  }
}

class Client {
  readonly name: string;
  unacknowledged = 0;
  wasServed = false;
  /** Connections that the broker has accepted. */
  connections = 0;
  readonly #topic: string;
  readonly #subscribes: boolean;
  readonly #protocol: BroadcastProtocol;
  readonly #ports: BroadcastPorts;
  readonly #judge: BroadcastJudge;
  readonly #dial: ReturnType<BroadcastPorts['dialerOf']>;
  /** Rises when a connection ends, so that its late events are ignored. */
  #attempt = 0;
  #link: Link | null = null;
  /** Null until the broker has accepted the connection. */
  #conversation: Conversation | null = null;
  #subscription: Subscription | null = null;
  #timer: { cancel(): void } | null = null;
  #silentPings = 0;

  constructor(
    name: string,
    topic: string,
    subscribes: boolean,
    protocol: BroadcastProtocol,
    ports: BroadcastPorts,
    judge: BroadcastJudge,
  ) {
    this.name = name;
    this.#topic = topic;
    this.#subscribes = subscribes;
    this.#protocol = protocol;
    this.#ports = ports;
    this.#judge = judge;
    this.#dial = ports.dialerOf(name);
    this.#connect();
  }

  publish(): void {
    if (this.#conversation === null || this.unacknowledged === unacknowledgedMax) return;
    this.unacknowledged++;
    this.#conversation.publish(this.#judge.send());
  }

  reconnect(): void {
    this.stop();
    this.#timer = this.#ports.after(reconnectMilliseconds, () => this.#connect());
  }

  stop(): void {
    this.#attempt++;
    this.#timer?.cancel();
    this.#link?.close();
    if (this.#subscription !== null) this.#subscription.isConnected = false;
    this.#link = this.#conversation = this.#subscription = null;
    this.unacknowledged = 0;
  }

  #connect(): void {
    const attempt = this.#attempt;
    let conversation: Conversation;
    this.#silentPings = 0;
    this.#ping();
    this.#dial(this.#protocol.listener, {
      opened: (link) => {
        if (attempt === this.#attempt) conversation = this.#begin(link);
        else link.close();
      },
      data: (chunk) => {
        if (attempt !== this.#attempt) return;
        this.#silentPings = 0;
        conversation.read(chunk);
      },
      closed: () => attempt === this.#attempt && this.reconnect(),
    });
  }

  #begin(link: Link): Conversation {
    this.#link = link;
    const conversation = this.#protocol.begin(this.name, this.#topic, (bytes) => link.write(bytes), {
      connected: () => {
        this.connections++;
        this.#conversation = conversation;
        if (this.#subscribes) conversation.subscribe();
      },
      subscribed: () => {
        this.#subscription = this.#judge.subscribe(this.name);
      },
      acknowledged: (number) => {
        this.wasServed = true;
        this.unacknowledged--;
        this.#judge.acknowledged.push(number);
      },
      received: (number) => {
        this.wasServed = true;
        this.#subscription?.received.add(number);
      },
    });
    return conversation;
  }

  #ping(): void {
    if (this.#silentPings++ === silentPingsMax) return this.reconnect();
    this.#conversation?.ping();
    this.#timer = this.#ports.after(pingMilliseconds, () => this.#ping());
  }
}
