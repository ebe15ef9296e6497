// What holds a shovel up: it says why, leaves the messages in their source, and goes on by itself.

import { describe, expect, it, vi } from 'vitest';
import { Line } from '../../../../node/bridges/line.ts';
import { isLarge } from '../../../../node/bridges/shovels/ends.ts';
import { LocalIntake } from '../../../../node/bridges/shovels/intake.ts';
import { numbers } from '../../../support/push-world.ts';
import { directions, startRemote } from '../../../support/remote-world.ts';
import { type ShovelWorld, startShovels, stream } from '../../../support/shovel-world.ts';

async function reasonOf(world: ShovelWorld, name = 'p') {
  await world.run(3_000);
  return world.status(name)!.reason;
}

describe.each(['near', 'far'])('the %s destination', (target) => {
  it.each([{ 'x-max-length': 5 }, { 'x-max-length-bytes': 5 }])(
    'is filled to %o, and then as it has room',
    async (limit) => {
      const world = await startShovels(
        { 'x-delivery-limit': 0, 'x-queue-type': 'quorum' },
        { ...limit, 'x-overflow': 'reject-publish' },
      );
      await world.publish(numbers(60));
      await world.shovel({ 'dest-queue': target });
      expect(await reasonOf(world)).toBe(`queue '${target}' is full`);
      expect([world.state('q'), world.state(target).ready]).toEqual([{ ready: 54, unsettled: 1 }, 5]);
      const client = world.client();
      await client.consume(target, { noAck: true });
      expect(await reasonOf(world)).toBeNull();
      expect(client.bodies).toEqual(numbers(60));
    },
  );

  it('is declared again after its deletion', async () => {
    const world = await startShovels();
    await world.shovel({ 'dest-queue': target });
    await world.until(() => world.status()?.state === 'running');
    await world.change({ kind: 'deleteQueue', uid: world.queue(target)!.uid });
    await world.publish(numbers(3));
    expect(await world.bodies(target)).toEqual(numbers(3));
  });

  it('takes no message with it if it is deleted as empty at the same moment', async () => {
    const world = await startShovels();
    await world.shovel({ 'dest-queue': target, 'dest-predeclared': true });
    await world.until(() => world.status()?.state === 'running');
    const client = world.client();
    client.publish('q', 'a');
    await client.ask((reply) => client.channel.deleteQueue(target, false, true, reply));
    expect(await reasonOf(world)).toBe(`queue '${target}' does not exist`);
    await client.declare(target);
    expect(await world.bodies(target)).toEqual(['a']);
  });
});

it.each(['wait', 'drop'] as const)('a message without a queue: %s', async (choice) => {
  const world = await startShovels();
  await world.bind('amq.fanout', 'q');
  await world.bind('amq.direct', 'far', 'known');
  for (const [i, key] of ['known', 'odd', 'known'].entries()) await world.send('amq.fanout', key, `${i}`);
  await world.shovel({ 'dest-exchange': 'amq.direct', 'dest-unroutable': choice });
  const reason = "exchange 'amq.direct' cannot route the next message (routing key 'odd') to any queue";
  expect(await reasonOf(world)).toBe(choice === 'wait' ? reason : null);
  await world.bind('amq.direct', 'far', 'odd');
  expect(await world.bodies('far')).toEqual(choice === 'wait' ? numbers(3) : ['0', '2']);
  expect(world.status()).toMatchObject({ state: 'running', dropped: choice === 'wait' ? 0 : 1 });
});

it('waits at a message that no selector takes, until it may drop it', async () => {
  const world = await startShovels();
  await world.bind('amq.topic', 'far', 'q', { 'x-jms-selector': 'n <> 1' });
  for (const n of [0, 1, 2]) await world.send('', 'q', `${n}`, { headers: { n } });
  await world.shovel({ 'dest-exchange': 'amq.topic' });
  expect([await reasonOf(world), world.depth]).toEqual([
    "exchange 'amq.topic' cannot route the next message (routing key 'q'): the matching bindings have selectors (message filters), and the message passes none of them",
    2,
  ]);
  await world.store({ ...world.stored()!, 'dest-unroutable': 'drop' });
  expect([await reasonOf(world), await world.bodies('far'), world.status()]).toMatchObject([
    null,
    ['0', '2'],
    { dropped: 1 },
  ]);
});

it('keeps a message that no stream takes', async () => {
  const world = await startShovels();
  await world.publish([Buffer.alloc(16 * 2 ** 20 + 1)]);
  await world.shovel({ 'dest-queue': 'log', 'dest-queue-args': stream });
  expect(await reasonOf(world)).toBe("the next message is 16777217 bytes, but 'log' accepts at most 16777216 bytes");
  expect(world.depth).toBe(1);
});

