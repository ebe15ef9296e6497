// The simulated world: machines with a disk, a clock and a place in the network, and on each the production cluster, broker, and doors of AMQP, MQTT and Redis,
// connected as in `node/server/parts.ts`; places for clients; and their history.
//
// State owned: the simulated time (and a slower clock for everything but the nodes: `stretch`), the network, and per machine its disk, its clocks and
// its process. The seed decides everything: each part has random numbers of its own, so that more use by one does not change the others. It must
// access a process only through its ports, and never run production code that a real node would not run.

import { crc32 } from 'node:zlib';
import {
  type Cluster,
  type ClusterLimits,
  type ClusterOptions,
  type Connection,
  FormationError,
  joinCluster,
  type Membership as MembershipOf,
  type MetadataCommand,
  type MetadataView,
  type Net,
  openCluster,
  type Ports,
  processName,
  type Retention,
} from '../../cluster/index.ts';
import { metadataGroup } from '../../cluster/machine/groups.ts';
import { StreamMachine } from '../../cluster/machine/streams/stream-machine.ts';
import { latestVersion, type MachineVersions } from '../../cluster/machine/versions.ts';
import { contactMillisecondsOf, type WatchedReplica } from '../../cluster/options.ts';
import type { Random } from '../../cluster/ports.ts';
import { segmentsFolder } from '../../cluster/streams/segments.ts';
import type { BrokerApi } from '../../node/broker/api.ts';
import { Broker } from '../../node/broker/broker.ts';
import { createAmqpServer } from '../../node/doors/amqp/server.ts';
import { kafkaOptions } from '../../node/doors/kafka/door.ts';
import { createKafkaServer } from '../../node/doors/kafka/server.ts';
import { mqttOptions } from '../../node/doors/mqtt/door.ts';
import { createMqttServer } from '../../node/doors/mqtt/server.ts';
import { redisOptions } from '../../node/doors/redis/door.ts';
import { createRedisServer } from '../../node/doors/redis/server.ts';
import { stompOptions } from '../../node/doors/stomp/door.ts';
import { createStompServer } from '../../node/doors/stomp/server.ts';
import { withDeath } from '../../node/message/deaths.ts';
import { createRecordFormat } from '../../node/message/kafka-batch/keyed.ts';
import { readHeaders } from '../../node/message/properties.ts';
import { defaultSettings } from '../../node/settings/index.ts';
import { listOptions, pubSubOptions } from '../../node/settings/redis.ts';
import { History } from '../history.ts';
import { testLimits } from '../support/batches.ts';
import { strictBulkhead } from '../support/bulkhead.ts';
import { createMemoryClock } from '../support/memory-clock.ts';
import { createMemoryDisk, type MemoryDisk } from '../support/memory-disk.ts';
import { createMemoryNetwork } from '../support/memory-net.ts';
import { createMemoryRandom } from '../support/memory-random.ts';
import { createNodeClock, type NodeClock } from '../support/node-clock.ts';
import { queueSelectors } from '../support/selectors.ts';
import { amqpPort, type ClientWorld, hostOf, type SentPop } from './actor.ts';
import { mqttPort } from './device.ts';
import type { FaultTarget, NodeState } from './faults/target.ts';
import { Invariants } from './invariants.ts';
import { kafkaPort } from './kafka-sockets.ts';
import type { Machine, NodeProcess, ProcessParts } from './machine.ts';
import { Marks, markLog } from './marks.ts';
import { Membership } from './membership.ts';
import { slowed, stretch, stretched } from './pace.ts';
import { redisPort } from './redis-client.ts';
import type { Trace } from './trace.ts';
import { stompPort } from './workloads/broadcasting.ts';

const recordFormat = createRecordFormat(testLimits);
const mqtt = stretched(mqttOptions(defaultSettings()));
const stomp = stretched(stompOptions(defaultSettings()));
const redis = stretched(redisOptions(defaultSettings()));

export interface WorldOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly limits: ClusterLimits;
  readonly versions: MachineVersions;
  /** Nodes lack the versions with records of topics until `upgrade` is called. Default: false. */
  readonly isBeforeUpgrade?: boolean;
  /** The nodes are spread over this many zones. Default: they have none. */
  readonly zones?: number;
  /** See `SeedOptions`. Default: false. */
  readonly encrypted?: boolean;
  /** See `FaultTarget`. Default: false. */
  readonly clocksAgree?: boolean;
  /** See `FaultTarget`. Default: false. */
  readonly timeIsSteady?: boolean;
  /** See `ClientWorld`. Default: false. */
  readonly hasReserves?: boolean;
  /** Nodes have the door for Kafka's clients. Default: false. */
  readonly hasKafka?: boolean;
  /** Nodes have a STOMP listener. Default: false. */
  readonly hasStomp?: boolean;
  readonly trace: Trace;
  readonly watcher: Watcher;
}

