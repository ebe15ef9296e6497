// The pending entries of a group, beside a sorted array.

import { deepStrictEqual } from 'node:assert';
import { expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../../../cluster/machine/bytes.ts';
import { Sections } from '../../../../cluster/machine/images.ts';
import { compareIds, type EntryId } from '../../../../cluster/machine/streams/entries/command.ts';
import { Pending, type PendingEntry } from '../../../../cluster/machine/streams/entries/pending.ts';
import { testSeeds } from '../../../support/seed.ts';
import { randomFrom } from '../shard/random.ts';

const allOf = (pending: Pending) => pending.list([0, 0], Number.POSITIVE_INFINITY)[0];

/** Begins a snapshot. The returned function writes it, and restores a table from it. */
function capture(pending: Pending): () => Pending {
  const sections = new Sections(new ByteWriter());
  pending.capture(sections);
  sections.close();
  return () => {
    const [writer, restored] = [new ByteWriter(), new Pending()];
    sections.write(writer, Number.POSITIVE_INFINITY);
    const reader = new ByteReader(Buffer.concat(writer.pieces()));
    for (const _ of restored.restore(reader));
    expect(reader.atEnd).toBe(true);
    return restored;
  };
}

it.each(testSeeds(3))(
  'pending entries equal a sorted array, also in snapshots that are written later: seed %i',
  (seed) => {
    const random = randomFrom(seed);
    const snapshots: { readonly restore: () => Pending; readonly expected: PendingEntry[] }[] = [];
    let [pending, twin, next, sizeMax] = [new Pending(), [] as PendingEntry[], 0, 0];
    const idOf = (offset: number): EntryId => [2 ** 41 + Math.floor(offset / 7), offset];
    const placeOf = (id: EntryId) => twin.findLastIndex((entry) => compareIds(entry.id, id) < 0) + 1;
    for (let step = 0; step < 12_000; step++) {
      // The table grows to many chunks, and then shrinks to nothing.
      const [dice, grows] = [random(100), step % 6_000 < 2_500];
      const isNew = grows && dice < 40;
      const known = random(2) === 0 || !grows ? twin[random(twin.length)]?.id : undefined;
      const id = isNew ? idOf((next += 1 + random(4))) : (known ?? idOf(random(next + 5)));
      const at = placeOf(id);
      const earlier = twin[at]?.id[1] === id[1] ? twin[at] : undefined;
      deepStrictEqual(pending.get(id), earlier);
      if (dice < (grows ? 80 : 20)) {
        const entry = { id, consumer: random(20), deliveredAt: 2 ** 41 + random(100), deliveries: step };
        deepStrictEqual(pending.set(entry), earlier);
        twin.splice(at, earlier ? 1 : 0, entry);
      } else if (dice < 94) {
        deepStrictEqual(pending.delete(id), earlier);
        twin.splice(at, earlier ? 1 : 0);
      } else if (dice < 99) {
        const [count, other] = [1 + random(300), random(20)];
        const isWanted = (consumer: number, deliveredAt: number) => consumer !== other && deliveredAt % 3 > 0;
        const found = twin.slice(at).filter(({ consumer, deliveredAt }) => isWanted(consumer, deliveredAt));
        const end = found.length < count ? twin.length : twin.indexOf(found[count - 1]!) + 1;
        deepStrictEqual(pending.list(id, count, isWanted), [found.slice(0, count), end - at]);
      } else if (random(4) === 0) {
        const consumer = random(20);
        pending.deleteAllOf(consumer);
        twin = twin.filter((entry) => entry.consumer !== consumer);
      } else if (random(3) === 0) pending = capture(pending)();
      else snapshots.push({ restore: capture(pending), expected: [...twin] });
      deepStrictEqual(
        [pending.size, pending.ends],
        [twin.length, twin.length === 0 ? [] : [twin[0]!.id, twin.at(-1)!.id]],
      );
      sizeMax = Math.max(sizeMax, twin.length);
    }
    expect(sizeMax).toBeGreaterThan(512);
    deepStrictEqual(allOf(pending), twin);
    for (const { restore, expected } of snapshots) deepStrictEqual(allOf(restore()), expected);
  },
);
