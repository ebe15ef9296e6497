// Streams on whole nodes in one process: declared, published to, read on every node, also on those without a replica, across restarts, moves and damage.

import { afterEach, describe, expect, test } from 'vitest';
import type { StreamAnswer } from '../../cluster/index.ts';
import { defaultLimits } from '../../cluster/index.ts';
import { streamBounds } from '../../cluster/machine/streams/bounds.ts';
import { machineVersions } from '../../cluster/machine/versions.ts';
import { segmentsFolder } from '../../cluster/streams/segments.ts';
import { newMessage } from '../support/new-message.ts';
import {
  ask,
  bodies,
  cluster,
  declare,
  publish,
  read,
  readAll,
  segmentsOn,
  started,
  within,
  withStreams,
} from '../support/stream-cluster.ts';

afterEach(() => {
  for (const row of cluster.nodes) expect(row.fatal, `node ${row.node}`).toBeNull();
});

describe('a stream', () => {
  test('is read on every node, from segments and from the log, also after all have restarted', async () => {
    await started(4, 1);
    const stream = await declare(4, 's');
    await publish(1, stream, 0, 200);
    await within(() => segmentsOn(1).length + segmentsOn(2).length + segmentsOn(3).length >= 9, 'segments');
    for (const { node } of cluster.nodes) expect(await readAll(node, stream)).toEqual(bodies(0, 200));
    for (const { node } of cluster.nodes) cluster.crash(node);
    for (const { node } of cluster.nodes) await cluster.restart(node);
    await within(() => cluster.nodes.every((row) => row.cluster.isReady), 'the cluster is back');
    await publish(2, stream, 200, 260);
    for (const { node } of cluster.nodes) expect(await readAll(node, stream, 150)).toEqual(bodies(150, 260));
    const last = await read(3, stream, 'last');
    expect([last.records[0]!.offset, last.next]).toEqual([259, 260]);
    expect(await read(3, stream, 'next')).toEqual({ records: [], next: 260 });
    const { time } = (await read(1, stream, 120)).records[0]!;
    const later = (await read(4, stream, { time })).records[0]!;
    expect(later.time).toBe(time);
    expect(later.offset).toBeLessThanOrEqual(120);
  }, 60_000);
});

describe('readers', () => {
  test('that wait hear of the next record on every node, and stop hearing when they have given up', async () => {
    await started(4, 2);
    const stream = await declare(1, 's');
    await publish(1, stream, 0, 3);
    // The new groups are spread over the nodes first: a replica that moves calls its readers without reason.
    await cluster.clock.run(20_000);
    const heard: number[] = [];
    for (const { node, cluster: warren } of cluster.nodes)
      warren.awaitStream(stream.group, stream.uid, 3, () => void heard.push(node));
    const stop = cluster.node(2).cluster.awaitStream(stream.group, stream.uid, 3, () => void heard.push(22));
    cluster.node(2).cluster.awaitStream(stream.group, stream.uid, 5, () => void heard.push(25));
    stop();
    await cluster.clock.run(3_000);
    expect(heard).toEqual([]);
    await publish(3, stream, 3, 4);
    await within(() => heard.length === 4, 'all hear');
    expect(heard.sort()).toEqual([1, 2, 3, 4]);
    void cluster.node(1).cluster.changeMetadata({ kind: 'deleteQueue', uid: stream.uid }, () => {});
    await within(() => heard.includes(25), 'a deleted stream calls its readers');
    await cluster.clock.run(500);
    for (const { node } of cluster.nodes) expect(await ask(node, stream, 0)).toBeNull();
  }, 60_000);

  test('with a name find their place on every node, stored once a second', async () => {
    await started(3, 3);
    const stream = await declare(1, 's');
    await publish(1, stream, 0, 10);
    const before = cluster
      .leaderOf(stream.group)!
      .cluster.status()
      .groups.find(({ group }) => group === stream.group)!;
    for (let next = 1; next <= 10; next++) {
      cluster.node(2).cluster.storeStreamPlace(stream.group, stream.uid, 'reader', next);
      await cluster.clock.run(200);
    }
    await cluster.clock.run(1_500);
    const after = cluster
      .leaderOf(stream.group)!
      .cluster.status()
      .groups.find(({ group }) => group === stream.group)!;
    expect(after.lastIndex - before.lastIndex).toBeLessThanOrEqual(5);
    for (const { cluster: warren } of cluster.nodes) {
      let places: unknown;
      warren.streamStatus(stream.group, stream.uid, (status) => {
        places = status?.places;
      });
      await within(() => places !== undefined, 'the status');
      expect(places).toEqual({ reader: 10 });
    }
  }, 60_000);
});

