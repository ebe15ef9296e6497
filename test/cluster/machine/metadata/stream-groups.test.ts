// Which groups of streams there are and where their replicas go, by how full the groups are.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { firstStreamGroups, planGroups } from '../../../../cluster/machine/metadata/group-plan.ts';
import { streamsKind } from '../../../../cluster/machine/metadata/group-table.ts';
import type { MetadataCommand } from '../../../../cluster/machine/metadata-types.ts';
import { machineVersions, since } from '../../../../cluster/machine/versions.ts';
import { createMemoryRandom } from '../../../support/memory-random.ts';
import { testSeeds } from '../../../support/seed.ts';
import { Bench, formedOf, openNode } from './support.ts';

const knows = { machineVersion: since.streams };

class StreamBench extends Bench {
  readonly fullness = new Map<number, number>();

  constructor(nodes: number) {
    super(3, { initial: formedOf(nodes), versions: machineVersions.metadata });
    for (let node = 1; node <= nodes; node++) this.run({ ...openNode(1, node), ...knows } as MetadataCommand);
    this.version = since.streams;
    this.run({ kind: 'raiseVersion', version: since.streams });
    for (const command of firstStreamGroups(this.machine, this.seen)) this.run(command);
    this.settle();
  }

  get seen() {
    const alive = new Set(Array.from(this.machine.members(), ({ node }) => node));
    return { alive, low: new Set<number>(), fullness: this.fullness };
  }

  get streamGroups() {
    return Array.from(this.machine.placements(), ([, record]) => record).filter(({ kind }) => kind === streamsKind);
  }

  /** Does what the plan asks, as leaders would, until it asks for nothing. Returns the commands. */
  settle(): MetadataCommand[] {
    const done: MetadataCommand[] = [];
    for (let round = 0; round < 200; round++) {
      const commands = planGroups(this.machine, this.seen, 0, 1);
      for (const command of commands) expect(this.run(command)[0]![0], JSON.stringify(command)).toBe(ResultCode.ok);
      done.push(...commands);
      const waiting = Array.from(this.machine.placements(), ([, record]) => record).filter(
        ({ state, target }) => target !== null || state === 'new' || state === 'leaving',
      );
      for (const { group, state, target, voters, version } of waiting)
        if (state === 'leaving' && target === null) this.run({ kind: 'dropGroup', group, version });
        else this.run({ kind: 'placed', group, voters: target ?? voters, version });
      if (commands.length === 0 && waiting.length === 0) return done;
    }
    return expect.unreachable('the plan does not end');
  }

  add(name: string): void {
    const address = { host: name, port: 1 };
    const [, node] = this.run({ kind: 'joinNode', name, uuid: name, address, replaces: null })[0]!;
    this.run({ ...openNode(1, node, name, name), ...knows } as MetadataCommand, { kind: 'memberJoined', node });
  }

  declare(name: string): number {
    this.run({
      kind: 'declareQueue',
      vhost: '/',
      name,
      durable: true,
      autoDelete: false,
      exclusive: null,
      arguments: { 'x-queue-type': 'stream' },
      home: { node: 1, incarnation: 1 },
    });
    return this.machine.queue('/', name)!.shard;
  }
}

describe('groups of streams', () => {
  it('are one for each node; a full one takes no new streams, and again some once it is less than half full', () => {
    const bench = new StreamBench(3);
    const before = bench.streamGroups.map(({ group }) => group);
    expect(before).toHaveLength(3);
    const full = bench.declare('first');
    bench.fullness.set(full, 1);
    bench.settle();
    expect(bench.machine.placement(full)!.state).toBe('sealed');
    expect(bench.streamGroups.filter(({ state }) => state === 'open')).toHaveLength(3);
    for (let number = 0; number < 6; number++) expect(bench.declare(`later-${number}`)).not.toBe(full);
    bench.fullness.set(full, 0.6);
    expect(bench.settle()).toEqual([]);
    // Another one fills up: the sealed one is opened before a new one is made.
    bench.fullness.set(full, 0.4);
    bench.fullness.set(bench.machine.queue('/', 'later-0')!.shard, 2);
    expect(bench.settle().map(({ kind }) => kind)).toEqual(['sealGroup', 'unsealGroup']);
    expect(bench.machine.placement(full)!.state).toBe('open');
  });

  it('are spread by their number while they are nearly empty', () => {
    for (const seed of testSeeds(40)) {
      const random = createMemoryRandom(seed);
      const bench = new StreamBench(3 + random.integer(3));
      for (let group = 1; group < 60; group++) bench.fullness.set(group, 1e-6 * random.integer(100));
      for (let added = 1 + random.integer(3); added > 0; added--) {
        bench.add(`late-${added}`);
        bench.settle();
      }
      const { alive, low } = bench.seen;
      expect(planGroups(bench.machine, { alive, low }, 0, 1), `seed ${seed}`).toEqual([]);
    }
  });

  it('are spread by what they hold: a new node gets the replicas of heavy groups, not the same number of light ones', () => {
    const bench = new StreamBench(3);
    const [heavy, other] = bench.streamGroups.map(({ group }) => group);
    bench.fullness.set(heavy!, 0.9);
    bench.fullness.set(other!, 0.9);
    expect(bench.settle(), 'three nodes hold the same').toEqual([]);
    bench.add('n4');
    bench.add('n5');
    bench.settle();
    const weights = [1, 2, 3, 4, 5].map((node) =>
      bench.streamGroups
        .filter(({ voters }) => voters.includes(node))
        .reduce((sum, { group }) => sum + 1 + 8 * (bench.fullness.get(group) ?? 0), 0),
    );
    // Six heavy replicas on five nodes: one node has two of them.
    expect(Math.min(...weights)).toBeGreaterThan(8);
    expect(bench.settle(), 'and nothing moves again').toEqual([]);
  });

  it('are spread evenly, also while some have only a few records', () => {
    const bench = new StreamBench(4);
    // Nodes 1 and 4 share a zone, so only they can take replicas from each other.
    for (const [i, zone] of ['a', 'b', 'c', 'a'].entries()) {
      const described = { zone, processOf: i + 1, doors: {} };
      bench.run({ kind: 'describeNode', node: i + 1, incarnation: 1, described });
    }
    const groups = bench.streamGroups.map(({ group }) => group);
    for (const group of groups) {
      const target = group === groups[0] ? [2, 3, 4] : [1, 2, 3];
      bench.run({ kind: 'place', group, target });
      const { version } = bench.machine.placement(group)!;
      bench.run({ kind: 'placed', group, voters: target, version });
    }
    const countOn = (node: number) => bench.streamGroups.filter(({ voters }) => voters.includes(node)).length;
    expect([1, 2, 3, 4].map(countOn)).toEqual([3, 4, 4, 1]);
    bench.fullness.set(groups[0]!, 1e-6);
    bench.settle();
    expect([1, 2, 3, 4].map(countOn)).toEqual([2, 4, 4, 2]);
  });
});