it('stops a circle before any copy is made, until one of its shovels is paused', async () => {
  const world = await startShovels();
  for (const name of ['near', 'far']) await world.bind('amq.fanout', name);
  await world.shovel({ 'dest-exchange': 'amq.fanout' });
  await world.shovel({ 'src-queue': 'far', 'dest-queue': 'q' }, 'back');
  await world.run(200);
  await world.publish(['a']);
  expect(await reasonOf(world)).toContain('loop forever');
  expect(world.state('near').ready).toBe(0);
  await world.store({ ...world.stored('back')!, paused: true }, 'back');
  expect(await world.bodies('near')).toEqual(['a']);
});

it.each([
  [{ read: '' }, "user 'ann' does not have permission to read from 'q'"],
  [{ write: '' }, "user 'ann' does not have permission to write to 'amq.default'"],
])('moves nothing while the user has %o', async (permission, reason) => {
  const world = await startShovels();
  await world.shovel();
  await world.publish(['a']);
  await world.take('far');
  await world.permit(permission);
  await world.publish(['b']);
  expect([await reasonOf(world), world.depth]).toEqual([reason, 1]);
  await world.permit();
  expect(await world.bodies('far')).toEqual(['b']);
});

it("keeps to its user's rate", async () => {
  const world = await startShovels();
  await world.change({ kind: 'setUserLimit', user: 'ann', name: 'max-messages-per-second', value: 10 });
  await world.publish(numbers(500));
  await world.shovel();
  await world.run(5_000);
  expect(world.state('far').ready).toBeGreaterThan(40);
  expect(world.state('far').ready).toBeLessThan(70);
});

it('names the full one of two queues with limits, each time', async () => {
  const world = await startShovels({}, { 'x-max-length': 1, 'x-overflow': 'reject-publish' });
  for (const name of ['near', 'far']) await world.bind('amq.fanout', name);
  for (const name of ['far', 'q']) await world.publish(['a'], {}, name);
  await world.shovel({ 'dest-exchange': 'amq.fanout' });
  expect(await reasonOf(world)).toBe("queue 'far' is full");
  expect(await world.memory.until(() => world.status()!.reason !== "queue 'far' is full", 30_000)).toBe(false);
});

it('declares its source again if that is deleted at once', async () => {
  const world = await startShovels();
  await world.shovel({ 'src-queue': 'new' });
  await world.until(() => world.queue('new') !== undefined);
  await world.change({ kind: 'deleteQueue', uid: world.queue('new')!.uid });
  await world.run(3_000);
  expect(world.status()!.state).toBe('running');
});

it('says that another consumer is the active one, until it takes over', async () => {
  const world = await startShovels({ 'x-single-active-consumer': true });
  const rival = world.client();
  await rival.consume('q', { prefetch: 1 });
  await world.shovel();
  expect(await reasonOf(world)).toBe('another consumer is the single active consumer of the source queue');
  rival.close();
  expect(await reasonOf(world)).toBeNull();
});

it.each([{}, stream])('keeps one large body at a time, and none for a shovel that is held up (%o)', async (type) => {
  const world = await startShovels({}, {}, { bytesMax: 1_024 });
  const [names, bodies] = [numbers(6), ['a', 'b'.repeat(300_000), 'c'.repeat(300_000), 'd']];
  for (const name of names) {
    const to = name === '0' ? { 'dest-exchange': 'amq.direct' } : { 'dest-queue': `to${name}` };
    await world.shovel({ 'src-queue': name, 'src-queue-args': type, ...to }, name);
  }
  await world.until(() => names.every((name) => world.status(name)?.state === 'running'));
  const intakes = vi.spyOn(LocalIntake.prototype, 'isOpen', 'get');
  const kept = () =>
    [...new Set(intakes.mock.contexts as LocalIntake[])]
      .flatMap(({ pending }) => pending)
      .filter((one) => isLarge(one) && one.publish.body.length > 0);
  const client = world.client();
  for (const name of names) for (const body of bodies) client.publish(name, body);
  let most = 0;
  await world.until(() => {
    most = Math.max(most, kept().length);
    return names.slice(1).every((name) => world.state(`to${name}`).ready === 4);
  });
  for (const name of names.slice(1)) expect((await world.bodies(`to${name}`)).join() === bodies.join()).toBe(true);
  expect([most, kept().length]).toEqual([1, 0]);
  intakes.mockRestore();
});

