// What a node finds wrong with nodes, shards and disks, for /health, /api/findings and alerts alike.

import { describe, expect, it } from 'vitest';
import type { ClusterStatus } from '../../../../cluster/index.ts';
import { untilExpiry } from '../../../../node/doors/http/api/health.ts';
import { healthOf } from '../../../../node/observe/health.ts';
import {
  Conditions,
  certificateConditions,
  conditionsOf,
  toleranceConditions,
} from '../../../../node/observe/statistics/conditions.ts';
import { mergeFindings } from '../../../../node/observe/statistics/findings.ts';

type Group = ClusterStatus['groups'][number];

const group = (number: number, changes: Partial<Group> = {}): Group =>
  ({
    ...{ group: number, name: number === 0 ? 'meta' : `shard-${number}`, leader: 1, halted: null, waitsFor: null },
    ...{ repairing: false, damagedOn: [], lag: [], ...changes },
  }) as unknown as Group;

/** Three nodes, of which this is the first, and two shards. `down`: the numbers of nodes that do not answer. */
function statusWith(changes: Partial<ClusterStatus> = {}, down: readonly number[] = []): ClusterStatus {
  const nodes = [1, 2, 3].map((node) => ({ node, name: `n${node}`, state: 'member', up: !down.includes(node) }));
  const placements = [1, 2].map((number) => ({ group: number, voters: [1, 2, 3], target: null, leader: 1 }));
  const disk = { room: 'ok', free: 9e9, total: 9e10, lowBytes: 2e9 };
  const groups = [group(0), group(1), group(2)];
  const status = { clusterName: 'warren', node: 1, name: 'n1', ready: true, nodes, placements, disk, groups };
  const zones = { losses: [], waitsFor: null, low: [] };
  const encryption = { isOn: false, filesLeft: 0 };
  const none = { alarm: null, blockedLeaves: [] };
  return {
    ...status,
    ...none,
    zones,
    encryption,
    replication: 3,
    replicasWanted: 3,
    ...changes,
  } as unknown as ClusterStatus;
}

/** Nodes in these zones; '': none. The loss of the first zone would stop both shards. */
function zonedWith(
  names: readonly string[],
  changes: Partial<ClusterStatus['zones']> = {},
  down: readonly number[] = [],
) {
  const nodes = names.map((zone, i) => {
    const node = i + 1;
    return { node, name: `n${node}`, state: 'member', up: !down.includes(node), zone };
  });
  const losses = [{ zone: names[0]!, groups: [1, 2], metadata: false }];
  const zones = { losses, waitsFor: null, low: [], ...changes };
  return statusWith({ nodes, zones } as unknown as Partial<ClusterStatus>);
}

const onOneNode = [1, 2].map((number) => ({ group: number, voters: [number], target: null, leader: number }));

const kinds = (status: ClusterStatus, isFresh = true) => conditionsOf(status, isFresh).map(({ kind }) => kind);

