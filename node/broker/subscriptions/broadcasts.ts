// The subscriptions of this process that end with their connections. They are in no metadata, so they cost other nodes nothing.
//
//   amq.topic ──► a volatile queue for each process and virtual host ──► its one consumer, the hub ──► the hub's patterns ──► subscribers
//
// A confirm waits until each of these queues has the message, or its process was fenced, which disconnects its subscribers.
//
// State owned: a hub for each virtual host with subscribers; what the processes tell each other about hubs.

import { broadcastExchange, type MetadataView, type Route } from '../../../cluster/index.ts';
import type { BrokerContext, SessionContext } from '../context.ts';
import type { SubscribedKeys } from './api.ts';
import { Hub, type HubOwner } from './hub.ts';

const question = 'broadcasts passed on';
const keysQuestion = 'binding keys of a hub';
const notice = 'a hub opens';
const noHeaders = () => ({});

/** Returns the queues and hubs that get a message of `amq.topic` without headers. */
export const routeOf = ({ broker, vhost }: SessionContext, routingKey: string): Route =>
  broker.cluster.metadata.route(vhost, broadcastExchange, routingKey, noHeaders, []) ?? { shards: [] };

/** True if a queue is bound to `amq.topic` with exactly this pattern. */
export const isBound = ({ broker, vhost }: SessionContext, pattern: string): boolean =>
  broker.cluster.metadata.hasPattern(vhost, broadcastExchange, pattern);

/** Returns the processes that get these broadcasts. */
export const processesOf = (metadata: MetadataView, hubs: Route['shards']): number[] =>
  hubs.flatMap(({ queues }) => metadata.queueByUid(queues[0]!)?.home?.node ?? []);

export class Broadcasts {
  readonly #broker: BrokerContext;
  /** By the uid of the virtual host. */
  readonly #hubs = new Map<number, Hub>();
  /** The virtual hosts of hubs that open for a client of Redis, in any process, by the names of their queues. */
  readonly #opening = new Map<string, string>();

  constructor(broker: BrokerContext) {
    this.#broker = broker;
  }

  /** Answers the questions of all processes from now on. */
  answerOthers(): void {
    const { cluster, clock, options } = this.#broker;
    cluster.answer(notice, (body) => {
      const [vhost, name] = body as [string, string];
      this.#opening.set(name, vhost);
      clock.after(options.broadcastMilliseconds, () => this.#opening.delete(name));
    });
    cluster.answer(keysQuestion, (vhost) => {
      const uid = cluster.metadata.vhost(vhost as string)?.uid;
      return (uid === undefined ? undefined : this.#hubs.get(uid))?.bindingKeys ?? [];
    });
    cluster.answer(question, async (body) => {
      const queue = cluster.metadata.queue(...(body as [vhost: string, name: string]));
      const pipe = queue && cluster.pipe(queue.shard);
      if (pipe?.isStalled === false) await new Promise((done) => pipe.whenApplied(this, done));
    });
  }

  /** As `BrokerApi.subscribedKeys`. */
  async subscribedKeys(vhost: string): Promise<SubscribedKeys> {
    const { cluster, options } = this.#broker;
    const hubs = cluster.metadata.route(vhost, broadcastExchange, '', noHeaders, [])?.broadcasts ?? [];
    const asked = { nodes: processesOf(cluster.metadata, hubs), milliseconds: options.pubSub.questionMilliseconds };
    const { answers, missing } = await cluster.ask(keysQuestion, vhost, asked);
    // An earlier release cannot report its keys.
    const unknown = missing.some(({ reason }) => reason === 'older') ? ['#'] : [];
    return {
      keys: [...answers.flatMap(({ value }) => value as string[]), ...unknown],
      isComplete: missing.length === 0,
    };
  }

  hubOf(vhost: string, uid: number): Hub {
    const known = this.#hubs.get(uid);
    if (known !== undefined) return known;
    const { cluster, options } = this.#broker;
    const askAll = (what: string, name: string) =>
      cluster.ask(what, [vhost, name], { milliseconds: options.broadcastMilliseconds });
    const owner: HubOwner = {
      whenPassedOn: (name) => askAll(question, name),
      announce: (name) => void askAll(notice, name),
      ended: () => void this.#hubs.delete(uid),
    };
    const hub = new Hub(this.#broker, vhost, owner);
    this.#hubs.set(uid, hub);
    return hub;
  }

  /** True if a message would miss a subscription that its publisher may count on: clients such as FastStream await no confirmation of it. */
  isOpening(vhost: string): boolean {
    if (this.#opening.size === 0) return false;
    const { metadata } = this.#broker.cluster;
    for (const [name, of] of this.#opening) if (of === vhost && metadata.queue(vhost, name) === undefined) return true;
    return false;
  }

  find(uid: number): Hub | undefined {
    return this.#hubs.get(uid);
  }

  /** The node's sessions have ended. */
  clear(): void {
    for (const hub of [...this.#hubs.values()]) hub.abandon();
  }
}
