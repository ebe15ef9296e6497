// Two things happen to one range at once, and any one operation of the disk is late: files and memory agree afterwards.

import { expect, it } from 'vitest';
import { timesFolder } from '../../../cluster/streams/segment-times.ts';
import { Segments, segmentsFolder } from '../../../cluster/streams/segments.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';
import { createMemoryDisk } from '../../support/memory-disk.ts';

const id = { group: 5, range: 1 };
const [path, timesPath] = [`${segmentsFolder}/5-1.range`, `${timesFolder}/5-1.times`];
const payload = Buffer.from([0, 0, 0, 0]);
const message = { payload, flags: 0, keyStart: 0, propertiesStart: 2, bodyStart: 4, bodyEnd: 4, before: [] };

const write = (segments: Segments) =>
  segments.write(id, async ({ blocks }) => {
    blocks.begin(1, 0);
    blocks.add(message, 1);
  });

const actions = {
  write,
  writeAndRemove: (segments: Segments) => write(segments).then(() => segments.remove(id)),
  scrub: (segments: Segments) => segments.scrub(id, () => {}),
  remove: (segments: Segments) => segments.remove(id),
  read: (segments: Segments) => segments.read(id, 1, 0, 0, 1_000),
  findTimes: (segments: Segments) => segments.findTimes(id, async () => 42),
  removeSetAside: (segments: Segments) => segments.removeSetAside(id),
};
type Action = keyof typeof actions;
const names = Object.keys(actions) as Action[];
const states = ['sound', 'with times', 'damaged', 'set aside'] as const;

/** The second action begins a moment after the first. False: both together have fewer operations than `late`. */
async function overlap(state: (typeof states)[number], first: Action, second: Action, late: number): Promise<boolean> {
  const clock = createMemoryClock();
  const disk = createMemoryDisk({
    schedule: (task, _operation, _path, _bytes, milliseconds) => clock.after(milliseconds, task),
  });
  const segments = new Segments({ disk, clock, readsMax: 2, damaged: () => {} });
  const run = async (action: Action) => (await Promise.all([actions[action](segments), clock.run(1_000)]))[0];
  await run('write');
  if (state === 'with times') await run('findTimes');
  if (state === 'damaged' || state === 'set aside') disk.corrupt(path, 0);
  if (state === 'set aside') await run('read');

  let operations = 0;
  disk.lag = () => (operations++ === late ? 100 : 0);
  const ends: Promise<unknown>[] = [actions[first](segments)];
  clock.after(10, () => ends.push(actions[second](segments)));
  await clock.run(1_000);
  await Promise.all(ends);
  disk.lag = null;

  const what = `${first}, then ${second}, operation ${late} is late`;
  const isThere = (file: string) => disk.paths().some((one) => one.path === file);
  expect(isThere(path), what).toBe(segments.has(id));
  expect(isThere(`${path}.damaged`), what).toBe([...segments.setAside()].length > 0);
  if (second === 'write') expect(await run('read'), what).toHaveLength(1);
  for (const action of ['write', 'findTimes', 'remove'] as const) await run(action);
  expect([isThere(path), isThere(timesPath)], what).toEqual([false, false]);
  return operations > late;
}

it.each(states.flatMap((state) => names.map((first) => [state, first] as const)))(
  'a segment, %s: %s overlaps with everything',
  async (state, first) => {
    for (const second of names) for (let late = 0; await overlap(state, first, second, late);) late++;
  },
);

it('the scrub reports a segment as damaged whose file somebody has deleted, although it is still open', async () => {
  const [disk, clock] = [createMemoryDisk(), createMemoryClock()];
  const reasons: string[] = [];
  const segments = new Segments({ disk, clock, readsMax: 2, damaged: (_id, { message }) => reasons.push(message) });
  await write(segments);
  await actions.read(segments);
  await disk.remove(path);
  expect(await actions.scrub(segments)).toBeNull();
  expect([segments.has(id), reasons]).toEqual([false, [expect.stringContaining('it is missing')]]);
});
