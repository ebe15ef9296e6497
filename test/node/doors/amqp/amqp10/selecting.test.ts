// Consumers of queues with a selector, on three nodes.

import { afterEach, describe, expect, it, vi } from 'vitest';
import { SelectionDriver } from '../../../../../cluster/leading/selection/selection-driver.ts';
import { BatchBuilder } from '../../../../../cluster/machine/batch-builder.ts';
import { MessageGroups } from '../../../../../cluster/machine/queue/message-groups.ts';
import { machineVersions, since } from '../../../../../cluster/machine/versions.ts';
import { defaultLimits } from '../../../../../cluster/options.ts';
import { composite, released } from '../../../../../node/amqp-wire/amqp10-composites.ts';
import { Subject } from '../../../../../node/message/filters/selector.ts';
import { randomFrom } from '../../../../cluster/machine/shard/random.ts';
import { Amqp10World, bodies, type Script, type ScriptLink } from '../../../../support/amqp10-world.ts';
import { numbered, sourceOf } from '../../../../support/jms-script.ts';
import { rounds } from '../../../../support/rounds.ts';
import { testSeeds } from '../../../../support/seed.ts';
import { slowWork } from '../../../../support/slow-work.ts';

const range = (count: number) => Array.from({ length: count }, (_, n) => n);
const numbers = (deliveries: Parameters<typeof bodies>[0]) => bodies(deliveries).map(Number);
const heard = async (link: ScriptLink) => (await link.heard()).map(Number);
const selecting = (client: Script, selector: string, queue = 'q') =>
  client.receiver(sourceOf(`/queues/${queue}`, { selector }));

async function scene(messages: readonly object[], table: object = {}, terms?: Parameters<typeof Amqp10World.start>[0]) {
  const world = await Amqp10World.start(terms);
  const { metadata } = world.cluster.node(1).cluster;
  if (terms?.versions === undefined) await world.until(() => metadata.machineVersion >= since.selectors);
  const client = await world.connect();
  const contents = messages.map((more, n) => numbered(n, more));
  const sender = await client.fill('q', contents, { 'x-queue-type': 'jms', ...table });
  const leader = world.cluster.node(1).cluster.leaderOf(metadata.queue('/', 'q')!.shard);
  return { world, client, sender, leader };
}
const plain = (count: number) => Array(count).fill({});

const countEvaluations = () => vi.spyOn(Subject.prototype, 'relate').mock;
afterEach(() => void vi.restoreAllMocks());

