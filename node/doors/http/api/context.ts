// The parts of the node that routes use: the cluster, and the broker as a client of a virtual host.

import {
  type Cluster,
  type CommandReply,
  type ExchangeRecord,
  isInForce,
  isStream,
  notYetInForce,
  type QueueRecord,
  ResultCode,
  refusalText,
  retryKeys,
  type TenantCommand,
  tenantCommandProblem,
} from '../../../../cluster/index.ts';
import type { Changes } from '../../../access/changes.ts';
import type { PasswordRules } from '../../../access/password-rules.ts';
import { hasTag } from '../../../access/roles.ts';
import { BrokerError } from '../../../base/errors.ts';
import { collect, Turns } from '../../../base/turns.ts';
import type { BrokerApi } from '../../../broker/api.ts';
import { RequestClient } from '../../../broker/client.ts';
import { keepsGroups, withoutLineBreaks } from '../../../broker/names.ts';
import type { ClusterStatistics } from '../../../observe/statistics/cluster-statistics.ts';
import type { FindingLimits } from '../../../observe/statistics/findings.ts';
import type { BodyLimits } from '../../http-kit/body.ts';
import type { ListLimits } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { Shelf } from '../../http-kit/shelf.ts';
import { badRequest, type PatternLimits } from '../../http-kit/values.ts';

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
  /** Longest work on an answer in one turn of the event loop. */
  readonly turnMilliseconds: number;
  /** Timeout for the answers of other nodes. */
  readonly askMilliseconds: number;
  /** The product name, as AMQP clients see it. */
  readonly product: string;
  readonly version: string;
}

const firstUserMilliseconds = 10_000;
const lookMilliseconds = 50;

/** The name of the default exchange in paths. */
const defaultExchange = 'amq.default';

/** The user who asks for a change, and the address. */
export type Requester = Pick<ApiRequest, 'principal' | 'remoteAddress'>;

interface ObjectCounts {
  /** With the streams. */
  readonly queues: number;
  readonly streams: number;
  readonly exchanges: number;
}

export class Context {
  readonly cluster: Cluster;
  readonly broker: BrokerApi;
  readonly options: ManagementOptions;
  /** All long work of this API runs through these turns. */
  readonly turns: Turns;
  readonly changes: Changes;
  readonly statistics: ClusterStatistics;
  readonly queuePages: Shelf;
  #counts: (ObjectCounts & { readonly version: number }) | null = null;

  constructor(
    cluster: Cluster,
    broker: BrokerApi,
    options: ManagementOptions,
    changes: Changes,
    statistics: ClusterStatistics,
  ) {
    this.cluster = cluster;
    this.broker = broker;
    this.options = options;
    this.changes = changes;
    this.turns = new Turns(options.turnMilliseconds);
    this.statistics = statistics;
    this.queuePages = new Shelf(() => cluster.metadata.topologyVersion, options.snapshotMilliseconds);
  }

  /** Includes the default exchange of each virtual host. */
  async objectCounts(): Promise<ObjectCounts> {
    const { metadata } = this.cluster;
    const version = metadata.topologyVersion;
    if (this.#counts?.version !== version) {
      const queues = await collect(metadata.queues(), (queue) => !keepsGroups(queue), this.turns);
      const named = await collect(metadata.exchanges(), ({ name }) => name !== '', this.turns);
      const streams = await collect(queues, ({ shard }) => isStream(metadata, shard), this.turns);
      const exchanges = named.length + [...metadata.vhosts()].length;
      this.#counts = { version, queues: queues.length, streams: streams.length, exchanges };
    }
    return this.#counts;
  }

  /** Throws if there is no such vhost. */
  vhost(name: string): string {
    if (!this.cluster.metadata.vhostExists(name)) throw new BrokerError('not-found', `no vhost '${name}'`);
    return name;
  }