describe('records that no node has', () => {
  const damage = (node: number, numbers: readonly number[]) => {
    const { disk } = cluster.node(node);
    for (const { path } of segmentsOn(node))
      if (numbers.includes(Number(/-(\d+)\.range$/.exec(path)?.[1]))) disk.corrupt(path, 2_000);
  };
  const gapsOn = (node: number) => cluster.node(node).cluster.status().streams.gaps;

  test('are named to readers at every node, who go on behind them; retention still removes the rest', async () => {
    await started(4, 21);
    const stream = await declare(1, 's');
    // Further groups may have been made meanwhile: each gets one in turn.
    let limited = await declare(1, 'limited', { 'x-max-length-bytes': 3_000 });
    for (let other = 1; limited.group !== stream.group && other < 10; other++)
      limited = await declare(1, `limited-${other}`, { 'x-max-length-bytes': 3_000 });
    expect(limited.group).toBe(stream.group);
    await publish(1, stream, 0, 300);
    const { voters } = cluster.node(1).cluster.metadata.placement(stream.group)!;
    await within(() => voters.every((node) => segmentsOn(node).length >= 7), 'segments');
    for (const node of voters) damage(node, [2, 3, 5]);
    /** Reads everything, past the gaps. A node notices damage when it reads. */
    const readAround = async (node: number) => {
      const [gaps, found] = [[] as unknown[], [] as number[]];
      for (let next = 0; next < 300;) {
        const answer = await ask(node, stream, next);
        if (answer?.lostFrom !== undefined) gaps.push([answer.lostFrom, answer.next]);
        else found.push(...answer!.records.map(({ offset }) => offset));
        next = answer!.next;
      }
      return { gaps, found };
    };
    for (const node of voters) await readAround(node);
    await within(() => voters.every((node) => gapsOn(node).length === 2), 'all nodes know two gaps');
    const gaps = gapsOn(voters[0]!).map(({ first, next }) => [first, next] as const);
    const isLost = (offset: number) => gaps.some(([first, next]) => offset >= first && offset < next);
    const left = Array.from({ length: 300 }, (_, offset) => offset).filter((offset) => !isLost(offset));
    expect(gapsOn(voters[0]!)[0]).toMatchObject({ uid: stream.uid, mayHave: [] });
    for (const { node } of cluster.nodes) expect(await readAround(node)).toEqual({ gaps, found: left });
    const [lostFrom, next] = gaps[0]!;
    expect(await ask(1, stream, lostFrom + 3)).toEqual({ lostFrom: lostFrom + 3, next });
    // A node that lacks records for good does its other work.
    for (let from = 300; from < 500; from += 20) await publish(1, limited, from, from + 20);
    await within(() => voters.every((node) => segmentsOn(node).length <= 12), 'old segments go');
    expect(
      cluster
        .node(voters[0]!)
        .cluster.status()
        .groups.every(({ repairing }) => !repairing),
    ).toBe(true);
  }, 60_000);

  test('do not count as lost while a node that may have them is down, and are there once it is back', async () => {
    await started(3, 22);
    const stream = await declare(1, 's');
    await publish(1, stream, 0, 300);
    await within(() => [1, 2, 3].every((node) => segmentsOn(node).length >= 7), 'segments');
    cluster.kill(3);
    for (const node of [1, 2]) damage(node, [2]);
    const answers: StreamAnswer[] = [];
    const read = async () => {
      for (let next = 0; next < 300;) {
        const answer = await ask(1, stream, next);
        answers.push(answer);
        if (answer?.lostFrom !== undefined) return;
        next = answer!.next;
      }
    };
    const reading = read().catch((error: Error) => error);
    await within(() => gapsOn(1).length === 1, 'the node notices');
    await cluster.clock.run(5_000);
    expect(gapsOn(1)).toMatchObject([{ uid: stream.uid, mayHave: [3] }]);
    await cluster.restart(3);
    expect(await reading).toBeUndefined();
    expect(answers.every((answer) => answer?.lostFrom === undefined)).toBe(true);
    await within(() => gapsOn(1).length === 0 && gapsOn(2).length === 0, 'the segments are copied');
    expect(await readAll(2, stream)).toEqual(bodies(0, 300));
  }, 60_000);
});