it('tells of a missing exchange before any message comes', async () => {
  const world = await startShovels();
  await world.shovel({ 'dest-exchange': 'later' });
  expect(await reasonOf(world)).toBe("no exchange 'later' in vhost '/'");
  const exchange = {
    name: 'later',
    type: 'fanout',
    durable: true,
    autoDelete: false,
    internal: false,
    arguments: {},
  } as const;
  await world.change({ kind: 'declareExchange', vhost: '/', ...exchange });
  expect(await reasonOf(world)).toBeNull();
});

it('is not held up by other shovels that fill many queues', async () => {
  const world = await startShovels({}, {}, { windowBytes: 16_384 });
  const client = world.client();
  for (const name of numbers(100)) {
    await client.declare(`to${name}`);
    await world.bind('amq.fanout', `to${name}`);
  }
  for (const name of numbers(30)) await world.shovel({ 'src-queue': name, 'dest-exchange': 'amq.fanout' }, name);
  await world.shovel();
  await world.run(1_000);
  for (const name of numbers(30)) for (const body of numbers(20)) client.publish(name, body);
  const least = () => Math.min(...numbers(100).map((name) => world.state(`to${name}`).ready));
  await world.until(() => least() > 0);
  client.publish('q', 'a');
  await world.until(() => world.state('far').ready > 0);
  expect(least()).toBeLessThan(150);
  await world.until(() => least() === 600);
});

it('counts once the records that were removed during a pause, though no other comes', async () => {
  const world = await startShovels(stream);
  await world.shovel();
  await world.run(500);
  await world.shovel({ paused: true });
  await world.run(500);
  await world.publish(numbers(5));
  const { shard, uid } = world.queue('q')!;
  world.cluster.pipe(shard).trim(world, uid, 5, () => {});
  await world.shovel();
  await world.run(500);
  expect(world.status()!.skipped).toBe(5);
  await world.publish(['a']);
  expect([await world.bodies('far'), world.status()!.skipped]).toEqual([['a'], 5]);
});

it("gives its messages back while its user's rate is used up for long", async () => {
  const world = await startShovels();
  await world.change({ kind: 'setUserLimit', user: 'ann', name: 'max-bytes-per-second', value: 20_000 });
  await world.publish(numbers(3).map((digit) => digit.repeat(300_000)));
  await world.shovel();
  expect(await reasonOf(world)).toContain('has reached its rate limit');
  expect(world.state('q')).toEqual({ ready: 1, unsettled: 1 });
  await world.until(() => world.state('far').ready === 3);
});

it('fills a queue with a limit though each turn comes late', async () => {
  const world = await startShovels({}, { 'x-max-length': 9, 'x-overflow': 'reject-publish' });
  const { whenRoom } = Line.prototype;
  const late = vi.spyOn(Line.prototype, 'whenRoom').mockImplementation(function (this: Line, go) {
    world.memory.clock.after(2_500, () => whenRoom.call(this, go));
  });
  await world.publish(['a']);
  await world.shovel();
  await world.run(10_000);
  late.mockRestore();
  expect(world.state('far').ready).toBe(1);
});

it('lets few shovels read at a time', async () => {
  const world = await startShovels(stream, {}, { readsMax: 2 });
  const read = world.cluster.readStream.bind(world.cluster);
  let [reading, most] = [0, 0];
  vi.spyOn(world.cluster, 'readStream').mockImplementation((...given) => {
    most = Math.max(most, ++reading);
    world.memory.clock.after(20, () => {
      reading--;
      read(...given);
    });
  });
  for (const name of numbers(8)) await world.shovel({}, name);
  await world.run(500);
  await world.publish(['a']);
  expect([(await world.bodies('far')).length, most]).toEqual([8, 2]);
});

it('counts a gap once through restarts, and not for src-delete-after', async () => {
  const world = await startShovels(stream);
  await world.publish(numbers(9));
  const { shard, uid } = world.queue('q')!;
  world.cluster.pipe(shard).trim(world, uid, 5, () => {});
  for (let starts = 0; starts < 2; starts++) {
    await world.shovel({
      'dest-exchange': 'amq.fanout',
      'src-consumer-args': { 'x-stream-offset': 0 },
      'src-delete-after': 2,
    });
    await world.run(500);
  }
  expect(world.status()?.skipped).toBe(5);
  await world.bind('amq.fanout', 'far');
  expect(await world.bodies('far')).toEqual(['5', '6']);
});

/** The shovel `back` sends on from `far`, and the selector decides whether the first shovel gets the message again. */
async function circleBySelector(selector: string, ofBack: object = {}) {
  const world = await startShovels();
  await world.bind('amq.topic', 'q', '#', { 'x-jms-selector': selector });
  await world.bind('amq.topic', 'near', '#');
  await world.shovel({ 'src-queue': 'far', 'dest-exchange': 'amq.topic', ...ofBack }, 'back');
  for (const n of [0, 0, 1, 0]) await world.send('', 'q', `${n}`, { headers: { n } });
  await world.shovel({ 'dest-queue': 'far' });
  return world;
}

