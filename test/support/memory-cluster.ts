// Several whole nodes of the cluster in one process: the production host, log, transport and machines over a simulated network, disk and clock. State
// owned: the nodes, dead and alive. Everything repeats from one seed.

import type { EncryptionKeys } from '../../cluster/encryption/node-key.ts';
import {
  type Cluster,
  type ClusterLimits,
  type ClusterOptions,
  defaultLimits,
  type Feed,
  type JoinRequest,
  nodeOfProcess,
  openCluster,
  processName,
} from '../../cluster/index.ts';
import type { GroupKinds } from '../../cluster/machine/kinds.ts';
import type { NewLease, QueueStatus } from '../../cluster/machine/machine.ts';
import type { MachineVersions } from '../../cluster/machine/versions.ts';
import type { ReportFailure } from '../../cluster/options.ts';
import type { Clock, Ports } from '../../cluster/ports.ts';
import { unexpected } from './bulkhead.ts';
import { createMemoryClock } from './memory-clock.ts';
import { createMemoryDisk, type MemoryDisk } from './memory-disk.ts';
import { createMemoryNetwork } from './memory-net.ts';
import { createMemoryRandom } from './memory-random.ts';

export interface Lease {
  readonly shard: number;
  readonly consumer: number;
  readonly leaseOrdinal: number;
  readonly entryIndex: number;
  readonly ordinal: number;
  readonly redelivered: boolean;
}

/** The events for one node's sessions. */
export class RecordingFeed implements Feed {
  readonly leases: Lease[] = [];
  readonly cancelled: number[] = [];
  fencedCount = 0;
  freshCount = 0;
  lease(shard: number, { consumer, leaseOrdinal, entryIndex, ordinal, redelivered }: NewLease) {
    this.leases.push({ shard, consumer, leaseOrdinal, entryIndex, ordinal, redelivered });
  }
  consumerCancelled(_shard: number, consumer: number) {
    this.cancelled.push(consumer);
  }
  nextLease(shard: number, consumer: number) {
    const known = this.leases.filter((lease) => lease.shard === shard && lease.consumer === consumer);
    return Math.max(0, ...known.map((lease) => lease.leaseOrdinal)) + 1;
  }
  consumersOf(shard: number) {
    const numbers = new Set(this.leases.filter((lease) => lease.shard === shard).map(({ consumer }) => consumer));
    return Array.from(numbers, (consumer) => ({ consumer, nextLease: this.nextLease(shard, consumer) }));
  }
  reserveRecalled() {}
  reconciled() {}
  turnEnded() {}
  congestionChanged() {}
  metadataFresh() {
    this.freshCount++;
  }
  metadataOverdue() {}
  fenced() {
    this.fencedCount++;
    this.leases.length = 0;
  }
}

export interface MemoryNode {
  readonly node: number;
  /** The name of the member. */
  readonly name: string;
  readonly disk: MemoryDisk;
  cluster: Cluster;
  feed: RecordingFeed;
  alive: boolean;
  incarnation: number;
  /** Wall clock minus the cluster's. */
  wallOffset: number;
  /** How long the node's monotonic clock has stopped. */
  stoodStill: number;
  /** Tasks that wait while the node is paused. */
  held: (() => void)[] | null;
  pausedAt: number;
  readonly logs: { readonly event: string; readonly details: Record<string, unknown> }[];
  fatal: Error | null;
  /** The machine versions that the node's next process knows; undefined: all. */
  machineVersions?: MachineVersions;
  /** From its next start on, the node goes on without the others. */
  isRescue?: boolean;
  /** The node's next process is of a release without questions between nodes. */
  answersNoQuestions?: boolean;
}

/** The state of a queue, from a node that has a replica of it. */
export function statusOf({ cluster }: MemoryNode, queue: { readonly shard: number; readonly uid: number }) {
  let status: QueueStatus | undefined;
  cluster.queueStatus(queue.shard, queue.uid, (found) => {
    status = found;
  });
  return status;
}

export class MemoryCluster {
  readonly clock = createMemoryClock();
  readonly random;
  readonly network;
  readonly nodes: MemoryNode[] = [];
  /** Functions that read and change the properties of messages. */
  properties: Pick<
    ClusterOptions,
    'readHeaders' | 'withDeath' | 'withoutDeaths' | 'selectRoute' | 'selectors' | 'recordFormat'
  > = {
    readHeaders: (properties) => ({ colour: properties.toString() }),
  };
  /** Where clients reach a node: HOST:PORT by the name of the protocol. */
  doorsOf: (node: number) => Readonly<Record<string, string>> = () => ({});
  /** The encryption keys of a node, read each time the node starts. */
  encryptionOf: (node: number) => EncryptionKeys = () => ({ key: null, oldKey: null });
  /** The peer port of each node that starts from now on. */
  peerPort = 25_672;
  /** The versions that all nodes know at first; undefined: all. */
  machineVersions: MachineVersions | undefined;
  /** The kinds of groups that all nodes know; undefined: all of the product. */
  groupKinds: GroupKinds | undefined;
  readonly #limits: ClusterLimits;
  readonly #count: number;