describe('a node finds', () => {
  it.each<[string, ClusterStatus, boolean, string[]]>([
    ['nothing while all is well', statusWith(), true, []],
    ['a node that is down', statusWith({}, [3]), true, ['node-down']],
    ['shards with too few replicas', statusWith({ placements: onOneNode }), true, ['too-few-replicas']],
    ['nothing if a cluster may have one copy', statusWith({ placements: onOneNode, replicasWanted: 1 }), true, []],
    ['shards with too many replicas', statusWith({ replication: 1, replicasWanted: 1 }), true, ['too-many-replicas']],
    ['a rescue, and no nodes that are lost', statusWith({ isRescue: true }, [2, 3]), false, ['node-rescue']],
    ['that it is drained', statusWith({ drained: true }), true, ['node-drained']],
    [
      'a lost majority once, not for each group without a leader',
      statusWith({ groups: [0, 1, 2].map((number) => group(number, { leader: 0 })) }, [2, 3]),
      false,
      ['no-majority', 'shards-without-majority', 'node-down', 'node-down'],
    ],
    ['groups without a leader', statusWith({ groups: [group(0, { leader: 0 })] }), true, ['no-leader']],
    ['a halted replica', statusWith({ groups: [group(1, { halted: 'a bug' })] }), true, ['replica-halted']],
    [
      'a replica that is rebuilt',
      statusWith({ groups: [group(1, { repairing: true })] }),
      true,
      ['replica-rebuilding'],
    ],
    [
      'a replica far behind, but not the one of a node that is down',
      statusWith(
        { groups: [group(1, { lag: [2, 3].map((node) => ({ node, match: 0, behind: 20_000, learns: false })) })] },
        [3],
      ),
      true,
      ['node-down', 'replica-behind'],
    ],
    [
      'a low disk',
      statusWith({ disk: { room: 'low', free: 1, total: 2, lowBytes: 3 }, alarm: 'low on disk space: node 1' }),
      true,
      ['disk-low'],
    ],
  ])('%s', (_name, status, isFresh, expected) => {
    expect(kinds(status, isFresh)).toEqual(expected);
    // The list holds every complaint of GET /health.
    const { reasons, warnings = [] } = healthOf('running', status);
    if (reasons.length + warnings.length > 0) expect(expected).not.toEqual([]);
  });

  it.each<[string, ClusterStatus, string, string]>([
    [
      'two zones',
      zonedWith(['a', 'a', 'b']),
      'An outage of zone a would make 2 shards unavailable',
      'add a node in a third zone',
    ],
    [
      'a full disk in another zone',
      zonedWith(['a', 'a', 'b', 'c'], { low: [4] }),
      'An outage of zone a would make 2 shards unavailable',
      'free disk space on n4, or add a node in the same zone as n4',
    ],
    [
      'most voters of the metadata in one zone, though most nodes are in others',
      zonedWith(['a', 'a', 'a', 'b', 'c', 'b', 'c'], { losses: [{ zone: 'a', groups: [], metadata: true }] }),
      'An outage of zone a would make the whole cluster unavailable',
      'keep all nodes running while Warren moves replicas to other zones. `warren cluster status` shows the progress',
    ],
    [
      'most nodes in one zone',
      zonedWith(['a', 'a', 'b', 'c'], { losses: [{ zone: 'a', groups: [], metadata: true }] }),
      'An outage of zone a would make the whole cluster unavailable',
      'add nodes in other zones, or remove nodes from this zone',
    ],
    [
      'a node without a zone',
      zonedWith(['a', 'b', '']),
      'Node n3 has no zone, but other nodes do',
      'set node.zone on n3 and restart the node',
    ],
    [
      'a zone that came before the upgrade was complete',
      zonedWith(['', ''], { losses: [], waitsFor: 'not yet: n2' }),
      'The zone of n1 is not used for replica placement yet',
      'upgrade the other nodes. The zone then takes effect without another restart',
    ],
  ])('%s, and the way out', (_name, status, text, hint) => {
    expect(conditionsOf(status, true).filter(({ kind }) => kind.includes('zone'))).toMatchObject([{ text, hint }]);
  });

  it.each<[ClusterStatus['encryption'], string[]]>([
    [{ isOn: true, filesLeft: 12 }, ['12 message files on n1 are not encrypted yet']],
    [{ isOn: false, filesLeft: 1 }, ['1 message file on n1 is still encrypted']],
    [{ isOn: true, filesLeft: 0 }, []],
    [{ isOn: true, filesLeft: null }, []],
  ])('files that wait for encryption, or for its end: %o', (encryption, expected) => {
    expect(conditionsOf(statusWith({ encryption }), true).map(({ text }) => text)).toEqual(expected);
  });

  it('the node whose certificate it refuses, once for all processes of that node', () => {
    const certificateProblem = 'the certificate of CN=n9 is not for node n3';
    const { nodes } = statusWith({}, [3]);
    const refused = { ...nodes[2]!, certificateProblem };
    const found = conditionsOf(
      statusWith({ nodes: [nodes[0]!, nodes[1]!, refused, { ...refused, name: 'n3/2' }] }),
      true,
    );
    expect(found.filter(({ kind }) => kind === 'peer-certificate-refused')).toMatchObject([
      { object: { kind: 'node', name: 'n3' }, cause: certificateProblem },
    ]);
  });

  it('a certificate that ends soon, and one that has ended', () => {
    const day = 86_400_000;
    const severities = (ends: number | null) => certificateConditions('n1', ends, 100 * day).map((one) => one.severity);
    expect([null, 115, 113, 100].map((days) => severities(days === null ? null : days * day))).toEqual([
      ...[[], []],
      ...[['warning'], ['critical']],
    ]);
    expect(untilExpiry(115 * day + Date.now(), '16', 'weeks')).toBeNull();
    expect(untilExpiry(115 * day + Date.now(), '17', 'weeks')).toMatch(/valid until/);
  });

  it('a dead node before older findings of its severity', () => {
    const conditions = new Conditions();
    conditions.update(conditionsOf(statusWith({}, [3]), true), 2000);
    const older = { ...conditions.all[0]!, kind: 'queue-without-consumers', since: 1000 };
    const merged = mergeFindings([older, ...conditions.all, { ...older, kind: 'disk-full', severity: 'critical' }]);
    expect(merged.map(({ kind }) => kind)).toEqual(['disk-full', 'node-down', 'queue-without-consumers']);
  });

  it('the same trouble on two nodes twice, and one trouble that two nodes see once, since the first saw it', () => {
    const halted = { groups: [group(1, { halted: 'a bug' })] };
    const [first, second] = [new Conditions(), new Conditions()];
    first.update(conditionsOf(statusWith(halted, [3]), true), 2000);
    second.update(conditionsOf(statusWith({ ...halted, name: 'n2' }, [3]), true), 1000);
    second.update(conditionsOf(statusWith({ ...halted, name: 'n2' }, [3]), true), 3000);
    const merged = mergeFindings([...first.all, ...second.all]);
    expect(merged.map(({ kind, object, since }) => [kind, object.node ?? object.name, since])).toEqual([
      ['node-down', 'n3', 1000],
      ['replica-halted', 'n2', 1000],
      ['replica-halted', 'n1', 2000],
    ]);
  });
});