  /** Throws if there is no such queue. */
  queue(vhost: string, name: string): QueueRecord {
    const { metadata } = this.cluster;
    // Line breaks are removed from declared names, so remove them to find the queue.
    const queue = metadata.queue(this.vhost(vhost), name) ?? metadata.queue(vhost, withoutLineBreaks(name));
    if (queue === undefined) throw new BrokerError('not-found', `no queue '${name}' in vhost '${vhost}'`);
    return queue;
  }

  /** Throws if there is no such exchange. `path`: its name in a path. */
  exchange(vhost: string, path: string): ExchangeRecord {
    const name = this.exchangeName(path);
    const { metadata } = this.cluster;
    const exchange = metadata.exchange(this.vhost(vhost), name) ?? metadata.exchange(vhost, withoutLineBreaks(name));
    if (exchange !== undefined) return exchange;
    if (name !== '') throw new BrokerError('not-found', `no exchange '${name}' in vhost '${vhost}'`);
    const plain = { durable: true, autoDelete: false, internal: false, predeclared: true, arguments: {} };
    return { vhost, name, type: 'direct', ...plain };
  }

  exchangeName(path: string): string {
    return path === defaultExchange ? '' : path;
  }

  /** Changes the metadata, and records who did it. `deleted`: the name of the user or virtual host that the command deletes. */
  async change(request: Requester, command: TenantCommand, deleted?: string): Promise<void> {
    const { metadata } = this.cluster;
    // Wait for the first user: another one created before it would take its place, and the cluster would have no administrator.
    const isMissing = () => isInForce('tenants', metadata.machineVersion) && !metadata.access.hadUsers;
    for (let waited = 0; isMissing(); waited += lookMilliseconds) {
      if (waited >= firstUserMilliseconds) throw new BrokerError('unavailable', 'the first user is still being made');
      await new Promise((resolve) => setTimeout(resolve, lookMilliseconds));
    }
    await this.changeAtOnce(request, command, deleted);
  }

  /** Like `change`, but does not wait for the cluster's first user. */
  async changeAtOnce(request: Requester, command: TenantCommand, deleted?: string): Promise<void> {
    const { metadata } = this.cluster;
    if (!isInForce('tenants', metadata.machineVersion))
      throw new BrokerError('precondition-failed', notYetInForce('tenants', 'this', metadata));
    const problem = tenantCommandProblem(command);
    if (problem !== null) throw badRequest(problem);
    const delaysRetries =
      command.kind === 'setPolicy' && Object.keys(command.definition).some((key) => retryKeys.has(key));
    if (delaysRetries && !isInForce('workFeatures', metadata.machineVersion))
      throw new BrokerError('precondition-failed', notYetInForce('workFeatures', 'a delay of retries', metadata));
    const result = await new Promise<Parameters<CommandReply>[0]>((resolve) =>
      this.cluster.changeMetadata(command, resolve),
    );
    if (result === null) throw new BrokerError('unavailable', 'the metadata has no majority at the moment');
    if (result.code === ResultCode.notFound) throw new BrokerError('not-found', 'it is no longer there');
    if (result.code === ResultCode.refused) throw new BrokerError('precondition-failed', refusalText(result.value));
    this.changes.add(request, command, deleted);
  }

  /** Runs an operation as a client of the vhost. When it resolves, every node sees the result. */
  async as<T>(
    request: Requester,
    vhost: string,
    act: (client: RequestClient) => Promise<T>,
    isImport = false,
  ): Promise<T> {
    const { remoteAddress } = request;
    // A user who may import definitions may create everything in them, even without permissions for it.
    const principal =
      isImport && hasTag(request.principal, 'administrator')
        ? { ...request.principal, uid: null, isImporting: true }
        : request.principal;
    const info = { principal, vhost: this.vhost(vhost), protocol: 'HTTP', remoteAddress, clientProperties: {} };
    const client = new RequestClient(this.broker, info);
    try {
      return await act(client);
    } finally {
      await client.close();
    }
  }
}
