// Forms clusters over a simulated network, with nodes that start late, die during the formation, or lost their data.

import { describe, expect, it } from 'vitest';
import { type Format, type Formation, FormationError, formCluster } from '../../../cluster/membership/formation.ts';
import { SecondClusterError } from '../../../cluster/options.ts';
import { createTransport } from '../../../cluster/transport/transport.ts';
import type { Transport } from '../../../cluster/transport/types.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { createMemoryNetwork } from '../../support/memory-net.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';
import { testSeeds } from '../../support/seed.ts';

const addressOf = (node: number) => ({ node, name: `n${node}`, address: { host: `n${node}`, port: 7000 } });

interface Row {
  prepared: Format | null;
  committed: Format | null;
  formation: Formation | null;
  outcome: Format | Error | null;
}

/** Nodes whose folders survive them. */
class Founders {
  readonly clock = createMemoryClock();
  readonly random;
  readonly network;
  readonly rows: Row[];
  readonly transports: Transport[] = [];
  /** The nodes that were refused, and the reasons. */
  readonly refusals: string[] = [];
  readonly #count: number;
  /** Called before a node's folder is written; throws to simulate a crash. */
  onWrite: (node: number, what: 'prepare' | 'commit') => void = () => {};

  constructor(count: number, seed = 1) {
    this.#count = count;
    this.random = createMemoryRandom(seed);
    this.network = createMemoryNetwork(this.clock, this.random);
    this.rows = Array.from({ length: count }, () => ({
      prepared: null,
      committed: null,
      formation: null,
      outcome: null,
    }));
  }

  row(node: number): Row {
    return this.rows[node - 1]!;
  }

  /** `count`: the number of nodes in the node's settings. */
  start(node: number, settingsId = 'same', count = this.#count): void {
    const row = this.row(node);
    const ports = { clock: this.clock, random: this.random, net: this.network.endpoint(`n${node}`) };
    row.outcome = null;
    if (row.committed !== null) return void this.#serve(node, ports);
    row.formation = formCluster(
      {
        settingsId,
        node,
        nodeName: `n${node}`,
        nodes: Array.from({ length: count }, (_, i) => addressOf(i + 1)),
        peerListen: addressOf(node).address,
        secret: 'a secret of the test',
        prepared: row.prepared,
        prepare: (format) => {
          this.onWrite(node, 'prepare');
          row.prepared = format;
        },
        commit: (format) => {
          this.onWrite(node, 'commit');
          row.committed = format;
        },
        handshakeMilliseconds: 1_000,
        redialMilliseconds: 50,
        listenMilliseconds: 1_250,
        report: (_level, what, { reason }) => this.refusals.push(`n${node}: ${what}: ${String(reason)}`),
      },
      ports,
    );
    row.formation.done.then(
      (format) => {
        row.outcome = format;
        void this.#serve(node, ports);
      },
      (error: Error) => {
        row.outcome = error;
      },
    );
  }

