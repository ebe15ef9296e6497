// From leases to the socket: deliveries keep their order however long reads take, at most two reads are pending, and returned or cancelled messages
// are not delivered.

import { describe, expect, test } from 'vitest';
import { OriginKind } from '../../../../cluster/machine/batch.ts';
import { BatchBuilder } from '../../../../cluster/machine/batch-builder.ts';
import { CommandKind, PublishFlag } from '../../../../cluster/machine/commands.ts';
import type { MessageView } from '../../../../cluster/machine/message-view.ts';
import type { MessageViews } from '../../../../cluster/remote-reads/messages.ts';
import type { ChannelEvents } from '../../../../node/broker/api.ts';
import type { Broker } from '../../../../node/broker/broker.ts';
import { Delivering } from '../../../../node/broker/consume/delivering.ts';
import type { Consumer } from '../../../../node/broker/context.ts';
import { Tallies } from '../../../../node/broker/tallies.ts';
import { newLease, newMessage } from '../../../support/new-message.ts';

const shard = 3;
const origin = { kind: OriginKind.node, id: 1, incarnation: 1 } as const;

/** Returns an entry with these bodies, by ordinal. */
function entry(bodies: readonly string[], flags = 0): Buffer {
  const builder = new BatchBuilder();
  for (const body of bodies) builder.addPublish([1], newMessage(Buffer.from(body), { flags }));
  return builder.seal(origin, 1, 1, 0);
}

function view(body: string, before: readonly Buffer[] = []): MessageView {
  return {
    payload: Buffer.from(body),
    flags: 0,
    keyStart: 0,
    propertiesStart: 0,
    bodyStart: 0,
    bodyEnd: body.length,
    before,
  };
}

class World {
  readonly inMemory = new Map<number, Buffer>();
  readonly reads: {
    readonly entry: number;
    readonly ordinals: readonly number[];
    readonly isWanted: () => boolean;
    readonly done: (views: MessageViews) => void;
  }[] = [];
  readonly delivered: string[] = [];
  readonly settled: unknown[][] = [];
  readonly nextTurn: (() => void)[] = [];
  canDeliver = true;
  now = 0;
  readonly delivering: Delivering;
  readonly #consumers = new Map<number, Consumer>();
  readonly #tallies = new Tallies();
  #lease = 0;