describe('large records', () => {
  test('come in parts, and are whole in the log, in segments and on other nodes', async () => {
    await started(4, 4);
    const stream = await declare(1, 's');
    await publish(1, stream, 0, 3, 560_000);
    await publish(2, stream, 3, 60);
    await publish(3, stream, 60, 62, 300_000);
    const all = [...bodies(0, 3, 560_000), ...bodies(3, 60), ...bodies(60, 62, 300_000)];
    for (const { node } of cluster.nodes) expect((await readAll(node, stream)).join() === all.join()).toBe(true);
  }, 60_000);
});

describe('a replica that lacks records', () => {
  const others = (group: number) =>
    [...cluster.node(1).cluster.metadata.placement(group)!.voters].filter(
      (node) => cluster.leaderOf(group)?.node !== node,
    );
  const numbers = (node: number) => segmentsOn(node).map(({ path }) => path.slice(segmentsFolder.length + 1));

  test('copies damaged and lost segments from others, and stays a replica meanwhile', async () => {
    await started(3, 5);
    const stream = await declare(1, 's');
    await publish(1, stream, 0, 300);
    const [node = 0] = others(stream.group);
    await within(() => segmentsOn(node).length >= 7, 'segments');
    const before = numbers(node);
    cluster.kill(node);
    const { disk } = cluster.node(node);
    const [first, second] = segmentsOn(node);
    disk.put(first!.path, null);
    disk.corrupt(second!.path, 5_000);
    await cluster.restart(node);
    await within(() => cluster.node(node).cluster.isReady, 'the node is back');
    expect(await readAll(node, stream)).toEqual(bodies(0, 300));
    await within(() => before.every((name) => numbers(node).includes(name)), 'the segments are back');
    const copies = () => cluster.node(node).logs.filter(({ event }) => event.startsWith('stream records were copied'));
    await within(() => copies().length === 2, 'both were copied');
    expect(cluster.node(node).logs.filter(({ event }) => event.includes('rebuil'))).toEqual([]);
  }, 60_000);

  test('is rebuilt if the whole log of streams is lost, and does not vote as if it were new', async () => {
    await started(3, 8);
    const stream = await declare(1, 's');
    await publish(1, stream, 0, 100);
    const [node = 0] = others(stream.group);
    cluster.kill(node);
    const { disk } = cluster.node(node);
    for (const { path } of disk.paths()) if (path.startsWith('streams/')) disk.put(path, null);
    await cluster.restart(node);
    await within(() => cluster.node(node).logs.some(({ event }) => event === 'a replica was rebuilt'), 'the rebuild');
    await publish(2, stream, 100, 120);
    for (const row of cluster.nodes) expect(await readAll(row.node, stream)).toEqual(bodies(0, 120));
  }, 60_000);

  test('keeps the ranges of its log when a snapshot replaces that, so one lost disk loses no record', async () => {
    const log = { ...defaultLimits.streams.log, keptBytesMax: 1_000 };
    // Copying a range from another node takes minutes.
    await started(3, 12, { catchUpBytesPerSecond: 100, streams: { ...defaultLimits.streams, log } });
    const stream = await declare(1, 's');
    await publish(1, stream, 0, 5);
    const leader = cluster.leaderOf(stream.group)!.node;
    const [first = 0, second = 0] = others(stream.group);
    const statusOn = (node: number) =>
      cluster
        .node(node)
        .cluster.status()
        .groups.find(({ group }) => group === stream.group);
    const catchUp = (node: number) => {
      const { lastIndex } = statusOn(leader)!;
      return within(() => (statusOn(node)?.applied ?? 0) >= lastIndex, `node ${node} catches up`);
    };
    const { rangeBytesMax } = withStreams.streams;
    cluster.kill(first);
    await publish(leader, stream, 5, 99);
    // The second follower acknowledges the record that closes a range, and never hears of its commit.
    await publish(leader, stream, 99, 100, rangeBytesMax);
    const { applied, lastIndex } = statusOn(second)!;
    expect(applied).toBeLessThan(lastIndex);
    cluster.crash(second);
    await within(() => statusOn(leader)!.snapshotIndex >= lastIndex, 'the leader has copied the range');
    // In its next term the leader does not know which entries the second follower has.
    cluster.crash(leader);
    for (const node of [first, leader]) await cluster.restart(node);
    await within(() => cluster.node(leader).cluster.isReady, 'the leader is back');
    await catchUp(first);
    await publish(leader, stream, 100, 150);
    await cluster.clock.run(1_000);
    await cluster.restart(second);
    await catchUp(second);
    expect(statusOn(second)!.snapshotIndex).toBeGreaterThan(lastIndex);
    cluster.crash(leader);
    const all = [...bodies(0, 99), ...bodies(99, 100, rangeBytesMax), ...bodies(100, 150)];
    expect(await readAll(second, stream)).toEqual(all);
  }, 60_000);

  test('does not vote before it has them: a group that moves loses no copy', async () => {
    await started(3, 6, { shardsPerNode: 0, snapshotEveryEntries: 20, balanceMilliseconds: 1_500 });
    const stream = await declare(1, 's');
    await publish(1, stream, 0, 300);
    expect(await cluster.join(1)).toBe(4);
    await within(() => cluster.node(1).cluster.metadata.member(4)?.state === 'member', 'the node joins');
    const record = () => cluster.node(1).cluster.metadata.placement(stream.group)!;
    const target = [...record().voters.slice(1), 4];
    cluster.node(1).cluster.changeMetadata({ kind: 'place', group: stream.group, target }, () => {});
    let wasIncomplete = false;
    await within(() => {
      const leader = cluster.leaderOf(stream.group);
      const votes = leader?.cluster.status().groups.find(({ group }) => group === stream.group);
      wasIncomplete ||= votes !== undefined && segmentsOn(4).length < 5;
      return record().voters.includes(4);
    }, 'the group moves');
    expect(wasIncomplete).toBe(true);
    expect(segmentsOn(4).length).toBeGreaterThanOrEqual(7);
    expect(await readAll(4, stream)).toEqual(bodies(0, 300));
    const [left = 0] = [1, 2, 3].filter((node) => !record().voters.includes(node));
    await within(() => segmentsOn(left).length === 0, 'the old replica has removed its segments');
  }, 60_000);
});

