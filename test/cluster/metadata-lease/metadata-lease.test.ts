// Leases on the metadata: every node that may route has all answered declarations, whatever network, clocks and leaders do. The world checks this
// after every step. Each test creates one situation in which it could fail, and the last one many at random.

import { describe, expect, test } from 'vitest';
import { LeaseHolder } from '../../../cluster/metadata-lease/holder.ts';
import { LeaseKeeper } from '../../../cluster/metadata-lease/keeper.ts';
import {
  decodeLeaseGrant,
  decodeLeaseRequest,
  decodeVisible,
  encodeLeaseGrant,
  encodeLeaseRequest,
  encodeVisible,
} from '../../../cluster/metadata-lease/lease-wire.ts';
import { defaultLimits } from '../../../cluster/options.ts';
import { FrameKind } from '../../../cluster/peers/wire.ts';
import { rounds } from '../../support/rounds.ts';
import { testSeeds } from '../../support/seed.ts';
import { type Declaration, type LeaseNode, LeaseWorld } from './lease-world.ts';

const { milliseconds: leaseMilliseconds, contactMilliseconds } = defaultLimits.lease;

function started(count: number, seed: number, needsContact = false, nodes = count): LeaseWorld {
  const world = new LeaseWorld(count, seed, needsContact, nodes);
  expect(world.settle()).toBe(true);
  // A new leader assumes that every node holds a lease.
  world.run(leaseMilliseconds + 100);
  return world;
}

const others = (world: LeaseWorld, ...nodes: number[]) => world.rows.filter(({ node }) => !nodes.includes(node));
const isAnswered = (declaration: Declaration) => () => declaration.answeredAt !== null;

describe('a healthy cluster', () => {
  test('every node holds a lease without a gap, by one request a second', () => {
    const world = started(3, 1);
    const before = world.looks.stale;
    world.run(60_000);
    expect(world.looks.stale).toBe(before);
    expect(world.rows.map(({ gained }) => gained)).toEqual([1, 1, 1]);
  });

  test('a declaration is answered within a few round trips, through any node', () => {
    const world = started(5, 2);
    for (const { node } of world.rows) {
      const declaration = world.node(node).declare(`q${node}`);
      expect(world.until(isAnswered(declaration), 1_000)).toBe(true);
      // The way of a declaration: to the leader, to the followers and back, the commit to all nodes, and their answers.
      expect(declaration.answeredAt! - declaration.at, `through node ${node}`).toBeLessThanOrEqual(6);
    }
  });

  test('a single node grants its own lease, and answers at once', () => {
    const world = new LeaseWorld(1, 3);
    expect(world.until(() => world.node(1).isFresh, 3_000)).toBe(true);
    const declaration = world.node(1).declare('q');
    expect(declaration).toMatchObject({ isVisible: true, answeredAt: declaration.at });
  });
});

