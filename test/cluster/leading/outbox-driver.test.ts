// The driver of dead letters, with a simulated leader of its shard: what it must not send, and what it must not take for damage.

import { describe, expect, test } from 'vitest';
import type { LeaderBatches } from '../../../cluster/leading/leader-batches.ts';
import { OutboxDriver } from '../../../cluster/leading/outbox-driver.ts';
import { OriginKind } from '../../../cluster/machine/batch.ts';
import type { TransferRow } from '../../../cluster/machine/batch-builder.ts';
import { BatchBuilder } from '../../../cluster/machine/batch-builder.ts';
import { volatileGroupOf } from '../../../cluster/machine/groups.ts';
import type { MessageView } from '../../../cluster/machine/message-view.ts';
import type { MetadataView } from '../../../cluster/machine/metadata-types.ts';
import { defaultLimits } from '../../../cluster/options.ts';
import type { Pipe } from '../../../cluster/origin/pipe.ts';
import type { CommandReply } from '../../../cluster/origin/pipe-types.ts';
import type { MessageViews } from '../../../cluster/remote-reads/messages.ts';
import type { Replica } from '../../../cluster/replica/replica.ts';
import { newMessage } from '../../support/new-message.ts';
import { consume, create, nodeOrigin, Script, settle } from '../machine/shard/support.ts';

const letter: MessageView = (() => {
  const payload = new BatchBuilder();
  payload.addPublish([7], newMessage(Buffer.from('x')));
  const bytes = payload.seal({ kind: OriginKind.node, id: 1, incarnation: 1 }, 1, 1, 0);
  const keyStart = 56 + 20 + 4;
  return {
    payload: bytes,
    flags: 0,
    keyStart,
    propertiesStart: keyStart + 3,
    bodyStart: keyStart + 5,
    bodyEnd: keyStart + 6,
    before: [],
  };
})();

/** A shard with queue 7, whose dead letters go to the queues that `route` returns, and its leader. */
class World {
  readonly script = new Script();
  readonly metadata = {
    appliedIndex: 100,
    shards: [{ shard: 4, queues: [40] }],
    dropped: [] as number[],
    selective: undefined as object | undefined,
  };
  readonly shards = new Map([[3, this.script.machine]]);
  readonly sent: TransferRow[] = [];
  readonly replies: CommandReply[] = [];
  /** Reads that wait for `answer`; null: they are answered at once. */
  held: ((views: MessageViews) => void)[] | null = null;
  reads = 0;
  lookUps = 0;
  /** Each selection takes 30 ms. */
  wall = 0;
  halted: Error | null = null;
  readonly group: Replica;
  driver: OutboxDriver;

  constructor() {
    const { script } = this;
    script.changes(7, create(7, 7, false, { 'x-dead-letter-exchange': 'dlx' }));
    script.send(nodeOrigin(1), [consume(1, 7)]);
    this.group = {
      id: 3,
      leads: true,
      raft: {
        term: 1,
        get lastIndex() {
          return script.index;
        },
      },
      get appliedIndex() {
        return script.index;
      },
      halt: (error: Error) => {
        this.halted = error;
      },
    } as unknown as Replica;
    this.driver = this.lead();
  }

  /** Another node leads from now on. */
  lead(): OutboxDriver {
    const { script, metadata } = this;
    const sequences = { next: 1 };
    const append = (group: Replica, add: (builder: BatchBuilder) => void) => {
      if (group !== this.group) return false;
      const builder = new BatchBuilder();
      add(builder);
      script.applyPayload(builder.seal({ kind: OriginKind.group, id: 3, incarnation: 1 }, sequences.next++, 0, 0));
      return true;
    };
    this.driver = new OutboxDriver({
      limits: { ...defaultLimits.outbox, queuesPerRouteMax: 5 },
      metadata: {
        get appliedIndex() {
          return metadata.appliedIndex;
        },
        machineVersion: 1,
        isDropped: (group: number) => metadata.dropped.includes(group),
        holdOf: () => null,
        placement: () => undefined,
        routeLetter: () => {
          this.lookUps++;
          return { shards: metadata.shards, selective: metadata.selective };
        },
      } as unknown as MetadataView,
      shards: this.shards,
      batches: { append } as unknown as LeaderBatches,
      isFresh: () => true,
      pipe: () =>
        ({
          isStalled: false,
          isCongestedFor: () => false,
          transfer: (row: TransferRow, reply: CommandReply) => {
            this.sent.push(row);
            this.replies.push(reply);
          },
        }) as unknown as Pipe,
      read: (_group, _entry, ordinals, _isWanted, done) => {
        this.reads++;
        if (this.held === null) done(ordinals.slice(0, 2).map(() => letter));
        else this.held.push(done);
      },
      format: {
        readHeaders: () => ({}),
        withoutDeaths: (properties) => properties,
        withDeath: (properties) => properties,
      },
      selectRoute: (route) => {
        this.wall += 30;
        return route;
      },
      wall: () => this.wall,
      schedule: () => {},
    });
    return this.driver;
  }

  /** `count` messages are discarded. */
  refuse(count: number): void {
    const first = this.script.machine.lettersRouted + this.script.machine.letters(1000).length + 1;
    this.script.publish(7, count);
    this.script.send(nodeOrigin(1), [], [settle('discard', 1, first, count)]);
  }

  drive(): void {
    for (let round = 0; round < 3; round++) {
      this.driver.tick(this.group);
      this.driver.flush();
    }
  }
}

