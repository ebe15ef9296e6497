// A client of one node's broker, without sockets and frames: makes the calls of the AMQP front-end, and gets its events.

import type { Arguments } from '../../cluster/index.ts';
import type { Logins } from '../../node/access/logins.ts';
import type {
  BrokerChannel,
  ChannelEvents,
  Got,
  Outcome,
  Principal,
  Reply,
  StoredMessage,
} from '../../node/broker/api.ts';
import { Broker, type BrokerOptions } from '../../node/broker/broker.ts';
import type { ClientSession } from '../../node/broker/session.ts';
import { defaultSettings } from '../../node/settings/index.ts';
import { listOptions, pubSubOptions } from '../../node/settings/redis.ts';
import { testLimits } from './batches.ts';
import type { MemoryCluster, MemoryNode } from './memory-cluster.ts';

export interface Delivered {
  readonly consumer: number;
  readonly leaseOrdinal: number;
  readonly body: string;
  readonly redelivered: boolean;
  readonly deliveryCount: number;
}

export const textOf = ({ payload, bodyStart, bodyEnd, before }: StoredMessage): string =>
  Buffer.concat([...before, payload.subarray(bodyStart, bodyEnd)]).toString('utf8');

/** The broker of the node's current process. */
export const createBroker = (
  { cluster }: MemoryNode,
  memory: MemoryCluster,
  consumerWindow = 1000,
  logins?: Logins,
  more: Partial<BrokerOptions> = {},
): Broker =>
  new Broker(
    cluster,
    memory,
    {
      defaultUser: 'guest',
      defaultPassword: 'guest',
      loopbackUsers: [],
      consumerWindow,
      consumerRestMillisecondsMax: 20,
      reserveMax: 16,
      reserveMilliseconds: 10,
      reserveWaitMilliseconds: 10_000,
      selectingMax: 4096,
      selectingBytesMax: 2 ** 20,
      parkedMilliseconds: 100,
      lettersMilliseconds: 100,
      relayMilliseconds: 30_000,
      routesBytesMax: 768 * 1024,
      alarmBytesMax: 256 * 1024 * 1024,
      batchLimits: testLimits,
      argumentsBytesMax: 64 * 1024,
      consumerTimeoutMilliseconds: 0,
      removalMilliseconds: 10_000,
      lockedMilliseconds: 500,
      broadcastBacklogMax: 100_000,
      broadcastMilliseconds: 500,
      retainedMax: 100_000,
      lists: listOptions(defaultSettings()),
      pubSub: pubSubOptions(defaultSettings()),
      takeoverMilliseconds: 2_000,
      selectorLimits: { bytesMax: 4096, depthMax: 64, totalBytesMax: 1024 * 1024 },
      ...more,
    },
    logins,
  );

const settingsUser: Principal = { user: 'guest', uid: null, tags: [] };

export class BrokerClient {
  readonly connection: ClientSession;
  readonly channel: BrokerChannel;
  readonly delivered: Delivered[] = [];
  readonly confirmed: number[] = [];
  readonly nacked: number[] = [];
  readonly returned: string[] = [];
  readonly cancelled: number[] = [];
  shutdowns = 0;
  paused = false;
  /** The last reported alarm; null: none. */
  blocked: string | null = null;
  /** Deliveries wait while this is false; call `channel.deliveriesResumed` after setting it again. */
  canDeliver = true;
  readonly #memory: MemoryCluster;
  #tag = 0;

  /** `principal` omitted: the user of the settings, who may do everything. */
  constructor(
    broker: Broker,
    memory: MemoryCluster,
    principal: Principal = settingsUser,
    vhost = '/',
    protocol = 'test',
  ) {
    this.#memory = memory;
    const opened = broker.openSession(
      {
        principal,
        vhost,
        protocol,
        remoteAddress: '127.0.0.1',
        clientProperties: {},
      },
      {
        pause: () => {
          this.paused = true;
        },
        resume: () => {
          this.paused = false;
        },
        blocked: (reason) => {
          this.blocked = reason;
        },
        unblocked: () => {
          this.blocked = null;
        },
        shutdown: () => {
          this.shutdowns++;
        },
      },
    );
    if (!opened.ok) throw opened.error;
    this.connection = opened.value as ClientSession;
    this.channel = opened.value.openChannel(this.#events());
  }

  /** Waits for one answer; throws its error. */
  async ask<T>(question: (reply: Reply<T>) => void, milliseconds = 5_000): Promise<T> {
    let outcome: Outcome<T> | undefined;
    question((answer) => {
      outcome = answer;
    });
    if (!(await this.#memory.until(() => outcome !== undefined, milliseconds))) throw new Error('no answer');
    if (!outcome!.ok) throw outcome!.error;
    return outcome!.value;
  }

  declare(
    name: string,
    more: { durable?: boolean; exclusive?: boolean; autoDelete?: boolean; arguments?: Arguments } = {},
  ) {
    const declaration = { name, durable: true, exclusive: false, autoDelete: false, arguments: {}, ...more };
    return this.ask<{ name: string; messages: number; consumers: number }>((reply) =>
      this.channel.declareQueue(declaration, reply),
    );
  }

  state(name: string) {
    return this.ask<{ messages: number; consumers: number }>((reply) => this.channel.checkQueue(name, reply));
  }

  /** Publishes through the default exchange. Returns the tag and the result of `publish`. */
  publish(queue: string, body: string | Buffer, mandatory = false, priority = -1) {
    this.connection.received();
    const tag = ++this.#tag;
    const name = Buffer.from(queue, 'utf8');
    const key = Buffer.concat([Buffer.from([0, name.length]), name]);
    const bytes = Buffer.from(body);
    const publication = { exchange: '', routingKey: queue, key, mandatory, route: null };
    const traits = priority < 0 ? null : { moreKeys: [], received: null, priority, expiration: -1, wishes: null };
    const message = { properties: Buffer.alloc(2), body: [bytes], bodyBytes: bytes.length, traits };
    return { tag, answer: this.channel.publish({ publication, ...message }, tag) };
  }

  async consume(
    queue: string,
    { prefetch = 0, noAck = false, selector = undefined as string | undefined } = {},
  ): Promise<number> {
    const request = { queue, tag: 'c', noAck, exclusive: false, prefetch, arguments: {}, selector };
    const { consumer } = await this.ask<{ consumer: number }>((reply) => this.channel.consume(request, reply));
    return consumer;
  }

  get(queue: string, noAck = true): Promise<Got | null> {
    return this.ask<Got | null>((reply) => this.channel.get(queue, noAck, reply));
  }

  /** Settles everything that was delivered. */
  acceptAll(): void {
    for (const { consumer, leaseOrdinal } of this.delivered) this.channel.settle('accept', consumer, leaseOrdinal, 1);
  }

  get bodies(): string[] {
    return this.delivered.map(({ body }) => body);
  }

  close(): void {
    this.connection.close();
  }

  #events(): ChannelEvents {
    const client = this;
    return {
      confirmed: (first, last, ok) => {
        for (let tag = first; tag <= last; tag++) (ok ? this.confirmed : this.nacked).push(tag);
      },
      returned: (message) => this.returned.push(textOf(message)),
      publishFailed: (error) => {
        throw error;
      },
      deliver: (consumer, leaseOrdinal, message, redelivered, deliveryCount) =>
        this.delivered.push({ consumer, leaseOrdinal, body: textOf(message), redelivered, deliveryCount }),
      get canDeliver() {
        return client.canDeliver;
      },
      room: Number.POSITIVE_INFINITY,
      cancelled: (consumer) => this.cancelled.push(consumer),
    };
  }
}
