// Dead letters that were moved before, and meet bindings with selectors.

import { afterEach, expect, it, vi } from 'vitest';
import { composite } from '../../../../../node/amqp-wire/amqp10-composites.ts';
import { Subject } from '../../../../../node/message/filters/selector.ts';
import { Amqp10World } from '../../../../support/amqp10-world.ts';
import { numbered } from '../../../../support/jms-script.ts';

const kept = { 'x-dead-letter-strategy': 'at-least-once', 'x-overflow': 'reject-publish' };
afterEach(() => void vi.restoreAllMocks());

/** The queue `work` has a message with `n = 1`, which came with the key `t`. Its dead letters go to the exchange `x`. */
async function scene(ofWork: object = {}, ofExchange: object = {}) {
  const world = await Amqp10World.start({ nodes: 1 });
  const [client, other, names] = [await world.connect(1), world.other(), new Set(['work', 'parked'])];
  await client.manage('PUT /exchanges/x', { type: 'topic', arguments: ofExchange });
  await client.fill('work', [], { 'x-dead-letter-exchange': 'x', ...ofWork });
  await client.fill('parked');
  const bind = async (name: string, key: string, selector?: string, source = 'x') => {
    if (!names.has(name)) await client.fill(name);
    names.add(name);
    const table = selector === undefined ? {} : { 'x-jms-selector': selector };
    await client.manage('POST /bindings', { source, destination_queue: name, binding_key: key, arguments: table });
  };
  const redrive = async (from: string, to: string) => {
    await other.ask<void>((reply) => other.channel.redriveQueue(from, to, 100, reply));
    await world.run(2000);
  };
  /** Returns the queues that have a message afterwards. */
  const reject = async (from = 'work') => {
    const link = await client.receiver(from);
    client.settle((await link.drain())[0]!.id, composite('rejected'));
    await world.run(1000);
    await link.detach();
    const filled: string[] = [];
    for (const name of names) filled.push(...Array((await world.ready(name))!).fill(name));
    return filled;
  };
  await bind('work', 't', undefined, 'amq.topic');
  await (await client.sender('topic://t')).publish(numbered(1));
  return { world, client, names, bind, redrive, reject };
}

it.each([
  ['an alternate exchange', {}],
  ['an alternate exchange', kept],
  ["a binding of its queue's name", {}],
])('a second death takes the way of the first, in spite of %s; %j', async (rival, table) => {
  const isAlternate = rival === 'an alternate exchange';
  const { bind, redrive, reject } = await scene(table, isAlternate ? { 'alternate-exchange': 'amq.fanout' } : {});
  await bind('selective', 't', 'n = 1');
  await bind('rival', 'work', undefined, isAlternate ? 'amq.fanout' : 'x');
  expect(await reject()).toEqual(['selective']);
  await redrive('selective', 'work');
  expect(await reject()).toEqual(['selective']);
});

it.each([
  [undefined, {}],
  ['n = 1', {}],
  ['n = 1', kept],
])("a message whose old key is refused goes by its queue's name, bound with %s; %j", async (selector, table) => {
  const { bind, redrive, reject } = await scene(table);
  await bind('refusing', 't', 'n = 2');
  await bind('named', 'work', selector);
  await redrive('work', 'parked');
  await redrive('parked', 'work');
  expect(await reject()).toEqual(['named']);
});

it.each([
  [['n = 1'], ['s0']],
  [['n = 2'], ['dead']],
  [['n = 2', 'n = 3'], ['dead']],
  [['n = 1', 'n = 3'], ['s0']],
])('beside the selectors %j a dead letter ends in %j', async (selectors, expected) => {
  const { client, bind, redrive, reject } = await scene();
  await bind('dead', 't');
  await reject();
  await client.manage('DELETE /exchanges/x');
  await client.manage('PUT /exchanges/x', { type: 'topic' });
  for (const [at, selector] of selectors.entries()) await bind(`s${at}`, '#', selector);
  await redrive('dead', 'work');
  expect(await reject()).toEqual(expected);
});

it('a replayed dead letter that one of several selectors takes still returns to its source', async () => {
  const { client, names, bind, redrive, reject } = await scene();
  await bind('dead', 't');
  await reject();
  await client.manage('DELETE /exchanges/x');
  await client.manage('PUT /exchanges/x', { type: 'topic' });
  await client.fill('next', [], { 'x-dead-letter-exchange': 'amq.direct' });
  names.add('next');
  await bind('next', '#', 'n = 1');
  for (const name of ['s0', 's1']) await bind(name, '#', 'n = 2');
  await redrive('dead', 'work');
  await reject();
  expect(await reject('next')).toEqual(['dead']);
});

it.each(['n = 1', undefined])(
  'a dead letter stays for its full queue when its old key is bound with %s',
  async (selector) => {
    const { world, client, bind, redrive, reject } = await scene(kept);
    await client.fill('full', ['first'], { 'x-max-length': 1, 'x-overflow': 'reject-publish' });
    await client.manage('POST /bindings', {
      source: 'x',
      destination_queue: 'full',
      binding_key: 'work',
      arguments: {},
    });
    await redrive('work', 'parked');
    await redrive('parked', 'work');
    await reject();
    await bind('late', 't', selector);
    await world.run(5000);
    await client.manage('DELETE /queues/full/messages');
    await world.run(10_000);
    expect([await world.ready('full'), await world.ready('late')]).toEqual([1, 0]);
  },
);

it.each(['n = 1', undefined])('the transfers of a dead letter look up no route; selector %s', async (selector) => {
  const { world, bind, redrive, reject } = await scene(kept);
  for (let at = 0; at < 24; at++) await bind(`s${at}`, '#', selector);
  await redrive('work', 'parked');
  await redrive('parked', 'work');
  const lookUps = vi.spyOn(world.cluster.node(1).cluster.metadata, 'routeLetter').mock;
  const evaluations = vi.spyOn(Subject.prototype, 'relate').mock;
  expect(await reject()).toHaveLength(24);
  expect(lookUps.calls.length).toBeLessThanOrEqual(3);
  expect(evaluations.calls.length).toBe(selector === undefined ? 0 : 24);
});
