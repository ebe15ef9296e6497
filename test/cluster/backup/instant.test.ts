// The search for one instant in several Raft groups, over a network with random delays.

import { expect, test } from 'vitest';
import { type Indexes, type InstantContext, Instants } from '../../../cluster/backup/instant.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';

const nodes = [1, 2, 3];

/** Node N leads group N. A client appends to the groups in turn, each time as soon as its last entry is committed. */
function createWorld(seed: number) {
  const [clock, random] = [createMemoryClock(), createMemoryRandom(seed)];
  const delay = () => new Promise<void>((done) => clock.after(random.integer(20), done));
  const leaders = nodes.map((id) => ({
    ...{ id, leads: true, raft: { term: 1, lastIndex: 0 }, commitMax: Number.POSITIVE_INFINITY },
    limitCommit(index: number) {
      this.commitMax = index;
    },
  }));
  const world = { clock, leaders, appended: 0, isCoordinatorSilent: false, found: [] as Indexes };
  const step = () => {
    const last = leaders.at((world.appended % nodes.length) - 1)!;
    if (last.raft.lastIndex <= last.commitMax) leaders[world.appended++ % nodes.length]!.raft.lastIndex++;
    clock.after(1, step);
  };
  step();
  const handlers = new Map<string, (body: unknown) => unknown>();
  const [coordinator] = nodes.map((node) => {
    const questions = {
      answer: (name: string, handler: (body: unknown) => unknown) => handlers.set(`${node} ${name}`, handler),
      async ask(name: string, body: unknown, { nodes: [to], milliseconds }: { nodes: number[]; milliseconds: number }) {
        if (to === 1 && world.isCoordinatorSilent) {
          await new Promise<void>((done) => clock.after(milliseconds, done));
          return { answers: [], missing: [{ node: to, reason: 'late' }] };
        }
        const value = await delay().then(() => handlers.get(`${to} ${name}`)!(body));
        return delay().then(() => ({ answers: [{ node: to, value }], missing: [] }));
      },
    };
    const own = leaders[node - 1]!;
    const found = (_: string, indexes: Indexes) => indexes.length === nodes.length && (world.found = indexes);
    const parts = { groups: new Map([[node, own]]), metadata: { member() {} }, upToDate: async () => own };
    return new Instants({ node, clock, questions, found, ...parts } as unknown as InstantContext);
  });
  const find = async () => {
    const outcome = coordinator!.find('attempt', new Map(nodes.map((node) => [node, [node]])), 250).catch(String);
    await clock.run(1_000);
    return outcome;
  };
  return Object.assign(world, { find });
}

test('an entry is in the result only with all entries that were committed before it was appended', async () => {
  for (let seed = 1; seed <= 50; seed++) {
    const world = createWorld(seed);
    expect(await world.find()).toBeUndefined();
    const indexes = nodes.map((group) => new Map(world.found).get(group)!);
    const count = indexes.reduce((sum, index) => sum + index);
    expect(indexes, `seed ${seed}`).toEqual(nodes.map((group) => Math.ceil((count - group + 1) / nodes.length) + 0));
    expect(world.appended).toBeGreaterThan(count + 500);
  }
});

test('leaders commit again if the coordinator falls silent, and the attempt fails', async () => {
  const world = createWorld(1);
  world.clock.after(1, () => (world.isCoordinatorSilent = true));
  expect(await world.find()).toContain('is not responding');
  expect(world.appended).toBeGreaterThan(600);
});

test('the attempt fails if a leader has lost its term meanwhile', async () => {
  const world = createWorld(1);
  const leader = world.leaders[1]!;
  leader.limitCommit = () => void leader.raft.term++;
  expect(await world.find()).toContain('the leader of Raft group 2 has changed');
});