describe('a node that is cut off', () => {
  test('delays a declaration until its lease is over, and no longer', () => {
    const world = started(3, 4);
    const cut = others(world, world.leader()!.node)[0]!;
    const asked = others(world, world.leader()!.node, cut.node)[0]!;
    world.isolate(cut.node);
    const declaration = asked.declare('q');
    world.run(500);
    expect(declaration.answeredAt).toBeNull();
    expect(cut.isFresh).toBe(true);
    expect(world.until(isAnswered(declaration), leaseMilliseconds + 200)).toBe(true);
    expect(cut.isFresh).toBe(false);
    const next = asked.declare('q2');
    expect(world.until(isAnswered(next), 10)).toBe(true);
    world.heal();
    expect(world.settle()).toBe(true);
  });

  test('holds a lease from the sending of its request, however late the grant came', () => {
    const world = started(3, 5);
    world.frameDelay = (kind) => (kind === FrameKind.leaseGrant ? 2_000 : 0);
    world.run(5_000);
    const leader = world.leader()!;
    const slow = others(world, leader.node)[0]!;
    const before = slow.gained;
    expect(world.until(() => slow.gained > before, 5_000)).toBe(true);
    world.isolate(slow.node);
    const declaration = leader.declare('q');
    expect(world.until(isAnswered(declaration), 2 * leaseMilliseconds)).toBe(true);
    expect(slow.isFresh).toBe(false);
  });

  test('that is slow but keeps up delays declarations only by its slowness', () => {
    const world = started(3, 25);
    const leader = world.leader()!;
    const slow = others(world, leader.node)[0]!;
    world.delay = (from, to) => (from === slow.node || to === slow.node ? 50 : 1);
    world.run(5_000);
    for (let i = 0; i < 40; i++) {
      const declaration = leader.declare(`q${i}`);
      expect(world.until(isAnswered(declaration), 102)).toBe(true);
    }
    expect(world.rows.every(({ isFresh }) => isFresh)).toBe(true);
  });

  test('reports the loss and the return of its lease, and repeatedly that operations are overdue', () => {
    const world = started(3, 6);
    const cut = others(world, world.leader()!.node)[0]!;
    world.isolate(cut.node);
    world.run(10_000);
    expect([cut.gained, cut.overdue]).toEqual([1, 0]);
    world.run(10_000);
    expect(cut.overdue).toBeGreaterThan(10);
    world.heal();
    expect(world.settle()).toBe(true);
    expect([cut.gained, cut.lost]).toEqual([2, 1]);
  });

  test('a declaration that waits longer than the publish timeout gets an unknown result', () => {
    const world = started(3, 7);
    const [asked, cut] = others(world, world.leader()!.node);
    world.isolate(cut!.node);
    const { appliedIndex } = asked!;
    const declaration = asked!.declare('q');
    expect(world.until(() => asked!.appliedIndex > appliedIndex, 100)).toBe(true);
    world.isolate(asked!.node);
    world.run(defaultLimits.pipe.deadlineMilliseconds - 500);
    expect(declaration.answeredAt).toBeNull();
    world.run(600);
    expect(declaration.isVisible).toBe(false);
  });
});

describe('leaders of the metadata', () => {
  test('a new leader assumes that every node holds a lease, even one that it knows nothing of', () => {
    const world = started(5, 8);
    const old = world.leader()!;
    const [holder, ...rest] = others(world, old.node);
    world.isolate(holder!.node);
    old.kill();
    for (const row of rest) row.run(() => row.raft.leaderLost(row === rest[0] ? 0 : 10));
    expect(world.until(() => rest[0]!.leads, 100)).toBe(true);
    const declaration = rest[1]!.declare('q');
    world.run(500);
    expect(declaration.answeredAt).toBeNull();
    expect(holder!.isFresh).toBe(true);
    expect(world.until(isAnswered(declaration), leaseMilliseconds)).toBe(true);
    expect(holder!.isFresh).toBe(false);
  });

  test('a deposed leader grants nothing, and its earlier answers stay true', () => {
    const world = started(5, 9);
    const old = world.leader()!;
    const behind = others(world, old.node)[0]!;
    // The old leader keeps one follower, which asks it for leases; the other three continue without them.
    for (const { node } of others(world, old.node, behind.node))
      for (const cut of [old.node, behind.node]) {
        world.cut(node, cut);
        world.cut(cut, node);
      }
    const isElected = () => world.leader() !== old && world.leader() !== undefined;
    expect(world.until(isElected, 5_000)).toBe(true);
    const asked = others(world, old.node, behind.node).find(({ leads }) => !leads)!;
    const declaration = asked.declare('q');
    expect(world.until(isAnswered(declaration), 2 * leaseMilliseconds)).toBe(true);
    expect([old.isFresh, behind.isFresh]).toEqual([false, false]);
    world.heal();
    expect(world.settle()).toBe(true);
  });

  test('a grant includes a declaration that was answered while its round was pending', () => {
    const world = started(5, 10);
    const leader = world.leader()!;
    const [far, ...near] = others(world, leader.node);
    world.isolate(far!.node);
    world.run(2 * leaseMilliseconds);
    expect(far!.isFresh).toBe(false);
    // The far node's request arrives; the round is slow, and a declaration fast.
    world.heal(true);
    world.delay = (from, to) => (from === far!.node || to === far!.node ? 40 : 1);
    for (let i = 0; i < 30; i++) {
      near[i % near.length]!.declare(`q${i}`);
      world.run(7);
    }
    expect(world.settle()).toBe(true);
  });
});