describe('a cluster that could survive more failures', () => {
  const named = (count: number) => Array.from({ length: count }, (_, i) => `n${i + 1}`);
  function found(names: readonly string[], replication: number, metadataVotersMax = 7, failuresWanted = 3) {
    const nodes = names.map((name) => ({ name, state: name === 'new' ? 'joining' : 'member' }));
    const status = statusWith({ nodes, replication, metadataVotersMax } as unknown as Partial<ClusterStatus>);
    return toleranceConditions(status, failuresWanted).map(({ text, cause, hint }) => `${text}: ${cause}: ${hint}`);
  }

  it('is told how many, and which value is in the way', () => {
    expect(found(named(5), 3)[0]).toMatch(
      /1 of its 5 nodes.* tolerate 2: replication is 3: run `warren cluster replication 5`/,
    );
    expect(found(named(9), 5)[0]).toMatch(
      /2 of its 9 nodes.* tolerate 3: .*replication 7`.*findings.failures.wanted to 2/,
    );
    expect(found(named(6), 5, 4)[0]).toContain('tolerate 2: metadata.voters.max is 4: set metadata.voters.max to 5');
  });

  it('has five nodes at least, and survives less than its operator wants', () => {
    expect(found([...named(4), 'n1/2', 'new'], 1)).toEqual([]);
    expect(found(named(6), 5)).toEqual([]);
    expect(found(named(30), 7)).toEqual([]);
    expect(found(named(9), 3, 7, 1)).toEqual([]);
  });
});