  /** Serves as a formatted node does: the transport listens at the address of the formation. */
  async #serve(node: number, ports: Parameters<typeof createTransport>[0]): Promise<void> {
    const format = this.row(node).committed!;
    const transport = createTransport(
      ports,
      {
        clusterId: format.clusterId,
        node,
        nodeName: `n${node}`,
        nodeUuid: format.nodes[node - 1]!.uuid,
        incarnation: 1,
        listen: addressOf(node).address,
        peers: Array.from({ length: this.#count }, (_, i) => addressOf(i + 1)),
        secret: 'a secret of the test',
        frameBytesMax: 1024,
        handshakeMilliseconds: 1_000,
        redialMilliseconds: 50,
        redialMillisecondsMax: 500,
      },
      {
        frame() {},
        up() {},
        down() {},
        drained() {},
        refused: (_address, reason) => this.refusals.push(`n${node}: ${reason}`),
        checkPeer: () => null,
        isGone: () => false,
        gone() {},
      },
    );
    this.transports.push(transport);
    await transport.start();
  }

  crash(node: number): void {
    this.row(node).formation?.cancel();
    this.network.crash(`n${node}`);
  }

  async run(milliseconds: number): Promise<void> {
    await this.clock.runUntil(() => false, milliseconds);
  }

  formed(...nodes: number[]): Promise<boolean> {
    return this.clock.runUntil(() => nodes.every((node) => this.row(node).committed !== null), 20_000);
  }

  ids(): (string | undefined)[] {
    return this.rows.map(({ committed }) => committed?.clusterId);
  }
}

describe('a new cluster', () => {
  it('is formed once all nodes are there, with one id and a UUID each', async () => {
    const founders = new Founders(3);
    founders.start(2);
    founders.start(3);
    await founders.run(3_000);
    expect(founders.ids()).toEqual([undefined, undefined, undefined]);
    expect(founders.row(3).formation!.missing()).toEqual(['n1']);
    founders.start(1);
    expect(await founders.formed(1, 2, 3)).toBe(true);
    const { clusterId, nodes } = founders.row(1).committed!;
    expect(new Set(founders.ids())).toEqual(new Set([clusterId]));
    expect(nodes.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3']);
    expect(new Set(nodes.map(({ uuid }) => uuid)).size).toBe(3);
  });

  it('starts without answers from nodes that finish their formation a moment later', async () => {
    for (const seed of testSeeds(20)) {
      const founders = new Founders(3, seed);
      for (const from of ['n1', 'n2', 'n3'])
        for (const to of ['n1', 'n2', 'n3']) if (from !== to) founders.network.setDelay(from, to, 1, 60);
      for (const node of [1, 2, 3]) founders.start(node);
      expect(await founders.formed(1, 2, 3)).toBe(true);
      await founders.run(2_000);
      expect(founders.refusals, `seed ${seed}`).toEqual([]);
    }
  });

  it('is not formed again by its first node, which was alone at first and has lost its data', async () => {
    const founders = new Founders(2);
    for (const node of [1, 2]) founders.start(node);
    expect(await founders.formed(1, 2)).toBe(true);
    founders.crash(1);
    await founders.clock.run(10_000);
    Object.assign(founders.row(1), { prepared: null, committed: null });
    founders.start(1, 'alone', 1);
    await founders.clock.run(5_000);
    expect(founders.row(1)).toMatchObject({ prepared: null, committed: null, outcome: expect.any(FormationError) });
    expect(`${founders.row(1).outcome}`).toContain('would form a second cluster');
  });

  it('of one node is formed if no other node calls it', async () => {
    const founders = new Founders(1);
    founders.start(1);
    expect(await founders.formed(1)).toBe(true);
  });

  it('is not formed by nodes whose settings differ', async () => {
    const founders = new Founders(2);
    founders.start(1);
    founders.start(2, 'other');
    await founders.run(5_000);
    expect(founders.ids()).toEqual([undefined, undefined]);
  });

  it.each([1, 2, 3])('gets one format when node %i dies at any write and restarts', async (victim) => {
    for (const what of ['prepare', 'commit'] as const)
      for (const durable of [false, true]) {
        const founders = new Founders(3, victim);
        let died = false;
        founders.onWrite = (node, write) => {
          if (died || node !== victim || write !== what) return;
          died = true;
          if (durable) founders.clock.soon(() => founders.crash(victim));
          else {
            founders.crash(victim);
            throw new Error('the process died here');
          }
        };
        for (const node of [1, 2, 3]) founders.start(node);
        await founders.run(3_000).catch(() => {});
        await founders.run(500);
        founders.start(victim);
        expect(await founders.formed(1, 2, 3), `${what}, ${durable ? 'written' : 'lost'}`).toBe(true);
        expect(new Set(founders.ids()).size).toBe(1);
        expect(founders.rows.some(({ outcome }) => outcome instanceof FormationError)).toBe(false);
      }
  });

  it('gets a node that had prepared and missed the commit', async () => {
    const founders = new Founders(3);
    founders.onWrite = (node, what) => {
      if (node === 1 && what === 'commit') founders.crash(3);
    };
    for (const node of [1, 2, 3]) founders.start(node);
    expect(await founders.formed(1, 2)).toBe(true);
    expect(founders.row(3).committed).toBeNull();
    await founders.run(2_000);
    founders.start(3);
    expect(await founders.formed(3)).toBe(true);
    expect(new Set(founders.ids()).size).toBe(1);
  });
});

describe('a node without its data', () => {
  it('is refused by any node of its former cluster, and forms no other cluster', async () => {
    const founders = new Founders(3);
    for (const node of [1, 2, 3]) founders.start(node);
    expect(await founders.formed(1, 2, 3)).toBe(true);
    await founders.run(1_000);
    // The node starts with an empty folder, also while another node is down. That must not look like a new cluster.
    founders.crash(2);
    founders.crash(1);
    const row = founders.row(1);
    row.prepared = row.committed = null;
    founders.start(1);
    expect(await founders.clock.runUntil(() => row.outcome !== null, 5_000)).toBe(true);
    expect(row.outcome).toBeInstanceOf(FormationError);
    expect((row.outcome as Error).message).toMatch(
      /node n1 appears to have lost its data: its data directory is empty, but its cluster is already running on node n3/,
    );
    expect(row.prepared).toBeNull();
    expect(founders.refusals).toContain('n3: node n1 has an empty data directory');
  });
});

describe('a node that a member of another cluster calls', () => {
  /** Starts a cluster, then a node of another cluster that expects node 1 as its member. Returns the fatal error of node 1. */
  async function called(nodes: number, processes: number, secret?: string): Promise<Error | null> {
    const cluster = new MemoryCluster(nodes, 5);
    await cluster.start();
    await cluster.clock.run(2_000);
    for (let position = 2; position <= processes; position++) await cluster.addProcess(1, position);
    const { clock, random, network } = cluster;
    const refusals: string[] = [];
    const caller = createTransport(
      { clock, random, net: network.endpoint('n9') },
      {
        ...{ clusterId: 'earlier', node: 9, nodeName: 'n9', nodeUuid: 'u9', incarnation: 1 },
        listen: addressOf(9).address,
        peers: [{ node: 1, name: 'n1', address: { host: 'n1', port: cluster.peerPort } }],
        secret: secret ?? 'a secret of the test',
        ...{ frameBytesMax: 1024, handshakeMilliseconds: 1_000, redialMilliseconds: 50, redialMillisecondsMax: 500 },
      },
      {
        ...{ frame() {}, up() {}, down() {}, drained() {}, gone() {}, isGone: () => false },
        refused: (_address, reason) => refusals.push(reason),
        checkPeer: () => 'known with another UUID',
      },
    );
    await caller.start();
    await clock.run(100);
    expect([caller.isUp(1), refusals]).toEqual([
      false,
      ['rejected by the peer: the nodes belong to different clusters'],
    ]);
    return cluster.node(1).fatal;
  }

  it.each([1, 2])('stops if it has formed its cluster alone (processes: %i)', async (processes) => {
    expect(await called(1, processes)).toBeInstanceOf(SecondClusterError);
  });

  it('continues if its cluster has other nodes, or the caller does not know the secret', async () => {
    expect(await called(3, 1)).toBeNull();
    expect(await called(1, 1, 'another secret')).toBeNull();
  });
});