describe('a node that needs contact', () => {
  /** The leader asks to fence a node, alive or not. */
  const fence = (world: LeaseWorld, node: number) => world.leader()!.ask(`fence/${node}`);

  test('stops routing soon after it was cut off, and continues with its lease when it is heard again', () => {
    const world = started(3, 40, true);
    const cut = others(world, world.leader()!.node)[0]!;
    world.isolate(cut.node);
    world.run(contactMilliseconds + 10);
    expect([cut.isFresh, cut.lost]).toEqual([false, 1]);
    world.heal(true);
    expect(world.until(() => cut.isFresh, 210)).toBe(true);
    expect(cut.gained).toBe(2);
  });

  test('keeps routing while any node hears it and the leader of the metadata is paused', () => {
    const world = started(3, 41, true);
    const leader = world.leader()!;
    leader.pause();
    const rest = others(world, leader.node);
    for (let i = 0; i < 15; i++) {
      world.run(100);
      expect(rest.map(({ isFresh }) => isFresh)).toEqual([true, true]);
    }
  });

  test.each([
    ['follower', 42],
    ['leader of the metadata', 43],
  ])('delays declarations no longer than contact lasts once it is fenced: a %s', (role, seed) => {
    const world = started(3, seed, true);
    const gone = role === 'follower' ? others(world, world.leader()!.node)[0]! : world.leader()!;
    const rest = others(world, gone.node);
    gone.kill();
    if (role !== 'follower') {
      for (const row of rest) row.run(() => row.raft.leaderLost(row === rest[0] ? 0 : 10));
      expect(world.until(() => world.leader() !== undefined, 100)).toBe(true);
    }
    fence(world, gone.node);
    const declaration = rest[0]!.declare('q');
    world.run(contactMilliseconds - 50);
    expect(declaration.answeredAt).toBeNull();
    expect(world.until(isAnswered(declaration), 200)).toBe(true);
    expect(declaration.isVisible).toBe(true);
  });

  test('delays declarations no longer than that either when it is removed, and never reports its removal', () => {
    const world = started(5, 52, true);
    const leader = world.leader()!;
    const [gone, other] = others(world, leader.node) as [LeaseNode, LeaseNode];
    const removal = leader.appliedIndex + 1;
    world.membersAt = (version) => world.nodes.filter((node) => version < removal || node !== gone.node);
    gone.kill();
    fence(world, gone.node);
    expect(world.until(isAnswered(other.declare('q')), contactMilliseconds + 200)).toBe(true);
  });

  describe('and opens its next incarnation after a fence', () => {
    /** A follower that has ended its incarnation by itself and taken a new lease. The leader fences it, and stops waiting for that lease. */
    function leftBehind(seed: number, processes = 3) {
      const world = started(processes, seed, true, 3);
      const leader = world.leader()!;
      const [node, other] = world.rows.filter(({ node }) => world.processOf(node) !== world.processOf(leader.node)) as [
        LeaseNode,
        LeaseNode,
      ];
      world.cut(node.node, leader.node);
      node.run(() => node.endIncarnation());
      world.heal(true);
      world.run(20);
      world.cut(leader.node, node.node);
      world.cut(node.node, leader.node);
      fence(world, node.node);
      expect(world.until(isAnswered(other.declare('missed')), contactMilliseconds + 200)).toBe(true);
      return { world, leader, node, other };
    }

    test('does not route before it has applied that itself, though others hear it again', () => {
      const { world, leader, node } = leftBehind(46);
      leader.ask(`open/${node.node}/2`);
      world.run(300);
      expect([node.lease.contact.isHeld, node.isFresh]).toEqual([true, false]);
    });

    test('is waited for again if that incarnation is fenced at once, because others may have heard it meanwhile', () => {
      const { world, leader, node, other } = leftBehind(49);
      leader.run(() => {
        leader.propose(`open/${node.node}/2`);
        leader.propose(`fence/${node.node}`);
      });
      const declaration = other.declare('later');
      world.run(contactMilliseconds - 50);
      expect(declaration.answeredAt).toBeNull();
      expect(world.until(isAnswered(declaration), 200)).toBe(true);
    });

    test('is waited for again before that, once contact is no longer required', () => {
      const { world, leader, node, other } = leftBehind(51);
      world.frameDelay = (kind) => (kind === FrameKind.leaseRequest ? 10_000 : 0);
      world.heal(true);
      const alone = leader.appliedIndex + 1;
      world.membersAt = (version) => (version < alone ? world.nodes : [node.node]);
      other.declare('alone');
      expect(world.until(() => node.isFresh, 100)).toBe(true);
      world.cut(node.node, leader.node);
      world.cut(leader.node, node.node);
      const declaration = other.declare('later');
      world.run(200);
      expect([node.isFresh, declaration.answeredAt]).toEqual([true, null]);
    });

    test.each([3, 6])(
      'is waited for again if contact was not required between two entries that the leader applies together: %i processes',
      (processes) => {
        const { world, leader, node, other } = leftBehind(51, processes);
        world.frameDelay = (kind) => (kind === FrameKind.leaseRequest ? 10_000 : 0);
        world.heal(true);
        const alone = leader.appliedIndex + 1;
        const isOfNode = (member: number) => world.processOf(member) === world.processOf(node.node);
        const [stayed, joined] = [world.nodes.filter(isOfNode), [7, 8].find((member) => !isOfNode(member))!];
        world.membersAt = (version) =>
          version < alone ? world.nodes : version === alone ? stayed : [...stayed, joined];
        world.run(60);
        world.cut(node.node, leader.node);
        world.cut(leader.node, node.node);
        leader.run(() => {
          leader.propose('a node has left');
          leader.propose('another has joined');
        });
        world.run(20);
        // Only the first of the two has reached the node.
        node.appliedIndex = alone;
        node.lease.metadataMoved();
        const declaration = other.declare('later');
        world.run(contactMilliseconds + 200);
        expect([node.isFresh, declaration.answeredAt]).toEqual([true, null]);
      },
    );

    test('is not waited for by the lease of its dead process, while another node is down too', () => {
      const world = started(5, 50, true);
      const leader = world.leader()!;
      const [down, node] = others(world, leader.node) as [LeaseNode, LeaseNode];
      for (const [row, milliseconds] of [[down, 10_000] as const, [node, contactMilliseconds + 100] as const]) {
        row.kill();
        fence(world, row.node);
        world.run(milliseconds);
      }
      node.start();
      leader.ask(`open/${node.node}/2`);
      expect(world.until(() => node.isFresh, 500)).toBe(true);
      expect(world.until(isAnswered(leader.declare('q')), 50)).toBe(true);
    });

    test('is waited for again, while the lease lasts that it took before', () => {
      const { world, leader, node, other } = leftBehind(47);
      // The leader gets no request for a new lease.
      world.frameDelay = (kind) => (kind === FrameKind.leaseRequest ? 10_000 : 0);
      world.heal(true);
      leader.ask(`open/${node.node}/2`);
      expect(world.until(() => node.isFresh, 300)).toBe(true);
      world.cut(leader.node, node.node);
      const declaration = other.declare('later');
      world.run(200);
      expect([node.isFresh, declaration.answeredAt]).toEqual([true, null]);
    });
  });

  test('is waited for while a node hears it that was fenced earlier, and knows of neither fence', () => {
    const world = started(5, 48, true);
    const leader = world.leader()!;
    const [first, second, asked] = others(world, leader.node) as [LeaseNode, LeaseNode, LeaseNode];
    for (const cut of [first, second]) {
      for (const { node } of others(world, first.node, second.node)) {
        world.cut(node, cut.node);
        world.cut(cut.node, node);
      }
      fence(world, cut.node);
      world.run(20);
    }
    const declaration = asked.declare('q');
    world.run(2 * contactMilliseconds + 200);
    expect([first.isFresh, second.isFresh, declaration.answeredAt]).toEqual([false, true, null]);
    expect(world.until(isAnswered(declaration), leaseMilliseconds)).toBe(true);
  });

  test('delays them as long as its lease lasts if another node is down that may hear it', () => {
    const world = started(5, 44, true);
    const leader = world.leader()!;
    const [one, other, asked] = others(world, leader.node);
    // Nodes `one` and `other` hear each other, and no other node hears them.
    for (const row of others(world, one!.node, other!.node))
      for (const cut of [one!.node, other!.node]) {
        world.cut(row.node, cut);
        world.cut(cut, row.node);
      }
    fence(world, one!.node);
    const declaration = asked!.declare('q');
    world.run(contactMilliseconds + 100);
    expect([one!.isFresh, declaration.answeredAt]).toEqual([true, null]);
    expect(world.until(isAnswered(declaration), leaseMilliseconds + 100)).toBe(true);
    expect(one!.isFresh).toBe(false);
  });
});

