// Machines that know a second version: entries of the first keep their effect, and later ones have that of the second.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../cluster/machine/commands.ts';
import type { MetadataMachine } from '../../../cluster/machine/metadata.ts';
import type { MetadataCommand } from '../../../cluster/machine/metadata-types.ts';
import { storeBounds } from '../../../cluster/machine/queue/bounds.ts';
import type { ShardMachine } from '../../../cluster/machine/shard/shard.ts';
import { drain } from '../../../cluster/machine/snapshot-pieces.ts';
import { streamBounds } from '../../../cluster/machine/streams/bounds.ts';
import {
  isInForce,
  latestVersion,
  machineVersions,
  metadataVersions,
  type Novelty,
  since,
} from '../../../cluster/machine/versions.ts';
import { Bench, declareQueue, openNode, owner } from './metadata/support.ts';
import { consume, create, nodeOrigin, Script, settle } from './shard/support.ts';

const me = { node: 1, incarnation: 1 };
const first = { ...storeBounds, debtPerEntryMax: 10 };
/** Bounds of a version that does less work at a time. */
const second = { ...storeBounds, debtPerEntryMax: 3 };

const bytesOf = (machine: ShardMachine | MetadataMachine): Buffer => Buffer.concat(drain(machine.snapshot()));

/** 100 messages of a purged queue, of which only the entry of the purge has removed some. */
function purged(script: Script): Script {
  script.changes(1, create(1, 1));
  script.publish(1, 100);
  script.send(nodeOrigin(2), [{ kind: 'purge', queue: 1 }]);
  return script;
}

describe('a shard', () => {
  it('replays entries of an older version exactly as the machine that knows no other', () => {
    const old = purged(new Script(me, first));
    const young = purged(new Script(me, first, second));
    for (const script of [old, young]) {
      script.lead();
      expect(script.machine.debt).toBe(80);
      expect(script.machine.version).toBe(1);
    }
    expect(bytesOf(young.machine).equals(bytesOf(old.machine))).toBe(true);
  });

  it('continues from a snapshot of an older version as if it had applied all entries', () => {
    const old = purged(new Script(me, first));
    const young = purged(new Script(me, first, second));
    const joined = new Script(me, first, second);
    joined.machine.restore(bytesOf(old.machine));
    joined.index = old.index;
    const later = new Script(me, first, second);
    for (const script of [young, joined]) {
      script.version = 2;
      script.lead();
      expect([script.machine.debt, script.machine.version]).toEqual([87, 2]);
      // A leader that does not know of the second version yet: the state has it already.
      script.version = 1;
      script.lead();
      expect([script.machine.debt, script.machine.version]).toEqual([84, 2]);
    }
    expect(bytesOf(joined.machine).equals(bytesOf(young.machine))).toBe(true);
    later.machine.restore(bytesOf(joined.machine));
    later.index = joined.index;
    later.lead();
    expect([later.machine.debt, later.machine.version]).toEqual([81, 2]);
  });

  it('refuses entries and snapshots of an unknown version, and keeps its state', () => {
    const old = purged(new Script(me, first));
    const young = purged(new Script(me, first, second));
    young.version = 2;
    young.lead();
    const before = bytesOf(old.machine);
    expect(() => old.machine.restore(bytesOf(young.machine))).toThrow(
      'the snapshot needs a newer release of Warren (state-machine version 2; this node supports up to 1)',
    );
    old.version = 2;
    expect(() => old.lead()).toThrow(
      'an entry needs a newer release of Warren (state-machine version 2; this node supports up to 1)',
    );
    expect(bytesOf(old.machine).equals(before)).toBe(true);
  });
});