describe('a selecting consumer', () => {
  it.each([1, 2, 3])('at node %i gets its matches in order, and leaves the others in theirs', async (node) => {
    const { world, client, sender } = await scene(plain(10));
    const link = (await selecting(await world.connect(node), 'n % 3 = 0')).give(100);
    expect(await heard(link)).toEqual([0, 3, 6, 9]);
    for (const n of [11, 12]) await sender.publish(numbered(n));
    expect(await heard(link)).toEqual([12]);
    expect(numbers(await (await client.receiver('/queues/q')).drain())).toEqual([1, 2, 4, 5, 7, 8, 11]);
  });

  it('gets no more than its credit', async () => {
    const { world, client } = await scene(plain(10));
    const link = (await selecting(client, 'n > 2')).give(2);
    expect([await heard(link), await world.ready('q')]).toEqual([[3, 4], 8]);
    expect(await heard(link.give(1))).toEqual([5]);
  });

  it('gets an urgent match first, also from behind many others', async () => {
    const { client } = await scene([{ priority: 1 }, ...plain(3000), { priority: 9 }, { priority: 9 }]);
    const link = await selecting(client, 'n < 2 OR n >= 3000');
    expect(numbers(await link.drain())).toEqual([3001, 3002, 1, 3000, 0]);
  });

  it('ends a drain only after the last message, which comes from the disk', async () => {
    const log = { ...defaultLimits.log, cacheBytesMax: 4096 };
    const { world, leader } = await scene(plain(6000), {}, { limits: { log } });
    const other = await world.connect((leader % 3) + 1);
    expect(numbers(await (await selecting(other, 'n = 5999')).drain())).toEqual([5999]);
    expect(await (await selecting(other, 'n = 6000')).drain()).toEqual([]);
  });

  it.each([1, 2, 3])('at node %i drains more matches than one grant allows', async (node) => {
    const { world } = await scene(plain(70), {}, { broker: { consumerWindow: 20 } });
    expect(await (await selecting(await world.connect(node), 'n >= 0')).drain(100)).toHaveLength(70);
  });

  it('spends no credit on expired matches', async () => {
    const { world, client } = await scene([{}, ...Array(300).fill({ ttl: 500 }), {}]);
    await world.run(1000);
    const handOvers = vi.spyOn(BatchBuilder.prototype, 'addHandOver').mock;
    expect(numbers(await (await selecting(client, 'n > 0')).drain(1))).toEqual([301]);
    expect(handOvers.calls.length).toBeLessThan(5);
  });

  it('gets what others return, before later matches and without a second look at the rest', async () => {
    const { world, client } = await scene(plain(500));
    const worker = await world.connect(2);
    const [held] = await (await worker.receiver('/queues/q')).drain(1);
    const link = await selecting(client, 'n = 0 OR n = 499');
    await world.run();
    const evaluations = countEvaluations();
    worker.settle(held!.id, released);
    await world.run();
    expect([numbers(await link.drain()), evaluations.calls.length]).toEqual([[0, 499], 1]);
  });

  it.each([4, 9])('gets a delayed match of priority %i when it is due', async (priority) => {
    const { world, client } = await scene([{ priority, message_annotations: { 'x-delay': 5000 } }, {}]);
    const link = (await selecting(client, 'n < 2')).give(10);
    expect(await heard(link)).toEqual([1]);
    await world.run(5000);
    expect(await heard(link)).toEqual([0]);
  });

  it('gets no match that has expired behind another message', async () => {
    const dead = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' };
    const { world, client } = await scene([{}, { ttl: 500 }, {}], dead);
    await client.fill('dead');
    await world.run(1000);
    expect(numbers(await (await selecting(client, 'n > 0')).drain())).toEqual([2]);
    await world.run();
    expect([await world.ready('q'), await world.ready('dead')]).toEqual([1, 1]);
  });

  it('goes on when the leader dies', async () => {
    const { world, leader } = await scene(plain(6));
    const client = await world.connect((leader % 3) + 1);
    const link = (await selecting(client, 'n % 2 = 1')).give(1);
    expect(await heard(link)).toEqual([1]);
    world.kill(leader);
    await world.run(5000);
    await (await client.sender('/queues/q')).publish(numbered(7));
    expect(numbers(await link.drain())).toEqual([3, 5, 7]);
  });

  it('can name a thousand requests, as Camel does, which only a queue allows', async () => {
    const idOf = (n: number) => `Camel-${`${n}`.padStart(32, '0')}`;
    const { client } = await scene([{ correlation_id: 'other' }, { correlation_id: idOf(999) }]);
    const of = (count: number) =>
      range(count)
        .map((n) => `JMSCorrelationID='${idOf(n)}'`)
        .join(' OR ');
    expect(numbers(await (await selecting(client, of(1000))).drain())).toEqual([1]);
    expect((await selecting(client, of(1100))).error).toMatch(/raise selector.queue.bytes.max/);
    await client.fill('s', [], { 'x-queue-type': 'stream' });
    const selector = of(100);
    for (const source of [
      sourceOf('/queues/s', { selector }),
      sourceOf('topic://t', { selector }),
      sourceOf('/queues/q', { selector, browses: true }),
    ])
      expect((await client.receiver(source)).error).toMatch(/raise selector.bytes.max/);
  });

  it('reads an exclusive queue', async () => {
    const { client } = await scene([]);
    await client.manage('PUT /queues/own', { exclusive: true });
    const sender = await client.sender('/queues/own');
    for (const n of range(3)) await sender.publish(numbered(n));
    expect(numbers(await (await selecting(client, 'n = 1', 'own')).drain())).toEqual([1]);
  });

  it('is listed with its selector', async () => {
    const { world, client } = await scene([]);
    await selecting(client, 'n = 7');
    const channels = [...world.listeners[1]!.clients].flatMap((socket) => [...socket.facts()!.channels()]);
    expect(channels.flatMap(({ consumers }) => [...consumers])).toMatchObject([{ queue: 'q', selector: 'n = 7' }]);
  });

  it('ends with its queue', async () => {
    const { world, client } = await scene(plain(3));
    const link = (await selecting(client, 'n = 7')).give(1);
    await client.manage('DELETE /queues/q');
    await world.run();
    expect(link.error).toMatch(/^amqp:resource-deleted/);
  });
});

