// Shovels over AMQP 1.0. The other broker is the AMQP service of the same cluster.

import { describe, expect, it } from 'vitest';
import { accepted, composite, released } from '../../../../node/amqp-wire/amqp10-composites.ts';
import { Sender } from '../../../../node/bridges/remote/amqp10-sender.ts';
import { type Address, amqp10Address, readAddress } from '../../../../node/bridges/remote/uris.ts';
import { Fields } from '../../../../node/message/amqp10/fields.ts';
import { uint, type Value } from '../../../../node/message/amqp10/values.ts';
import { numbers } from '../../../support/push-world.ts';
import { other, startRemote } from '../../../support/remote-world.ts';
import { fromFirst, stream } from '../../../support/shovel-world.ts';

const from = {
  'src-protocol': 'amqp10',
  'src-uri': other,
  'src-address': '/queues/q',
  'src-queue': undefined,
} as const;
const to = {
  'dest-protocol': 'amqp10',
  'dest-uri': other,
  'dest-address': '/queues/far',
  'dest-queue': undefined,
} as const;
const directions = Object.entries({ from, to, between: { ...from, ...to } });

describe.each(directions)('a shovel %s addresses', (_, ends) => {
  it('moves messages in order, with their properties and without their user', async () => {
    const world = await startRemote();
    const bodies = [...numbers(30), 'x'.repeat(400_000), '', 'last'];
    await world.send('', 'q', 'first', { messageId: 'id', userId: 'guest', headers: { n: 1 } });
    await world.publish(bodies);
    await world.shovel({ ...ends, 'src-prefetch-count': 7 });
    const { properties } = await world.take('far');
    expect(properties).toMatchObject({ messageId: 'id', headers: { n: 1, 'x-shovelled-hops': 1 } });
    expect(properties.userId).toBeUndefined();
    expect(await world.bodies('far')).toEqual(bodies);
    expect(world.state('q')).toEqual({ ready: 0, unsettled: 0 });
  });

  it('keeps in the source what a full destination has not accepted, also through lost connections', async () => {
    const world = await startRemote({}, { 'x-max-length': 2, 'x-overflow': 'reject-publish' });
    await world.publish(numbers(9));
    await world.shovel(ends);
    await world.run(4_000);
    world.net.cut();
    await world.run(4_000);
    const { ready, unsettled } = world.state('q');
    expect(ready + unsettled + world.state('far').ready).toBe(9);
    expect(world.status()!.state).not.toBe('running');
    await world.run(3_000);
    const client = world.client();
    await client.consume('far', { noAck: true });
    await world.until(() => new Set(client.bodies).size === 9);
  });

  it('ends after src-delete-after', async () => {
    const world = await startRemote();
    await world.publish(numbers(5));
    await world.shovel({ ...ends, 'src-delete-after': 3 });
    expect(await world.bodies('far')).toEqual(numbers(3));
    expect([world.parameter(), world.state('q'), world.net.sockets.size]).toEqual([
      undefined,
      { ready: 2, unsettled: 0 },
      0,
    ]);
  });
});

it.each([
  [{ ...to, 'dest-address': '/exchanges/amq.direct/none' }, 'released'],
  [{ ...to, 'dest-address': '/queues/none' }, 'amqp:not-found'],
  [{ ...from, 'src-address': '/queues/none' }, 'amqp:not-found'],
  [{ ...to, 'dest-uri': 'amqp://guest:wrong@other.test' }, 'rejected the login'],
])('with %j the message stays, and the status says why', async (ends, reason) => {
  const world = await startRemote();
  await world.publish(['a']);
  await world.shovel(ends);
  await world.run(4_000);
  expect([world.depth, world.status()!.reason]).toEqual([1, expect.stringContaining(reason)]);
});

it('holds a message that is too large, and accepts nothing behind it', async () => {
  const world = await startRemote({}, {}, { messageBytesMax: 1_000, sectionsBytesMax: 1_000 });
  await world.publish(['a', 'x'.repeat(300_000), 'b']);
  await world.shovel(from);
  expect(await world.bodies('far')).toEqual(['a']);
  expect([world.depth, world.status()!.reason]).toEqual([
    2,
    expect.stringContaining('the next message is too large (300'),
  ]);
});

it.each([
  [{}, ['b', 'c']],
  [fromFirst, ['a', 'b', 'c']],
])('reads a stream with %j, and misses nothing in a pause', async (more, expected) => {
  const world = await startRemote(stream);
  await world.publish(['a']);
  await world.shovel({ ...from, ...more });
  await world.run(3_000);
  await world.publish(['b']);
  await world.run(1_000);
  await world.store({ ...world.stored()!, paused: true });
  await world.run(1_000);
  await world.publish(['c']);
  await world.store({ ...world.stored()!, paused: false });
  expect(await world.bodies('far')).toEqual(expected);
});

it.each([
  ['amqp://h', { mechanism: 'ANONYMOUS', hostname: 'h' }],
  ['amqp://u:p@h/shop', { mechanism: 'PLAIN', hostname: 'vhost:shop' }],
  [
    'amqp://u:p@h?hostname=vhost:a&container_id=c&idle_time_out=60000',
    { hostname: 'vhost:a', containerId: 'c', heartbeatSeconds: 60 },
  ],
  ['amqps://h?sasl=external', { mechanism: 'EXTERNAL' }],
])('reads the URI %s', (uri, expected) =>
  expect(amqp10Address(uri, readAddress(uri) as Address)).toMatchObject(expected),
);

describe('a sending link', () => {
  function start(window: number) {
    const [pieces, confirms] = [[] as Buffer[], [] as [number, boolean][]];
    const events = { confirmed: (tag: number, _: boolean, isTaken: boolean) => void confirms.push([tag, isTaken]) };
    const sender = new Sender(512, window, events, { pieces: () => pieces, settle() {} });
    const flow = (seen: number, frames: number, count: number, credit: number) =>
      sender.flow(new Fields('flow', [seen, frames, 0, 0, 0, count, credit].map(uint)));
    const settle = (first: number, last: number, isSettled: boolean, state: Value) =>
      sender.disposition(new Fields('disposition', [true, uint(first), uint(last), isSettled, state]));
    return { sender, flow, settle, confirms, frames: () => pieces.length / 2 };
  }

  it('sends only within the credit and the window', () => {
    const { sender, flow, frames } = start(2);
    for (const bytes of [1_000, 1, 1]) sender.add([Buffer.alloc(bytes)]);
    expect(frames()).toBe(0);
    flow(0, 2, 0, 2);
    expect(frames()).toBe(2);
    flow(2, 9, 1, 1);
    expect(frames()).toBe(4);
  });

  it('takes only accepted for a confirm', () => {
    const { sender, flow, settle, confirms } = start(9);
    flow(0, 9, 0, 9);
    for (const _ of numbers(5)) sender.add([Buffer.alloc(1)]);
    settle(0, 4, false, composite('received'));
    settle(1, 2, true, accepted);
    settle(0, 0, true, null);
    settle(3, 3, true, composite('modified'));
    settle(0, 0xffff_ffff, true, released);
    expect(confirms.join(' ')).toBe('2,true 3,true 1,false 4,false 5,false');
  });
});
