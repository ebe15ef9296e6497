// A cluster in memory whose nodes have the door for Kafka's clients, and a client that sends exactly what a test wants.

import { EventEmitter } from 'node:events';
import { connect, type Socket } from 'node:net';
import { groupKinds } from '../../cluster/machine/kinds.ts';
import type { MachineVersions } from '../../cluster/machine/versions.ts';
import { createClock, createNet, createRandom } from '../../cluster/os/index.ts';
import type { Logins } from '../../node/access/logins.ts';
import type { AuditEntry } from '../../node/broker/api.ts';
import type { Broker } from '../../node/broker/broker.ts';
import type { KafkaOptions } from '../../node/doors/kafka/client.ts';
import { kafkaOptions } from '../../node/doors/kafka/door.ts';
import type { Api } from '../../node/doors/kafka/schemas/api.ts';
import { apiVersions } from '../../node/doors/kafka/schemas/connecting.ts';
import { createKafkaServer } from '../../node/doors/kafka/server.ts';
import { MessageReader } from '../../node/doors/kafka/wire/reader.ts';
import { MessageWriter } from '../../node/doors/kafka/wire/writer.ts';
import type { Listener } from '../../node/doors/listener/listener.ts';
import { createRecordFormat } from '../../node/message/kafka-batch/keyed.ts';
import { defaultSettings } from '../../node/settings/index.ts';
import { testLimits } from './batches.ts';
import { createBroker } from './broker-client.ts';
import { strictBulkhead } from './bulkhead.ts';
import { MemoryCluster } from './memory-cluster.ts';

const listening = {
  connectionsMax: 100,
  handshakeMilliseconds: 5_000,
  closeMilliseconds: 500,
  sendTimeoutMilliseconds: 5_000,
  socketBufferBytesMax: 1024 * 1024,
};

export const transactionLimits = {
  millisecondsMax: 900_000,
  idsMax: 160_000,
  idBytesMax: 512,
  partitionsMax: 10_000,
  rowsMax: 1_000_000,
};

export const groupLimits = {
  ...kafkaOptions(defaultSettings(), '').groups,
  membersMax: 10,
  bytesMax: 1024 * 1024,
  delayMilliseconds: 0,
};

const addressOf = (node: number): string => `n${node}.example:9092`;

export class KafkaWorld {
  readonly cluster: MemoryCluster;
  readonly brokers: Broker[] = [];
  readonly ports: number[] = [];
  readonly warnings: string[] = [];
  readonly audit: AuditEntry[] = [];
  readonly listeners: Listener[] = [];
  readonly #speakers: KafkaSpeaker[] = [];
  #isOver = false;
  #running: Promise<void> = Promise.resolve();

  private constructor(nodes: number, seed: number) {
    this.cluster = new MemoryCluster(nodes, seed, { shards: 2 });
    this.cluster.groupKinds = groupKinds;
    this.cluster.properties = { ...this.cluster.properties, recordFormat: createRecordFormat(testLimits) };
    this.cluster.doorsOf = (node) => ({ kafka: addressOf(node) });
  }

  static async start(
    nodes: number,
    seed: number,
    given: Partial<KafkaOptions & typeof listening> = {},
    logins?: Logins,
    bulkhead = strictBulkhead(),
    versions?: MachineVersions,
  ): Promise<KafkaWorld> {
    const world = new KafkaWorld(nodes, seed);
    world.cluster.machineVersions = versions;
    await world.cluster.start();
    for (const row of world.cluster.nodes) {
      const broker = createBroker(row, world.cluster, 1000, logins, { note: (entry) => world.audit.push(entry) });
      const warn = (details: object, message: string) =>
        void world.warnings.push(`${message} ${JSON.stringify(details)}`);
      const log = { debug() {}, info() {}, warn };
      const options = {
        requestBytesMax: 4 * 1024 * 1024,
        requestItemsMax: 50_000,
        requestPartitionsMax: 10_000,
        handshakeRequestsMax: 20,
        groupProtocolsMax: 100,
        coordinatorMilliseconds: 10_000,
        requestsBytesMax: 16 * 1024 * 1024,
        fetchBytesMax: 1024 * 1024,
        ...testLimits,
        partitions: 1,
        retentionMilliseconds: 7 * 24 * 3600 * 1000,
        createsTopics: true,
        addresses: { kafka: addressOf(row.node) },
        outsidePort: 0,
        groups: groupLimits,
        transactions: transactionLimits,
        ...given,
      };
      const ports = { clock: createClock(), random: createRandom() };
      const listener = createKafkaServer({ ...listening, ...options }, { ...ports, broker, bulkhead, log });
      world.listeners.push(listener);
      world.brokers.push(broker);
      world.ports.push(await listener.listen({ host: '127.0.0.1', port: 0 }, createNet()));
    }
    world.#running = (async () => {
      for (; !world.#isOver; await new Promise((resolve) => setTimeout(resolve, 1))) await world.cluster.clock.run(5);
    })();
    return world;
  }

  connect(node = 1): KafkaSpeaker {
    const speaker = new KafkaSpeaker(this.ports[node - 1]!);
    this.#speakers.push(speaker);
    return speaker;
  }

  async close(): Promise<void> {
    for (const speaker of this.#speakers) speaker.end();
    await Promise.all(this.listeners.map((listener) => listener.close()));
    this.#isOver = true;
    await this.#running;
  }
}

