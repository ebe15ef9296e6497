// What `warren doctor` makes of facts, and which shards depend on a node that is to be stopped.

import { describe, expect, it } from 'vitest';
import { needed } from '../../../../node/broker/admin/drain.ts';
import { diagnose, type Facts } from '../../../../node/cli/commands/doctor-checks.ts';
import { defaultSettings, type Settings } from '../../../../node/config/config.ts';
import { sharedSettingsOf } from '../../../../node/config/shared-settings.ts';
import type { Checkup, ClusterNode } from '../../../../node/http-answers/index.ts';

const numbers = [1, 2, 3];
const GiB = 2 ** 30;

const well = {
  ...{ running: true, being_drained: false, mem_used: GiB, mem_limit: 8 * GiB, disk_free: 50 * GiB },
  ...{ disk_free_limit: 2 * GiB, fd_used: 50, fd_total: 100_000, sockets_total: 20_000 },
};
const nodes = numbers.map((node) => ({ name: `n${node}`, ...well }) as ClusterNode);
const checkup: Checkup = {
  nodes: numbers.map((node) => ({
    name: `n${node}`,
    version: '1.0.0',
    runtime: 'v20.19.0',
    system: 'Linux',
    connected_to: numbers.filter((other) => other !== node).map((other) => `n${other}`),
    clock: { ahead_milliseconds: node, accuracy_milliseconds: 2 },
    disk: { problem: null, sync_milliseconds: { median: 1, max: 2 } },
  })),
  missing_nodes: [],
};

/** Three nodes and two shards. `down`: the numbers of nodes that do not run. */
const factsWith = (changes: Partial<Facts> = {}, down: readonly number[] = []): Facts => ({
  view: {
    clusterName: 'warren',
    clusterId: 'c1',
    ...{ node: 1, name: 'n1', alarm: null },
    nodes: numbers.map((node) => {
      const addresses = { peer: `127.0.0.1:${node}`, amqp: `127.0.0.1:${node}`, http: `127.0.0.1:${node}` };
      return { node, name: `n${node}`, state: 'member', up: !down.includes(node), ...addresses };
    }),
    placements: [1, 2].map((group) => ({ group, voters: numbers, target: null, leader: 1 })),
  },
  nodes: nodes.map((row, at) => (down.includes(at + 1) ? { ...row, running: false } : row)),
  checkup,
  findings: [],
  ports: [{ node: 'n1', what: 'amqp', address: '127.0.0.1:1', problem: null }],
  ...changes,
});

const changed = (at: number, change: Partial<Checkup['nodes'][number]>): Partial<Facts> => ({
  checkup: { ...checkup, nodes: checkup.nodes.map((node, i) => (i === at ? { ...node, ...change } : node)) },
});
const firstNode = (change: Partial<ClusterNode>): Partial<Facts> => ({
  nodes: [{ ...nodes[0]!, ...change }, nodes[1]!],
});

/** The checks that are not ok, with a hint each. */
function complaints(facts: Facts): string[] {
  const checks = diagnose(facts).filter(({ verdict }) => verdict !== 'ok');
  for (const { hint } of checks) expect(hint).not.toBe('');
  return checks.map(({ check, verdict, text }) => `${verdict} ${check}: ${text}`);
}

