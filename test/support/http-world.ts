// A cluster in memory whose nodes answer HTTP requests, over real sockets. State owned: the cluster, and a server for each node.
//
// The cluster's clock runs as long as `close` was not called, up to `speed` times as fast as a real one.

import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { MachineVersions } from '../../cluster/machine/versions.ts';
import { KeySealer } from '../../node/access/access-keys.ts';
import { Accounts } from '../../node/access/accounts.ts';
import { Changes } from '../../node/access/changes.ts';
import { Entrance } from '../../node/access/entrance.ts';
import { Turns } from '../../node/base/turns.ts';
import type { BridgeStatus } from '../../node/bridges/status.ts';
import { Administration } from '../../node/broker/admin/administration.ts';
import type { AuditEntry } from '../../node/broker/api.ts';
import type { Broker } from '../../node/broker/broker.ts';
import { answerPeeks } from '../../node/broker/consume/peek.ts';
import { guardSessions } from '../../node/broker/guarded-broker.ts';
import { SharedClients } from '../../node/broker/shared-clients.ts';
import { queueCounts } from '../../node/broker/tallies.ts';
import { answerForBridges } from '../../node/doors/http/api/bridge-statuses.ts';
import { Context } from '../../node/doors/http/api/context.ts';
import { Authentication } from '../../node/doors/http/authentication.ts';
import { Management } from '../../node/doors/http/management.ts';
import type { PublishLimits } from '../../node/doors/http/messages/publish-routes.ts';
import { isSqsRequest } from '../../node/doors/sqs/protocol.ts';
import { SqsService } from '../../node/doors/sqs/service.ts';
import { isCertificateRequest } from '../../node/doors/sqs/sns/signatures.ts';
import { withDeath, withoutDeaths } from '../../node/message/deaths.ts';
import { createRecordFormat } from '../../node/message/kafka-batch/keyed.ts';
import { readHeaders } from '../../node/message/properties.ts';
import { quietLog } from '../node/doors/amqp/harness.ts';
import { testLimits } from './batches.ts';
import { createBroker } from './broker-client.ts';
import { strictBulkhead, unexpected } from './bulkhead.ts';
import { MemoryCluster } from './memory-cluster.ts';
import { type AccessKeyPair, signRequest } from './sign-request.ts';
import { callSns, type SnsAnswer } from './sns-client.ts';

export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  // biome-ignore lint/suspicious/noExplicitAny: whatever the API returns.
  readonly body: any;
}

export const options = {
  bodyBytesMax: 1024 * 1024,
  valueBytesMax: 1024,
  valuesMax: 100_000,
  depthMax: 100,
  findMilliseconds: 10_000,
  findMessagesMax: 700,
  findBytesMax: 1024 * 1024,
  importPartitionsMax: 2500,
  headerValuesMax: 100,
  recordPropertiesBytesMax: 64 * 1024,
  patternSizeMax: 1000,
  columnsMax: 10,
  snapshotMilliseconds: 100,
  passwords: { lengthMin: 1, pattern: '' },
  argumentsBytesMax: 64 * 1024,
  selectorLimits: { bytesMax: 4096, depthMax: 64, totalBytesMax: 1024 * 1024 },
  queueMilliseconds: 60_000,
  queueMessages: 1000,
  product: 'Warren',
  version: '0',
};
const limits: PublishLimits = {
  publishBytesMax: 4 * 1024 * 1024,
  batchMessagesMax: 100,
  messageBytesMax: 8 * 1024 * 1024,
  restoredPropertiesBytesMax: 1024 * 1024,
  rawPropertiesBytesMax: 8 * 1024,
};
/** Nodes here count nothing. */
const noStatistics = {
  objects: async () => ({ missing: [], nodes: new Map() }),
  depths: () => [],
  depth: () => undefined,
  balance: async () => null,
  queue: () => ({ counts: queueCounts.map(() => 0), rates: queueCounts.map(() => 0) }),
} as never;
const sealer = new KeySealer('secret');
const wireRefusal = ({ host }: { readonly host: string }) => (host === 'refused.test' ? 'it is not allowed' : null);
const refusal = ({ hostname }: URL) => wireRefusal({ host: hostname });
const isOwnBroker = ({ host }: { readonly host: string }) => host === 'own.test';
const bridgeRules = { sealer, bridgesMax: 150, linksMax: 5, refusal, wireRefusal, isOwnBroker };
const guest = `Basic ${Buffer.from('guest:guest').toString('base64')}`;

export const snsOptions = {
  messageBytesMax: 256 * 1024,
  subscriptionsMax: 30,
  windowBytes: 4 * 1024 * 1024,
  certificateUrl: '',
  signsForQueues: true,
};

export class HttpWorld {
  readonly cluster: MemoryCluster;
  readonly brokers: Broker[] = [];
  readonly urls: string[] = [];
  readonly audit: AuditEntry[] = [];
  readonly managements: Management[] = [];
  readonly contexts: Context[] = [];
  /** What each node says about the pushes that it runs. */
  readonly pushes = new Map<number, readonly BridgeStatus[]>();
  readonly #servers: Server[] = [];
  /** How fast the cluster's time passes, compared with real time; 1 for clients with timers of their own. */
  readonly #speed: number;
  #isOver = false;
  #running: Promise<void> = Promise.resolve();

  static async start(
    nodes: number,
    seed: number,
    publishLimits: Partial<PublishLimits> = {},
    speed = 5,
    machineVersions?: MachineVersions,
    hasAccounts = false,
  ): Promise<HttpWorld> {
    const world = new HttpWorld(nodes, seed, speed);
    world.cluster.machineVersions = machineVersions;
    await world.cluster.start();
    for (let node = 1; node <= nodes; node++) await world.#serve(node, { ...limits, ...publishLimits }, hasAccounts);
    world.#running = world.#run();
    return world;
  }