describe('the driver of dead letters', () => {
  test('reads the messages of an entry together, as far as an answer holds them', () => {
    const world = new World();
    world.refuse(4);
    world.drive();
    // Two reads for the routes, and two for the rows.
    expect([world.sent.length, world.reads]).toEqual([4, 4]);
  });

  test("routes a dead letter from the disk, although another shard's selectors use up each tick during the read", () => {
    const [world, busy] = [new World(), new World()];
    const busyGroup = Object.create(busy.group, { id: { value: 5 } });
    world.shards.set(5, busy.script.machine);
    world.metadata.selective = new Map();
    world.refuse(1);
    busy.refuse(1);
    for (let tick = 0; tick < 2; tick++) {
      const reads: NonNullable<World['held']> = (world.held = []);
      world.driver.tick(world.group);
      world.driver.flush();
      world.held = null;
      world.driver.applied(busyGroup);
      world.driver.flush();
      reads[0]?.([letter]);
    }
    expect(world.script.machine.lettersRouted).toBe(1);
  });

  test("routes dead letters that meet no selector while another shard's selectors have used up the tick", () => {
    const [world, busy] = [new World(), new World()];
    const busyGroup = Object.create(busy.group, { id: { value: 5 } });
    const routeOnce = (group: Replica) => {
      world.driver.applied(group);
      world.driver.flush();
    };
    world.shards.set(5, busy.script.machine);
    world.metadata.selective = new Map();
    busy.refuse(1);
    routeOnce(busyGroup);
    world.metadata.selective = undefined;
    world.refuse(2);
    routeOnce(world.group);
    expect(world.script.machine.lettersRouted).toBe(2);
    world.metadata.selective = new Map();
    world.refuse(1);
    for (let flush = 0; flush < 5; flush++) routeOnce(world.group);
    expect([world.script.machine.lettersRouted, world.wall]).toEqual([2, 30]);
    const { lookUps } = world;
    routeOnce(world.group);
    expect(world.lookUps).toBe(lookUps);
    world.drive();
    expect(world.script.machine.lettersRouted).toBe(3);
  });

  test('sends nothing with older metadata than a dead letter was routed by: its queue might not exist there yet', () => {
    const world = new World();
    world.held = [];
    world.refuse(1);
    world.drive();
    // The dead letter is routed, and then another node leads, whose metadata is older.
    world.held.pop()!([letter]);
    expect(world.script.machine.outbox.targets()).toEqual([4]);
    world.held = null;
    world.metadata.appliedIndex = 99;
    world.lead();
    world.script.roundTrip();
    world.drive();
    expect(world.sent).toEqual([]);
    world.metadata.appliedIndex = 100;
    world.drive();
    expect(world.sent).toMatchObject([{ number: 1, queues: [40] }]);
  });

  test('does not report damage for a missing message that no target needs any more', () => {
    const world = new World();
    const target = volatileGroupOf({ node: 3, incarnation: 5 });
    world.metadata.shards = [{ shard: target, queues: [40] }];
    world.held = [];
    world.refuse(1);
    world.drive();
    world.held.pop()!([letter]);
    world.drive();
    expect([world.held.length, world.script.machine.outbox.targets()]).toEqual([1, [target]]);
    // While the message is read, the target group ends, and the row with it.
    world.script.changes(9, { kind: 'fence', version: 9, node: 3, incarnation: 5 });
    expect(world.script.machine.hasLiveEntries(1, 99)).toBe(false);
    world.held.pop()!([null]);
    expect(world.halted).toBeNull();
    // A message that a target still needs must exist.
    world.metadata.shards = [{ shard: 4, queues: [40] }];
    world.refuse(1);
    world.drive();
    world.held.pop()!([letter]);
    world.drive();
    world.held.pop()!([null]);
    expect(world.halted?.message).toMatch(/is waiting to be forwarded but cannot be read/);
  });

  test('lets go what a dropped group would have got', () => {
    const world = new World();
    world.metadata.dropped = [4];
    world.refuse(20);
    for (let round = 0; round < 10; round++) {
      world.driver.tick(world.group);
      world.driver.flush();
    }
    expect(world.sent).toEqual([]);
    expect([world.script.machine.lettersRouted, world.script.machine.outbox.targets()]).toEqual([20, []]);
  });

  test('stops expired messages that return to their first queue, in a circle without a rejection', () => {
    for (const isExpired of [true, false]) {
      const world = new World();
      world.metadata.shards = [
        { shard: 3, queues: [7] },
        { shard: 4, queues: [7, 40] },
      ];
      const configure = { 'x-dead-letter-exchange': 'dlx', 'x-message-ttl': 10 };
      world.script.changes(8, { kind: 'configure', version: 8, uid: 7, arguments: configure });
      if (isExpired) {
        world.script.send(nodeOrigin(1), [{ kind: 'cancel', consumer: 1, returnLeases: true }]);
        world.script.publish(7, 1);
        world.script.tick(10);
      } else world.refuse(1);
      world.drive();
      const rows = world.sent.map(({ queues }) => queues);
      expect(rows).toEqual(isExpired ? [[40]] : [[7], [7, 40]]);
    }
  });

  test('routes by one entry only as many dead letters as its limit of target queues allows', () => {
    const world = new World();
    world.metadata.shards = [{ shard: 4, queues: [40, 41, 42] }];
    world.held = [];
    world.refuse(5);
    const routed: number[] = [];
    for (let round = 0; round < 20; round++) {
      world.driver.tick(world.group);
      world.driver.flush();
      world.held.shift()?.([letter]);
      routed.push(world.script.machine.lettersRouted);
    }
    expect([...new Set(routed)]).toEqual([0, 2, 4, 5]);
  });
});