/** Checks what nodes report and do. It must change nothing. */
export interface Watcher {
  logged(node: number, event: string, details: Readonly<Record<string, unknown>>): void;
  exited(node: number, error: Error): void;
  failed(node: number, error: unknown): void;
}

const clusterName = 'simulated';
const clusterId = 'c'.repeat(32);
const secret = 'a secret of the simulation';
const uuidOf = (node: number) => `uuid-${node}`;
const addressOf = (node: number) => ({ host: hostOf(node), port: 25_672 });
const diskLatency = { leastMilliseconds: 0.1, mostMilliseconds: 0.4, bytesPerMillisecond: 500_000 };

const upgradeStepMilliseconds = 1_000;

function withoutTopics(versions: MachineVersions): MachineVersions {
  const count = versions.metadata.findIndex(({ hasTopics }) => hasTopics === true);
  return { ...versions, shard: versions.shard.slice(0, count), metadata: versions.metadata.slice(0, count) };
}

export class World implements FaultTarget, ClientWorld {
  readonly time = createMemoryClock();
  /** For clients, faults, network and disks. */
  readonly clock = slowed(this.time);
  readonly network;
  readonly history = new History(() => this.time.now());
  readonly random: Random;
  readonly trace: Trace;
  readonly limits: ClusterLimits;
  readonly marks = new Marks();
  readonly invariants = new Invariants(this.marks, (node, group, range) =>
    this.disk(node)
      .paths()
      .some(({ path }) => path === `${segmentsFolder}/${group}-${range}.range`),
  );
  readonly membership: Membership;
  readonly sentPops: SentPop[] = [];
  readonly #options: WorldOptions;
  readonly #limits: { -readonly [Name in keyof ClusterLimits]: ClusterLimits[Name] };
  readonly #machines = new Map<number, Machine>();
  /** Lost machines: faults that affect them may still end. */
  readonly #removed = new Map<number, Machine>();
  readonly #clients: string[] = [];
  readonly #starters: ((parts: ProcessParts) => void)[] = [];
  readonly #nodeRandom: Random;
  /** The machine versions that nodes know at first, and those of a process that starts now. */
  readonly #firstVersions: MachineVersions;
  #versions: MachineVersions;

  constructor(options: WorldOptions) {
    this.#options = options;
    this.#firstVersions = options.isBeforeUpgrade === true ? withoutTopics(options.versions) : options.versions;
    this.#versions = this.#firstVersions;
    this.#limits = { ...options.limits };
    this.limits = this.#limits;
    this.trace = options.trace;
    this.trace.now = () => this.time.now();
    this.random = this.stream('clients');
    this.#nodeRandom = this.stream('nodes');
    this.network = createMemoryNetwork(this.clock, this.stream('network'));
    for (let node = 1; node <= options.nodes; node++) this.#addMachine(node, null, null);
    this.membership = new Membership(
      {
        trace: this.trace,
        marks: this.marks,
        shardsPerNode: () => this.shardsPerNode,
        metadataVotersMax: options.limits.metadataVotersMax,
        zoneOf: (node) => this.zoneOf(node),
        machines: () => this.#machines.values(),
        nodeOf: (process) => this.nodeOf(process),
        add: (node, replaces, processOf) => {
          this.#addMachine(node, { replaces, membership: null }, processOf);
          this.restart(node);
        },
        remove: (node) => this.#removeMachine(node),
      },
      options.nodes,
    );
  }

