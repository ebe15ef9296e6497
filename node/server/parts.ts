// Connects one node's parts: ports → cluster → broker → doors.

import { join } from 'node:path';
import {
  type ClusterOptions,
  type ClusterStatus,
  createPorts,
  type Format,
  type Formation,
  formCluster,
  isInForce,
  type Joining,
  joinCluster,
  nodeOfProcess,
  notYetInForce,
  openCluster,
} from '../../cluster/index.ts';
import { KeySealer } from '../access/access-keys.ts';
import { Accounts } from '../access/accounts.ts';
import { Audit } from '../access/audit.ts';
import { Changes } from '../access/changes.ts';
import { Entrance } from '../access/entrance.ts';
import type { LoopbackUsers } from '../access/logins.ts';
import { PasswordExchange } from '../access/password-exchange.ts';
import { sealAnew, sealBridgesAnew } from '../access/sealing.ts';
import { SignOuts } from '../access/sign-outs.ts';
import { createProviderLogin, createTokens } from '../access/tokens/create.ts';
import type { Provider } from '../access/tokens/provider.ts';
import { lastBackupTime } from '../base/backup-parameters.ts';
import type { Bulkhead } from '../base/bulkhead.ts';
import { isLoopbackHost } from '../base/hosts.ts';
import { Turns } from '../base/turns.ts';
import { readVersion } from '../base/version.ts';
import { partsOf } from '../bridges/sealed.ts';
import { Administration } from '../broker/admin/administration.ts';
import { answerDrains } from '../broker/admin/drain.ts';
import { Broker } from '../broker/broker.ts';
import { answerPeeks } from '../broker/consume/peek.ts';
import { answerGroups } from '../broker/consumer-groups/questions.ts';
import { guardSessions } from '../broker/guarded-broker.ts';
import { answerReaderSums } from '../broker/reader-sums.ts';
import { SharedClients } from '../broker/shared-clients.ts';
import { answerTransactions } from '../broker/transactions/questions.ts';
import { clusterLimits, type JoinConfig, type NodeConfig, type Settings } from '../config/config.ts';
import { protectionsOf, sharedSettingsOf } from '../config/shared-settings.ts';
import { newSecretVariable } from '../config/variables.ts';
import { doorAddresses } from '../doors/addresses.ts';
import { defaultAmqpOptions } from '../doors/amqp/options.ts';
import type { RequestNode } from '../doors/door.ts';
import { Authentication } from '../doors/http/authentication.ts';
import type { DefinitionsFile } from '../doors/http/definitions/file.ts';
import type { Management } from '../doors/http/management.ts';
import { renderProcess } from '../doors/http/metrics-answers.ts';
import { Sessions } from '../doors/http/sessions.ts';
import type { HttpAccess } from '../doors/http/sources.ts';
import { createManagement } from '../doors/http/wiring.ts';
import { withDeath, withoutDeaths } from '../message/deaths.ts';
import { selectRoute } from '../message/filters/bindings.ts';
import { guardedSelectors } from '../message/filters/queues.ts';
import { createRecordFormat } from '../message/kafka-batch/keyed.ts';
import { readHeaders } from '../message/properties.ts';
import { healthOf } from '../observe/health.ts';
import type { ProcessMetricsText } from '../observe/metrics/joined-metrics.ts';
import { answerCheckups } from '../observe/statistics/checkup.ts';
import type { Finding } from '../observe/statistics/counts.ts';
import { type Measures, ProcessWatch } from '../observe/statistics/measures.ts';
import { leavingCause, type OwnProcesses } from '../observe/statistics/process-conditions.ts';
import { encryptionKeys } from '../settings/encryption.ts';
import { batchLimits } from '../settings/kafka.ts';
import { tokenBytesMax } from '../settings/oauth.ts';
import { readPort } from '../settings/ports.ts';
import { listOptions, pubSubOptions } from '../settings/redis.ts';
import { selectorLimits } from '../settings/selectors.ts';
import { NewNode } from './awaited-replicas.ts';
import { createBridges, type OpenBridges } from './bridges.ts';
import { type Identity, storeFolder } from './data-folder.ts';
import { chooseFirstUser, type FirstUser, loopbackUsersOf, proposeFirstUser } from './first-user.ts';
import type { OpenDoors } from './open-doors.ts';
import { openPeerNet } from './peer-tls.ts';
import type { CreateParts, NodeContext, NodeParts } from './server.ts';
import { Siblings } from './siblings.ts';
import { createStatistics, type Statistics } from './statistics.ts';

