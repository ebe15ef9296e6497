// Generated frames for a cluster in memory, whose counters a test can read: no connection leaves anything behind. A seed always takes the same course.

import { expect, it, onTestFinished, vi } from 'vitest';
import { broadcastPrefix } from '../../../cluster/index.ts';
import { Assembly } from '../../../node/doors/listener/assembly.ts';
import type { StompConnection } from '../../../node/doors/stomp/connection.ts';
import type { StompOptions } from '../../../node/doors/stomp/options.ts';
import { statusOf } from '../../support/memory-cluster.ts';
import { rounds } from '../../support/rounds.ts';
import { testSeed } from '../../support/seed.ts';
import { StompWorld } from '../../support/stomp-world.ts';
import { Dice } from '../dice.ts';
import { inMemory } from '../wires.ts';
import { collecting } from './frames.ts';
import { createTalk, depths, describeTalk, talk } from './talks.ts';

const talkRounds = rounds(12, 200);
const together = 4;
/** Limits that a few frames reach. */
const tight: Partial<StompOptions> = {
  ...{ socketBufferBytesMax: 1_000, subscriberBytesMax: 100_000, subscribersBytesMax: 50_000, backlogBytesMax: 1_024 },
  ...{ assemblyBytesMax: 100_000, transactionsBytesMax: 400_000, subscriptionsMax: 6, prefetch: 2, requeues: false },
};

/** Returns a function that names what connections still hold. A node's queue of broadcasts outlasts its subscribers by seconds, so it is optional. */
function watchLeftovers(world: StompWorld): (withBroadcasts: boolean) => string[] {
  const connections = new Set<StompConnection>();
  let assemblyBytes = 0;
  const { changed } = Assembly.prototype;
  const spy = vi.spyOn(Assembly.prototype, 'changed').mockImplementation(function (this: Assembly, sender, change) {
    assemblyBytes += change;
    changed.call(this, sender, change);
  });
  onTestFinished(() => spy.mockRestore());
  const services = new Set<StompConnection['service']>();
  for (const listener of world.listeners.slice(1)) {
    const { open } = listener;
    vi.spyOn(listener, 'open').mockImplementation((host) => {
      const connection = open(host) as StompConnection;
      connections.add(connection);
      services.add(connection.service);
      return connection;
    });
  }
  return (withBroadcasts) => {
    for (const connection of connections) if (connection.stage === 'closed') connections.delete(connection);
    const counts: [string, number][] = [
      ['connections that are not closed', connections.size],
      ['bytes of unfinished frames and transactions', assemblyBytes],
    ];
    for (const { waitingBytes, leavingBytes } of services)
      counts.push(['bytes for slow subscribers', waitingBytes], ['bytes of clients that have left', leavingBytes]);
    for (const { clients } of world.listeners.slice(1)) counts.push(['sockets', clients.size]);
    for (const { consumers, consumerCount } of world.brokers.slice(1))
      counts.push(['consumers', consumerCount], ['hidden consumers', withBroadcasts ? consumers.size : 0]);
    const node = world.cluster.node(1);
    for (const queue of node.cluster.metadata.queues()) {
      if (!withBroadcasts && queue.name.startsWith(broadcastPrefix)) continue;
      const { consumers = 0, unsettled = 0 } = statusOf(node, queue) ?? {};
      counts.push([`consumers of ${queue.name}`, consumers], [`leases of ${queue.name}`, unsettled]);
      counts.push([`the exclusive queue ${queue.name}`, Number(queue.exclusive !== null)]);
    }
    return counts.filter(([, count]) => count !== 0).map(([what, count]) => `${what}: ${count}`);
  };
}

it.for(rounds(1, 2) === 1 ? ['tight'] : ['tight', 'default'])(
  'no connection leaves anything behind, with %s limits',
  async (limits) => {
    const dice = new Dice(testSeed);
    const world = await StompWorld.start({ seed: testSeed, stomp: limits === 'tight' ? tight : {} });
    const leftovers = watchLeftovers(world);
    const owner = await world.connect();
    for (const [type, queue] of Object.entries(collecting))
      await owner.do('SEND', { destination: queue, 'x-queue-type': type }, 'first');
    await owner.do('DISCONNECT');
    const expectNothingLeft = async (withBroadcasts: boolean, message: string) => {
      for (let waited = 0; waited < 1_200 && leftovers(withBroadcasts).length > 0; waited++) await world.run(50);
      expect(leftovers(withBroadcasts), message).toEqual([]);
    };
    const seen = new Set<string>();
    for (let round = 0; round < talkRounds; round++) {
      const talks = Array.from({ length: together }, () => createTalk(dice, { queuesMax: 2 * talkRounds }));
      const message = [`SEED=${testSeed}, round ${round}`, ...talks.map(describeTalk)].join('\n');
      let outcomes: PromiseSettledResult<string[]>[] = [];
      void Promise.allSettled(talks.map((one) => talk(one, inMemory(world, one.node + 1)))).then(
        (all) => (outcomes = all),
      );
      await world.until(() => outcomes.length > 0, 600_000);
      for (const outcome of outcomes)
        if (outcome.status === 'rejected') expect.fail(`${outcome.reason}\n${message}`);
        else for (const command of outcome.value) seen.add(command);
      await expectNothingLeft(false, message);
    }
    await expectNothingLeft(true, `SEED=${testSeed}`);
    expect([...seen]).toEqual(expect.arrayContaining(depths));
  },
);