describe('the doctor', () => {
  it('has nothing to say of a cluster that is well', () => {
    expect(complaints(factsWith())).toEqual([]);
  });

  it.each<[string, Facts, RegExp[]]>([
    [
      'a node that is down',
      factsWith({}, [3]),
      [/^warning nodes: .*n3/, /^warning majorities: .*2 of them could lose quorum/],
    ],
    ['a lost majority', factsWith({}, [2, 3]), [/^problem nodes: .*n2, n3/, /^problem majorities: .*shard-1, shard-2/]],
    [
      'nodes that are cut off from each other',
      factsWith(changed(0, { connected_to: ['n2'] })),
      [/^warning links: .*n1 to n3/],
    ],
    ['two versions', factsWith(changed(1, { version: '1.1.0' })), [/^warning versions: .*1\.1\.0 on n2/]],
    [
      'clocks that are apart for certain',
      factsWith(changed(2, { clock: { ahead_milliseconds: 5_000, accuracy_milliseconds: 9 } })),
      [/^warning clocks: n3 is 4999 ms ahead of n1/],
    ],
    [
      'no clocks that only seem to be apart',
      factsWith(changed(2, { clock: { ahead_milliseconds: 5_000, accuracy_milliseconds: 4_900 } })),
      [],
    ],
    [
      'a slow disk',
      factsWith(changed(1, { disk: { problem: null, sync_milliseconds: { median: 150, max: 400 } } })),
      [/^problem disk speed: .*150 ms on n2/],
    ],
    [
      'a disk that takes no write',
      factsWith(changed(1, { disk: { problem: 'EIO' } })),
      [/^problem disk speed: .*n2 .*EIO/],
    ],
    [
      'a disk that is nearly full',
      factsWith(firstNode({ disk_free: 3 * GiB })),
      [/^warning disk space: 3\.0 GiB free on n1/],
    ],
    [
      'memory that runs out',
      factsWith(firstNode({ mem_used: 7.9 * GiB })),
      [/^problem memory: 7\.9 GiB of 8\.0 GiB on n1/],
    ],
    ['too few files', factsWith(firstNode({ fd_total: 1024 })), [/^warning open files: n1 can open 1,024/]],
    [
      'a closed port',
      factsWith({ ports: [{ node: 'n1', what: 'amqp', address: 'h:1', problem: 'ECONNREFUSED' }] }),
      [/^warning ports: .*amqp on n1 \(h:1\): ECONNREFUSED/],
    ],
    ['a node that is too old to check the others', factsWith({ checkup: null }), [/^warning checkup/]],
  ])('finds %s', (_name, facts, expected) => {
    const found = complaints(facts);
    expect(found).toEqual(expected.map((text) => expect.stringMatching(text)));
  });

  it('claims all ports only if every running node has named its own', () => {
    const textWith = (row: ClusterNode) =>
      diagnose(factsWith({ nodes: [row] })).find(({ check }) => check === 'ports')!.text;
    const row = { name: 'n1', running: true, being_drained: false } as ClusterNode;
    expect(textWith({ ...row, uptime: 1 })).toMatch(/^all /);
    expect(textWith(row)).toBe(
      '1 port reachable from this machine; on n1, only AMQP and HTTP were checked, because the other ports are not known yet',
    );
  });

  it('repeats findings, but for those that its own checks tell of', () => {
    const finding = {
      severity: 'warning',
      since: 0,
      text: 'It grows',
      cause: 'no consumers',
      hint: 'start them',
    } as const;
    const findings = ['queue-without-consumers', 'node-down'].map((kind) => ({
      ...finding,
      kind,
      object: { kind: 'queue', name: 'q' },
    }));
    expect(complaints(factsWith({ findings }))).toEqual(['warning finding: It grows: no consumers']);
  });
});

describe('a node is needed by the shards', () => {
  /** A shard that this node leads, which is node 1. `behind`: entries that the replicas of nodes 2 and 3 lack. */
  const led = (name: string, behind: readonly number[]) => ({
    ...{ name, role: 'leader' },
    lag: behind.map((entries, at) => ({ node: at + 2, match: 0, behind: entries })),
  });
  const neededWith = (node: number, groups: object[], down: readonly number[] = []) => {
    const known = numbers.map((number) => ({ node: number, up: !down.includes(number) }));
    return needed({ node: 1, nodes: known, groups } as unknown as Parameters<typeof needed>[0], [node]);
  };

  it('whose other replicas are down or far behind', () => {
    const groups = [led('even', [0, 0]), led('behind', [0, 1e6]), { ...led('elsewhere', [0, 1e6]), role: 'follower' }];
    expect(neededWith(2, groups)).toEqual(['behind']);
    expect(neededWith(3, groups)).toEqual([]);
    expect(neededWith(2, groups, [3])).toEqual(['even', 'behind']);
    expect(neededWith(1, groups)).toEqual(['behind']);
  });

  it('that have no other replica', () => {
    expect(neededWith(1, [led('alone', [])])).toEqual(['alone']);
    expect(neededWith(2, [led('alone', [])])).toEqual([]);
  });
});

it('doctor names each setting that differs, and ignores nodes that report no settings', () => {
  const plain = defaultSettings();
  const secured = { ...plain, 'encryption.key': 'ab'.repeat(32), 'mqtt.port': 1883 };
  const textsFor = (...all: readonly Settings[]) => {
    const rows = checkup.nodes.map((node, at) => (all[at] ? { ...node, settings: sharedSettingsOf(all[at]) } : node));
    const checks = diagnose(factsWith({ checkup: { ...checkup, nodes: rows } }));
    return checks.filter(({ verdict }) => verdict !== 'ok').map(({ text }) => text);
  };
  expect(textsFor(secured, secured)).toEqual([]);
  expect(textsFor(secured, secured, plain)).toEqual([
    'encryption at rest differs between nodes: "on" on n1, n2; "off" on n3',
    'the list of protocols differs between nodes: "amqp,http,kafka,mqtt" on n1, n2; "amqp,http,kafka" on n3',
  ]);
});
