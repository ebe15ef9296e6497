// Counts a session's pushes and pops in the metrics: as confirmed publishes to the default exchange, and as gets without acknowledgements.
//
// State owned: the route of the last push.

import type { SessionContext } from '../context.ts';
import type { RouteTally } from '../tallies.ts';

export class ListCounts {
  readonly #session: SessionContext;
  #route: RouteTally | null = null;

  constructor(session: SessionContext) {
    this.#session = session;
  }

  pushed(name: string, count: number): void {
    const { broker, traffic, vhost } = this.#session;
    const queue = broker.cluster.metadata.queue(vhost, name);
    if (queue === undefined) return;
    if (this.#route?.route.shards[0]?.queues[0] !== queue.uid)
      this.#route = broker.tallies.newRoute(traffic, vhost, '', {
        shards: [{ shard: queue.shard, queues: [queue.uid] }],
      });
    if ((this.#route.publishes += count) === count) broker.tallies.listRoute(this.#route);
  }

  popped(name: string, count: number): void {
    const { broker, traffic, vhost } = this.#session;
    const queue = broker.cluster.metadata.queue(vhost, name);
    if (queue !== undefined) broker.tallies.popped(traffic, queue.uid, count);
  }
}