describe('a shard that is raised to version 5', () => {
  const me = nodeOrigin(1);
  const ranked = create(1, 1, false, { 'x-max-priority': 5 });
  const plain = create(1, 2);
  const publish = (queue: number, ...priorities: number[]) =>
    priorities.map((priority) => ({ kind: 'publish', queues: [queue], bytes: 10, priority }) as const);
  const leases = (lines: readonly string[]) => lines.filter((line) => line.startsWith('lease'));

  /** A machine of version 4 with two queues: each has one message that returned, one that is leased, and some that wait. */
  function atFour(): Script {
    const script = new Script(undefined, ...machineVersions.shard);
    script.version = 4;
    script.changes(1, ranked, plain);
    for (const queue of [1, 2]) {
      script.send(me, publish(queue, 0, 1));
      script.send(me, [consume(queue, queue, { grantedTo: 2 })], []);
      script.send(me, publish(queue, 2, 5), [settle('requeue', queue, queue === 1 ? 2 : 1, 1, true)]);
    }
    return script;
  }

  /** The state as the released code encodes it. */
  const older = (script: Script) => bytesOf(script.machine);

  it('keeps the order of existing messages, and ranks new ones', () => {
    const restored = atFour();
    restored.roundTrip();
    for (const script of [atFour(), restored]) {
      script.version = 5;
      // The leased message returns after the raise: still before all others, as in version 4.
      script.send(me, [...publish(1, 5, 0), ...publish(2, 5, 4)], [settle('requeue', 1, 1), settle('requeue', 2, 2)]);
      expect(script.machine.version).toBe(5);
      script.roundTrip();
      expect(leases(script.send(me, [consume(3, 1), consume(4, 2)]))).toEqual([
        'lease 3#1 = 2.0 redelivered count 1 of 1',
        'lease 3#2 = 2.1 redelivered of 1',
        'lease 3#3 = 4.1',
        'lease 3#4 = 8.0',
        'lease 3#5 = 4.0',
        'lease 3#6 = 8.1',
        'lease 4#1 = 8.2',
        'lease 4#2 = 5.0 redelivered count 1 of 1',
        'lease 4#3 = 5.1 redelivered of 1',
        'lease 4#4 = 7.0',
        'lease 4#5 = 7.1',
        'lease 4#6 = 8.3',
      ]);
    }
  });

  it('finishes a snapshot that it began before in the old format', () => {
    const script = atFour();
    const expected = older(script);
    const snapshot = script.machine.snapshot();
    script.version = 5;
    script.send(me, publish(1, 3), [settle('requeue', 1, 1)]);
    expect(Buffer.concat(drain(snapshot)).equals(expected)).toBe(true);
    const copy = new Script(undefined, ...machineVersions.shard.slice(0, 4));
    copy.machine.restore(expected);
    expect(older(copy).equals(expected)).toBe(true);
  });
});

describe('the metadata', () => {
  const two = [{ debtItemsPerEntry: 10 }, { debtItemsPerEntry: 3 }];
  const knows = (machineVersion: number, node: number, incarnation = 1): MetadataCommand =>
    Object.assign({ machineVersion }, openNode(incarnation, node));
  const raise = (version: number): MetadataCommand => ({ kind: 'raiseVersion', version });

  it('raises the version once every member has announced it, and never lowers it', () => {
    const bench = new Bench(3, { versions: two });
    bench.run(knows(2, 1), knows(2, 2));
    // The third node has never opened.
    expect([bench.machine.knownVersion, bench.code(raise(2))]).toEqual([0, ResultCode.refused]);
    bench.runAs(3, 1, [openNode(1, 3)]);
    expect([bench.machine.knownVersion, bench.code(raise(2))]).toEqual([1, ResultCode.refused]);
    bench.runAs(3, 2, [knows(2, 3, 2)]);
    expect([bench.machine.knownVersion, bench.code(raise(2))]).toEqual([2, ResultCode.ok]);
    expect([bench.machine.machineVersion, bench.machine.version]).toEqual([2, 1]);
    expect([bench.code(raise(1)), bench.machine.machineVersion]).toEqual([ResultCode.ok, 2]);
    // A node that returns with older code could not follow.
    bench.runAs(2, 2, [openNode(2, 2)]);
    expect(bench.machine.node(2)!.incarnation).toBe(1);
    expect(bench.code('{"kind":"raiseVersion","version":256}')).toBe(ResultCode.refused);
  });

  it('is replayed exactly, continues from an older snapshot, and refuses unknown versions', () => {
    const old = new Bench(3, { versions: two.slice(0, 1) });
    const young = new Bench(3, { versions: two });
    for (const bench of [old, young]) {
      bench.run(knows(2, 1), knows(2, 2), knows(2, 3));
      bench.run(...Array.from({ length: 40 }, (_, i) => declareQueue(`q${i}`, { exclusive: owner(1) })));
      bench.run(raise(2));
    }
    expect(bytesOf(young.machine).equals(bytesOf(old.machine))).toBe(true);
    const joined = new Bench(3, { versions: two });
    joined.machine.restore(bytesOf(old.machine));
    joined.index = old.index;
    expect(joined.machine.machineVersion).toBe(2);
    for (const bench of [young, joined]) {
      bench.version = 2;
      // The earlier incarnation's queues are deleted with it, three with each entry.
      bench.runAs(1, 2, [knows(2, 1, 2)]);
      expect([bench.machine.version, bench.machine.due]).toEqual([2, 0]);
    }
    expect(bytesOf(joined.machine).equals(bytesOf(young.machine))).toBe(true);
    expect(() => old.machine.restore(bytesOf(young.machine))).toThrow('state-machine version 2;');
    old.version = 2;
    expect(() => old.runAs(1, 2, [knows(2, 1, 2)])).toThrow('state-machine version 2;');
  });
});

