// A cluster in memory whose nodes run bridges, and a target that answers as its test says.

import { type Arguments, isInForce, type MetadataCommand } from '../../cluster/index.ts';
import { KeySealer } from '../../node/access/access-keys.ts';
import type { Bulkhead } from '../../node/base/bulkhead.ts';
import { Bridges } from '../../node/bridges/bridges.ts';
import type { Answer, BridgeOptions, Headers, Post, Wire, WireEvents, WirePlace } from '../../node/bridges/ports.ts';
import { type PushDefinition, secretPushFields } from '../../node/bridges/pushes/definition.ts';
import { seal } from '../../node/bridges/sealed.ts';
import type { Principal } from '../../node/broker/api.ts';
import type { Broker } from '../../node/broker/broker.ts';
import { SharedClients } from '../../node/broker/shared-clients.ts';
import { clusterLimits } from '../../node/config/config.ts';
import { createDialects } from '../../node/doors/dialects.ts';
import { withDeath } from '../../node/message/deaths.ts';
import type { MessageProperties } from '../../node/message/fields.ts';
import { composeMessage } from '../../node/message/outgoing.ts';
import { readHeaders } from '../../node/message/properties.ts';
import type { PublishRequest } from '../../node/message/types.ts';
import { bridgeOptions } from '../../node/settings/bridges.ts';
import { defaultSettings } from '../../node/settings/index.ts';
import { BrokerClient, createBroker, textOf } from './broker-client.ts';
import { strictBulkhead } from './bulkhead.ts';
import { MemoryBlocks } from './memory-blocks.ts';
import { MemoryCluster } from './memory-cluster.ts';
import { queueSelectors } from './selectors.ts';

export interface Seen extends Post {
  readonly node: number;
  readonly at: number;
  readonly records: readonly { messageId: string; body: string }[];
  /** The bodies of its messages, joined by commas. */
  readonly text: string;
}

export const answer = (status: number, body: unknown = '', headers: Headers = {}): Answer => ({
  ...{ kind: 'answered', status, headers },
  body: Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)),
});
export const refused: Answer = { kind: 'unreached', reason: 'connection refused' };
export const timedOut: Answer = { kind: 'unanswered', reason: 'no answer in time' };
/** The answer of a function that names the messages with these bodies as failed. */
export const failing = ({ records }: Seen, ...bodies: string[]): Answer =>
  answer(200, {
    batchItemFailures: records
      .filter(({ body }) => bodies.includes(body))
      .map((one) => ({ itemIdentifier: one.messageId })),
  });
export const numbers = (count: number, from = 0): string[] => Array.from({ length: count }, (_, i) => `${from + i}`);

export class PushWorld {
  readonly memory: MemoryCluster;
  readonly blocks: MemoryBlocks;
  readonly sealer = new KeySealer('secret');
  /** By node, from 1 on. */
  readonly bridges: Bridges[] = [];
  readonly seen: Seen[] = [];
  readonly logged: string[] = [];
  /** Called when the request's time is over. */
  handler: (request: Seen) => Answer = () => answer(200);
  milliseconds: (request: Seen) => number = () => 5;
  dial?: (place: WirePlace, events: WireEvents, isAlive: () => boolean) => Wire;
  inFlight = 0;
  inFlightMax = 0;
  readonly brokers: Broker[] = [];

  private constructor(nodes: number) {
    this.memory = new MemoryCluster(nodes, 1, {
      streams: { ...clusterLimits(defaultSettings()).streams, closeMilliseconds: 5_000 },
    });
    this.blocks = new MemoryBlocks(this.memory.clock);
    this.memory.properties = { readHeaders, withDeath, selectors: queueSelectors };
  }

  /** Has the user `ann`, and the queues `q` and `dead`. */
  static async start(
    queue: Arguments = {},
    {
      nodes = 1,
      bulkhead = strictBulkhead(),
      ...options
    }: Partial<BridgeOptions> & { nodes?: number; bulkhead?: Bulkhead } = {},
  ): Promise<PushWorld> {
    const world = new PushWorld(nodes);
    const { memory } = world;
    await memory.start();
    await world.until(() => memory.nodes.every(({ cluster }) => isInForce('pushes', cluster.metadata.machineVersion)));
    for (const { node } of memory.nodes) world.#serve(node, bulkhead, options);
    await world.change({ kind: 'setUser', name: 'guest', tags: ['administrator'] });
    await world.change({ kind: 'setUser', name: 'ann', tags: [] });
    await world.allow('.*');
    await world.client().declare('dead');
    await world.client().declare('q', { arguments: queue });
    return world;
  }