const tellWaitingMilliseconds = 3_000;

/** Returns a hint if other nodes cannot call this one because of its own settings. */
const hiddenHint = ({ address, peerListen }: NodeConfig): string =>
  isLoopbackHost(address.host) || !isLoopbackHost(peerListen.host)
    ? ''
    : `. This node listens for other nodes only on ${peerListen.host}, not on ${address.host}: set peer.host = 0.0.0.0 to listen on all addresses`;

export const createParts: CreateParts = (context, doors, bulkhead) => new Parts(context, doors, bulkhead);

class Parts implements NodeParts {
  readonly #context: NodeContext;
  readonly #doors: OpenDoors;
  readonly #bulkhead: Bulkhead;
  #cluster: Awaited<ReturnType<typeof openCluster>> | null = null;
  readonly #newNode = new NewNode();
  #broker: Broker | null = null;
  #bridges: OpenBridges | null = null;
  #access: HttpAccess | null = null;
  #management: Management | null = null;
  #statistics: Statistics | null = null;
  #passwords: PasswordExchange | null = null;
  #sealer: KeySealer | null = null;
  #provider: Provider | null = null;
  #audit: Audit | null = null;
  readonly #ports;
  readonly #peerNet: ReturnType<typeof openPeerNet>;
  readonly #firstUser: FirstUser;
  readonly #loopbackUsers: LoopbackUsers;
  #siblings: Siblings | null = null;
  #definitions: DefinitionsFile | null = null;
  #formation: Formation | null = null;
  #joining: Joining | null = null;
  readonly #process = new ProcessWatch();

