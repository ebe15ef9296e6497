// A cluster of real processes on this machine. Every link runs through Toxiproxy, and faults can be applied to disks and clocks.
//
// Each node connects to every other one, and sends its frames on the connections that it opened. So each direction of each pair has a proxy,
// `link-I-J`, and the settings of node I name that proxy as the address of node J; its own address is the real one. A node that joins later has no
// such settings, and learns addresses from others. From then on the shim (`../shim`) redirects each process to its own proxies, whatever address of
// another node it has learned. Clients reach node K through `client-K`, whose two directions both matter.
//
// State owned: the processes, the proxies, and the faults of each node; a fault of disk or clock survives a restart of its process. Ends only
// processes that it started. Invariant: no process ends by itself unnoticed, unless its disk failed: `waitReady` rejects once.

import os from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { askLeave, askTrouble, askViews, busiestLeader, type ClusterView, followersOnceStable } from '../ask.ts';
import { freePorts } from '../free-ports.ts';
import { LocalCluster, type LocalNode } from '../local-cluster.ts';
import type { Orders } from '../shim/orders.ts';
import { sendOrders, shimEnvironment, shimFlags } from '../shim/send-orders.ts';
import { Links } from '../toxiproxy/links.ts';
import { openToxiproxy, type ToxiproxyHandle } from '../toxiproxy/open.ts';
import { abilities, type DiskFault, type LinkFault, type Target, type TargetNode } from '../types.ts';
import { type TargetOptions, thisMachine, warrenVersion } from './options.ts';
import { lowerWhileStarting } from './priority.ts';

const host = '127.0.0.1';
const startMillisecondsMax = 60_000;
const attemptsMax = 3;
/** A busy machine may need this long to load the shim into a process. */
const orderMillisecondsMax = 60_000;
const joinMillisecondsMax = 120_000;
const leaveMillisecondsMax = 120_000;
/** Time for a node that left to end by itself; it may not know that it left. */
const leftMillisecondsMax = 10_000;
const pollMilliseconds = 100;
/** A fourth node already brings further shards, and a node belongs to one of three zones. The targets of pushes are on loopback. */
const ownSettings = { 'shards.per.node': '4', 'bridges.allow': 'loopback' };
const zoneOf = (node: number): string => 'abc'[(node - 1) % 3]!;
/** For this time after a node's disk was healed, the process may still end because of the fault. */
const excuseMilliseconds = 15_000;

/** Starts a cluster on this machine, and resolves when all its nodes serve. */
export async function startLocalTarget(options: TargetOptions = {}): Promise<Target> {
  for (let attempt = 1; ; attempt++) {
    const target = new LocalTarget(await openToxiproxy({ use: options.toxiproxy ?? null }));
    try {
      await target.begin(options.nodes ?? 3, options);
      return target;
    } catch (error) {
      await target.close();
      // Another program took a port between the search and the start.
      if (attempt === attemptsMax || !/EADDRINUSE|address already in use/.test((error as Error).message)) throw error;
    }
  }
}

/** Doors that are open only for a load that needs them, each behind a proxy. */
const optionalDoors = ['kafka', 'mqtt', 'stomp'] as const;
type Door = (typeof optionalDoors)[number];

/** A node with its process, links and faults. */
interface Member {
  readonly node: LocalNode;
  /** Ports of the node's own proxies, by target node. */
  readonly links: Map<number, number>;
  disk: DiskFault | null;
  /** Until this time, the end of the node's process counts as an answer to the fault of its disk. */
  excusedUntil: number;
  clockMilliseconds: number;
  isPaused: boolean;
  /** The node should run: if its process ends anyway, it has crashed. */
  isWanted: boolean;
  /** The node has left the cluster, or is leaving. */
  hasLeft: boolean;
}

class LocalTarget implements Target {
  readonly kind = 'local';
  readonly abilities = new Set(abilities);
  nodes: readonly TargetNode[] = [];
  readonly #toxiproxy: ToxiproxyHandle;
  readonly #links: Links;
  readonly #members = new Map<number, Member>();
  #cluster: LocalCluster | null = null;
  /** Processes that ended by themselves, not reported yet. */
  #crashes: string[] = [];
  #joins: Promise<unknown> = Promise.resolve();