describe('the processes of one node', () => {
  test('do not keep up the leases of each other: when both die, declarations wait as for one', () => {
    const world = new LeaseWorld(8, 45, true, 4);
    expect(world.settle()).toBe(true);
    const leader = world.leader()!;
    const both = world.rows.filter(({ node }) => node % 4 === (leader.node + 1) % 4);
    expect(both).toHaveLength(2);
    for (const { node } of both) world.node(node).kill();
    for (const { node } of both) leader.ask(`fence/${node}`);
    const declaration = leader.declare('q');
    expect(world.until(isAnswered(declaration), contactMilliseconds + 150)).toBe(true);
    expect(declaration.isVisible).toBe(true);
  });

  test('stop routing when they are cut off together, though they hear each other', () => {
    const world = new LeaseWorld(6, 46, true, 3);
    expect(world.settle()).toBe(true);
    const leader = world.leader()!;
    const isCut = (node: number) => node % 3 === (leader.node + 1) % 3;
    for (const from of world.nodes) for (const to of world.nodes) if (isCut(from) !== isCut(to)) world.cut(from, to);
    world.run(contactMilliseconds + 10);
    expect(world.rows.map(({ isFresh }) => isFresh)).toEqual(world.nodes.map((node) => !isCut(node)));
  });

  test('need no contact if there is no other node', () => {
    const world = new LeaseWorld(3, 47, true, 1);
    expect(world.settle()).toBe(true);
    const declaration = world.node(2).declare('q');
    expect(world.until(isAnswered(declaration), 20)).toBe(true);
  });
});

