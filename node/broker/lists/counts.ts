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
      const { length } = request.values;
      const bytes = request.values.reduce((sum, value) => sum + value.length, 0);
      this.#session.spend(length, bytes);
      this.#session.traffic.published(length, bytes, true);
      this.#session.traffic[count < 0 ? 'refused' : 'confirmed'] += length;
      if (count > 0) this.#pushed(keys[0]!, length);
    }
    if (count > 0 && (kind === 'pop' || kind === 'move')) this.#popped(keys[list]!, count);
    if (count > 0 && kind === 'move') this.#pushed(keys[1]!, 1);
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
