// What routes use of the node, and how they find the queue or exchange that a path names.

import { type ExchangeRecord, isStream, type QueueRecord } from '../../../../cluster/index.ts';
import type { PasswordRules } from '../../../access/password-rules.ts';
import { BrokerError } from '../../../base/errors.ts';
import { collect, type Turns } from '../../../base/turns.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import { isHidden } from '../../../broker/hidden-queues.ts';
import { withoutLineBreaks } from '../../../broker/names.ts';
import type { BindingLimits } from '../../../broker/topology/selective-bindings.ts';
import type { ClusterStatistics } from '../../../observe/statistics/cluster-statistics.ts';
import type { FindingLimits } from '../../../observe/statistics/findings.ts';
import type { BodyLimits } from '../../http-kit/body.ts';
import type { ListLimits } from '../../http-kit/lists.ts';
import { Shelf } from '../../http-kit/shelf.ts';
import type { PatternLimits } from '../../http-kit/values.ts';
import { type BridgeRules, BridgeStore } from './bridge-store.ts';

export interface ManagementOptions extends BodyLimits, PatternLimits, ListLimits, FindingLimits {
  /** What new passwords must be like. */
  readonly passwords: PasswordRules;
  /** All viewers share an answer for this time. */
  readonly snapshotMilliseconds: number;
  /** Limit for the body of a request, and for the messages in one answer. */
  readonly bodyBytesMax: number;
  /** The most properties that an answer shows of one record from Kafka. */
  readonly recordPropertiesBytesMax: number;
  /** A step of a search ends after this time, after this many messages, or at matches of this size together. */
  readonly findMilliseconds: number;
  readonly findMessagesMax: number;
  readonly findBytesMax: number;
  /** Partitions of all topics in one import. */
  readonly importPartitionsMax: number;
  /** Values in the headers of one message that a request's body publishes. */
  readonly headerValuesMax: number;
  /** The broker's limit for the arguments of a queue, exchange or binding. */
  readonly argumentsBytesMax: number;
  readonly selectorLimits: BindingLimits;
  /** The product name, as AMQP clients see it. */
  readonly product: string;
  readonly version: string;
}

/** The name of the default exchange in paths. */
const defaultExchange = 'amq.default';

interface ObjectCounts {
  /** With the streams. */
  readonly queues: number;
  readonly streams: number;
  readonly exchanges: number;
}

export class Context {
  readonly admin: Administration;
  readonly options: ManagementOptions;
  /** All long work of this API runs through these turns. */
  readonly turns: Turns;
  readonly statistics: ClusterStatistics;
  readonly queuePages: Shelf;
  readonly bridges: BridgeStore;
  #counts: (ObjectCounts & { readonly version: number }) | null = null;

  constructor(
    admin: Administration,
    options: ManagementOptions,
    turns: Turns,
    statistics: ClusterStatistics,
    bridgeRules: BridgeRules,
  ) {
    this.admin = admin;
    this.options = options;
    this.turns = turns;
    this.statistics = statistics;
    this.bridges = new BridgeStore(admin, bridgeRules, options.argumentsBytesMax);
    this.queuePages = new Shelf(() => admin.metadata.topologyVersion, options.snapshotMilliseconds);
  }

  /** Includes the default exchange of each virtual host. */
  async objectCounts(): Promise<ObjectCounts> {
    const { metadata } = this.admin;
    const version = metadata.topologyVersion;
    if (this.#counts?.version !== version) {
      const queues = await collect(metadata.queues(), (queue) => !isHidden(queue), this.turns);
      const named = await collect(metadata.exchanges(), ({ name }) => name !== '', this.turns);
      const streams = await collect(queues, ({ shard }) => isStream(metadata, shard), this.turns);
      const exchanges = named.length + [...metadata.vhosts()].length;
      this.#counts = { version, queues: queues.length, streams: streams.length, exchanges };
    }
    return this.#counts;
  }

  /** Throws if there is no such queue. */
  queue(vhost: string, name: string): QueueRecord {
    const { metadata } = this.admin;
    // Line breaks are removed from declared names, so remove them to find the queue.
    const queue = metadata.queue(this.admin.vhost(vhost), name) ?? metadata.queue(vhost, withoutLineBreaks(name));
    if (queue === undefined) throw new BrokerError('not-found', `no queue '${name}' in vhost '${vhost}'`);
    return queue;
  }

  /** Throws if there is no such exchange. `path`: its name in a path. */
  exchange(vhost: string, path: string): ExchangeRecord {
    const name = this.exchangeName(path);
    const { metadata } = this.admin;
    const exchange =
      metadata.exchange(this.admin.vhost(vhost), name) ?? metadata.exchange(vhost, withoutLineBreaks(name));
    if (exchange !== undefined) return exchange;
    if (name !== '') throw new BrokerError('not-found', `no exchange '${name}' in vhost '${vhost}'`);
    const plain = { durable: true, autoDelete: false, internal: false, predeclared: true, arguments: {} };
    return { vhost, name, type: 'direct', ...plain };
  }

  exchangeName(path: string): string {
    return path === defaultExchange ? '' : path;
  }
}