  constructor() {
    const world = this;
    const cluster = {
      payload: (_shard: number, index: number) => this.inMemory.get(index) ?? null,
      readMessages: (
        _shard: number,
        index: number,
        ordinals: readonly number[],
        isWanted: () => boolean,
        done: (views: MessageViews) => void,
      ) => this.reads.push({ entry: index, ordinals, isWanted, done }),
      pipe: () => ({ settle: (...values: unknown[]) => this.settled.push(values) }),
    };
    const events: Partial<ChannelEvents> = {
      get canDeliver() {
        return world.canDeliver;
      },
      deliver: (_consumer, _lease, { payload, bodyStart, bodyEnd, before }) =>
        this.delivered.push(Buffer.concat([...before, payload.subarray(bodyStart, bodyEnd)]).toString()),
    };
    const clock = { now: () => this.now++, nextTurn: (task: () => void) => this.nextTurn.push(task) };
    const broker = { cluster, clock, tallies: this.#tallies, consumers: this.#consumers } as unknown as Broker;
    this.delivering = new Delivering(broker, events as ChannelEvents, () => this.delivering.pump());
  }

  consumer(number: number): Consumer {
    const tally = this.#tallies.newConsumer(this.#tallies.trafficOf('AMQP'), 1, false);
    const state = { outstanding: 0, lined: 0, reserve: null, credit: null, attached: true, cancelling: false };
    const consumer = { number, shard, tally, noAck: false, ...state } as Consumer;
    this.#consumers.set(number, consumer);
    return consumer;
  }
  /** Leases this many messages, all of them in memory. Returns their bodies. */
  leaseFromMemory(consumer: Consumer, count: number): string[] {
    const bodies = Array.from({ length: count }, (_, i) => `${i}`);
    this.inMemory.set(5, entry(bodies));
    for (const ordinal of bodies.keys()) this.lease(consumer, 5, ordinal);
    return bodies;
  }
  lease(consumer: Consumer, index: number, ordinal: number): void {
    this.delivering.leased(consumer, newLease({ leaseOrdinal: ++this.#lease, entryIndex: index, ordinal }));
  }
}

describe('deliveries', () => {
  test('from memory continue as far as the socket takes them', () => {
    const world = new World();
    const consumer = world.consumer(1);
    world.inMemory.set(5, entry(['a', 'b']));
    for (const ordinal of [0, 1]) world.lease(consumer, 5, ordinal);
    world.canDeliver = false;
    world.delivering.pump();
    expect(world.delivered).toEqual([]);
    world.canDeliver = true;
    world.delivering.pump();
    expect([world.delivered, consumer.deliveredTo, consumer.outstanding]).toEqual([['a', 'b'], 2, 2]);
  });

  test('are limited to some thousand in one turn, and continue in the next ones', () => {
    const world = new World();
    const consumer = world.consumer(1);
    const bodies = world.leaseFromMemory(consumer, 5_000);
    const turns: number[] = [];
    for (let tasks: readonly (() => void)[] = [() => {}]; tasks.length > 0; tasks = world.nextTurn.splice(0)) {
      const before = world.delivered.length;
      for (const task of tasks) task();
      for (let i = 0; i < 3; i++) world.delivering.pump();
      turns.push(world.delivered.length - before);
    }
    expect(turns).toEqual([2_048, 2_048, 904]);
    expect(world.delivered).toEqual(bodies);
  });

  test('end with the channel, even if a further turn is scheduled', () => {
    const world = new World();
    const consumer = world.consumer(1);
    world.leaseFromMemory(consumer, 3_000);
    world.delivering.pump();
    expect(world.delivering.close().get(consumer)).toEqual([{ first: 2_049, count: 952 }]);
    for (const task of world.nextTurn) task();
    expect(world.delivered.length).toBe(2_048);
  });

  test('keep their order when some messages must be read, two entries at a time', () => {
    const world = new World();
    const consumer = world.consumer(1);
    world.inMemory.set(8, entry(['h']));
    for (const [index, ordinal] of [
      [5, 0],
      [5, 2],
      [6, 0],
      [7, 1],
      [8, 0],
    ] as const)
      world.lease(consumer, index, ordinal);
    world.delivering.pump();
    world.delivering.pump();
    expect(world.reads.map(({ entry: of, ordinals }) => [of, ordinals])).toEqual([
      [5, [0, 2]],
      [6, [0]],
    ]);
    world.reads[1]!.done([view('c')]);
    expect(world.delivered).toEqual([]);
    world.reads[0]!.done([view('a'), view('b')]);
    expect(world.delivered).toEqual(['a', 'b', 'c']);
    expect(world.reads.slice(2).map(({ entry: of }) => of)).toEqual([7]);
    world.reads[2]!.done([null]);
    expect(world.delivered).toEqual(['a', 'b', 'c', 'h']);
  });

  test('of one entry are read together by the thousands, because a read loads the whole entry', () => {
    const world = new World();
    const consumer = world.consumer(1);
    for (let ordinal = 0; ordinal < 3_000; ordinal++) world.lease(consumer, 5, ordinal);
    for (let ordinal = 0; ordinal < 5_000; ordinal++) world.lease(consumer, 6, ordinal);
    world.delivering.pump();
    expect(world.reads.map(({ entry: of, ordinals }) => [of, ordinals.length])).toEqual([
      [5, 3_000],
      [6, 4_096],
    ]);
  });

  test('continue with another read when fewer messages came than requested', () => {
    const world = new World();
    const consumer = world.consumer(1);
    for (const ordinal of [0, 1, 2]) world.lease(consumer, 5, ordinal);
    world.delivering.pump();
    world.reads[0]!.done([view('a')]);
    expect(world.reads.map(({ ordinals }) => ordinals)).toEqual([
      [0, 1, 2],
      [1, 2],
    ]);
    world.reads[1]!.done([view('b'), view('c')]);
    expect(world.delivered).toEqual(['a', 'b', 'c']);
  });

  test('of large messages are joined, though their last piece is in memory', () => {
    const world = new World();
    const consumer = world.consumer(1);
    const payload = entry(['end'], PublishFlag.parts);
    expect(payload[56]).toBe(CommandKind.publish);
    world.inMemory.set(5, payload);
    world.lease(consumer, 5, 0);
    world.delivering.pump();
    world.reads[0]!.done([view('end', [Buffer.from('begin ')])]);
    expect(world.delivered).toEqual(['begin end']);
  });

  test('return if their consumer is cancelled during the read', () => {
    const world = new World();
    const [first, second] = [world.consumer(1), world.consumer(2)];
    world.lease(first, 5, 0);
    world.lease(second, 6, 0);
    world.delivering.pump();
    first.cancelling = true;
    world.delivering.pump();
    expect(world.settled.map((values) => values.slice(2))).toEqual([[1, 1, 1]]);
    world.reads[0]!.done([view('a')]);
    world.reads[1]!.done([view('b')]);
    expect(world.delivered).toEqual(['b']);
  });

  test('that were never written are reported as ranges when the channel closes, and their reads are dropped', () => {
    const world = new World();
    const [first, second] = [world.consumer(1), world.consumer(2)];
    for (const consumer of [first, first, second, first, second]) world.lease(consumer, 5, 0);
    world.delivering.pump();
    expect(world.reads[0]!.isWanted()).toBe(true);
    const ranges = world.delivering.close();
    expect(ranges.get(first)).toEqual([
      { first: 1, count: 2 },
      { first: 4, count: 1 },
    ]);
    expect(ranges.get(second)).toEqual([
      { first: 3, count: 1 },
      { first: 5, count: 1 },
    ]);
    expect(world.reads[0]!.isWanted()).toBe(false);
    world.reads[0]!.done([view('a')]);
    expect(world.delivered).toEqual([]);
  });
});
