// The hold of an upgrade, on a cluster whose nodes get later machine versions one after the other.

import { describe, expect, test } from 'vitest';
import { tenantLimits } from '../../../cluster/machine/metadata/tenant-limits.ts';
import type { JsonValue } from '../../../cluster/machine/metadata/tenant-types.ts';
import { holdParameter, upgradeHoldOf, waitParameter } from '../../../cluster/machine/metadata/upgrade-hold.ts';
import type { MetadataCommand } from '../../../cluster/machine/metadata-types.ts';
import { metadataVersions, notYetInForce, shardVersions } from '../../../cluster/machine/versions.ts';
import { upgradeConditions, upgradeOf } from '../../../node/observe/statistics/upgrade.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';

const upTo = (version: number) => ({
  shard: shardVersions.slice(0, version),
  metadata: metadataVersions.slice(0, version),
});
const [old, later, latest] = [11, 12, 13];
const holdMilliseconds = 36_000;
const hours = holdMilliseconds / 3_600_000;
const global = { vhost: null, component: '' } as const;

class Scene {
  readonly cluster: MemoryCluster;

  constructor(seed: number, nodes: number) {
    this.cluster = new MemoryCluster(nodes, seed, { shards: 1, snapshotEveryEntries: 20 });
    this.cluster.machineVersions = upTo(old);
  }

  get metadata() {
    return this.cluster.nodes.find(({ alive }) => alive)!.cluster.metadata;
  }
  get parameters(): string[] {
    return Array.from(this.metadata.parameters.parameters(null), ({ name }) => name);
  }

  async change(...commands: readonly MetadataCommand[]): Promise<void> {
    let left = commands.length;
    for (const command of commands) this.cluster.node(1).cluster.changeMetadata(command, () => left--);
    expect(await this.cluster.until(() => left === 0, 10_000)).toBe(true);
  }
  set(value: JsonValue, name = holdParameter): Promise<void> {
    return this.change({ kind: 'setParameter', ...global, name, value });
  }
  finish(): Promise<void> {
    return this.change({ kind: 'clearParameter', ...global, name: holdParameter });
  }

  /** Restarts nodes one by one with a release that knows this version. */
  async replace(version: number, nodes = this.cluster.nodes.map((_, at) => at + 1)): Promise<void> {
    for (const node of nodes) {
      if (this.cluster.node(node).alive) this.cluster.kill(node);
      this.cluster.node(node).machineVersions = upTo(version);
      await this.cluster.restart(node);
      // Less than the time for which a start waits for a version.
      expect(await this.cluster.until(() => this.cluster.node(node).cluster.isReady, 4_500)).toBe(true);
    }
  }

  /** Returns the version in force after this time. */
  async after(milliseconds: number): Promise<number> {
    await this.cluster.clock.run(milliseconds);
    return this.metadata.machineVersion;
  }
}

async function begin(seed: number, hold: JsonValue = { hours }, nodes = 3): Promise<Scene> {
  const scene = new Scene(seed, nodes);
  await scene.cluster.start();
  expect(await scene.after(500)).toBe(old);
  await scene.set(hold);
  return scene;
}