describe('clocks and processes', () => {
  test('a paused process has no lease when it resumes, however short the pause seemed', () => {
    const world = started(3, 11);
    const paused = others(world, world.leader()!.node)[0]!;
    paused.pause();
    const declaration = others(world, paused.node)[0]!.declare('q');
    expect(world.until(isAnswered(declaration), leaseMilliseconds + 200)).toBe(true);
    paused.resume();
    expect(world.settle()).toBe(true);
  });

  test('a machine whose monotonic clock stopped with it detects that by its wall clock', () => {
    const world = started(3, 12);
    const paused = others(world, world.leader()!.node)[0]!;
    paused.pause();
    const declaration = others(world, paused.node)[0]!.declare('q');
    expect(world.until(isAnswered(declaration), leaseMilliseconds + 200)).toBe(true);
    paused.stoodStill += 2_000;
    paused.resume();
    expect(paused.gained).toBe(1);
    expect(world.settle()).toBe(true);
    expect(paused.gained).toBe(2);
  });

  test('after a short sleep, which does not count as a step of the clock, the lease still ends in time', () => {
    const world = started(3, 26);
    const paused = others(world, world.leader()!.node)[0]!;
    world.isolate(paused.node);
    const declaration = others(world, paused.node)[0]!.declare('q');
    for (let i = 0; i < 2; i++) {
      paused.pause();
      world.run(200);
      paused.stoodStill += 200;
      paused.resume();
    }
    expect(paused.isFresh).toBe(true);
    expect(world.until(isAnswered(declaration), leaseMilliseconds + 200)).toBe(true);
    world.run(500);
  });

  test('a wall clock that jumps costs one request, in either direction', () => {
    const world = started(3, 13);
    const node = others(world, world.leader()!.node)[0]!;
    for (const jump of [3_600_000, -7_200_000]) {
      node.wallOffset += jump;
      expect(node.isFresh).toBe(false);
      expect(world.until(() => node.isFresh, defaultLimits.tickMilliseconds + 20)).toBe(true);
    }
  });

  test('an incarnation that ends, and a replica that halts, end the lease; later the node asks again', () => {
    const world = started(3, 14);
    const node = others(world, world.leader()!.node)[0]!;
    node.lease.ended();
    expect(node.isFresh).toBe(false);
    expect(world.until(() => node.isFresh, 200)).toBe(true);
    node.halted = new Error('a bug');
    node.lease.ended();
    world.run(3_000);
    expect(node.isFresh).toBe(false);
    const declaration = others(world, node.node)[0]!.declare('q');
    expect(world.until(isAnswered(declaration), 20)).toBe(true);
    node.halted = null;
    expect(world.settle()).toBe(true);
  });

  test('a starting node gets no lease before it has caught up, and delays no declaration', () => {
    const world = started(3, 15);
    for (let i = 0; i < 50; i++) {
      world.node((i % 3) + 1).declare(`q${i}`);
      world.run(2);
    }
    const leader = world.leader()!;
    const born = others(world, leader.node)[0]!;
    born.kill();
    world.run(leaseMilliseconds + 200);
    // The restarted node can ask for a lease, but does not get the entries that it lacks for a long time.
    born.start();
    world.cut(leader.node, born.node);
    const declaration = others(world, born.node)[0]!.declare('q');
    expect(world.until(isAnswered(declaration), 30)).toBe(true);
    world.run(2_000);
    expect(born.isFresh).toBe(false);
    world.heal();
    expect(world.settle()).toBe(true);
  });

  test('an answer to an earlier process is ignored', () => {
    const world = started(3, 16);
    const node = others(world, world.leader()!.node)[0]!;
    node.kill();
    world.run(10);
    world.frameDelay = (kind) => (kind === FrameKind.leaseGrant ? 10_000 : 0);
    node.start();
    world.run(1_000);
    for (let number = 1; number < 20; number++)
      node.lease.granted({ number, incarnation: node.incarnation - 1, readIndex: 0, visible: 0 });
    expect(node.isFresh).toBe(false);
  });
});