describe('several selecting consumers', () => {
  it.each(['n >= 0', 'n > -1'])('take turns with the selectors `n >= 0` and `%s`', async (other) => {
    const { client, sender } = await scene([]);
    const links = [(await selecting(client, 'n >= 0')).give(10), (await selecting(client, other)).give(10)];
    for (const n of range(6)) {
      await sender.publish(numbered(n));
      await client.world.run();
    }
    const shares = [await heard(links[0]!), await heard(links[1]!)];
    expect(shares.sort()).toEqual([
      [0, 2, 4],
      [1, 3, 5],
    ]);
  });

  it.each([
    ['an urgent message', { priority: 9 }, {}],
    ['messages that become due', {}, { message_annotations: { 'x-delay': 10 } }],
  ])('do not wait for the long search of another one, with %s in the queue', async (_, first, others) => {
    const selection = { ...defaultLimits.selection, workPerTurn: 10_000 };
    const { world, client, sender } = await scene([first, ...plain(9000)], {}, { nodes: 1, limits: { selection } });
    const worker = (await selecting(client, 'n < 0')).give(1000);
    const { clock } = world.cluster;
    await world.run(1000);
    vi.spyOn(clock, 'nextTurn').mockImplementation((task) => void clock.after(2, task));
    let [sent, lagMax] = [0, 0];
    const send = () => {
      lagMax = Math.max(lagMax, sent - worker.deliveries.length);
      sender.send(numbered(-++sent));
      sender.send(numbered(0, others));
      if (sent < 200) clock.after(5, send);
    };
    send();
    for (const n of [9000, 8999])
      expect(numbers(await (await selecting(client, `n = ${n} OR s = '${'x'.repeat(8000)}'`)).drain(1))).toEqual([n]);
    expect(lagMax).toBeLessThan(30);
  });

  it('go on while one with the same selector returns a message during each hand-over', async () => {
    const { world, client, leader } = await scene(plain(200));
    const far = await world.connect((leader % 3) + 1);
    const failing = (await selecting(far, 'n >= 0')).give(400);
    await world.until(() => failing.deliveries.length === 200);
    const healthy = (await selecting(client, 'n >= 0')).give(400);
    for (const { id } of failing.deliveries.slice(0, 200)) {
      far.settle(id, released);
      await world.run(0.5);
    }
    expect(healthy.deliveries.length).toBeGreaterThan(150);
  });

  it('end their turn by the clock if selectors take longer than estimated', async () => {
    const { world, client } = await scene(plain(200), {}, { nodes: 1 });
    const evaluations = slowWork(world.cluster.clock, Subject.prototype, 'relate');
    const link = (await selecting(client, 'n = 199')).give(1);
    await world.until(() => link.deliveries.length > 0);
    expect(evaluations.mostInTurn).toBeLessThanOrEqual(8);
  });

  it('pause a costly search for as many turns as it has used', async () => {
    const { world, client } = await scene([], {}, { nodes: 1 });
    await client.fill('large', Array(3).fill({ body: '', application_properties: { a: 'x'.repeat(60_000) } }));
    const { clock } = world.cluster;
    const times: number[] = [];
    vi.spyOn(clock, 'nextTurn').mockImplementation((task) => void clock.after(1, task));
    vi.spyOn(Subject.prototype, 'isLike').mockImplementation(() => times.push(clock.now()) < 0);
    await selecting(client, Array(32).fill("a LIKE '%y%'").join(' AND '), 'large');
    await world.run(1000);
    expect(times).toHaveLength(3);
    expect(times[2]! - times[1]!).toBeGreaterThan(15);
  });

  it('evaluate a selector once, however many have it', async () => {
    const { world, client, sender } = await scene([]);
    for (const _ of range(5)) (await selecting(client, 'n = 1')).give(10);
    const evaluations = countEvaluations();
    for (const n of range(3)) await sender.publish(numbered(n));
    await world.run();
    expect(evaluations.calls.length).toBe(3);
  });

  it('all get their matches with the least memory and one reader', async () => {
    const selection = { matchesMax: 1, workPerTurn: 10_000, readersMax: 1 };
    const limits = { selection, log: { ...defaultLimits.log, cacheBytesMax: 4096 } };
    const { world, client } = await scene(plain(600), {}, { limits });
    const contents = range(600).map((n) => numbered(n));
    await client.fill('r', contents);
    const links: ScriptLink[] = [];
    for (const n of range(6)) links.push(await selecting(client, `n % 3 = ${n % 3}`, n < 3 ? 'q' : 'r'));
    for (const link of links) link.give(1000);
    await world.until(() => links.every(({ deliveries }) => deliveries.length === 200), 30_000);
    for (const [at, { deliveries }] of links.entries())
      expect(numbers(deliveries)).toEqual(range(200).map((n) => 3 * n + (at % 3)));
  });
});