it.each([{}, { 'dest-add-forward-headers': true, 'dest-add-timestamp-header': true }])(
  'stops only the messages that a later selector would send round; %j',
  async (ofBack) => {
    const world = await circleBySelector('n = 1', ofBack);
    expect([await reasonOf(world), world.depth]).toEqual([expect.stringContaining('loop forever'), 2]);
    expect(await world.bodies('near')).toEqual(['0', '0']);
  },
);

it('stops a circle through a selector that only a changed message passes', async () => {
  const world = await circleBySelector("JMSType = 't'", { 'dest-publish-properties': { type: 't' } });
  expect([await reasonOf(world), world.depth]).toEqual([expect.stringContaining('loop forever'), 4]);
});

it.each(['binding', 'exchange', 'alternate', 'policy'])(
  'stops only the messages that later headers would send round, by %s',
  async (way) => {
    const world = await startShovels();
    const exchange = { vhost: '/', type: 'headers', durable: true, autoDelete: false, internal: false } as const;
    const table = way === 'alternate' ? { 'alternate-exchange': 'amq.fanout' } : {};
    await world.change({ kind: 'declareExchange', ...exchange, name: 'h', arguments: table });
    await world.bind('h', 'near', '', { n: 0 });
    await world.bind('amq.fanout', 'q');
    const destination = way === 'binding' ? { kind: 'queue', name: 'q' } : { kind: 'exchange', name: 'amq.fanout' };
    if (way === 'policy') {
      const definition = { 'alternate-exchange': 'amq.fanout' };
      const policy = {
        vhost: '/',
        name: 'h',
        pattern: '^h$',
        applyTo: 'exchanges',
        priority: 0,
        isOperator: false,
      } as const;
      await world.change({ kind: 'setPolicy', ...policy, definition });
      await world.run(2_000);
    } else if (way !== 'alternate')
      await world.change({
        kind: 'bind',
        vhost: '/',
        source: 'h',
        destination,
        routingKey: '',
        arguments: { n: 1 },
      } as never);
    await world.shovel({ 'src-queue': 'far', 'dest-exchange': 'h' }, 'back');
    for (const n of [0, 1, 0]) await world.send('', 'q', `${n}`, { headers: { n } });
    await world.shovel({ 'dest-queue': 'far' });
    expect([await reasonOf(world), world.depth]).toEqual([expect.stringContaining('loop forever'), 2]);
    expect(await world.bodies('near')).toEqual(['0']);
  },
);

it.each(['amq.match', 'amq.fanout'])(
  'does not follow a later shovel to %s until that leads to a shovel',
  async (later) => {
    const world = await startShovels();
    await world.bind(later, 'near');
    await world.shovel({ 'src-queue': 'far', 'dest-exchange': later }, 'later');
    await world.publish(numbers(50));
    const route = vi.spyOn(world.cluster.metadata, 'route');
    await world.shovel({ 'dest-queue': 'far' });
    expect(await world.bodies('near')).toEqual(numbers(50));
    // The later shovel routes each message by its headers itself, and otherwise once.
    expect(route.mock.calls.filter(([, exchange]) => exchange === later)).toHaveLength(later === 'amq.match' ? 50 : 1);
    await world.bind(later, 'q');
    await world.publish(['a']);
    expect([await reasonOf(world), world.state('near').ready]).toEqual([expect.stringContaining('loop forever'), 0]);
  },
);

it('waits, and names the setting, if it cannot follow the later shovels to their end', async () => {
  const world = await startShovels({}, {}, { circleQueuesMax: 1 });
  await world.shovel({ 'src-queue': 'far', 'dest-queue': 'near' }, 'second');
  await world.shovel({ 'src-queue': 'near', 'dest-queue': 'q' }, 'third');
  await world.shovel({ 'dest-queue': 'far' });
  await world.publish(['a']);
  expect([await reasonOf(world), world.depth]).toEqual([expect.stringContaining('circle.queues.max'), 1]);
});

it('follows no later shovel if its source is at another broker', async () => {
  const world = await startRemote({}, {}, { circleQueuesMax: 1 });
  await world.shovel({ 'src-queue': 'far', 'dest-queue': 'near' }, 'second');
  await world.shovel({ 'src-queue': 'near', 'dest-queue': 'dead' }, 'third');
  await world.shovel({ ...directions.from, 'dest-queue': 'far' });
  await world.publish(['a']);
  expect([await reasonOf(world), await world.bodies('dead')]).toEqual([null, ['a']]);
});
