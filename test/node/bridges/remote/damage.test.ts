// Another broker whose bytes are damaged. The strict bulkhead of tests throws for any exception of a bridge.

import { expect, it } from 'vitest';
import { numbers } from '../../../support/push-world.ts';
import { directions, startRemote } from '../../../support/remote-world.ts';

it.each(Object.entries(directions))(
  'a shovel %s such brokers throws nothing, and works after a restart',
  async (_, ends) => {
    const world = await startRemote({}, {}, { remoteMilliseconds: 200, stopMilliseconds: 100 });
    const { random } = world.memory;
    const damaged = (chunk: Buffer) => {
      const copy = Buffer.from(chunk);
      if (random.integer(6) === 0) copy[random.integer(copy.length)] = random.integer(256);
      return copy;
    };
    world.dial = (place, events) => world.net.dial(place, { ...events, data: (chunk) => events.data(damaged(chunk)) });
    const reasons = new Set<unknown>();
    for (let round = 0; round < 150; round++) {
      await world.publish(numbers(3), { headers: { list: [1, { table: { a: 'b' } }] }, userId: 'guest' });
      await world.shovel(ends);
      await world.run(250);
      reasons.add(world.status()!.reason);
    }
    expect(reasons.size).toBeGreaterThan(3);
    world.dial = (place, events) => world.net.dial(place, events);
    await world.shovel(ends);
    await world.until(() => world.depth === 0);
  },
);

it('a server of another protocol gets no password, and none of its words are shown', async () => {
  const world = await startRemote();
  const written = new Set<string>();
  world.dial = (_place, events) => {
    world.memory.clock.after(1, () => events.data(Buffer.from('220 a private greeting\r\n')));
    return { unsentBytes: 0, write: (pieces) => void written.add(`${Buffer.concat(pieces)}`), pause() {}, close() {} };
  };
  await world.shovel(directions.to);
  await world.run(1_000);
  expect([...written]).toEqual(['AMQP\0\0\x09\x01']);
  expect(world.status()!.reason).toBe('amqp://other.test does not speak AMQP 0-9-1');
});