describe('a search that has waited for the disk', () => {
  /** Four queues of one node, whose messages are on the disk, and for which it has one reader. */
  async function crowded() {
    const selection = { ...defaultLimits.selection, readersMax: 1 };
    const limits = { selection, log: { ...defaultLimits.log, cacheBytesMax: 4096 } };
    const { world, client } = await scene([], {}, { nodes: 1, limits });
    const contents = range(400).map((n) => numbered(n));
    const senders: ScriptLink[] = [];
    for (const queue of 'abcd') senders.push(await client.fill(queue, contents));
    return { world, client, senders };
  }

  it('does not keep the searches of other queues from it', async () => {
    const { world, client, senders } = await crowded();
    await Promise.all([...'aabb'].map((queue, n) => selecting(client, `n = ${1000 + n}`, queue)));
    await world.run(1000);
    await senders[1]!.publish(numbered(77));
    expect(await heard((await selecting(client, 'n = 5', 'c')).give(1))).toEqual([5]);
  });

  it('goes on after a purge', async () => {
    const { world, client, senders } = await crowded();
    const links = await Promise.all(['n = -1', 'n >= 0', 'n > -1'].map((text, n) => selecting(client, text, 'abb'[n])));
    await world.run(1000);
    await client.manage('DELETE /queues/b/messages');
    await senders[1]!.publish(numbered(999));
    await world.run(1000);
    expect(await heard(links[2]!.give(10))).toEqual([999]);
  });
});

describe('an ordered group', () => {
  const groups = (names: string) => [...names].map((group_id) => ({ group_id }));

  it('goes to one consumer at a time, which passes over what it does not select', async () => {
    const { world, client } = await scene(groups('aaaab'));
    const [first, second] = [await selecting(client, 'n > 0'), await selecting(await world.connect(2), 'n >= 0')];
    const [held] = await first.drain(1);
    expect([held!.body, numbers(await second.drain())]).toEqual(['1', [4]]);
    client.settle(held!.id);
    await world.run();
    expect(numbers(await second.drain())).toEqual([0, 2, 3]);
  });

  it('waits for a returned match while a later one is out', async () => {
    const { world, client } = await scene(groups('aaaaa'));
    const link = await selecting(client, 'n >= 0');
    const [first, second] = await link.drain(2);
    client.settle(first!.id, released);
    await world.run();
    expect(await heard(link.give(10))).toEqual([]);
    client.settle(second!.id);
    expect(await heard(link)).toEqual([0, 2, 3, 4]);
  });

  it.each(testSeeds(rounds(3, 30)))('keeps the order of each selector in random traffic, seed %i', async (seed) => {
    const random = randomFrom(seed);
    const selection = { ...defaultLimits.selection, matchesMax: 1, workPerTurn: 10_000 };
    const { world, client, sender } = await scene([], {}, { nodes: 1, seed, limits: { selection } });
    const divisors = [1, 2, 2, 3];
    const links: ScriptLink[] = [];
    for (const divisor of divisors) links.push(await selecting(client, `n % ${divisor} = 0`));
    /** The messages that no consumer has accepted, and the link that has each. */
    const open = new Map<number, { group: number; link: number; id: number }>();
    let delivered = 0;
    for (let step = 0, n = 0; step < 150; step++) {
      for (let count = random(4); count > 0; count--, n++) {
        open.set(n, { group: random(3), link: -1, id: 0 });
        sender.send(numbered(n, { group_id: `${open.get(n)!.group}` }));
      }
      const held = [...open].filter(([, { link }]) => link >= 0);
      for (const [number, message] of held.splice(random(held.length + 1), random(4))) {
        const isAccepted = random(3) > 0;
        client.settle(message.id, isAccepted ? undefined : released);
        message.link = -1;
        if (isAccepted) open.delete(number);
      }
      // Credit comes after the settlements, so no delivery crosses a release.
      await world.run(50);
      const link = random(links.length);
      for (const { body, id } of await links[link]!.drain(1 + random(4))) {
        const message = Object.assign(open.get(Number(body))!, { link, id });
        const others = [...open].filter(([, { group }]) => group === message.group);
        const isAwaited = (number: number) => number < Number(body) && number % divisors[link]! === 0;
        const wrong = others.filter(([number, other]) => other.link !== link && (other.link >= 0 || isAwaited(number)));
        expect(wrong, `before ${body}`).toEqual([]);
        delivered++;
      }
    }
    expect(delivered).toBeGreaterThan(50);
  });

  it('does not hide the matches behind its thousands of messages', async () => {
    const { world, client } = await scene(groups(`${'a'.repeat(4000)}b`));
    await (await selecting(client, 'n >= 0')).drain(1);
    expect(numbers(await (await selecting(await world.connect(2), 'n >= 0')).drain())).toEqual([4000]);
  });

  it('that is held up among many others takes a bounded part of each turn, and hides no match', async () => {
    const delayed = { message_annotations: { 'x-delay': 3_600_000 } };
    const messages = range(2000).map((n) => ({ group_id: `g${n % 1000}`, ...(n < 1000 && delayed) }));
    const { world, client, sender } = await scene(messages, {}, { nodes: 1 });
    const links: ScriptLink[] = [];
    for (const n of range(32)) links.push((await selecting(client, `n > ${n} AND n < 2000 OR n = ${-n}`)).give(10));
    await world.run(1000);
    const { claimOf } = MessageGroups.prototype;
    const { flush } = SelectionDriver.prototype;
    const counts = [0];
    vi.spyOn(MessageGroups.prototype, 'claimOf').mockImplementation(function (this: MessageGroups<never>, ...place) {
      counts[counts.length - 1]!++;
      return claimOf.apply(this, place);
    });
    vi.spyOn(SelectionDriver.prototype, 'flush').mockImplementation(function (this: SelectionDriver) {
      counts.push(0);
      flush.call(this);
    });
    await sender.publish(numbered(-31));
    expect([await heard(links[31]!), await links[0]!.drain()]).toEqual([[-31], []]);
    expect(Math.max(...counts)).toBeLessThan(8000);
  });

  it('is not held up by its delayed message once that is purged', async () => {
    const delayed = { group_id: 'a', message_annotations: { 'x-delay': 3_600_000 } };
    const { client, sender } = await scene([delayed, { group_id: 'a' }]);
    const link = (await selecting(client, 'n > 0')).give(10);
    expect(await heard(link)).toEqual([]);
    await client.manage('DELETE /queues/q/messages');
    await sender.publish(numbered(2, { group_id: 'a' }));
    expect(await heard(link)).toEqual([2]);
  });

  it('waits for a match whose retry is delayed', async () => {
    const retries = { 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 3000 };
    const { world, client } = await scene(groups('aaa'), retries);
    const link = await selecting(client, 'n > 0');
    client.settle((await link.drain(1))[0]!.id, composite('modified', true));
    expect(await heard(link.give(10))).toEqual([]);
    await world.run(3000);
    expect(await heard(link)).toEqual([1, 2]);
  });
});