  /** Random numbers for one purpose. They are added to the trace: two runs differ from the first different number on. */
  stream(purpose: string): Random {
    const random = createMemoryRandom(this.#options.seed ^ crc32(purpose));
    const { trace } = this;
    return {
      integer(bound) {
        const drawn = random.integer(bound);
        trace.number(drawn);
        return drawn;
      },
      bytes: (length) => random.bytes(length),
    };
  }

  machine(node: number): Machine {
    return this.#machines.get(node) ?? this.#removed.get(node)!;
  }
  machines(): Iterable<Machine> {
    return this.#machines.values();
  }

  /** Starts every machine without a process, and resumes paused ones. */
  startAll(): void {
    for (const { node, clock, process } of this.#machines.values()) {
      if (process === null) this.restart(node);
      else if (clock.isPaused) this.resume(node);
    }
  }

  /** From now on processes start with all versions. Those that run are restarted one after the other. */
  upgrade(): void {
    this.#versions = this.#options.versions;
    const old = this.#oldNodes();
    const next = old.find((node) => this.state(node) === 'up');
    if (next !== undefined) {
      this.kill(next);
      this.restart(next);
    }
    if (old.length > 0) this.clock.after(upgradeStepMilliseconds, () => this.upgrade());
  }

  /** Kills the processes that `upgrade` has not restarted yet. */
  finishUpgrade(): void {
    for (const node of this.#oldNodes()) this.kill(node);
  }

  #oldNodes(): number[] {
    return [...this.#machines.values()].flatMap(({ node, process }) =>
      process !== null && process.versions !== this.#versions ? node : [],
    );
  }

  /** Ends all processes. */
  end(): void {
    for (const { node, process } of this.#machines.values()) if (process !== null) this.kill(node);
  }

  // ---- for clients ----

  nodesToTry(): readonly number[] {
    return this.nodes();
  }
  clientNet(name: string): Net {
    this.#clients.push(name);
    return this.network.endpoint(name, name);
  }

  get hasReserves(): boolean {
    return this.#options.hasReserves === true;
  }

  // ---- FaultTarget ----

  nodes(): readonly number[] {
    return [...this.#machines.keys()].filter((node) => !this.membership.isGone(node));
  }
  nodeOf(process: number): number {
    return this.machine(process)?.processOf ?? process;
  }
  place(node: number): string {
    return hostOf(node);
  }
  clientPlaces(): readonly string[] {
    return this.#clients;
  }
  disk(node: number): MemoryDisk {
    return this.machine(node).disk;
  }
  nodeClock(node: number): NodeClock {
    return this.machine(node).clock;
  }
  get clocksAgree(): boolean {
    return this.#options.clocksAgree === true;
  }
  get timeIsSteady(): boolean {
    return this.#options.timeIsSteady === true;
  }
  zoneOf(node: number): string {
    const { zones = 0 } = this.#options;
    return zones === 0 ? '' : `z${this.nodeOf(node) % zones}`;
  }
  get nodesMax(): number {
    return Math.max(5, this.#options.nodes + 2);
  }
  get shardsPerNode(): number {
    return this.#limits.shardsPerNode;
  }
  set shardsPerNode(count: number) {
    this.#limits.shardsPerNode = count;
  }
  get contactMilliseconds(): number {
    return contactMillisecondsOf(this.limits) / stretch;
  }
  expectNoRouting(processes: readonly number[]): void {
    for (const number of processes) {
      const process = this.#machines.get(number)?.process;
      if (process?.isServing === true) this.invariants.cutOff(number, process.cluster!.isFresh);
    }
  }
  /** By `clock`. */
  get electionMilliseconds(): number {
    const { electionTicks, tickMilliseconds } = this.limits;
    return (2 * electionTicks * tickMilliseconds) / stretch;
  }

  state(node: number): NodeState {
    const { process, clock } = this.machine(node);
    if (process === null) return 'down';
    if (clock.isPaused) return 'paused';
    return process.cluster === null ? 'starting' : 'up';
  }

  operate(node: number, command: (metadata: MetadataView) => MetadataCommand): void {
    const process = this.#machines.get(node)?.process;
    if (process?.isServing === true && process.cluster !== null)
      process.cluster.changeMetadata(command(process.cluster.metadata), () => {});
  }

  request(node: number, run: (broker: BrokerApi) => void): void {
    const machine = this.#machines.get(node);
    const process = machine?.process;
    if (machine === undefined || !process?.isServing) return;
    machine.clock.run(() => {
      if (machine.process === process) run(process.parts!.broker);
    });
  }

  inProcess(node: number, run: (cluster: Cluster) => void): boolean {
    const machine = this.#machines.get(node);
    const process = machine?.process;
    if (machine === undefined || !process?.isServing) return false;
    machine.clock.run(() => {
      if (machine.process === process) run(process.cluster!);
    });
    return true;
  }

  inEachProcess(start: (parts: ProcessParts) => void): void {
    this.#starters.push(start);
    for (const { process } of this.#machines.values()) if (process?.isServing) start(process.parts!);
  }

  hasNewFeatures(node: number, version = latestVersion(this.#firstVersions)): boolean {
    const process = this.#machines.get(node)?.process;
    return process?.isServing === true && (process.cluster?.metadata.machineVersion ?? 0) >= version;
  }

  replicaAt(node: number, group: number): WatchedReplica | undefined {
    return this.#machines.get(node)?.process?.replicas.get(group);
  }

  limitsAt(node: number, group: number, uid: number): Retention | null | undefined {
    const machine = this.replicaAt(node, group)?.machine;
    return machine instanceof StreamMachine ? machine.stream(uid)?.limits : null;
  }

  groups(): readonly number[] {
    const { view } = this.membership;
    if (view === null) return Array.from({ length: this.limits.shards + 1 }, (_, group) => group);
    return [metadataGroup, ...Array.from(view.placements(), ([group]) => group)];
  }

  leaderOf(group: number): number | null {
    for (const { node, process } of this.#machines.values()) {
      const cluster = process?.cluster;
      if (!cluster) continue;
      const leads =
        group === metadataGroup
          ? cluster.status().groups.some((status) => status.group === group && status.role === 'leader')
          : cluster.ledShards().includes(group);
      if (leads) return node;
    }
    return null;
  }

  replicasOf(group: number): readonly number[] {
    const nodes = new Set(this.membership.replicasOf(group));
    for (const { node, process } of this.#machines.values())
      if (process?.cluster?.status().groups.some((status) => status.group === group)) nodes.add(node);
    return [...nodes];
  }

  kill(node: number): void {
    this.#endProcess(node, 'killed');
    this.disk(node).kill(this.#nodeRandom);
  }

  crash(node: number): void {
    this.#endProcess(node, 'lost its power', true);
    this.disk(node).crash(this.#nodeRandom);
  }

  pause(node: number): void {
    this.machine(node).clock.pause();
    this.network.pause(hostOf(node));
  }

  resume(node: number, clockStood = false): void {
    this.machine(node).clock.resume(clockStood);
    this.network.resume(hostOf(node));
  }

  restart(node: number): void {
    const machine = this.#machines.get(node);
    if (machine === undefined || machine.process !== null) return;
    const process: NodeProcess = {
      cluster: null,
      replicas: new Map(),
      amqp: null,
      parts: null,
      versions: this.#versions,
      isServing: false,
    };
    machine.process = process;
    this.trace.line(hostOf(node), 'starts');
    this.#run(machine, process).catch((error: Error) => this.#exited(machine, process, error));
  }

  // ---- processes ----

  #addMachine(node: number, joining: Machine['joining'], processOf: number | null): void {
    const clock = createNodeClock(this.time);
    const disk = createMemoryDisk({
      schedule: (task, _operation, _path, _bytes, milliseconds) =>
        this.clock.after(milliseconds, () => clock.run(task)),
      random: this.stream(`disk ${node}`),
      latency: diskLatency,
    });
    this.#machines.set(node, {
      node,
      name: processOf === null ? hostOf(node) : this.#freeName(processOf),
      processOf: processOf ?? node,
      disk,
      clock,
      process: null,
      incarnation: 0,
      joining,
      get isMember() {
        return joining === null || joining.membership !== null;
      },
    });
  }

  /** The name of a process that has left is used again. */
  #freeName(node: number): string {
    const taken = new Set(Array.from(this.#machines.values(), ({ name }) => name));
    let position = 2;
    while (taken.has(processName(hostOf(node), position))) position++;
    return processName(hostOf(node), position);
  }

  #removeMachine(node: number): void {
    const machine = this.machine(node);
    this.kill(node);
    this.#machines.delete(node);
    this.#removed.set(node, machine);
  }

  /** Does the work of `node/server/parts.ts`, over simulated ports. */
  async #run(machine: Machine, process: NodeProcess): Promise<void> {
    const ports = this.#ports(machine);
    if (!machine.isMember) await this.#join(machine, ports);
    if (machine.process !== process) return;
    const bulkhead = strictBulkhead((error) => {
      if (machine.process === process) this.#options.watcher.failed(machine.node, error);
    });
    const cluster = await openCluster(this.#clusterOptions(machine), ports, {
      log: (level, event, details) => this.#logged(machine.node, level, event, details),
      fatal: (error) => this.#exited(machine, process, error),
      failed: (work, error, details) => bulkhead.caught(work, error, details),
      opened: (replicas, log) => {
        process.replicas = replicas;
        if (machine.process === process) this.invariants.opened(machine.node, replicas, log);
      },
    });
    // Stop if the process was ended meanwhile.
    if (machine.process !== process) return;
    process.cluster = cluster;
    const broker = new Broker(cluster, ports, {
      defaultUser: 'guest',
      defaultPassword: 'guest',
      loopbackUsers: [],
      consumerWindow: 50,
      consumerRestMillisecondsMax: 20,
      reserveMax: this.hasReserves ? 16 : 0,
      reserveMilliseconds: 10,
      reserveWaitMilliseconds: 10_000 * stretch,
      selectingMax: 4096,
      selectingBytesMax: 2 ** 20,
      parkedMilliseconds: 100 * stretch,
      lettersMilliseconds: 100,
      relayMilliseconds: 30_000,
      routesBytesMax: 768 * 1024,
      alarmBytesMax: 256 * 1024 * 1024,
      batchLimits: testLimits,
      argumentsBytesMax: 64 * 1024,
      consumerTimeoutMilliseconds: 0,
      removalMilliseconds: 10_000,
      lockedMilliseconds: 500,
      broadcastBacklogMax: 100_000,
      broadcastMilliseconds: 500 * stretch,
      retainedMax: 100_000,
      lists: { ...listOptions(defaultSettings()), idleMilliseconds: 1_000 },
      pubSub: pubSubOptions(defaultSettings()),
      takeoverMilliseconds: 2_000 * stretch,
      selectorLimits: { bytesMax: 4096, depthMax: 64, totalBytesMax: 1024 * 1024 },
    });
    broker.answerOthers();
    const log = { debug: () => {}, info: () => {}, warn: () => {} };
    process.amqp = createAmqpServer({}, { ...ports, broker, bulkhead, log });
    process.parts = { node: machine.node, cluster, broker, clock: ports.clock, bulkhead };
    await cluster.start();
    if (machine.process !== process) return;
    const host = hostOf(machine.node);
    await Promise.all([
      process.amqp.listen({ host, port: amqpPort }, ports.net),
      createMqttServer(mqtt, { ...ports, broker, bulkhead, log }).listen({ host, port: mqttPort }, ports.net),
      createRedisServer(redis, { ...ports, broker, bulkhead, log }).listen({ host, port: redisPort }, ports.net),
      this.#options.hasStomp &&
        createStompServer(stomp, { ...ports, broker, bulkhead, log }).listen({ host, port: stompPort }, ports.net),
      this.#options.hasKafka &&
        createKafkaServer(
          stretched(kafkaOptions({ ...defaultSettings(), 'kafka.group.session.milliseconds': 3_000 }, host)),
          { ...ports, broker, bulkhead, log },
        ).listen({ host, port: kafkaPort }, ports.net),
    ]);
    process.isServing = true;
    if (machine.process === process) for (const start of this.#starters) start(process.parts);
    this.trace.line(hostOf(machine.node), 'serves clients');
  }

  /** The new machine asks until it may join, or the cluster refuses. */
  async #join(machine: Machine, ports: Ports): Promise<void> {
    const { node, name, processOf, joining } = machine;
    const isFurther = processOf !== node;
    const others = isFurther ? [processOf] : this.nodes().filter((other) => other !== node);
    const { transport } = this.limits;
    const membership = await joinCluster(
      {
        clusterName,
        nodeName: name,
        firstProcess: isFurther ? hostOf(processOf) : null,
        uuid: uuidOf(node),
        address: addressOf(node),
        replaces: joining!.replaces === null ? null : String(joining!.replaces),
        contacts: others.map(addressOf),
        secret,
        ...transport,
        machineVersions: machine.process!.versions,
        report: (level, event, details) => this.#logged(node, level, event, details),
      },
      ports,
    ).done;
    if (membership.node !== node)
      throw new Error(`${hostOf(node)} was let in as node ${membership.node}, and should be the next one`);
    joining!.membership = membership;
  }

  #endProcess(node: number, how: string, isOff = false): void {
    const machine = this.machine(node);
    this.trace.line(hostOf(node), how);
    if (machine.process === null) return;
    machine.process = null;
    this.invariants.ended(node);
    machine.clock.end();
    this.network.resume(hostOf(node));
    this.network.crash(hostOf(node), isOff);
  }

  /** The process ended itself, like an exit, in the middle of its work. */
  #exited(machine: Machine, process: NodeProcess, error: Error): void {
    if (machine.process !== process) return;
    const { node } = machine;
    this.trace.comment(hostOf(node), error.stack ?? error.message);
    // This process may be the first to know, and the only one yet.
    const isGone = this.membership.isGone(node);
    this.#endProcess(node, `exits: ${error.message}`);
    this.disk(node).kill(this.#nodeRandom);
    if (isGone) this.membership.sync();
    // A refused node is restarted, and asks again.
    else if (!(error instanceof FormationError)) this.#options.watcher.exited(node, error);
  }

  #logged(node: number, level: string, event: string, details: Record<string, unknown>): void {
    const { stack, ...shown } = details;
    this.trace.line(hostOf(node), `${level} ${event} ${JSON.stringify(shown)}`);
    if (stack !== undefined) this.trace.comment(hostOf(node), String(stack));
    markLog(this.marks, event);
    if (event.startsWith('a node process has died')) {
      const { peer, incarnation } = details as { readonly peer: number; readonly incarnation: number };
      const running = this.#machines.get(peer)?.process?.cluster?.incarnation ?? 0;
      this.invariants.reportedDead(peer, incarnation, running);
    }
    this.#options.watcher.logged(node, event, details);
  }

  #ports(machine: Machine): Ports {
    return {
      clock: machine.clock.begin(),
      disk: machine.disk.mount(),
      net: this.#traced(machine, this.network.endpoint(hostOf(machine.node), hostOf(machine.node))),
      random: this.#nodeRandom,
    };
  }

  /** Adds the frames of a node to the trace: their size, and every byte where two runs are compared. */
  #traced(machine: Machine, net: Net): Net {
    const from = hostOf(machine.node);
    const { trace } = this;
    const follow = (connection: Connection): Connection => {
      const write = connection.write.bind(connection);
      connection.write = (buffers, sent) => {
        let checksum = 0;
        let bytes = 0;
        for (const buffer of buffers) {
          if (trace.withBytes) checksum = crc32(buffer, checksum);
          bytes += buffer.length;
        }
        trace.number(bytes);
        if (trace.withBytes) trace.number(checksum);
        if (trace.withFrames) trace.comment(from, `→ ${connection.remoteAddress} ${bytes} bytes`);
        return write(buffers, sent && this.#notingPop(machine, buffers, sent));
      };
      return connection;
    };
    return {
      listen: (address, onConnection) => net.listen(address, (connection) => onConnection(follow(connection))),
      connect: (address, done) =>
        net.connect(address, (error, connection) => done(error, connection === null ? null : follow(connection))),
    };
  }

  /** Of the simulated doors only that of Redis asks when a write is sent, and only for popped elements. */
  #notingPop(machine: Machine, buffers: readonly Uint8Array[], sent: () => void): () => void {
    const text = Buffer.concat(buffers).toString();
    const incarnation = machine.process?.cluster?.incarnation;
    return () => {
      this.sentPops.push({ text, hasSenderEnded: () => machine.process?.cluster?.incarnation !== incarnation });
      sent();
    };
  }