test('no voter leaves a group while a replica that stays still copies records', async () => {
  await started(3, 10, { shardsPerNode: 0, catchUpBytesPerSecond: 5_000 });
  const stream = await declare(1, 's');
  await publish(1, stream, 0, 300);
  const { voters } = cluster.node(1).cluster.metadata.placement(stream.group)!;
  const [node = 0] = voters.filter((voter) => cluster.leaderOf(stream.group)?.node !== voter);
  await within(() => segmentsOn(node).length >= 7, 'segments');
  const all = segmentsOn(node).length;
  cluster.kill(node);
  for (const { path } of segmentsOn(node)) cluster.node(node).disk.put(path, null);
  await cluster.restart(node);
  await within(() => cluster.node(node).cluster.isReady, 'the node is back');
  const { cluster: warren } = cluster.node(1);
  const answers: unknown[] = [];
  // The plan cancels a move to fewer replicas than the replication.
  warren.changeMetadata({ kind: 'setReplication', replication: 1 }, () => {});
  warren.changeMetadata({ kind: 'place', group: stream.group, target: [node] }, (result) => void answers.push(result));
  let before = 0;
  await within(() => {
    const isAlone = warren.metadata.placement(stream.group)!.voters.length === 1;
    if (!isAlone) before = segmentsOn(node).length;
    return isAlone;
  }, 'the others leave');
  expect(answers).toMatchObject([{ code: 0 }]);
  expect(before).toBe(all);
  expect(await readAll(1, stream)).toEqual(bodies(0, 300));
}, 60_000);