  private constructor(nodes: number, seed: number, speed: number) {
    this.#speed = speed;
    this.cluster = new MemoryCluster(nodes, seed);
    this.cluster.properties = { readHeaders, withDeath, withoutDeaths, recordFormat: createRecordFormat(testLimits) };
  }

  /** Sends a request. `path`: below /api/queues/%2F/. Strings and buffers are sent as they are, other bodies as JSON. */
  async ask(
    method: string,
    path: string,
    body?: unknown,
    headers: object = {},
    node = 1,
    signal: AbortSignal | null = null,
  ): Promise<Answer> {
    const isRaw = typeof body === 'string' || Buffer.isBuffer(body);
    const response = await fetch(`${this.urls[node - 1]}/api/queues/%2F/${path}`, {
      method,
      signal,
      headers: { authorization: guest, ...headers },
      ...(body === undefined ? {} : { body: isRaw ? body : JSON.stringify(body) }),
    });
    const text = await response.text();
    const isJson = response.headers.get('content-type') === 'application/json';
    return { status: response.status, headers: response.headers, body: isJson ? JSON.parse(text) : text };
  }

  /** Calls an operation of Amazon SQS, and returns its output or error. Without `key` as `guest`. */
  async sqs(operation: string, input: object, node = 1, key?: AccessKeyPair): Promise<Answer['body']> {
    const url = this.urls[node - 1]!;
    const body = JSON.stringify(input);
    const signature = key === undefined ? {} : signRequest(key, new URL(url).host, body, this.cluster.clock.now());
    const response = await fetch(url, {
      method: 'POST',
      headers: { 'x-amz-target': `AmazonSQS.${operation}`, ...signature },
      body,
    });
    const text = await response.text();
    return text === '' ? {} : JSON.parse(text);
  }

  sns(operation: string, input: object, node = 1, key?: AccessKeyPair): Promise<SnsAnswer> {
    return callSns(this.urls[node - 1]!, operation, input, key, this.cluster.clock.now());
  }

  /** Makes a user with an access key for Amazon SQS. */
  async addSqsUser(
    name: string,
    permissions: readonly { readonly vhost: string; configure: string; write: string; read: string }[],
    tags: readonly string[] = [],
  ): Promise<AccessKeyPair> {
    const { key, secret } = sealer.create();
    const command = { kind: 'setUser', name, tags, accessKeys: [key], permissions } as const;
    const { cluster } = this.cluster.node(1);
    await new Promise((resolve) => cluster.changeMetadata(command, resolve));
    return { id: key.id, secret };
  }

  /** The node takes no more requests, and breaks off the pending ones. */
  async stopServing(node: number): Promise<void> {
    const server = this.#servers[node - 1]!;
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  }

  async close(): Promise<void> {
    this.#isOver = true;
    await this.#running;
    for (let node = 1; node <= this.#servers.length; node++) await this.stopServing(node);
  }

  /** `hasAccounts`: the cluster's users log in, instead of the user of the settings. */
  async #serve(node: number, publishLimits: PublishLimits, hasAccounts: boolean): Promise<void> {
    const row = this.cluster.node(node);
    const accounts = () =>
      new Accounts({
        ...{ defaultUser: 'guest', defaultPassword: 'guest', loopbackUsers: [] },
        clock: this.cluster.clock,
        access: () => row.cluster.metadata.access,
        canHaveUsers: () => true,
      });
    this.brokers.push(createBroker(row, this.cluster, undefined, hasAccounts ? accounts() : undefined));
    answerPeeks(row.cluster);
    const broker = guardSessions(this.brokers.at(-1)!, strictBulkhead(), 'http');
    const clients = new SharedClients(broker, row.cluster, this.cluster.clock, {
      waitMilliseconds: 2000,
    });
    const changes = new Changes(
      quietLog,
      () => 0,
      (entry) => this.audit.push(entry),
    );
    const authentication = new Authentication(broker, {} as never, [], quietLog);
    const admin = new Administration(row.cluster, broker, changes, 1000);
    const turns = new Turns(5);
    const context = new Context(admin, options, turns, noStatistics, bridgeRules);
    this.contexts.push(context);
    answerForBridges(admin, () => this.pushes.get(node) ?? []);
    const management = new Management(context, authentication, { clients, publishLimits, sealer });
    const entrance = new Entrance({ loopbackUsers: [] }, this.cluster.clock, quietLog);
    const sqs = new SqsService(
      { ...options, bodiesBytesMax: 64 * 1024 * 1024, valuesMax: 10_000, sns: snsOptions },
      {
        pushes: context.bridges,
        broker,
        admin,
        clients,
        entrance,
        sealer,
        turns,
        wall: () => this.cluster.clock.now(),
      },
    );
    this.managements.push(management);
    const server = createServer((request, response) => {
      const { pathname, search, searchParams } = new URL(request.url!, 'http://node');
      const answered =
        isSqsRequest(request, search.slice(1)) || isCertificateRequest(request)
          ? sqs.answer(request, response)
          : management.answer(request, response, pathname, searchParams);
      answered.catch((error) => {
        unexpected(error);
        response.destroy();
      });
    });
    this.#servers.push(server);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    this.urls.push(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  }

  async #run(): Promise<void> {
    while (!this.#isOver) {
      await this.cluster.clock.run(this.#speed);
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }
}