  #serve(node: number, bulkhead: Bulkhead, options: Partial<BridgeOptions>): void {
    const row = this.memory.node(node);
    const { cluster } = row;
    const { clock } = this.memory;
    const broker = (this.brokers[node] = createBroker(row, this.memory));
    const clients = new SharedClients(broker, cluster, clock, { waitMilliseconds: 1_000 });
    const note = (_details: unknown, text?: string) => void this.logged.push(text!);
    let draws = 0;
    this.bridges[node] = new Bridges({
      ...{ cluster, broker, clock, bulkhead, sealer: this.sealer, log: { info: note, warn: note } },
      random: { integer: (bound) => (draws += 7_919) % bound, bytes: (length) => Buffer.alloc(length) },
      requests: { post: (post, done) => (row.alive ? this.#post(node, post, done) : () => {}) },
      wires: {
        open: (place, _vhost, events) => this.dial!(place, events, () => row.alive),
        isOwnBroker: ({ host }) => host === 'own.test',
      },
      blocks: this.blocks,
      dialects: createDialects(cluster, { clients, wall: () => clock.wall() }),
      clusterName: () => 'test',
      options: { ...bridgeOptions(defaultSettings()), ...options },
    });
    this.bridges[node].start();
  }

  #post(node: number, post: Post, done: (answer: Answer) => void): () => void {
    const { clock } = this.memory;
    const records: Seen['records'] = post.needsBody ? JSON.parse(`${post.body}`).Records : [];
    const text = post.needsBody ? records.map(({ body }) => body).join() : `${post.body}`;
    const request = { ...post, node, at: clock.now(), records, text };
    this.seen.push(request);
    this.inFlightMax = Math.max(this.inFlightMax, ++this.inFlight);
    const timer = clock.after(this.milliseconds(request), () => {
      this.inFlight--;
      if (this.memory.node(node).alive) done(this.handler(request));
    });
    return () => {
      this.inFlight--;
      timer.cancel();
    };
  }

  get texts(): string[] {
    return this.seen.map(({ text }) => text);
  }

  /** Milliseconds between the requests. */
  get gaps(): number[] {
    return this.seen.slice(1).map(({ at }, i) => at - this.seen[i]!.at);
  }

  get cluster() {
    return this.memory.nodes.find(({ alive }) => alive)!.cluster;
  }

  client(vhost = '/', principal?: Principal): BrokerClient {
    return new BrokerClient(this.brokers[this.cluster.node]!, this.memory, principal, vhost);
  }

  status(name = 'p') {
    const living = this.memory.nodes.filter(({ alive }) => alive);
    return living.flatMap(({ node }) => this.bridges[node]!.statuses()).find((one) => one.name === name);
  }

  async define(more: Partial<PushDefinition> = {}, name = 'p'): Promise<void> {
    const definition = { queue: 'q', url: 'http://target.test/in', user: 'ann', ...more };
    const userUid = this.cluster.metadata.access.user('ann')!.uid;
    const where = { vhost: '/', component: 'push', name };
    await this.change(seal(this.sealer, where, { definition, userUid }, secretPushFields));
    await this.run(150);
  }

  allow(read: string, write = '.*'): Promise<void> {
    return this.change({ kind: 'setPermission', user: 'ann', vhost: '/', configure: '', read, write });
  }

  async publish(bodies: readonly (string | Buffer)[], properties: MessageProperties = {}, queue = 'q'): Promise<void> {
    const client = this.client();
    for (const body of bodies) {
      const message = { exchange: '', routingKey: queue, mandatory: false, properties, body: Buffer.from(body) };
      client.channel.publish(composeMessage(message, 'guest') as PublishRequest, 0);
    }
    await client.state(queue);
  }

  /** Takes the ready messages of a queue, once dead letters have had time to arrive. */
  async drain(queue: string): Promise<string[]> {
    await this.run(200);
    const [client, bodies] = [this.client(), [] as string[]];
    for (let got = await client.get(queue); got !== null; got = await client.get(queue))
      bodies.push(textOf(got.message));
    return bodies;
  }

  /** Messages of `q`, leased ones included. */
  get depth(): number {
    const { shard, uid } = this.cluster.metadata.queue('/', 'q')!;
    let depth = Number.NaN;
    this.cluster.queueStatus(shard, uid, (status) => (depth = status!.ready + status!.unsettled));
    return depth;
  }

  async change(command: MetadataCommand): Promise<void> {
    let code: number | undefined;
    this.cluster.changeMetadata(command, (result) => (code = result?.code ?? -1));
    await this.until(() => code !== undefined);
    if (code !== 0) throw new Error(`${command.kind} has the result ${code}`);
  }

  run(milliseconds: number): Promise<void> {
    return this.memory.clock.run(milliseconds);
  }

  async until(condition: () => boolean, milliseconds = 60_000): Promise<void> {
    if (!(await this.memory.until(condition, milliseconds))) throw new Error(`not in time: ${condition}`);
  }
}