export class KafkaSpeaker {
  /** Resolves when the node has ended the connection. */
  readonly ended: Promise<void>;
  readonly #socket: Socket;
  readonly #waiting: ((frame: Buffer | null) => void)[] = [];
  #received: Buffer = Buffer.alloc(0);
  #number = 0;

  /** `to`: a port, or a socket that is connected to one. */
  constructor(to: number | Socket) {
    this.#socket = typeof to === 'number' ? connect(to, '127.0.0.1') : to;
    this.#socket.on('data', (chunk: Buffer) => {
      this.#received = Buffer.concat([this.#received, chunk]);
      while (this.#received.length >= 4 && this.#received.length >= 4 + this.#received.readUInt32BE(0)) {
        const end = 4 + this.#received.readUInt32BE(0);
        this.#waiting.shift()?.(this.#received.subarray(4, end));
        this.#received = this.#received.subarray(end);
      }
    });
    this.#socket.on('error', () => {});
    this.ended = new Promise((resolve) => {
      this.#socket.on('close', () => {
        for (const tell of this.#waiting.splice(0)) tell(null);
        resolve();
      });
    });
  }

  send(bytes: Buffer): void {
    this.#socket.write(bytes);
  }

  /** The next frame; null: the connection has ended. */
  frame(): Promise<Buffer | null> {
    return new Promise((resolve) => {
      if (this.#socket.destroyed) resolve(null);
      else this.#waiting.push(resolve);
    });
  }

  /** Sends a request, and returns the answer; null: the node has ended the connection. */
  async ask<Q, A>(api: Api<Q, A>, version: number, request: NoInfer<Q>): Promise<A | null> {
    const answer = this.frame();
    const number = ++this.#number;
    this.send(requestOf(api, version, request, number));
    const frame = await answer;
    if (frame === null) return null;
    if (frame.readInt32BE(0) !== number) throw new Error('an answer to another request');
    const reader = new MessageReader(frame, 4, version);
    reader.isFlexible = version >= api.flexibleSince;
    if (api.key !== apiVersions.key) reader.tags();
    const value = api.answer.read(reader);
    if (reader.at !== frame.length) throw new Error(`${frame.length - reader.at} bytes after the answer`);
    return value;
  }

  end(): void {
    this.#socket.destroy();
  }
}

/** A speaker on a connection in memory. Pass what arrives to `receive`, and null at the end. */
export function speakerInMemory(write: (bytes: Buffer) => void, close: () => void) {
  const receive = (bytes: Buffer | null): void => {
    if (socket.destroyed) return;
    socket.destroyed = bytes === null;
    socket.emit(bytes === null ? 'close' : 'data', bytes);
  };
  const destroy = () => {
    close();
    receive(null);
  };
  const socket = Object.assign(new EventEmitter(), { destroyed: false, write, destroy });
  return { speaker: new KafkaSpeaker(socket as unknown as Socket), receive };
}

export function requestOf<Q>(api: Api<Q, never> | Api<Q>, version: number, request: Q, number: number): Buffer {
  const isFlexible = version >= api.flexibleSince;
  // The head of a request has the name of the client in the old encoding, whatever follows.
  const head = Buffer.alloc(14);
  head.writeInt16BE(api.key, 4);
  head.writeInt16BE(version, 6);
  head.writeInt32BE(number, 8);
  head.writeInt16BE(0, 12);
  const writer = new MessageWriter(version, isFlexible);
  writer.tags();
  api.request.write(writer, request);
  const body = Buffer.concat(writer.finish()).subarray(4);
  head.writeUInt32BE(head.length - 4 + body.length, 0);
  return Buffer.concat([head, body]);
}