describe('the hold of an upgrade', () => {
  test('counts from the last node, runs out, and is gone for the next upgrade', async () => {
    const scene = await begin(1);
    expect(await scene.after(holdMilliseconds + 2_000)).toBe(old);
    await scene.replace(later, [1, 2]);
    expect(await scene.after(holdMilliseconds + 2_000)).toBe(old);
    await scene.replace(later, [3]);
    expect(await scene.after(holdMilliseconds - 2_000)).toBe(old);
    expect(await scene.after(4_000)).toBe(later);
    expect(scene.parameters).toEqual([]);
    await scene.replace(latest);
    expect(await scene.after(500)).toBe(latest);
  });

  test('keeps its end under a new leader', async () => {
    const scene = await begin(2);
    await scene.replace(later);
    await scene.after(holdMilliseconds / 2);
    const { wait } = upgradeHoldOf(scene.metadata)!;
    const leader = scene.cluster.leaderOf(0)!;
    leader.cluster.drain(true);
    expect(await scene.after(holdMilliseconds / 2 - 2_000)).toBe(old);
    expect(scene.cluster.leaderOf(0)).not.toBe(leader);
    expect(upgradeHoldOf(scene.metadata)!.wait).toEqual(wait);
    expect(await scene.after(4_000)).toBe(later);
  });

  test.each([1, 3])('does not count the time for which a node of %i was back', async (nodes) => {
    const scene = await begin(3, { hours }, nodes);
    await scene.replace(later);
    await scene.after(holdMilliseconds / 2);
    await scene.replace(old, [1]);
    expect(await scene.after(holdMilliseconds)).toBe(old);
    await scene.replace(later, [1]);
    expect(await scene.after(holdMilliseconds - 2_000)).toBe(old);
    expect(await scene.after(4_000)).toBe(later);
  });

  test('does not run out while a node is down, which can still go back', async () => {
    const scene = await begin(4);
    await scene.replace(later);
    await scene.after(1_000);
    scene.cluster.kill(3);
    expect(await scene.after(holdMilliseconds * 2)).toBe(old);
    expect(upgradeOf(scene.metadata)).toEqual({ state: 'held', older: [], hold: { hours, wait: null } });
    await scene.replace(old, [3]);
  });

  test('does not run out when a node has died a moment before its end', async () => {
    const scene = await begin(13);
    await scene.replace(later);
    await scene.after(holdMilliseconds - 2_000);
    scene.cluster.pause(scene.cluster.leaderOf(0)!.node === 3 ? 2 : 3);
    expect(await scene.after(10_000)).toBe(old);
  });

  test('outlasts the crash of all nodes', async () => {
    const scene = await begin(5);
    await scene.replace(later);
    await scene.after(1_000);
    for (const node of [1, 2, 3]) scene.cluster.crash(node);
    await scene.cluster.clock.run(holdMilliseconds * 2);
    for (const node of [1, 2, 3]) await scene.cluster.restart(node);
    expect(await scene.after(holdMilliseconds - 2_000)).toBe(old);
    expect(await scene.after(10_000)).toBe(later);
  });

  test('is not cut short by a leader whose clock is ahead', async () => {
    const scene = await begin(6);
    await scene.replace(later);
    await scene.after(1_000);
    scene.cluster.leaderOf(0)!.wallOffset += 86_400_000;
    expect(await scene.after(holdMilliseconds - 2_500)).toBe(old);
  });

  test('begins again when it is given again, also with fewer hours than have passed', async () => {
    const scene = await begin(7, { hours: 24 });
    await scene.replace(later);
    await scene.after(holdMilliseconds * 2);
    await scene.set({ hours });
    expect(await scene.after(holdMilliseconds - 2_000)).toBe(old);
    expect(await scene.after(4_000)).toBe(later);
  });

  test('that was given too late holds the next upgrade, for its full time', async () => {
    const scene = await begin(8);
    await scene.replace(later);
    await scene.after(1_000);
    await scene.finish();
    expect(await scene.after(500)).toBe(later);
    await scene.set({ hours });
    await scene.after(holdMilliseconds * 2);
    expect(upgradeConditions('warren', scene.metadata)).toEqual([]);
    await scene.replace(latest);
    expect(await scene.after(holdMilliseconds - 2_000)).toBe(later);
    expect(await scene.after(4_000)).toBe(latest);
  });

  test.each<JsonValue>(['yes', null, 24, { hours: '24' }, { hours: 0 }, { hours: -1 }, { hours: 1e300 }])(
    'with the value %j has no end, and says so',
    async (value) => {
      const scene = await begin(9, value);
      await scene.replace(later);
      expect(await scene.after(5_000)).toBe(old);
      expect(upgradeConditions('warren', scene.metadata)).toMatchObject([
        { cause: expect.stringContaining('does not expire') },
      ]);
      await scene.finish();
      expect(await scene.after(500)).toBe(later);
    },
  );

  test("does not end by a wrong value in the leader's note", async () => {
    const scene = await begin(10);
    await scene.replace(later);
    for (const value of [{ since: 0 }, 'never', null]) {
      await scene.set(value, waitParameter);
      expect(await scene.after(1_000)).toBe(old);
    }
    expect(await scene.after(holdMilliseconds)).toBe(later);
  });

  test('stays, and writes few entries, if there is no room for the note', async () => {
    const scene = await begin(11);
    const names = Array.from({ length: tenantLimits.parameters - 1 }, (_, at) => `${at}`);
    await scene.change(...names.map((name) => ({ kind: 'setParameter', ...global, name, value: 0 }) as const));
    await scene.replace(later);
    await scene.after(2_000);
    const before = scene.metadata.appliedIndex;
    expect(await scene.after(holdMilliseconds + 2_000)).toBe(old);
    expect(scene.metadata.appliedIndex - before).toBeLessThan(10);
  });

  test('is named by the finding, and by the refusal of a feature', async () => {
    const scene = await begin(12);
    const refusal = () => notYetInForce('firstPlaces', 'this', scene.metadata);
    await scene.replace(later, [1]);
    expect(upgradeOf(scene.metadata)).toMatchObject({ state: 'replacing', older: ['n2', 'n3'] });
    expect(refusal()).toMatch(/not yet upgraded: n2, n3\) and the upgrade is finished/);
    await scene.replace(later, [2, 3]);
    await scene.after(1_000);
    expect(refusal()).toBe('this is available once the upgrade is finished: run "warren upgrade finish"');
    const until = new Date(upgradeHoldOf(scene.metadata)!.wait!.until).toISOString();
    expect(upgradeConditions('warren', scene.metadata)).toMatchObject([
      { kind: 'upgrade-held', cause: `the hold ends at ${until}` },
    ]);
  });
});