test('a node alone leads its streams again as soon as it has started', async () => {
  await started(1, 11);
  const stream = await declare(1, 's');
  await publish(1, stream, 0, 20);
  cluster.kill(1);
  await cluster.restart(1);
  const began = cluster.clock.now();
  await within(() => cluster.node(1).cluster.isReady, 'the node is back');
  expect(cluster.leaderOf(stream.group)?.node).toBe(1);
  expect(cluster.clock.now() - began).toBeLessThan(defaultLimits.electionTicks * defaultLimits.tickMilliseconds);
}, 60_000);

test('a disk that fills up stops the publishers of streams, and not those of queues', async () => {
  await started(3, 9, { disk: { freeBytesMin: 200_000, reserveBytes: 20_000, checkMilliseconds: 100 } });
  const stream = await declare(1, 's');
  await publish(1, stream, 0, 20);
  const [node = 0] = cluster.node(1).cluster.metadata.placement(stream.group)!.voters;
  const { disk } = cluster.node(node);
  disk.put('filler', Buffer.alloc(5_000_000));
  disk.capacity = disk.usedBytes() + 300_000;
  await within(() => cluster.node(1).cluster.status().streams.refusedBy.includes(node), 'the node tells');
  await cluster.clock.run(1_000);
  expect(cluster.node(1).cluster.status()).toMatchObject({ alarm: null, streams: { largest: { uid: stream.uid } } });
  const alarmOf = (group: number) => cluster.node(1).cluster.streamsAlarm(group);
  expect([alarmOf(stream.group), alarmOf(1)]).toEqual([`low on disk space for streams: node n${node}`, null]);
  disk.capacity = Number.POSITIVE_INFINITY;
  await within(() => alarmOf(stream.group) === null, 'the end of the alarm');
}, 60_000);