  constructor(count: number, seed: number, limits: Partial<ClusterLimits> = {}) {
    this.random = createMemoryRandom(seed);
    this.network = createMemoryNetwork(this.clock, this.random);
    // Files of whole MiB would be copied over and over.
    const log = { ...(limits.log ?? defaultLimits.log), spareBytes: 16 * 1024 };
    this.#limits = { ...defaultLimits, shards: 3, shardsPerNode: 0, ...limits, log };
    this.#count = count;
  }

  /** Starts all nodes and waits until each may serve sessions. `wallOffsets`: of nodes whose clocks are wrong from the start. */
  async start(wallOffsets: Readonly<Record<number, number>> = {}): Promise<void> {
    for (let node = 1; node <= this.#count; node++) {
      const row = this.#createNode(node, wallOffsets[node] ?? 0);
      if (this.machineVersions !== undefined) row.machineVersions = this.machineVersions;
      this.nodes.push(row);
      await this.restart(node);
    }
    if (!(await this.until(() => this.nodes.every((row) => row.cluster.isReady), 10_000)))
      throw new Error('no cluster');
  }

  /**
   * Adds a node with an empty disk: it asks an existing one for its number, and starts. `replaces` leaves with it. Returns its number, or the reason
   * of a refusal.
   */
  join(through: number, replaces: number | null = null): Promise<number | string> {
    return this.#join(through, `n${this.nodes.length + 1}`, { replaces });
  }

  /** Adds a further process to a node. `position`: 2 for its second one. */
  addProcess(node: number, position: number): Promise<number | string> {
    return this.#join(node, processName(`n${node}`, position), { replaces: null, processOf: node });
  }

