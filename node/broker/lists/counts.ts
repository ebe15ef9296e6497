// Counts a session's pushes and pops for its rate limits, and in the metrics: as confirmed publishes to the default exchange, and as gets without acknowledgements.
//
// State owned: the route of the last push.

import type { SessionContext } from '../context.ts';
import type { RouteTally } from '../tallies.ts';
import type { ListRequest } from './api.ts';

export class ListCounts {
  readonly #session: SessionContext;
  #route: RouteTally | null = null;

  constructor(session: SessionContext) {
    this.#session = session;
  }

  /** As `ListEvents.answered`. */
  answered(request: ListRequest, answer: unknown, list: number): void {
    const { kind, keys } = request;
    const count = typeof answer === 'number' ? answer : -1;
    if ('values' in request) {
      const bytes = request.values.reduce((sum, value) => sum + value.length, 0);
      this.stored(keys[0]!, request.values.length, bytes, count);
    }
    if (count > 0 && (kind === 'pop' || kind === 'move')) this.#popped(keys[list]!, count);
    if (count > 0 && kind === 'move') this.#pushed(keys[1]!, 1);
  }

  /** `answer`: negative if the messages were refused, 0 if there was no queue for them. */
  stored(name: string, messages: number, bytes: number, answer: number): void {
    this.#session.spend(messages, bytes);
    this.#session.traffic.published(messages, bytes, true);
    this.#session.traffic[answer < 0 ? 'refused' : 'confirmed'] += messages;
    if (answer > 0) this.#pushed(name, messages);
  }

  #pushed(name: string, count: number): void {
    const { broker, traffic, vhost } = this.#session;
    const queue = broker.cluster.metadata.queue(vhost, name);
    if (queue === undefined) return;
    if (this.#route?.route.shards[0]?.queues[0] !== queue.uid)
      this.#route = broker.tallies.newRoute(traffic, vhost, '', {
        shards: [{ shard: queue.shard, queues: [queue.uid] }],
      });
    if ((this.#route.publishes += count) === count) broker.tallies.listRoute(this.#route);
  }

  #popped(name: string, count: number): void {
    const { broker, traffic, vhost } = this.#session;
    const queue = broker.cluster.metadata.queue(vhost, name);
    if (queue !== undefined) broker.tallies.popped(traffic, queue.uid, count);
  }
}