  constructor(context: NodeContext, doors: OpenDoors, bulkhead: Bulkhead) {
    this.#context = context;
    this.#doors = doors;
    this.#bulkhead = bulkhead;
    const { config, folder } = context;
    this.#peerNet = openPeerNet(config.settings, config.name, context.log);
    this.#ports = createPorts(join(folder.path, storeFolder), this.#peerNet?.net);
    const isNew = folder.identity?.committed !== true;
    this.#firstUser = chooseFirstUser(config, folder.path, isNew);
    this.#loopbackUsers = loopbackUsersOf(
      config,
      folder.path,
      isNew,
      context.log,
      () => this.#cluster!.metadata.access,
    );
  }

  async form(): Promise<void> {
    const { config, folder, log } = this.#context;
    if (folder.identity?.committed === true) return;
    let told: string | null = null;
    const watch = setInterval(() => {
      const waiting = this.formingWith();
      if (waiting !== null && waiting !== told) log.info(waiting);
      told = waiting;
    }, tellWaitingMilliseconds);
    try {
      await (config.join === null ? this.#formCluster() : this.#joinCluster(config.join));
    } finally {
      clearInterval(watch);
    }
  }

  async #formCluster(): Promise<void> {
    const { config, folder, log } = this.#context;
    const { settings } = config;
    const { identity } = folder;
    const options = {
      settingsId: config.formationId,
      node: config.node,
      nodeName: config.name,
      nodes: config.nodes,
      peerListen: config.peerListen,
      secret: settings['cluster.secret'],
      otherSecrets: otherSecrets(settings),
      prepared: identity?.cluster ?? null,
      prepare: (format: Format) => folder.prepare(format),
      commit: (format: Format) => folder.commit(format),
      handshakeMilliseconds: settings['peer.handshake.milliseconds'],
      redialMilliseconds: settings['peer.redial.milliseconds'],
      listenMilliseconds: mayHaveHadPeers(settings) ? 2.5 * settings['peer.redial.milliseconds.max'] : 0,
      report: (level: 'debug' | 'info' | 'warn' | 'error', event: string, details: object) =>
        log[level](details, event),
    };
    this.#formation = formCluster(options, this.#ports);
    const { clusterId } = await this.#formation.done;
    this.#formation = null;
    log.info({ clusterId }, 'the cluster has formed');
  }

  /** The folder stores the UUID before the node asks to join, and its number before the node uses it. */
  async #joinCluster({ contacts, replaces }: JoinConfig): Promise<void> {
    const { config, folder, log, parent = null } = this.#context;
    const { settings } = config;
    this.#joining = joinCluster(
      {
        clusterName: settings['cluster.name'],
        nodeName: config.name,
        firstProcess: parent === null || parent.process === 1 ? null : parent.node,
        uuid: folder.joiningUuid(),
        address: config.address,
        replaces,
        protections: Object.keys(protectionsOf(settings)),
        contacts,
        secret: settings['cluster.secret'],
        handshakeMilliseconds: settings['peer.handshake.milliseconds'],
        redialMilliseconds: settings['peer.redial.milliseconds'],
        redialMillisecondsMax: settings['peer.redial.milliseconds.max'],
        report: (level, event, details) => log[level](details, event),
      },
      this.#ports,
    );
    const membership = await this.#joining.done;
    folder.joined(membership);
    this.#joining = null;
    log.info({ clusterId: membership.format.clusterId, node: membership.node }, 'the node joined the cluster');
  }

  formingWith(): string | null {
    if (this.#joining !== null) return `the node is waiting to join the cluster: ${this.#joining.waitingFor()}`;
    if (this.#formation === null) return null;
    const missing = this.#formation.missing();
    const text =
      missing.length === 0
        ? 'the cluster is being formed'
        : `the cluster will form once all its nodes can be reached; missing: ${missing.join(', ')}`;
    return text + hiddenHint(this.#context.config);
  }

  stopForming(): void {
    this.#formation?.cancel();
    this.#joining?.cancel();
  }

  async open(): Promise<void> {
    const { config, folder, log, fatal } = this.#context;
    const { settings } = config;
    const [ports, bulkhead] = [this.#ports, this.#bulkhead];
    const isRescue = settings['cluster.rescue'] === 'accept-loss';
    if (isRescue) folder.rescue();
    const cluster = await openCluster(
      {
        clusterName: settings['cluster.name'],
        ...membersOf(config, folder.identity!),
        nodeName: config.name,
        processes: config.processes,
        contact: {
          pid: process.pid,
          amqp: amqpContact(settings),
          http: httpContact(settings),
        },
        zone: settings['node.zone'],
        doors: doorAddresses(this.#doors.ports, config.address.host),
        nextIncarnation: async () => folder.nextIncarnation(),
        peerListen: config.peerListen,
        address: config.address,
        firstProcessAddress: config.firstProcessAddress,
        secret: settings['cluster.secret'],
        otherSecrets: otherSecrets(settings),
        isRescue,
        encryption: encryptionKeys(settings),
        protections: Object.keys(protectionsOf(settings)),
        readHeaders,
        withDeath,
        withoutDeaths,
        selectRoute: (route, properties) => {
          try {
            return selectRoute(route, properties);
          } catch (error) {
            // Each later leader would meet the same message.
            bulkhead.caught('selectors', error);
            return route;
          }
        },
        selectors: guardedSelectors((error) => bulkhead.caught('selectors', error)),
        recordFormat: createRecordFormat(batchLimits(settings)),
      },
      ports,
      {
        log: (level, event, details) => log[level](details, event),
        fatal,
        failed: (work, error, details) => bulkhead.caught(work, error, details),
      },
    );
    folder.begin();
    this.#cluster = cluster;
    const first = this.#firstUser;
    const users = {
      defaultUser: first.user,
      defaultPassword: first.password,
      loopbackUsers: this.#loopbackUsers,
      takesUsers: settings['auth.backends'].includes('internal'),
    };
    const tokens = createTokens(settings, ports.clock, log);
    this.#provider = tokens?.provider ?? null;
    this.#provider?.start();
    const accounts = new Accounts({
      ...users,
      tokens,
      clock: ports.clock,
      access: () => cluster.metadata.access,
      canHaveUsers: () => isInForce('tenants', cluster.metadata.machineVersion),
    });
    this.#passwords = new PasswordExchange(cluster, ports.clock, accounts.known, settings['cluster.secret']);
    const brokerOptions = {
      ...users,
      consumerWindow: settings['consumer.window'],
      consumerRestMillisecondsMax: settings['consumer.rest.milliseconds.max'],
      reserveMax: settings['consumer.reserve.max'],
      batchLimits: batchLimits(settings),
      reserveMilliseconds: settings['consumer.reserve.milliseconds'],
      reserveWaitMilliseconds: settings['node.dead.milliseconds'] + settings['consumer.reserve.wait.milliseconds'],
      parkedMilliseconds: settings['consumer.parked.milliseconds'],
      relayMilliseconds: settings['commit.relay.milliseconds'],
      // The entry of a transaction must fit into a frame, and its messages can take as much as four batches.
      routesBytesMax: Math.min(
        settings['commit.routes.bytes.max'],
        settings['peer.frame.bytes.max'] - 4 * settings['publish.batch.bytes.max'],
      ),
      alarmBytesMax: settings['disk.alarm.memory.bytes'],
      lettersMilliseconds: settings['get.letters.milliseconds'],
      argumentsBytesMax: settings['arguments.bytes.max'],
      selectorLimits: selectorLimits(settings),
      selectingMax: settings['selector.consumers.max'],
      selectingBytesMax: settings['selector.shard.bytes.max'],
      consumerTimeoutMilliseconds: settings['consumer.timeout.milliseconds'],
      removalMilliseconds: settings['declare.removal.milliseconds'],
      lockedMilliseconds: settings['declare.locked.milliseconds'],
      broadcastBacklogMax: settings['broadcast.backlog.max'],
      broadcastMilliseconds: settings['broadcast.wait.milliseconds'],
      defaultQueueType: settings['default.queue.type'],
      retainedMax: settings['retained.messages.max'],
      takeoverMilliseconds: settings['takeover.milliseconds'],
      lists: listOptions(settings),
      pubSub: pubSubOptions(settings),
    };
    const audit = openAudit(settings, join(folder.path, 'audit'), config.name, log);
    this.#audit = audit;
    const broker = new Broker(
      cluster,
      ports,
      { ...brokerOptions, note: audit?.note, whenAudited: audit?.whenCaughtUp },
      accounts,
    );
    broker.answerOthers();
    this.#broker = broker;
    const { clock, random } = ports;
    await this.#doors.openForConnections({ host: config.address.host, broker, bulkhead, clock, random, log });
    const forRequests = guardSessions(broker, bulkhead, 'http');
    const { product, version } = defaultAmqpOptions;
    const changes = new Changes(log, () => ports.clock.wall(), audit?.note);
    const sessions = new Sessions({
      clusterId: folder.identity!.cluster.clusterId,
      secret: settings['cluster.secret'],
      otherSecrets: otherSecrets(settings),
      signOuts: new SignOuts(cluster, clock),
      idleMilliseconds: settings['http.login.minutes'] * 60_000,
      wall: () => ports.clock.wall(),
      access: () => cluster.metadata.access,
      takesUsers: users.takesUsers,
      tokenBytesMax: tokenBytesMax(settings),
    });
    const entrance = new Entrance(users, ports.clock, log, audit);
    const authentication = new Authentication(
      broker,
      sessions,
      this.#loopbackUsers,
      log,
      createProviderLogin(settings, tokens),
      audit?.note,
      settings['websocket.local.users'],
    );
    this.#access = { authentication, changes };
    const statistics = createStatistics(cluster, clock, broker, this.#doors, settings, version, {
      bulkhead,
      processes: () => this.#ownProcesses(),
      bridges: () => this.#bridges?.statuses() ?? [],
      refusedFiles: () => this.#refusedFiles(),
    });
    this.#statistics = statistics;
    this.#sealer = new KeySealer(settings['cluster.secret'], log, otherSecrets(settings));
    const node: RequestNode = {
      broker: forRequests,
      admin: new Administration(cluster, forRequests, changes, settings['question.milliseconds']),
      clients: new SharedClients(forRequests, cluster, clock, {
        waitMilliseconds: settings['publish.deadline.milliseconds'],
      }),
      entrance,
      sealer: this.#sealer,
      turns: new Turns(settings['http.turn.milliseconds']),
      wall: () => clock.wall(),
    };
    const bridges = createBridges(config, this.#doors.ports, node, { cluster, broker, clock, random, bulkhead, log });
    this.#bridges = bridges;
    this.#management = createManagement(settings, {
      ...node,
      ...{ name: nodeOfProcess(config.name), product, version, authentication, audit },
      ...{ statistics: statistics.cluster, listeners: this.#doors.listeners, bridges },
    });
    this.#doors.serveRequests({ ...node, pushes: this.#management.bridges });
    this.#siblings = new Siblings(cluster, settings['question.milliseconds'], (path, query) => {
      const { status: health } = healthOf('running', this.status());
      return renderProcess({ path, query: new URLSearchParams(query) }, this.measures(), health === 'ok');
    });
    answerPeeks(cluster);
    answerReaderSums(broker);
    answerGroups(broker, settings['question.answer.bytes.max']);
    answerTransactions(cluster, settings['question.answer.bytes.max']);
    answerCheckups(cluster, folder.path, readVersion(), sharedSettingsOf(settings));
    answerDrains(cluster, () => this.#doors.measures().connections, log);
  }

  async join(): Promise<void> {
    await this.#cluster?.start();
    this.#statistics?.node.start();
    this.#passwords?.start();
    this.#bridges?.start();
    const { config, folder, log } = this.#context;
    const [setting, inForce] = [config.settings.replication, this.#cluster?.metadata.replication];
    const isEdited = folder.identity?.membership === null && setting !== folder.identity.replication;
    if (isEdited && setting !== inForce)
      log.warn(
        { setting, inForce },
        'the replication setting is ignored once the cluster has formed: use "warren cluster replication"',
      );
    if (this.#cluster !== null && this.#sealer !== null) {
      const isChanging = config.settings['cluster.secret.previous'] !== '';
      void sealAnew(this.#cluster, this.#sealer, isChanging, log);
      if (isChanging) void sealBridgesAnew(this.#cluster, this.#sealer, partsOf, log);
    }
    const { clock } = this.#ports;
    const path = config.settings['definitions.file'];
    const propose = () => {
      if (this.#cluster !== null) proposeFirstUser(this.#cluster, clock, this.#firstUser, config, log);
    };
    if (path === '') return propose();
    this.#definitions = this.#management!.definitionsFile({ path, clock, log, proposeFirstUser: propose });
    // The definitions are imported before clients connect: the first ones must find the queues that they need.
    await this.#definitions.start();
  }

  listen(): Promise<void> {
    return this.#doors.listenForConnections();
  }

  status() {
    const known = this.#cluster?.status();
    const status = known === undefined ? { ready: false, groups: [] } : { ...known, ...this.#awaited(known) };
    const { milliseconds, ownMilliseconds } = this.#process.longestDelay;
    const rounded = (value: number) => Math.round(value * 10) / 10;
    return {
      ...status,
      eventLoopMilliseconds: rounded(milliseconds),
      eventLoopOwnMilliseconds: ownMilliseconds === null ? null : rounded(ownMilliseconds),
    };
  }

  #awaited(status: ClusterStatus): { readonly awaits?: string } {
    const hasJoined = this.#context.config.settings['cluster.join'].length > 0;
    const awaits = hasJoined && status.ready ? this.#newNode.awaits(status, this.#ports.clock.now()) : null;
    return awaits === null ? {} : { awaits };
  }

  async view() {
    const protections = protectionsOf(this.#context.config.settings);
    return { ...this.status(), ...(await this.#siblings!.status()), protections };
  }

  metricsOfOthers(path: string, query: string): Promise<readonly ProcessMetricsText[]> {
    return this.#siblings!.metrics(path, query);
  }

  measures(): Measures {
    const [cluster, broker] = [this.#cluster, this.#broker];
    const clients =
      broker === null ? null : { ...this.#doors.measures(), consumers: broker.consumerCount, tallies: broker.tallies };
    return {
      process: this.#process.read(),
      internalErrors: this.#bulkhead.count,
      cluster:
        cluster === null
          ? null
          : { ...cluster.measures(), status: cluster.status(), backedUpAt: lastBackupTime(cluster.metadata) },
      clients,
      statistics: this.#statistics?.node ?? null,
    };
  }

  findings(): readonly Finding[] {
    return this.#statistics?.node.findings() ?? [];
  }

  access(): HttpAccess | null {
    return this.#access;
  }

  management(): Management | null {
    return this.#management;
  }

  isolate(on: boolean): void {
    this.#cluster?.isolate(on);
  }

  async rebuild(group: number): Promise<string | null> {
    return this.#siblings === null ? 'this node is not part of a cluster yet' : this.#siblings.rebuild(group);
  }

  async leave(node: number, isForced: boolean): Promise<string | null> {
    if (this.#cluster === null) return 'this node is not part of a cluster yet';
    const name = this.#cluster.metadata.member(node)?.name ?? '';
    if (nodeOfProcess(name) !== name)
      return `"${name}" (number ${node}) is only one of the processes of node ${nodeOfProcess(name)}. To remove the whole node, specify its name, "${nodeOfProcess(name)}". To run fewer processes, lower node.processes on that node`;
    return this.#cluster.leave(node, isForced);
  }

  leaveSelf(): Promise<string | null> {
    return this.#cluster!.leave(this.#cluster!.node);
  }

  #ownProcesses(): OwnProcesses | null {
    const { parent = null } = this.#context;
    if (parent === null) return null;
    return { node: parent.node, wanted: parent.wanted(), others: parent.others(), alone: this.alone() };
  }

  #refusedFiles(): string[] {
    return [
      ...(this.#doors.hasRefusedTlsFiles ? ['tls.*'] : []),
      ...(this.#peerNet?.files.isRefused === true ? ['peer.tls.*'] : []),
      ...(this.#definitions?.isRefused === true ? ['definitions.file'] : []),
    ];
  }

  alone(): string | null {
    const { metadata } = this.#cluster!;
    if (!isInForce('processes', metadata.machineVersion))
      return notYetInForce('processes', 'running more than one process per node (node.processes)', metadata);
    const isLeaving = metadata.member(this.#context.folder.identity!.node)?.state === 'leaving';
    return isLeaving ? leavingCause : null;
  }

  stopAccepting(): Promise<void> {
    return this.#doors.stopAccepting();
  }

  async handOver(): Promise<void> {
    await this.#bridges?.stop();
    await this.#cluster?.handOver();
  }

  disconnectClients(): Promise<void> {
    if (this.#broker !== null) this.#broker.isStopping = true;
    return this.#doors.disconnectClients();
  }

  async close(): Promise<void> {
    this.#definitions?.stop();
    this.#statistics?.node.stop();
    this.#passwords?.stop();
    this.#provider?.stop();
    this.#peerNet?.files.stop();
    await this.#cluster?.stop();
    await this.#audit?.close();
    this.#process.stop();
  }
}

/** No node can have joined a cluster without a secret, or with a secret that was just generated. */
const mayHaveHadPeers = (settings: Settings): boolean =>
  settings['cluster.secret'] !== '' && process.env[newSecretVariable] === undefined;

/** Null: this node keeps no audit log. */
const openAudit = (settings: Settings, folder: string, node: string, log: NodeContext['log']): Audit | null =>
  settings['audit.bytes.max'] === 0
    ? null
    : new Audit({ folder, bytesMax: settings['audit.bytes.max'], days: settings['audit.days'] }, node, Date.now, log);

/** Values of `cluster.secret` that other nodes may still have, or have already. */
const otherSecrets = (settings: Settings): readonly string[] =>
  [settings['cluster.secret.next'], settings['cluster.secret.previous']].filter((secret) => secret !== '');

/** Where other nodes say that this one takes HTTP requests. */
function httpContact(settings: Settings): string {
  const isPlain = settings['http.port'] !== 0;
  const { hosts, port } = isPlain
    ? readPort(settings, 'http.port', 'http.host')
    : readPort(settings, 'http.tls.port', 'http.tls.host', 'http.host');
  return `${hosts[0]}:${port}`;
}

/** Where other nodes say that this one takes AMQP clients. */
function amqpContact(settings: Settings): string {
  const { 'amqp.port': port, 'amqp.tls.port': securePort } = settings;
  if (port !== 0) return `${settings['amqp.host'][0]}:${port}`;
  return securePort === 0
    ? ''
    : `${readPort(settings, 'amqp.tls.port', 'amqp.tls.host', 'amqp.host').hosts[0]}:${securePort}`;
}

/**
 * Returns this node's identity, and the nodes that formed the cluster. A node that joined reads these from its folder, because its settings do not
 * have them.
 */
function membersOf(
  config: NodeConfig,
  { cluster, node, membership, shards, replication }: Identity,
): Pick<ClusterOptions, 'clusterId' | 'node' | 'nodeUuid' | 'nodes' | 'contacts' | 'limits'> {
  const { clusterId } = cluster;
  const limits = { ...clusterLimits(config.settings), shards, replication };
  if (membership !== null) {
    const { uuid, contacts } = membership;
    const nodes = cluster.nodes.map((known) => ({ ...known, address: { host: '', port: 0 } }));
    return { clusterId, node, nodeUuid: uuid, nodes, contacts, limits };
  }
  const uuidOf = (number: number) => cluster.nodes.find((known) => known.node === number)!.uuid;
  const nodes = config.nodes.map((known) => ({ ...known, uuid: uuidOf(known.node) }));
  return { clusterId, node, nodeUuid: uuidOf(node), nodes, limits };
}