  constructor(toxiproxy: ToxiproxyHandle) {
    this.#toxiproxy = toxiproxy;
    this.#links = new Links(toxiproxy.api);
  }

  // ---- start and end ----

  async begin(count: number, options: TargetOptions): Promise<void> {
    const numbers = Array.from({ length: count }, (_, i) => i + 1);
    const spoken = [
      ...(options.protocols ?? []),
      ...(options.features?.includes('broadcasts') ? ['mqtt', 'stomp'] : []),
    ];
    const doors = optionalDoors.filter((door) => spoken.includes(door));
    const free = await freePorts(3 * count + count * (count - 1) + count + 2 * count * doors.length);
    const own = free.splice(0, 3 * count);
    const peerPorts = new Map(numbers.map((number) => [number, own[3 * number - 1]!]));
    const links = new Map<number, Map<number, number>>();
    const nodes: TargetNode[] = [];
    const doorSettings = new Map<number, Record<string, string>>();
    for (const number of numbers) {
      const to = new Map<number, number>();
      for (const other of numbers) {
        if (other === number) continue;
        to.set(other, free.pop()!);
        await this.#links.add(linkName(number, other), host, to.get(other)!, `${host}:${peerPorts.get(other)}`);
      }
      links.set(number, to);
      const clientPort = free.pop()!;
      await this.#links.add(clientName(number), host, clientPort, `${host}:${own[3 * number - 3]}`);
      const http = `http://${host}:${own[3 * number - 2]}`;
      const addresses: { [door in Door]?: string } = {};
      const settings: Record<string, string> = { 'kafka.port': '0' };
      for (const door of doors) {
        const [port, proxyPort] = [free.pop()!, free.pop()!];
        await this.#links.add(doorName(door, number), host, proxyPort, `${host}:${port}`);
        addresses[door] = `${host}:${proxyPort}`;
        settings[`${door}.port`] = `${port}`;
      }
      if (addresses.kafka !== undefined) settings['kafka.address'] = addresses.kafka;
      const urlOf = (port: number) => `amqp://guest:guest@${host}:${port}`;
      nodes.push({
        number,
        name: `n${number}`,
        url: urlOf(clientPort),
        directUrl: urlOf(own[3 * number - 3]!),
        http,
        ...addresses,
      });
      doorSettings.set(number, settings);
    }
    this.nodes = nodes;
    const addressOf = (by: number, of: number) =>
      `${of}=n${of}@${host}:${by === of ? peerPorts.get(of) : links.get(by)!.get(of)}`;
    const cluster = await LocalCluster.create({
      nodes: count,
      ports: own,
      settings: { ...ownSettings, ...options.settings },
      keep: options.keep ?? false,
      allowsInternalErrors: true,
      settingsOf: (by) => ({
        'cluster.nodes': numbers.map((of) => addressOf(by, of)).join(','),
        'node.zone': zoneOf(by),
        ...doorSettings.get(by),
      }),
      launchOf: ({ number }) => ({ flags: shimFlags(), environment: shimEnvironment(this.#ordersOf(number)) }),
    });
    this.#cluster = cluster;
    for (const node of cluster.nodes) this.#addMember(node, links.get(node.number)!);
    for (const number of numbers) await this.start(number);
    await this.waitReady(startMillisecondsMax).catch((error: Error) => {
      throw new Error(`the cluster did not start: ${error.message}\n${cluster.output()}`);
    });
  }

  #addMember(node: LocalNode, links: Map<number, number>): Member {
    const member: Member = {
      node,
      links,
      disk: null,
      excusedUntil: 0,
      clockMilliseconds: 0,
      isPaused: false,
      isWanted: false,
      hasLeft: false,
    };
    node.onEnd = () => this.#ended(member);
    this.#members.set(node.number, member);
    return member;
  }

  #ended(member: Member): void {
    member.isPaused = false;
    if (!member.isWanted || isExcused(member)) return;
    member.isWanted = false;
    const { name, lastExit } = member.node;
    this.#crashes.push(`${name} exited unexpectedly (${lastExit}):\n${member.node.output(10)}`);
  }

  async close(): Promise<void> {
    for (const member of this.#members.values()) member.isWanted = false;
    await this.#cluster?.stop('SIGKILL');
    await this.#links.close();
    await this.#toxiproxy.close();
  }

  async describe(): Promise<Readonly<Record<string, string>>> {
    const { kind, version } = this.#toxiproxy;
    return {
      warren: warrenVersion(),
      nodes: `${this.#members.size} processes on one machine`,
      ...thisMachine(),
      folder: this.#cluster?.folder ?? '',
      processors: `${os.cpus().length} × ${os.cpus()[0]?.model ?? 'unknown'}`,
      toxiproxy: `${version} (${kind})`,
    };
  }

  // ---- questions ----

  get pids(): readonly number[] {
    return this.#cluster?.pids ?? [];
  }

  async leader(except = 0): Promise<number> {
    const views = await askViews(this.#reachable(except).map(({ node }) => node.http));
    const leader = busiestLeader(views, except);
    if (leader === 0) throw new Error('no node reports a leader');
    return leader;
  }

  followers(milliseconds: number): Promise<readonly number[]> {
    const numbers = this.nodes.map(({ number }) => number);
    return followersOnceStable(numbers, () => askViews(this.#reachable(0).map(({ node }) => node.http)), milliseconds);
  }

  async waitReady(milliseconds: number): Promise<void> {
    const deadline = performance.now() + milliseconds;
    for (;;) {
      const crashes = this.#crashes;
      this.#crashes = [];
      if (crashes.length > 0) throw new Error(crashes.join('\n'));
      const expected = this.#present().filter(({ isWanted }) => isWanted);
      for (const { node, disk } of expected) if (!node.isRunning && !endsProcess(disk)) this.#startNode(node);
      const troubles = await Promise.all(expected.map(({ node }) => askTrouble(node.http)));
      const missing = expected.flatMap(({ node, isPaused }, i) =>
        troubles[i] === null ? [] : [`${node.name} (${isPaused ? 'paused' : troubles[i]})`],
      );
      const errors = missing.length === 0 ? this.#cluster!.internalErrors() : [];
      if (errors.length > 0) throw new Error(errors.join('\n'));
      if (missing.length === 0) return;
      if (performance.now() > deadline)
        throw new Error(
          `not healthy after ${milliseconds / 1000} s: ${missing.join(', ')}\n${this.#cluster!.output(10)}`,
        );
      await sleep(pollMilliseconds);
    }
  }

  isRunning(node: number): boolean {
    return this.#member(node).node.isRunning;
  }

  // ---- processes ----

  async kill(node: number): Promise<void> {
    const member = this.#member(node);
    member.isWanted = false;
    await member.node.kill();
  }

  async stop(node: number): Promise<void> {
    const member = this.#member(node);
    member.isWanted = false;
    member.isPaused = false;
    await member.node.stop();
  }

  async start(node: number): Promise<void> {
    const member = this.#member(node);
    if (member.hasLeft) throw new Error(`cannot start node ${member.node.name}: it has permanently left the cluster`);
    member.isWanted = true;
    if (!member.node.isRunning) this.#startNode(member.node);
  }

  #startNode(node: LocalNode): void {
    node.start();
    void lowerWhileStarting(node.child!, () => node.isHealthy());
  }

  async pause(node: number): Promise<void> {
    const member = this.#member(node);
    member.node.pause();
    member.isPaused = member.node.isRunning;
  }

  async resume(node: number): Promise<void> {
    const member = this.#member(node);
    member.node.resume();
    member.isPaused = false;
  }

  // ---- links, disks, clocks ----

  async link(from: number, to: number, fault: LinkFault | null): Promise<void> {
    if (!this.#member(from).links.has(to))
      throw new Error(`cannot inject a network fault: the test cluster has no link from node ${from} to node ${to}`);
    await this.#links.set(linkName(from, to), fault, 'upstream');
  }

  async clientLink(node: number, toNode: boolean, fault: LinkFault | null): Promise<void> {
    if (!this.nodes.some(({ number }) => number === node))
      throw new Error(`cannot inject a fault into client connections: the test's clients do not use node ${node}`);
    const direction = toNode ? 'upstream' : 'downstream';
    await this.#links.set(clientName(node), fault, direction);
    for (const door of optionalDoors)
      if (this.nodes[node - 1]?.[door] !== undefined) await this.#links.set(doorName(door, node), fault, direction);
  }

  async disk(node: number, fault: DiskFault | null): Promise<void> {
    const member = this.#member(node);
    setDisk(member, fault);
    await this.#sendOrders(member);
  }

  async clock(node: number, milliseconds: number): Promise<void> {
    const member = this.#member(node);
    member.clockMilliseconds = milliseconds;
    await this.#sendOrders(member);
  }

  /** Resume paused nodes first: a Toxiproxy server may wait for receivers. */
  async heal(): Promise<void> {
    for (const { node, isPaused } of this.#present()) if (isPaused) await this.resume(node.number);
    const links = this.#links.healAll();
    for (const member of this.#present()) {
      setDisk(member, null);
      member.clockMilliseconds = 0;
    }
    await Promise.all([links, ...this.#present().map((member) => this.#sendOrders(member))]);
    for (const { node } of this.#present()) await this.start(node.number);
  }

  #ordersOf(number: number): Orders {
    const { node, disk, clockMilliseconds } = this.#member(number);
    return { folder: node.folder, disk, clockMilliseconds, redirects: this.#redirectsOf(number) };
  }

  /** A paused process applies its orders when it resumes. */
  async #sendOrders({ node, isPaused }: Member): Promise<void> {
    if (node.child === null) return;
    const applied = sendOrders(node.child, this.#ordersOf(node.number), orderMillisecondsMax);
    if (isPaused) applied.catch(() => {});
    else await applied;
  }

  // ---- membership ----

  /** Nodes join one at a time: the cluster assigns numbers in order, and the proxies need the number before the node starts. */
  join(): Promise<number> {
    const joined = this.#joins.then(() => this.#join());
    this.#joins = joined.catch(() => {});
    return joined;
  }

  async #join(): Promise<number> {
    const number = Math.max(...this.#members.keys()) + 1;
    const others = this.#present();
    const free = await freePorts(3 + 2 * others.length);
    const own = free.splice(0, 3);
    const links = new Map<number, number>();
    for (const { node, links: back } of others) {
      links.set(node.number, free.pop()!);
      back.set(number, free.pop()!);
      await this.#links.add(linkName(number, node.number), host, links.get(node.number)!, `${host}:${node.peerPort}`);
      await this.#links.add(linkName(node.number, number), host, back.get(number)!, `${host}:${own[2]}`);
    }
    const contacts = [...links.values()].map((port) => `${host}:${port}`).join(',');
    const node = this.#cluster!.add(number, own, { 'cluster.join': contacts, 'node.zone': zoneOf(number) });
    const member = this.#addMember(node, links);
    await Promise.all(others.map((other) => this.#sendOrders(other)));
    await this.start(number);
    await this.#until(`${node.name} is not a member`, joinMillisecondsMax, async () => {
      if (!member.isWanted) throw new Error(this.#crashes.splice(0).join('\n') || `${node.name} was stopped`);
      const found = await this.#find(node.name, number);
      if (found !== undefined && found.node !== number)
        throw new Error(
          `the cluster gave the new node "${node.name}" the ID ${found.node}, but the test expected the ID ${number} and had set up its network fault injection for that ID`,
        );
      return found?.state === 'member';
    });
    return number;
  }

  async leave(node: number): Promise<void> {
    const member = this.#member(node);
    const { name } = member.node;
    let refusal = 'no node is reachable';
    // The node may end before the answer arrives.
    const wasWanted = member.isWanted;
    member.isWanted = false;
    for (const other of this.#reachable(node)) {
      const answer = await askLeave(other.node.http, node).catch((error: Error) => error.message);
      if (answer === null) {
        member.hasLeft = true;
        break;
      }
      refusal = answer;
    }
    if (!member.hasLeft) {
      member.isWanted = wasWanted;
      throw new Error(`${name} cannot leave: ${refusal}`);
    }
    await this.#until(`${name} has not left the cluster`, leaveMillisecondsMax, async () => {
      const views = await askViews(this.#reachable(node).map((other) => other.node.http));
      return views.some(({ nodes }) => nodes.every((known) => known.name !== name));
    });
    // The node's process ends by itself once the node knows that it left, but it may never learn that.
    const deadline = performance.now() + leftMillisecondsMax;
    while (member.node.isRunning && performance.now() < deadline) await sleep(pollMilliseconds);
    await member.node.kill();
  }

  async zones(milliseconds: number): Promise<readonly (readonly number[])[]> {
    const numbers = this.#present().map(({ node }) => node.number);
    await this.#until('the cluster still cannot tolerate the loss of a zone', milliseconds, async () => {
      const views = await askViews(this.#reachable(0).map(({ node }) => node.http));
      return views.length > 0 && views.every(({ nodes, zones }) => isEachInZone(nodes) && zones.losses.length === 0);
    });
    const names = [...new Set(numbers.map(zoneOf))];
    return names.map((name) => numbers.filter((number) => zoneOf(number) === name));
  }

  /** Finds a member in the view of another node. */
  async #find(name: string, except: number) {
    const views = await askViews(this.#reachable(except).map(({ node }) => node.http));
    const found = views.map(({ nodes }) => nodes.find((known) => known.name === name));
    return found.find((known) => known?.state === 'member') ?? found.find((known) => known !== undefined);
  }

  /**
   * Maps every port at which other nodes may announce themselves to this node's own proxies. The nodes that formed the cluster need no redirects
   * among themselves.
   */
  #redirectsOf(number: number): Record<number, number> {
    const redirects: Record<number, number> = {};
    if (this.#members.size === this.nodes.length) return redirects;
    for (const [to, port] of this.#member(number).links) {
      redirects[this.#member(to).node.peerPort] = port;
      for (const [by, { links }] of this.#members) {
        const announced = by === number ? undefined : links.get(to);
        if (announced !== undefined) redirects[announced] = port;
      }
    }
    return redirects;
  }

  async #until(otherwise: string, milliseconds: number, check: () => Promise<boolean>): Promise<void> {
    const deadline = performance.now() + milliseconds;
    while (!(await check())) {
      if (performance.now() > deadline) throw new Error(`${otherwise} after ${milliseconds / 1000} s`);
      await sleep(pollMilliseconds);
    }
  }

  #member(number: number): Member {
    const member = this.#members.get(number);
    if (member === undefined) throw new Error(`there is no node ${number}`);
    return member;
  }

  #present(): Member[] {
    return [...this.#members.values()].filter(({ hasLeft }) => !hasLeft);
  }

  /** The nodes that can answer, except one. */
  #reachable(except: number): Member[] {
    return this.#present().filter(({ node, isPaused }) => node.isRunning && !isPaused && node.number !== except);
  }
}

const isEachInZone = (nodes: ClusterView['nodes']): boolean => nodes.every(({ zone }) => zone !== '');

const linkName = (from: number, to: number): string => `link-${from}-${to}`;
const clientName = (node: number): string => `client-${node}`;
const doorName = (door: Door, node: number): string => `${door}-${node}`;

/** A disk that fails syncs or writes ends its node's process, which is the only safe reaction. */
const endsProcess = (fault: DiskFault | null): boolean => fault?.kind === 'failing' || fault?.kind === 'full';

/** True if the node's process ended because its disk failed, as it reported. */
function isExcused({ node, disk, excusedUntil }: Member): boolean {
  return (endsProcess(disk) || performance.now() < excusedUntil) && /EIO|ENOSPC/.test(node.output(10));
}

function setDisk(member: Member, fault: DiskFault | null): void {
  if (endsProcess(member.disk)) member.excusedUntil = performance.now() + excuseMilliseconds;
  member.disk = fault;
}