describe('a closed version', () => {
  const first = {
    debtPerEntryMax: 16_384,
    returnsPerEntryMax: 8_192,
    assignmentsPerEntryMax: 16_384,
    duePerEntryMax: 16_384,
    workPerMillisecond: Number.POSITIVE_INFINITY,
    keepsLimits: false,
    heedsDeliveryTerms: false,
    tellsReturning: false,
    keepsRanks: false,
    keepsLetters: false,
    hasWorkFeatures: false,
  };
  const second = { ...first, keepsLimits: true };
  const third = { ...second, workPerMillisecond: 512 };
  const fourth = { ...third, heedsDeliveryTerms: true, tellsReturning: true };
  const fifth = { ...fourth, keepsRanks: true, keepsLetters: true };
  const seventh = { ...fifth, hasWorkFeatures: true };
  const eighth = { ...seventh, fillsFromOneGroup: true, postpones: true, movesMessages: true, fillsReserves: true };
  const twelfth = { ...eighth, hidesReserves: true, purgesRepeats: true };
  const thirteenth = { ...twelfth, commitsHeedRepeats: true };
  const sixteenth = { ...thirteenth, picks: true, sparesKept: true, marksCopies: true };
  const seventeenth = { ...sixteenth, carriesRoutes: true, countsRerouted: true, takesOversized: true };
  const eighteenth = { ...seventeenth, joinsRows: true, sparesParts: true };
  const twentyFirst = { ...eighteenth, hasLastingConsumers: true, keepsLastValues: true };
  const twentyThird = { ...twentyFirst, hasSessions: true, listWorkPerEntry: 2_097_152 };
  const twentyFourth = {
    ...twentyThird,
    hasLocks: true,
    keepsArrivalsApart: true,
    keepsListPlaces: true,
    servesShortened: true,
  };
  const twentyNinth = { ...twentyFourth, hasForwards: true, hasFanOuts: true };
  const closed = [
    first,
    second,
    third,
    fourth,
    fifth,
    fifth,
    seventh,
    ...Array(4).fill(eighth),
    twelfth,
    thirteenth,
    thirteenth,
    { ...thirteenth, picks: true, sparesKept: true },
    sixteenth,
    seventeenth,
    ...Array(3).fill(eighteenth),
    twentyFirst,
    { ...twentyFirst, hasSessions: true },
    twentyThird,
    ...Array(4).fill(twentyFourth),
    { ...twentyFourth, hasForwards: true },
    ...Array(4).fill(twentyNinth),
    { ...twentyNinth, hasSelectors: true },
    ...Array(2).fill({ ...twentyNinth, hasSelectors: true, takesRestored: true }),
  ];
  const metadata = { debtItemsPerEntry: 4_096 };
  const sixthMetadata = { ...metadata, vhostItemsPerEntry: 1_024 };
  const seventhMetadata = { ...sixthMetadata, delaysRetries: true };
  const eighthMetadata = { ...seventhMetadata, allowsTwoReplicas: true, dropsScramKeys: true };
  const ninthMetadata = { ...eighthMetadata, groupKinds: ['queues'], membersMax: 256 };
  const tenthMetadata = { ...ninthMetadata, groupKinds: ['queues', 'streams'] };
  const eighteenthMetadata = { ...tenthMetadata, hasProcesses: true, hasTopics: true, awaitsSweep: true };
  const twentyThirdMetadata = { ...eighteenthMetadata, configuresBases: true, heedsShards: true };
  const closedMetadata = [
    ...Array(5).fill(metadata),
    ...[sixthMetadata, seventhMetadata, eighthMetadata, ninthMetadata, tenthMetadata],
    ...Array(3).fill({ ...tenthMetadata, hasProcesses: true }),
    ...Array(4).fill({ ...tenthMetadata, hasProcesses: true, hasTopics: true }),
    ...Array(4).fill(eighteenthMetadata),
    { ...eighteenthMetadata, configuresBases: true },
    ...Array(11).fill(twentyThirdMetadata),
    ...Array(2).fill({ ...twentyThirdMetadata, changesReplication: true }),
  ];
  /** The first version that lists its features (`since`). */
  const firstGated = 5;

  it('never changes: replicas that replay its entries must get the same results', () => {
    expect(machineVersions.shard.slice(0, closed.length)).toEqual(closed);
    expect(machineVersions.metadata.slice(0, closed.length)).toEqual(closedMetadata);
  });

  it('keeps its limits for streams, which all versions share', () => {
    expect(streamBounds).toMatchObject({
      rangeBytesMax: 67_108_864,
      rangeRowsMax: 65_536,
      rangeMillisecondsMax: 2_592_000_000,
      bodyBytesMax: 16_777_216,
      placesMax: 1_024,
      producersMax: 1_024,
      borrowedProducersMax: 262_144,
      sweepMilliseconds: 10_000,
      sweptPerEntryMax: 4_096,
      droppedPerEntryMax: 256,
      trimmedMilliseconds: 30_000,
      replacedPerEntryMax: 256,
    });
  });

  it('is followed by only one open version', () => {
    expect(latestVersion(machineVersions)).toBe(closed.length + 1);
  });

  it('is sent no later feature', () => {
    for (const [novelty, version] of Object.entries(since)) {
      expect(version).toBeGreaterThanOrEqual(firstGated);
      expect(version).toBeLessThanOrEqual(latestVersion(machineVersions));
      expect(isInForce(novelty as Novelty, version - 1)).toBe(false);
      expect(isInForce(novelty as Novelty, version)).toBe(true);
    }
  });
});

it('both machines have the same number of versions', () => {
  expect(latestVersion(machineVersions)).toBe(metadataVersions.length);
  expect(() => latestVersion({ shard: [first, second], metadata: metadataVersions.slice(0, 1) })).toThrow(
    'machine versions differ',
  );
});

it('due work is done even if the time does not advance', () => {
  const metadata = metadataVersions.slice(0, 2);
  const last = { ...storeBounds, workPerMillisecond: 2, duePerEntryMax: 2 };
  expect(latestVersion({ shard: [first, last], metadata })).toBe(2);
  for (const less of [{ workPerMillisecond: 1 }, { duePerEntryMax: 1 }])
    expect(() => latestVersion({ shard: [first, { ...last, ...less }], metadata })).toThrow('machine version 2 allows');
  const script = new Script(undefined, last);
  script.stamp = 1_000;
  script.changes(7, create(7, 7, false, { 'x-message-ttl': 10 }));
  script.publish(7, 3);
  expect(script.machine.queueStatus(7)).toMatchObject({ ready: 3 });
  for (let entry = 0; entry < 3; entry++) script.tick(1_010);
  expect(script.machine.queueStatus(7)).toMatchObject({ ready: 0 });
});