  async #join(
    through: number,
    name: string,
    rest: Pick<JoinRequest, 'replaces' | 'processOf'>,
  ): Promise<number | string> {
    const node = this.nodes.length + 1;
    let answer: number | string | undefined;
    const request = { name, uuid: `uuid-${node}`, address: this.#addressOf(node), ...rest };
    void this.node(through)
      .cluster.join(request)
      .then((result) => {
        answer = result;
      });
    await this.until(() => answer !== undefined, 20_000);
    if (answer !== node) return answer ?? 'no answer';
    const row = this.#createNode(node, 0, name);
    if (this.groupKinds !== undefined && this.machineVersions !== undefined) row.machineVersions = this.machineVersions;
    this.nodes.push(row);
    await this.restart(node);
    return node;
  }

  /** Removes a node. Returns null if that has started, or the reason of a refusal. */
  async leave(through: number, node: number, isForced = false): Promise<string | null> {
    let answer: string | null | undefined;
    void this.node(through)
      .cluster.leave(node, isForced)
      .then((result) => {
        answer = result;
      });
    await this.until(() => answer !== undefined, 20_000);
    return answer === undefined ? 'no answer' : answer;
  }

  #createNode(node: number, wallOffset: number, name = `n${node}`): MemoryNode {
    const run = (task: () => void) => {
      if (row.held === null) task();
      else row.held.push(task);
    };
    const disk = createMemoryDisk({
      schedule: (task, _operation, _path, _bytes, milliseconds) =>
        this.clock.after(0.2 + milliseconds, () => run(task)),
    });
    const row: MemoryNode = {
      node,
      name,
      disk,
      cluster: null as unknown as Cluster,
      feed: new RecordingFeed(),
      alive: false,
      incarnation: 0,
      wallOffset,
      stoodStill: 0,
      held: null,
      pausedAt: 0,
      logs: [],
      fatal: null,
    };
    return row;
  }

  /** Gets the failures of background work. */
  onFailed: ReportFailure = (_work, error) => unexpected(error);

  node(node: number): MemoryNode {
    return this.nodes[node - 1]!;
  }

  async restart(node: number): Promise<void> {
    const row = this.node(node);
    row.alive = true;
    row.fatal = null;
    row.feed = new RecordingFeed();
    const ports = this.#ports(row);
    let opened = false;
    const opening = openCluster(this.#options(row), ports, {
      log: (_level, event, details) => row.logs.push({ event, details }),
      failed: (...failure) => this.onFailed(...failure),
      fatal: (error) => {
        row.fatal = error;
      },
    }).then((cluster) => {
      row.cluster = cluster;
      cluster.setFeed(row.feed);
      void cluster.start();
      opened = true;
    });
    await this.until(() => opened, 10_000);
    await opening;
  }

  /** Pauses a node's process (SIGSTOP): nothing of it runs, no frame reaches or leaves it. */
  pause(node: number): void {
    const row = this.node(node);
    row.held = [];
    row.pausedAt = this.clock.now();
    this.network.pause(`n${node}`);
  }

  /** `clockStood`: the node's monotonic clock stopped meanwhile, as in a suspended virtual machine. */
  resume(node: number, clockStood = false): void {
    const row = this.node(node);
    const held = row.held ?? [];
    row.held = null;
    if (clockStood) row.stoodStill += this.clock.now() - row.pausedAt;
    for (const task of held) task();
    this.network.resume(`n${node}`);
  }

  /** Power loss: unsynced bytes may be lost. */
  crash(node: number): void {
    this.#end(node, true);
    this.node(node).disk.crash(this.random);
  }

  /** kill -9: written bytes stay. */
  kill(node: number): void {
    this.#end(node);
    this.node(node).disk.kill();
  }

  /** Requests a queue through a node. The returned function gives the code of the answer, `null` for "unknown", undefined while there is none. */
  askForQueue(node: number, name: string): () => number | null | undefined {
    let code: number | null | undefined;
    const { cluster } = this.node(node);
    const command = {
      kind: 'declareQueue',
      vhost: '/',
      name,
      durable: true,
      autoDelete: false,
      exclusive: null,
      arguments: {},
      home: { node, incarnation: cluster.incarnation },
    } as const;
    cluster.changeMetadata(command, (result) => {
      code = result?.code ?? null;
    });
    return () => code;
  }

  until(condition: () => boolean, milliseconds: number): Promise<boolean> {
    return this.clock.runUntil(condition, milliseconds);
  }

  leaderOf(group: number): MemoryNode | undefined {
    const leads = (row: MemoryNode) =>
      row.cluster.status().groups.some((status) => status.group === group && status.role === 'leader');
    return this.nodes.find((row) => row.alive && leads(row));
  }

  #end(node: number, isOff = false): void {
    this.node(node).alive = false;
    this.network.crash(`n${node}`, isOff);
  }

  /** A process's view: once it is dead, nothing of it runs any more. */
  #ports(row: MemoryNode): Ports {
    const life = ++row.incarnation;
    const mine = (task: () => void) => () => {
      if (!row.alive || row.incarnation !== life) return;
      if (row.held === null) task();
      else row.held.push(task);
    };
    const clock: Clock = {
      now: () => this.clock.now() - row.stoodStill,
      wall: () => this.clock.wall() + row.wallOffset,
      after: (milliseconds, task) => this.clock.after(milliseconds, mine(task)),
      soon: (task) => this.clock.soon(mine(task)),
      nextTurn: (task) => this.clock.nextTurn(mine(task)),
    };
    return { clock, disk: row.disk.mount(), net: this.network.endpoint(`n${row.node}`), random: this.random };
  }

  #options(row: MemoryNode): ClusterOptions {
    const peer = (node: number) => ({
      node,
      name: this.nodes[node - 1]?.name ?? `n${node}`,
      address: this.#addressOf(node),
    });
    const first = this.nodes.find(({ name }) => name === nodeOfProcess(row.name))!;
    let incarnation = row.incarnation + 1;
    return {
      clusterName: 'memory',
      clusterId: 'c'.repeat(32),
      overwritesBuffers: true,
      node: row.node,
      nodeName: row.name,
      nodeUuid: `uuid-${row.node}`,
      contact: { pid: row.node, amqp: '', http: '' },
      nextIncarnation: async () => {
        incarnation += 1000;
        return incarnation;
      },
      nodes: Array.from({ length: this.#count }, (_, i) => peer(i + 1)),
      contacts: row.node > this.#count ? this.nodes.map(({ node }) => peer(node)) : [],
      address: this.#addressOf(row.node),
      ...(first === row ? {} : { firstProcessAddress: this.#addressOf(first.node) }),
      peerListen: this.#addressOf(row.node),
      secret: 'a secret of the test',
      ...this.properties,
      doors: this.doorsOf(row.node),
      encryption: this.encryptionOf(row.node),
      limits: this.#limits,
      ...(row.machineVersions === undefined ? {} : { machineVersions: row.machineVersions }),
      ...(this.groupKinds === undefined ? {} : { groupKinds: this.groupKinds }),
      ...(row.isRescue === true ? { isRescue: true } : {}),
      ...(row.answersNoQuestions === true ? { answersQuestions: false } : {}),
    };
  }

  #addressOf(node: number) {
    return { host: `n${node}`, port: this.peerPort };
  }
}