describe('single steps', () => {
  test('a holder uses a lease once it has applied the read index: the latest grant, and never an older one', () => {
    const asked: number[] = [];
    let now = 0;
    let applied: number | null = 10;
    const holder = new LeaseHolder({
      isInContact: () => true,
      clock: { now: () => now, wall: () => now },
      options: defaultLimits.lease,
      incarnation: 1,
      overdueMilliseconds: 1e9,
      applied: () => applied,
      ask: ({ number }) => asked.push(number) > 0,
      gained: () => {},
      lost: () => {},
      overdue: () => {},
    });
    const grant = (number: number, readIndex: number) =>
      holder.granted({ number, incarnation: 1, readIndex, visible: 0 });
    holder.tick();
    now = 600;
    holder.tick();
    now = 1_200;
    holder.tick();
    expect(asked).toEqual([1, 2, 3]);
    grant(3, 12);
    grant(1, 10);
    expect(holder.isFresh).toBe(true);
    now = 2_499;
    expect(holder.isFresh).toBe(true);
    now = 2_500;
    expect(holder.isFresh).toBe(false);
    grant(2, 13);
    applied = 12;
    holder.moved();
    expect(holder.isFresh).toBe(true);
    applied = 13;
    holder.moved();
    now = 3_699;
    expect(holder.isFresh).toBe(true);
    applied = null;
    holder.tick();
    expect(holder.isFresh).toBe(false);
  });

  test('a keeper grants entries that were reported visible, even if the round began before', () => {
    const peers = [
      { node: 2, incarnation: 1, metadataApplied: 10 },
      { node: 3, incarnation: 1, metadataApplied: 10 },
    ];
    const grants: number[] = [];
    let [now, applied, visible] = [0, 10, 0];
    const keeper = new LeaseKeeper({
      contactMilliseconds: 500,
      fenced: () => new Map(),
      nodeOf: (process) => process,
      node: 1,
      leaseMilliseconds,
      now: () => now,
      peers: () => peers,
      leadingTerm: () => 4,
      applied: () => applied,
      visible: () => visible,
      readIndex: () => {},
      grant: (_node, { readIndex }) => grants.push(readIndex),
      tell: (said) => {
        visible = said;
      },
    });
    keeper.moved();
    now = 3_000;
    keeper.requested(3, { number: 1, incarnation: 1, applied: 10 });
    applied = 12;
    peers[0]!.metadataApplied = 12;
    // Node 3 holds nothing yet, and pending grants do not count.
    keeper.moved();
    expect(visible).toBe(12);
    keeper.read(1, 10);
    expect(grants).toEqual([12]);
    applied = 13;
    peers[0]!.metadataApplied = 13;
    keeper.moved();
    expect(visible).toBe(12);
    // A newer process of a node does not speak for the node's process with the lease.
    peers[1] = { node: 3, incarnation: 2, metadataApplied: 13 };
    keeper.moved();
    expect(visible).toBe(12);
    now = 3_000 + leaseMilliseconds * 1.01;
    keeper.moved();
    expect(visible).toBe(13);
  });

  test('a keeper grants nothing to a node that is behind, nor after the request has expired', () => {
    const peer = { node: 2, incarnation: 1, metadataApplied: 5 };
    const grants: number[] = [];
    let now = 0;
    const keeper = new LeaseKeeper({
      contactMilliseconds: 500,
      fenced: () => new Map(),
      nodeOf: (process) => process,
      node: 1,
      leaseMilliseconds,
      now: () => now,
      peers: () => [peer],
      leadingTerm: () => 4,
      applied: () => 10,
      visible: () => 0,
      readIndex: () => {},
      grant: (node) => grants.push(node),
      tell: () => {},
    });
    keeper.requested(2, { number: 1, incarnation: 1, applied: 5 });
    keeper.requested(2, { number: 2, incarnation: 1, applied: 5 });
    keeper.read(1, 10);
    keeper.read(2, null);
    expect(grants).toEqual([]);
    now = leaseMilliseconds;
    peer.metadataApplied = 10;
    keeper.moved();
    expect(grants).toEqual([]);
    keeper.requested(2, { number: 3, incarnation: 1, applied: 5 });
    keeper.read(3, 10);
    expect(grants).toEqual([2]);
  });
});