describe('a selector is refused', () => {
  it('beyond the limit of its queue', async () => {
    const { client } = await scene([], {}, { broker: { selectingMax: 1 } });
    const first = await selecting(client, 'n = 1');
    expect((await selecting(client, 'n = 2')).error).toMatch(/has 1 consumers with a selector.*selector.consumers.max/);
    await first.detach();
    expect((await selecting(client, 'n = 2')).error).toBeUndefined();
  });

  it('beyond the bytes of its shard', async () => {
    const { client } = await scene([], {}, { broker: { selectingBytesMax: 128 } });
    const [first] = [await selecting(client, 'n = 1'), await selecting(client, 'n = 1')];
    expect((await selecting(client, 'n = 2')).error).toMatch(/selectors.*128 bytes.*selector.shard.bytes.max/);
    await first.detach();
    expect((await selecting(client, 'n = 2')).error).toBeUndefined();
  });

  it('on a queue with a single active consumer', async () => {
    const { client } = await scene([], { 'x-single-active-consumer': true });
    expect((await selecting(client, 'n = 1')).error).toMatch(/^amqp:precondition-failed.*single active consumer/);
  });

  it('on a queue whose messages expire before a selector can be evaluated', async () => {
    const { client } = await scene([], { 'x-message-ttl': 0 });
    expect((await selecting(client, 'n = 1')).error).toMatch(/^amqp:precondition-failed.*message TTL of 0/);
  });

  it('if it reads the delivery count, and not if that name is only a string', async () => {
    const { client } = await scene([]);
    expect((await selecting(client, 'JMSXDeliveryCount < 3')).error).toMatch(/precondition-failed.*x-delivery-limit/);
    expect((await selecting(client, "n = 'JMSXDeliveryCount'")).error).toBeUndefined();
  });

  it('until every node can evaluate it', async () => {
    const { shard, metadata } = machineVersions;
    const versions = { shard: shard.slice(0, since.jms), metadata: metadata.slice(0, since.jms) };
    const world = await Amqp10World.start({ versions });
    await world.run(3000);
    const client = await world.connect();
    await client.fill('q');
    expect((await selecting(client, 'n = 1')).error).toMatch(
      /selector on queue 'q'.* once every node runs this release/,
    );
  });
});
