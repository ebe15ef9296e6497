// Exports and imports of topics while clients are at work.

import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { ImportPlan } from '../../../../../node/doors/http/definitions/import-plan.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
async function api(method: string, path: string, given?: unknown) {
  const { status, body } = await world.ask(method, `../../${path}`, given);
  expect(status, body?.reason).toBeLessThan(300);
  return body;
}
const cluster = () => world.cluster.node(1).cluster;

beforeAll(async () => {
  world = await HttpWorld.start(1, 50);
  await vi.waitFor(() => api('PUT', 'topics/%2F/first', {}), 30_000);
}, 60_000);
afterAll(() => world.close());

it.each(['new', 'existing'])(
  'a topic of %s streams appears with all its partitions, since producers choose by their number',
  async (kind) => {
    const names = Array.from({ length: 40 }, (_, i) => `${kind}${i}`);
    const bindings = names.flatMap((source) =>
      [1, 0, 2].map((i) => ({ source, destination: `${source}-${i}`, arguments: { 'x-stream-partition-order': i } })),
    );
    const parts = {
      exchanges: names.map((name) => ({ name, arguments: { 'x-super-stream': true } })),
      queues: bindings.map(({ destination }) => ({ name: destination, arguments: { 'x-queue-type': 'stream' } })),
      parameters: names.map((name) => ({ component: 'kafka', name, value: { 'retention.ms': '-1' } })),
    };
    if (kind === 'existing') await api('POST', 'definitions/%2F', parts);
    const seen = new Set<number>();
    const beforeGap = (name: string) =>
      cluster()
        .metadata.topics.find('/', name)
        ?.partitions.filter(({ number }, at) => number === at).length ?? 0;
    const change = cluster().changeMetadata.bind(cluster());
    const watched = vi.spyOn(cluster(), 'changeMetadata').mockImplementation((command, reply) =>
      change(command, (result) => {
        for (const name of names) seen.add(beforeGap(name));
        reply(result);
      }),
    );
    onTestFinished(() => watched.mockRestore());
    await api('POST', 'definitions/%2F', { ...parts, bindings });
    expect([...seen]).toEqual([0, 3]);
    // The bindings of a large topic need several entries.
    const bound = watched.mock.calls.flatMap(([one]) =>
      one.kind === 'bind' && one.source === names[0] ? one.destination.name : [],
    );
    expect(bound.at(-1)).toBe(`${names[0]}-0`);
  },
);

it('a topic that a client makes during an import gets the partitions and settings of the file', async () => {
  const read = ImportPlan.read.bind(ImportPlan);
  const overtaken = vi.spyOn(ImportPlan, 'read').mockImplementation(async (...given) => {
    const plan = await read(...given);
    await api('PUT', 'topics/%2F/raced', { partitions: 1 });
    return plan;
  });
  onTestFinished(() => overtaken.mockRestore());
  const topic = { name: 'raced', partitions: 2, settings: { 'retention.ms': '-1' } };
  await api('POST', 'definitions/%2F', { topics: [{ ...topic, arguments: { 'x-max-age': '1h' } }] });
  expect(await api('GET', 'topics/%2F/raced')).toMatchObject(topic);
});

it.each(['queues', 'exchanges'] as const)(
  'an export has no bindings of %s that were made after their section',
  async (section) => {
    expect((await api('GET', 'definitions/%2F')).bindings).not.toEqual([]);
    const earlier = vi.spyOn(cluster().metadata, section).mockReturnValue([]);
    onTestFinished(() => earlier.mockRestore());
    expect((await api('GET', 'definitions/%2F')).bindings).toEqual([]);
  },
);

it('the plan of an import lets clients go on between any few topics', async () => {
  const names = Array.from({ length: 200 }, (_, i) => `stepped${i}`);
  const file = {
    exchanges: names.map((name) => ({ name, arguments: { 'x-super-stream': true } })),
    queues: names.map((name) => ({ name: `${name}-0`, arguments: { 'x-queue-type': 'stream' } })),
    bindings: names.map((source) => ({
      source,
      destination: `${source}-0`,
      arguments: { 'x-stream-partition-order': 0 },
    })),
    parameters: names.map((name) => ({ component: 'kafka', name, value: { 'retention.ms': '-1' } })),
  };
  // The lookups between two looks at the clock are work that cannot be interrupted.
  const lookups = vi.spyOn(cluster().metadata, 'queue');
  const counts: number[] = [];
  const count = () => {
    counts.push(lookups.mock.calls.length);
    lookups.mockClear();
    return false;
  };
  const read = ImportPlan.read.bind(ImportPlan);
  const watched = vi.spyOn(ImportPlan, 'read').mockImplementation(async (context, ...given) => {
    const looks = vi.spyOn(context.turns, 'isOver', 'get').mockImplementation(count);
    const plan = await read(context, ...given).finally(() => looks.mockRestore());
    count();
    return plan;
  });
  onTestFinished(() => void [watched, lookups].map((spy) => spy.mockRestore()));
  await api('POST', 'definitions/%2F', file);
  expect(counts.reduce((sum, one) => sum + one)).toBeGreaterThan(names.length);
  expect(Math.max(...counts.slice(1))).toBeLessThan(20);
});

it('an export has only the later one of what is deleted and made again meanwhile', async () => {
  const { metadata } = cluster();
  const listed = () => ({
    topics: [...metadata.topics.all('/')],
    queues: [...metadata.queues()],
    exchanges: [...metadata.exchanges()],
  });
  await api('PUT', 'topics/%2F/remade', { partitions: 1, settings: { 'retention.ms': 1000 } });
  const before = listed();
  await api('DELETE', 'topics/%2F/remade');
  await api('PUT', 'topics/%2F/remade', { partitions: 1, settings: { 'retention.ms': -1 } });
  const after = listed();
  // A list that is read in steps visits both.
  const both = <T extends { name: string }>(old: T[], now: T[]) =>
    function* () {
      yield* old.filter(({ name }) => name.startsWith('remade'));
      yield* now;
    };
  const spies = [
    vi.spyOn(metadata.topics, 'all').mockImplementation(both(before.topics, after.topics)),
    vi.spyOn(metadata, 'queues').mockImplementation(both(before.queues, after.queues)),
    vi.spyOn(metadata, 'exchanges').mockImplementation(both(before.exchanges, after.exchanges)),
  ];
  onTestFinished(() => void spies.map((spy) => spy.mockRestore()));
  const file = await api('GET', 'definitions/%2F');
  const remade = (section: string) => file[section].filter(({ name }: { name: string }) => name.startsWith('remade'));
  expect(['topics', 'queues', 'exchanges'].map((section) => remade(section).length)).toEqual([1, 1, 1]);
  expect(remade('topics')[0].settings).toEqual({ 'retention.ms': '-1' });
});
