// A federated queue takes messages from its upstream while it has consumers and nothing for them.
//
// State owned: how often in a row the queue had messages left or no credit, and whether it is an upstream itself.

import type { QueueRecord } from '../../../cluster/index.ts';
import type { Received } from '../../amqp-wire/client.ts';
import { encodedHeader, withHeaders } from '../../message/properties.ts';
import { readKey } from '../../message/stored.ts';
import type { PublishRequest } from '../../message/types.ts';
import { backoff } from '../backoff.ts';
import type { Connection } from '../remote/connection.ts';
import { ensureQueue } from '../remote/topology.ts';
import type { Feed } from '../shovels/feed.ts';
import { encodeHeaders } from '../shovels/headers.ts';
import type { Obstacle } from '../status.ts';
import type { BareRun } from '../work.ts';
import type { UpstreamDefinition } from './definition.ts';
import type { Link } from './links.ts';
import { type AddOrigin, originOf, refuseSelf } from './origin.ts';

const [exchangeHeader, keyHeader] = ['x-original-exchange', 'x-original-routing-key'];
const lookMillisecondsMin = 2;
const onlySelecting: Obstacle = {
  state: 'blocked',
  reason: 'all consumers of the federated queue use selectors, which federation links do not support',
  hint: 'connect the consumers directly to the upstream, or move the messages with a shovel',
};

export class QueueFeed implements Feed {
  readonly queue: string;
  readonly expires: boolean;
  readonly deliveryLimit: Feed['deliveryLimit'];
  obstacle: Obstacle | null = null;
  readonly #run: BareRun;
  readonly #link: Link;
  readonly #local: QueueRecord;
  #addOrigin: AddOrigin | null = null;
  #busyLooks = 0;
  /** Another link seems to have read the queue. */
  #isUpstream = false;

  constructor(run: BareRun, link: Link, upstream: UpstreamDefinition) {
    this.queue = link.remote;
    this.#run = run;
    this.#link = link;
    this.#local = run.node.cluster.metadata.queue(link.vhost, link.local)!;
    this.expires = (this.#local.arguments['x-expires'] ?? upstream.expires) !== undefined;
    this.deliveryLimit = this.#local.arguments['x-delivery-limit'];
  }

  prepare(connection: Connection, done: () => void): void {
    if (refuseSelf(this.#run, connection, this.#link)) return;
    const { durable, autoDelete, arguments: table } = this.#local;
    this.#addOrigin = originOf(connection, this.#link);
    // The twin of a temporary queue would stay for ever.
    ensureQueue(connection, this.queue, durable && !autoDelete ? table : null, done);
  }

  demand(done: (isWanted: boolean, milliseconds: number) => void): void {
    const { node, compartment } = this.#run;
    const { cluster, random, options } = node;
    cluster.queueStatus(this.#local.shard, this.#local.uid, (status) => {
      this.obstacle = status?.hasOnlySelecting === true ? onlySelecting : null;
      // Links count for nothing, or two queues would pass their messages back and forth. So would selecting consumers, since links come before them.
      const hasConsumers = status !== undefined && status.consumers > 0 && status.hasOnlyFallbacks !== true;
      // So would consumers without credit. Otherwise they count, because a look can miss one that has credit only for moments.
      this.#isUpstream ||= status?.hasFallback === true;
      const isBusy = hasConsumers && (status.ready > 0 || (this.#isUpstream && status.isWithoutCredit === true));
      const usual = options.patienceMilliseconds / 2;
      this.#busyLooks = isBusy ? this.#busyLooks + 1 : 0;
      compartment.run(() =>
        done(
          hasConsumers && !isBusy,
          isBusy ? backoff(random, this.#busyLooks / 4, lookMillisecondsMin, usual) : usual,
        ),
      );
    });
  }

  publishOf(message: Received, received: Buffer, rewrite: (properties: Buffer) => PublishRequest): PublishRequest {
    const properties = this.#addOrigin!(received, message.isRedelivered);
    if (encodedHeader(received, keyHeader) !== null) return rewrite(properties);
    const { exchange, routingKey } = readKey(message);
    const original = encodeHeaders({ [exchangeHeader]: exchange, [keyHeader]: routingKey });
    return rewrite(withHeaders(properties, [exchangeHeader], [original]));
  }
}