describe('frames', () => {
  test('survive encoding; malformed ones are refused', () => {
    const request = { number: 7, incarnation: 2 ** 40, applied: 2 ** 33 + 1 };
    const grant = { number: 7, incarnation: 3, readIndex: 2 ** 33, visible: 9 };
    expect(decodeLeaseRequest(encodeLeaseRequest(request))).toEqual(request);
    expect(decodeLeaseGrant(encodeLeaseGrant(grant))).toEqual(grant);
    expect(decodeVisible(encodeVisible(2 ** 50))).toBe(2 ** 50);
    expect(encodeVisible(258).toString('hex')).toBe('0201000000000000');
    for (const bytes of [0, 7, 9, 16, 23, 31]) {
      const frame = Buffer.alloc(bytes);
      expect(decodeLeaseRequest(frame)).toBeNull();
      expect(decodeLeaseGrant(frame)).toBeNull();
      expect(decodeVisible(frame)).toBeNull();
    }
    expect(decodeVisible(Buffer.alloc(8, 0xff))).toBeNull();
  });
});

/** Cuts, pauses, crashes, slow links and jumping clocks, while all nodes declare; then all faults end. */
function randomRun(seed: number): LeaseWorld {
  const count = 3 + 2 * (seed % 2);
  const needsContact = seed % 4 > 1;
  // Five members are then three nodes, two of them with two processes.
  const world = new LeaseWorld(count, seed, needsContact, seed % 8 > 3 ? 3 : count);
  const draw = (bound: number) => world.random.integer(bound);
  const slow = new Map<string, number>();
  world.delay = (from, to) => (slow.get(`${from}>${to}`) ?? 0.5) * (1 + draw(100) / 50);
  for (const row of world.rows) row.rate = 0.996 + draw(9) / 1_000;
  const any = () => world.node(1 + draw(count));
  for (let step = 0; step < 150; step++) {
    const dice = draw(20);
    if (dice === 0) world.isolate(any().node);
    else if (dice === 1) world.cut(any().node, any().node);
    else if (dice <= 4) world.heal(draw(2) === 0);
    else if (dice === 5) any().pause();
    else if (dice === 6) slow.set(`${1 + draw(count)}>${1 + draw(count)}`, draw(3_000));
    else if (dice === 7) slow.clear();
    else if (dice === 8) world.leader()?.kill();
    else if (dice === 9) world.leader()?.pause();
    else if (dice === 10) {
      const row = any();
      row.run(() => row.raft.campaign());
    } else if (dice === 11) any().wallOffset += draw(2) * draw(5_000);
    else if (dice <= 14 && needsContact) any().ask(`fence/${any().node}`);
    else if (dice === 15 && needsContact) {
      const row = any();
      row.run(() => row.endIncarnation());
    }
    for (const row of world.rows) {
      if (row.isDead && draw(3) === 0) row.start();
      else if (row.isPaused && draw(3) === 0) {
        if (draw(2) === 0) row.stoodStill += draw(world.clock.now() - row.pausedAt);
        row.resume();
      }
      if (!row.isDead && !row.isPaused && draw(2) === 0) row.declare(`${step}`);
    }
    world.run(draw(400));
  }
  world.heal();
  slow.clear();
  for (const row of world.rows) if (row.isDead) row.start();
  for (const row of world.rows) if (row.isPaused) row.resume();
  return world;
}

describe('with random faults', () => {
  test('no node routes without an answered declaration, and in the end every node routes and declares', () => {
    let declared = 0;
    for (const seed of testSeeds(rounds(10, 200))) {
      try {
        const world = randomRun(seed);
        declared += world.declared;
        // A leader that is about to be deposed loses requests, and this test does not retry: wait for the end of elections.
        world.run(2 * leaseMilliseconds);
        expect(world.settle()).toBe(true);
        expect(world.until(() => world.leader() !== undefined, 10_000)).toBe(true);
        const declaration = world.leader()!.declare('last');
        expect(world.until(isAnswered(declaration), 10_000)).toBe(true);
      } catch (error) {
        throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error });
      }
    }
    expect(declared).toBeGreaterThan(0);
  });
});