  /** Null: the node does not encrypt its disk yet. */
  #keyOf({ node, incarnation }: Machine): Buffer | null {
    const isOn = this.#options.encrypted === true && (node % 2 === 1 || incarnation > 0);
    return isOn ? Buffer.alloc(32, node) : null;
  }

  #clusterOptions(machine: Machine): ClusterOptions {
    const { node, name, joining } = machine;
    const original = Array.from({ length: this.#options.nodes }, (_, place) => place + 1);
    const nodes = original.map((of) => ({ node: of, name: hostOf(of), uuid: uuidOf(of), address: addressOf(of) }));
    return {
      clusterName,
      clusterId,
      overwritesBuffers: true,
      node,
      nodeName: name,
      nodeUuid: uuidOf(node),
      contact: { pid: node, amqp: '', http: '' },
      zone: this.zoneOf(node),
      nextIncarnation: async () => ++machine.incarnation,
      ...(joining === null ? { nodes } : joinedAs(joining.membership!)),
      peerListen: addressOf(node),
      address: addressOf(node),
      secret,
      recordFormat,
      ...(this.#options.hasKafka && { doors: { kafka: `${hostOf(machine.node)}:${kafkaPort}` } }),
      readHeaders,
      selectors: queueSelectors,
      withDeath,
      encryption: { key: this.#keyOf(machine), oldKey: null },
      limits: this.limits,
      machineVersions: machine.process!.versions,
    };
  }
}

/** As `node/server/parts.ts` opens a node that joined: its own settings do not contain the original nodes. */
function joinedAs({ format, contacts }: MembershipOf): Pick<ClusterOptions, 'nodes' | 'contacts'> {
  return { nodes: format.nodes.map((known) => ({ ...known, address: { host: '', port: 0 } })), contacts };
}
