// Generated commands for a cluster in memory, whose counters a test can read: no connection leaves anything behind. A seed always takes the same course.

import { expect, it, onTestFinished, vi } from 'vitest';
import { Clients } from '../../../cluster/machine/lists/clients.ts';
import type { RedisConnection } from '../../../node/doors/redis/connection.ts';
import { statusOf } from '../../support/memory-cluster.ts';
import { RedisWorld } from '../../support/redis-world.ts';
import { rounds } from '../../support/rounds.ts';
import { testSeed } from '../../support/seed.ts';
import { guest } from '../bench.ts';
import { Dice } from '../dice.ts';
import { inMemory } from '../wires.ts';
import { createTalk, describeTalk, lasting, talk } from './talks.ts';

const together = 6;
const limits = {
  default: {},
  tight: {
    ...{ 'redis.waiting.max': 1, 'redis.keys.max': 3, 'redis.reply.elements.max': 4, 'redis.pipeline.commands.max': 3 },
    ...{ 'redis.transaction.commands.max': 3, 'redis.transaction.bytes.max': 16_384, 'redis.backlog.bytes.max': 1_024 },
    ...{ 'redis.assembly.bytes.max': 100_000, 'redis.write.buffer.bytes': 100, 'redis.list.idle.milliseconds': 1_000 },
  },
};

/** Returns a function that names what connections still hold, in their nodes and in the shards. */
function watchLeftovers(world: RedisWorld): () => string[] {
  const inShards = vi.spyOn(Clients.prototype, 'open');
  onTestFinished(() => inShards.mockRestore());
  const opened = world.listeners.slice(1).map((listener) => vi.spyOn(listener, 'open'));
  return () => {
    const counts: [string, number][] = [];
    for (const { value } of opened.flatMap(({ mock }) => mock.results)) {
      const { life, heldBytes, login, service } = value as RedisConnection;
      counts.push([`${life} connection`, Number(life !== 'closed')], ['session', Number(login.session !== null)]);
      counts.push(['bytes of commands', heldBytes], ['bytes of clients that have left', service.leavingBytes]);
    }
    for (const clients of new Set(inShards.mock.contexts as Clients[]))
      counts.push(['clients in a shard', clients.all().length], ['answers in a shard', clients.total.rows]);
    for (const { clients } of world.listeners.slice(1)) counts.push(['sockets', clients.size]);
    const node = world.cluster.node(1);
    const queues = [...node.cluster.metadata.queues()];
    for (const queue of queues) counts.push([`leases of ${queue.name}`, statusOf(node, queue)?.unsettled ?? 0]);
    for (const { links } of world.brokers.slice(1)) {
      counts.push(['waiting sessions', links.waiting]);
      for (const shard of new Set(queues.map(({ shard }) => shard)))
        counts.push(['links', [...links.of(shard)].length]);
    }
    return counts.filter(([, count]) => count !== 0).map(([what, count]) => `${what}: ${count}`);
  };
}

it.for(['tight', 'default'] as const)(
  'each command gets its reply and nothing is left, with %s limits',
  async (kind) => {
    const dice = new Dice(testSeed);
    const world = await RedisWorld.start({ seed: testSeed, settings: limits[kind] });
    const leftovers = watchLeftovers(world);
    const seen = new Set<string>();
    for (let round = 0; round < rounds(25, 300); round++) {
      const talks = Array.from({ length: together }, () => createTalk(dice, guest));
      const message = [`SEED=${testSeed}, round ${round}`, ...talks.map(describeTalk)].join('\n');
      let outcomes: PromiseSettledResult<string[]>[] = [];
      void Promise.allSettled(talks.map((one) => talk(one, inMemory(world, one.node + 1)))).then(
        (all) => (outcomes = all),
      );
      await world.until(() => outcomes.length > 0, 600_000);
      for (const [at, outcome] of outcomes.entries())
        if (outcome.status === 'rejected') expect.fail(`connection ${at + 1}: ${outcome.reason}\n${message}`);
        else for (const word of outcome.value) seen.add(word);
      for (let waited = 0; waited < 1_200 && leftovers().length > 0; waited++) await world.run(50);
      expect(leftovers(), message).toEqual([]);
    }
    // EVAL succeeds only with the text of a script of redis-py.
    const refused = ['EVAL', 'XSETID'];
    const depths = [
      ...lasting.filter((name) => !refused.includes(name)),
      'QUEUED',
      '-EXECABORT',
      '-NOAUTH',
      'quit',
      'broken',
    ];
    expect(depths.filter((word) => !seen.has(word))).toEqual([]);
  },
);
