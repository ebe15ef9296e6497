// A cluster in memory whose nodes speak Redis's protocol, and clients that send exactly what a test wants.

import type { QueueStatus } from '../../cluster/index.ts';
import { redisOptions } from '../../node/doors/redis/door.ts';
import { createRedisServer } from '../../node/doors/redis/server.ts';
import { defaultSettings, type Settings } from '../../node/settings/index.ts';
import { listOptions, pubSubOptions } from '../../node/settings/redis.ts';
import { DoorWorld, MemoryClient, type Terms } from './door-world.ts';
import { statusOf } from './memory-cluster.ts';
import { encodeCommand, type Reply, replyReader, type Word } from './resp.ts';

type Command = string | readonly Word[];

export class RedisWorld extends DoorWorld {
  static start(terms: Terms & { readonly settings?: Partial<Settings> } = {}): Promise<RedisWorld> {
    const settings = { ...defaultSettings(), ...terms.settings };
    const broker = { lists: listOptions(settings), pubSub: pubSubOptions(settings), ...terms.broker };
    return new RedisWorld({ ...terms, broker }, (node) => createRedisServer(redisOptions(settings), node)).begin();
  }

  connect(node = 1): RedisScript {
    return this.attach(new RedisScript(this, node));
  }

  /** After a moment. Undefined: there is no such queue. */
  async status(queue: string): Promise<QueueStatus | undefined> {
    await this.run();
    const node = this.cluster.nodes.find(({ alive }) => alive)!;
    const record = node.cluster.metadata.queue('/', queue);
    return record && statusOf(node, record);
  }
}

/** Connects to a node of a world that speaks another protocol. */
export async function redisIn(world: DoorWorld, node: number): Promise<RedisScript> {
  const [, accept] = await world.openDoor(node, (parts) => createRedisServer(redisOptions(defaultSettings()), parts));
  return world.attach(new RedisScript(world, node), accept);
}

export class RedisScript extends MemoryClient {
  /** Replies that were not taken yet. */
  readonly replies: Reply[] = [];
  /** All replies as they were written. */
  readonly raw: string[] = [];
  readonly #world: DoorWorld;
  readonly #read = replyReader((reply, raw) => {
    this.replies.push(reply);
    this.raw.push(raw);
  });

  constructor(world: DoorWorld, node: number) {
    super(world, node);
    this.#world = world;
  }

  protected receive(bytes: Buffer): void {
    this.#read(bytes);
  }

  send(...commands: readonly Command[]): this {
    for (const command of commands) this.write(encodeCommand(command));
    return this;
  }

  /** Waits for so many replies, or for the end of the socket. */
  async take(count = 1): Promise<Reply[]> {
    await this.#world.until(() => this.isClosed || this.replies.length >= count, 120_000);
    return this.replies.splice(0, count);
  }

  /** Sends the commands as one pipeline. */
  all(...commands: readonly Command[]): Promise<Reply[]> {
    return this.send(...commands).take(commands.length);
  }

  /** As `all`: the last reply. */
  async ask(...commands: readonly Command[]): Promise<Reply | undefined> {
    return (await this.all(...commands))[commands.length - 1];
  }
}
