// Writes the golden segment files that `links-scene.ts` describes.

import { defaultLimits } from '../../cluster/index.ts';
import { Segments, segmentsFolder } from '../../cluster/streams/segments.ts';
import { cluster, declare, publish, segmentsOn, started, withStreams } from '../support/stream-cluster.ts';
import { goldenPath, writeFolder } from './folders.ts';
import { busyBytes, busyRecords, quietBytes, quietEvery } from './links-scene.ts';

export async function makeLinks(release: string): Promise<void> {
  const { log, links } = defaultLimits.streams;
  const streams = {
    ...defaultLimits.streams,
    log: { ...log, fileBytesMax: 200_000 },
    links: { ...links, bytesMin: 10_000, bytesPerSecondMin: 0 },
  };
  await started(1, 1, { streams }, { ...withStreams, streams: { ...withStreams.streams, rangeBytesMax: 300_000 } });
  const [busy, quiet] = [await declare(1, 'busy'), await declare(1, 'quiet')];
  for (let number = 0; number < busyRecords;) {
    // Records that are published together make few extents, so they are linked.
    const next = number % 100 === 70 ? number + 1 : number - (number % 10) + 10;
    await publish(1, busy, number, next, busyBytes(number));
    if (number % quietEvery === 0) await publish(1, quiet, number / quietEvery, number / quietEvery + 1, quietBytes);
    number = next;
  }
  await cluster.clock.run(1_000);
  const { disk } = cluster.node(1);
  cluster.kill(1);
  const segments = new Segments({ disk, clock: cluster.clock, readsMax: 1, damaged: () => {} });
  void segments.start().then(() => segments.pack([{ id: { group: busy.group, range: 2 }, link: 1 }], async () => {}));
  await cluster.clock.run(1_000);
  writeFolder(
    goldenPath(release, 'links'),
    new Map(segmentsOn(1).map(({ path }) => [path.slice(segmentsFolder.length + 1), disk.contents(path)])),
  );
}