describe('copying ranges', () => {
  const mib = 1024 * 1024;
  const recordBytes = 64 * 1024;

  /** One node with three groups, whose disk writes segments at 20 MB/s, and its log at 200. */
  async function withSlowSegments(background = defaultLimits.background): Promise<{ group: number; uid: number }[]> {
    const copying = {
      ...defaultLimits.streams,
      groupsPerNode: 3,
      links: { ...defaultLimits.streams.links, bytesMin: 0 },
    };
    const versions = { ...machineVersions, streams: { ...streamBounds, rangeBytesMax: 12 * mib } };
    await started(1, 1, { shards: 1, background, streams: copying }, versions);
    const streams = [await declare(1, 'a'), await declare(1, 'b'), await declare(1, 'c')];
    expect(new Set(streams.map(({ group }) => group)).size).toBe(3);
    const { disk } = cluster.node(1);
    let isSegment = false;
    disk.watch = (_operation, path) => void (isSegment = path.startsWith(segmentsFolder));
    disk.lag = (operation) => (operation === 'write' && isSegment ? 45 : 0);
    disk.latency = { leastMilliseconds: 0, mostMilliseconds: 0, bytesPerMillisecond: 200_000 };
    return streams;
  }

  /** Keeps four records in flight, and returns the longest wait for their confirms. */
  async function longestWait(streams: readonly { group: number; uid: number }[], records: number): Promise<number> {
    let [longest, left] = [0, records * streams.length];
    for (const { group, uid } of streams) {
      const sentAt: number[] = [];
      const send = () => {
        if (sentAt.length === records) return;
        const message = newMessage(Buffer.alloc(recordBytes));
        cluster
          .node(1)
          .cluster.pipe(group)
          .publish({}, [uid], message, target, sentAt.push(cluster.clock.now()) - 1);
      };
      const target = {
        confirmed(first: number, last: number) {
          longest = Math.max(longest, cluster.clock.now() - sentAt[first]!);
          left -= last - first + 1;
          for (let number = first; number <= last; number++) cluster.clock.soon(send);
        },
        unroutable() {},
      };
      for (let number = 0; number < 4; number++) send();
    }
    await within(() => left === 0, 'all confirms', 60_000);
    return longest;
  }

  test('slows down publishers that are faster, and stops none for the time of a whole range', async () => {
    const streams = await withSlowSegments();
    // A range takes 600 ms.
    expect(await longestWait(streams, (60 * mib) / recordBytes)).toBeLessThan(300);
  }, 60_000);

  test('ends its rest when publishers begin to need it', async () => {
    const [stream] = await withSlowSegments({ share: 0.01, restMillisecondsMax: 1_000 });
    await longestWait([stream!], (12 * mib) / recordBytes);
    await within(() => segmentsOn(1).some(({ bytes }) => bytes > mib), 'the first piece');
    expect(await longestWait([stream!], (12 * mib) / recordBytes)).toBeLessThan(300);
  }, 60_000);

  test('never leaves more than a few pieces of a segment for one sync', async () => {
    const [stream] = await withSlowSegments();
    const { disk } = cluster.node(1);
    let largest = 0;
    disk.watch = (operation, path, phase) => {
      if (operation === 'sync' && phase === 'before' && path.startsWith(segmentsFolder))
        largest = Math.max(largest, disk.contents(path).length - disk.syncedBytes(path));
    };
    await longestWait([stream!], (13 * mib) / recordBytes);
    await within(() => segmentsOn(1).some(({ path }) => path.endsWith('.range')), 'the segment');
    expect(largest).toBeGreaterThan(0);
    expect(largest).toBeLessThanOrEqual(2 * mib);
  }, 60_000);

  test('does not wait for a slow repair', async () => {
    // Copying a range from another node takes minutes.
    await started(3, 5, { catchUpBytesPerSecond: 50 });
    const stream = await declare(1, 's');
    await publish(1, stream, 0, 100);
    await within(() => segmentsOn(1).length >= 2, 'segments');
    cluster.kill(1);
    cluster.node(1).disk.put(segmentsOn(1)[0]!.path, null);
    await cluster.restart(1);
    await within(() => cluster.node(1).cluster.isReady, 'the node is back');
    await within(() => segmentsOn(1).some(({ path }) => path.endsWith('.tmp')), 'the repair');
    const before = cluster.clock.now();
    await publish(1, stream, 100, 300);
    expect(cluster.clock.now() - before).toBeLessThan(1_000);
  }, 60_000);
});

describe('retention', () => {
  test('removes segments without records, and rewrites those with few', async () => {
    await started(3, 7);
    const small = await declare(1, 'small', { 'x-max-length-bytes': 3_000 });
    const whole = await declare(1, 'whole');
    for (let from = 0; from < 300; from += 20) {
      await publish(1, small, from, from + 20);
      if (from < 40) await publish(1, whole, from, from + 2);
    }
    const left = () => segmentsOn(1).reduce((sum, { bytes }) => sum + bytes, 0);
    await within(() => left() < 20_000, 'old segments go');
    const { records } = await read(1, small, 'first');
    expect(records[0]!.offset).toBeGreaterThan(200);
    expect(await readAll(2, whole)).toEqual([...bodies(0, 2), ...bodies(20, 22)]);
  }, 60_000);
});
