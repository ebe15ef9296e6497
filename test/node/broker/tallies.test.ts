// Counts of what clients did, by queue and exchange, and their rates.

import { describe, expect, test } from 'vitest';
import type { Route } from '../../../cluster/index.ts';
import { type ExchangeId, exchangeCounts, queueCounts, type Sums, Tallies } from '../../../node/broker/tallies.ts';
import { sizeClass } from '../../../node/message/sizes.ts';

const toOneAndTwo: Route = { shards: [{ shard: 1, queues: [1, 2] }] };
const named = (names: readonly string[], numbers: readonly number[]) =>
  Object.fromEntries(names.flatMap((name, i) => (numbers[i] === 0 ? [] : [[name, numbers[i]]])));
const countsOf = (tallies: Tallies, uid: number) => named(queueCounts, tallies.queues.get(uid)!.counts);
const ratesOf = (tallies: Tallies, uid: number) => named(queueCounts, tallies.queues.get(uid)!.rates);

function publish(tallies: Tallies, tally: ReturnType<Tallies['newRoute']>, times: number): void {
  for (let i = 0; i < times; i++) if (tally.publishes++ === 0) tallies.listRoute(tally);
}

describe('tallies', () => {
  test('count a publish once for its exchange, and once for each of its queues', () => {
    const tallies = new Tallies();
    const tally = tallies.newRoute(tallies.trafficOf('AMQP'), '/', 'shop', toOneAndTwo);
    publish(tallies, tally, 3);
    tallies.collect();
    publish(tallies, tally, 2);
    tallies.collect();
    expect(named(exchangeCounts, tallies.exchange('/', 'shop').counts)).toEqual({ publish_in: 5, publish_out: 10 });
    expect([countsOf(tallies, 1), countsOf(tallies, 2)]).toEqual([{ publish: 5 }, { publish: 5 }]);
    expect([tallies.total().publishes, tallies.total().ofQueues[0]]).toEqual([5, 10]);
  });

  test('add up publishes that each have a new route, without keeping all the routes', () => {
    const tallies = new Tallies();
    for (let i = 0; i < 10_000; i++)
      publish(tallies, tallies.newRoute(tallies.trafficOf('AMQP'), '/', 'shop', toOneAndTwo), 1);
    expect(tallies.trafficOf('AMQP').publishes).toBeGreaterThan(5_000);
    tallies.collect();
    expect(tallies.total().publishes).toBe(10_000);
    expect(countsOf(tallies, 1)).toEqual({ publish: 10_000 });
  });

  test('distinguish deliveries with and without acknowledgement, also of a consumer that ends before they are collected', () => {
    const tallies = new Tallies();
    for (const noAck of [false, true]) {
      const tally = tallies.newConsumer(tallies.trafficOf('AMQP'), 7, noAck);
      tallies.listConsumer(tally);
      tally.delivered += noAck ? 4 : 3;
      tally.redelivered += noAck ? 0 : 1;
      tally.acknowledged += noAck ? 0 : 2;
    }
    tallies.got(tallies.trafficOf('HTTP'), 7, { noAck: true, redelivered: false });
    tallies.got(tallies.trafficOf('HTTP'), 7, null);
    tallies.collect();
    const expected = { deliver: 3, deliver_no_ack: 4, get_no_ack: 1, get_empty: 1, ack: 2, redeliver: 1 };
    expect(countsOf(tallies, 7)).toEqual(expected);
    expect(named(queueCounts, tallies.total().ofQueues)).toEqual(expected);
  });

  test('compute rates of the last interval, which return to zero', () => {
    const tallies = new Tallies();
    const tally = tallies.newRoute(tallies.trafficOf('AMQP'), '/', 'shop', toOneAndTwo);
    publish(tallies, tally, 10);
    expect(tallies.sample(5)).toHaveLength(3);
    expect(ratesOf(tallies, 1)).toEqual({ publish: 2 });
    expect(tallies.sample(5)).toHaveLength(3);
    expect(ratesOf(tallies, 1)).toEqual({});
    expect(tallies.sample(5)).toEqual([]);
    publish(tallies, tally, 5);
    tallies.sample(2);
    expect(ratesOf(tallies, 1)).toEqual({ publish: 2.5 });
  });

  test("report each consumer's acknowledgements per second", () => {
    const tallies = new Tallies();
    const tally = tallies.newConsumer(tallies.trafficOf('AMQP'), 7, false);
    tallies.listConsumer(tally);
    tally.acknowledged += 20;
    tallies.sample(5);
    expect(tally.ackRate).toBe(4);
    tallies.sample(5);
    expect(tally.ackRate).toBe(0);
  });

  test('forget deleted queues and exchanges, and keep their part of the sums', () => {
    const tallies = new Tallies();
    publish(tallies, tallies.newRoute(tallies.trafficOf('AMQP'), '/', 'shop', toOneAndTwo), 1);
    publish(tallies, tallies.newRoute(tallies.trafficOf('AMQP'), '/', 'gone', toOneAndTwo), 1);
    tallies.sample(5);
    tallies.forget(
      (uid) => uid === 2,
      ({ name }) => name === 'shop',
    );
    expect([...tallies.queues.keys()]).toEqual([2]);
    expect(Array.from(tallies.exchanges(), ({ id }: Sums<ExchangeId>) => id.name)).toEqual(['shop']);
    expect(tallies.total().publishes).toBe(2);
  });

  test('count exclusive queues as deleted when their connection ends, and only once', () => {
    const tallies = new Tallies();
    const [one, other] = [{}, {}];
    tallies.queueCreated(one);
    tallies.queueCreated(one);
    tallies.queueCreated(other);
    tallies.queueCreated(null);
    tallies.queueDeleted(one);
    tallies.ownerGone(one);
    expect([tallies.queuesCreated, tallies.queuesDeleted]).toEqual([4, 2]);
  });
});

test('a body counts for the first size that it does not exceed', () => {
  expect([0, 100, 101, 1_000, 1_001, 100_000_000, 100_000_001].map(sizeClass)).toEqual([0, 0, 1, 1, 2, 7, 8]);
});
