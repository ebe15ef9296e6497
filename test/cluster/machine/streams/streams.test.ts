// The machine of streams, beside a twin that keeps every record in a list, and restored again and again from its snapshots.

import { describe, expect, it } from 'vitest';
import type { BatchBuilder } from '../../../../cluster/machine/batch-builder.ts';
import { PartFlag, PlaceFlag, PublishFlag, ResultCode } from '../../../../cluster/machine/commands.ts';
import { limitsOf, parseMaxAge } from '../../../../cluster/machine/streams/limits.ts';
import { foldRecord, recordHeadBytes } from '../../../../cluster/machine/streams/record-sum.ts';
import { createMemoryRandom } from '../../../support/memory-random.ts';
import { newMessage } from '../../../support/new-message.ts';
import { rounds } from '../../../support/rounds.ts';
import { testSeeds } from '../../../support/seed.ts';
import { partBytes, Script, small, stream } from './script.ts';

const bodyOf = (number: number, bytes: number) => Buffer.alloc(bytes, `${number}.`);

describe('a stream', () => {
  it.each([
    [17, [`result 2/0: ${ResultCode.refused} 0 0`]],
    [18, []],
  ])('in version %i answers %j to a large publish with a repeated transfer among its parts', (version, results) => {
    const script = new Script();
    script.machineVersion = version;
    script.change(stream(7));
    const transfer = { ...newMessage(Buffer.from('a')), source: 3, after: 0, number: 1, isKept: false, queues: [7] };
    script.send(1, (builder) => {
      builder.addPart(PartFlag.first, [bodyOf(1, partBytes)], partBytes);
      for (let time = 0; time < 2; time++) builder.addTransfer(transfer);
    });
    const last = newMessage(Buffer.from('b'), { flags: PublishFlag.parts });
    expect(script.send(1, (builder) => void builder.addPublish([7], last))).toEqual(results);
  });

  it('gives offsets from 0 without gaps, to whatever comes in whichever way', () => {
    const script = new Script();
    script.change(stream(7), stream(8));
    const publish = (builder: BatchBuilder, queues: number[], text: string) =>
      void builder.addPublish(queues, newMessage(Buffer.from(text)));
    expect(
      script.send(1, (builder) => {
        publish(builder, [7], 'a');
        publish(builder, [8], 'b');
        publish(builder, [9, 8], 'c');
        publish(builder, [9], 'd');
        publish(builder, [7, 8], 'e');
      }),
    ).toEqual([`result 1/3: ${ResultCode.noQueue} 0 0`]);
    const transfer = { ...newMessage(Buffer.from('f')), source: 3, after: 0, number: 1, isKept: false, queues: [7] };
    for (let time = 0; time < 2; time++) script.send(2, (builder) => void builder.addTransfer(transfer));
    const tellsPlace = { delay: 0, repeatKey: null, group: 0, tellsPlace: true, keptIn: 0 };
    expect(
      script.send(1, (builder) => {
        builder.addPublish([7], newMessage(Buffer.alloc(small.bodyBytesMax + 1)));
        builder.addPublish([7], newMessage(Buffer.from('g'), { extras: tellsPlace }));
        builder.addGet(1, 7, 0);
        builder.addRemove(7, 0);
        builder.addCommit({ flags: 0, ticket: 0, vhost: 1, settles: [], following: 1, relayed: 0 });
        publish(builder, [7], 'of a transaction');
        publish(builder, [7], 'h');
      }),
    ).toEqual([
      `result 2/0: ${ResultCode.rejected} 0 0`,
      `result 2/1: ${ResultCode.placed} 3 0`,
      `result 2/2: ${ResultCode.refused} 0 0`,
      `result 2/3: ${ResultCode.refused} 0 0`,
      `result 2/4: ${ResultCode.refused} 0 0`,
    ]);
    const all = (uid: number) =>
      Array.from({ length: script.machine.stream(uid)!.next }, (_, offset) => script.read(uid, offset)!.body).join('');
    expect([all(7), all(8)]).toEqual(['aefgh', 'bce']);
  });

  it('limits the size of bodies, whatever properties they have', () => {
    const script = new Script({ ...small, rangeBytesMax: 10_000 });
    script.change(stream(7));
    const properties = Buffer.alloc(500);
    const body = Buffer.alloc(small.bodyBytesMax);
    const results = script.send(1, (builder) => {
      builder.addPublish([7], newMessage(body, { properties }));
      builder.addPublish([7], newMessage(Buffer.alloc(body.length + 1), { properties }));
    });
    expect(results).toEqual([`result 1/1: ${ResultCode.rejected} 0 0`]);
    expect(script.machine.stream(7)!.next).toBe(1);
  });

  it('removes closed parts by age and size, and never what is in the open range', () => {
    const script = new Script({ ...small, rangeBytesMax: 1_000 });
    script.change(stream(1, { 'x-max-age': '2s' }), stream(2, { 'x-max-length-bytes': 2_500 }), stream(3));
    const fill = () =>
      script.send(1, (builder) => {
        for (const uid of [1, 2, 3]) builder.addPublish([uid], newMessage(Buffer.alloc(500)));
      });
    const firsts = () => [1, 2, 3].map((uid) => script.machine.stream(uid)!.first);
    for (let i = 0; i < 5; i++) fill();
    expect([firsts(), script.machine.ranges.size]).toEqual([[0, 0, 0], 5]);
    script.stamp += 1_500;
    fill();
    // With the record of this size, 525 bytes each, five are enough for 2,500 bytes.
    for (let i = 0; i < 3; i++) script.lead();
    expect(firsts()).toEqual([0, 1, 0]);
    expect(script.machine.due).toBeGreaterThan(script.stamp);
    expect(script.machine.due).toBeLessThanOrEqual(3_001);
    script.stamp = 3_001;
    while (script.machine.due <= script.stamp) script.lead();
    expect([firsts(), script.machine.ranges.size]).toEqual([[5, 1, 0], 6]);
    script.change({ kind: 'delete', uid: 3 } as never);
    expect(script.machine.ranges.size).toBe(5);
    script.change({ kind: 'configure', uid: 2, arguments: { 'x-max-length-bytes': 0 } } as never);
    while (script.machine.due <= script.stamp) script.lead();
    expect([script.machine.stream(2)!.first, script.machine.stream(2)!.bytes, script.machine.ranges.size]).toEqual([
      6, 0, 1,
    ]);
  });

  it('takes a record with a deduplication id once within the window', () => {
    const script = new Script();
    script.change(stream(1, { 'x-deduplication-window': 2_000 }), stream(2));
    const publish = (id: number, queues = [1]) => {
      const extras = { delay: 0, repeatKey: Buffer.alloc(16, id), group: 0, tellsPlace: true, keptIn: 0 };
      const lines = script.send(1, (builder) => {
        builder.addPublish(queues, newMessage(Buffer.from(`${id}`), { extras }));
        builder.addPublish(queues, newMessage(Buffer.from('-')));
      });
      return lines.map((line) => line.split(': ')[1]);
    };
    const { placed, repeated } = ResultCode;
    expect(publish(1)).toEqual([`${placed} 0 0`]);
    expect(publish(2)).toEqual([`${placed} 2 0`]);
    script.restart();
    expect(publish(1)).toEqual([`${repeated} 0 0`]);
    expect(publish(1, [1, 2])).toEqual([`${placed} 0 0`]);
    expect(script.read(1, 4)?.body).toBe('-');
    script.stamp += 4_000;
    expect(publish(1)).toEqual([`${placed} 6 0`]);
    script.stamp += 400_000;
    while (script.machine.due <= script.stamp) script.lead();
    expect([1, 2].map((uid) => script.machine.stream(uid)!.repeats)).toEqual([null, null]);
    expect(script.machine.due).toBe(Number.POSITIVE_INFINITY);
  });

  it('keeps the places of the readers that stored theirs last', () => {
    const script = new Script();
    script.change(stream(1));
    script.send(1, (builder) => void builder.addPublish([1], newMessage(Buffer.from('a'))));
    for (const [name, next] of [
      ['x', 1],
      ['y', 0],
      ['x', 0],
      ['z', 1],
      ['ä', 9],
    ] as const)
      script.send(1, (builder) => void builder.addPlace(1, Buffer.from(name), next));
    script.restart();
    expect([...script.machine.stream(1)!.places!]).toEqual([
      ['x', 0],
      ['z', 1],
      ['ä', 1],
    ]);
  });

  it('keeps first places apart, and takes none for a reader that it knows', () => {
    const script = new Script();
    script.machineVersion = 12;
    script.change(stream(1));
    script.send(1, (builder) => void builder.addPublish([1], newMessage(Buffer.from('a'))));
    const store = (name: string, next: number, flags: number) =>
      script.send(1, (builder) => void builder.addPlace(1, Buffer.from(name), next, flags));
    store('known', 0, 0);
    for (const name of ['a', 'b', 'c', 'd']) store(name, 0, PlaceFlag.first);
    for (const name of ['known', 'd']) store(name, 1, PlaceFlag.first);
    store('c', 1, 0);
    script.restart();
    const { places, firstPlaces } = script.machine.stream(1)!;
    expect([Object.fromEntries(places!), Object.fromEntries(firstPlaces!)]).toEqual([
      { known: 0, c: 1 },
      { b: 0, d: 0 },
    ]);
  });

  it('evicts no reader since version 36, and deletes one on request', () => {
    const script = new Script();
    script.machineVersion = 36;
    script.change(stream(1));
    const store = (names: string, flags: number) => {
      for (const name of names) script.send(1, (builder) => void builder.addPlace(1, Buffer.from(name), 0, flags));
      script.restart();
      const { places, firstPlaces } = script.machine.stream(1)!;
      return [...(places?.keys() ?? []), ...(firstPlaces?.keys() ?? [])].sort().join('');
    };
    expect(store('abcd', PlaceFlag.first)).toBe('abc');
    expect(store('awxyz', 0)).toBe('abcwxy');
    expect(store('abwx', PlaceFlag.remove)).toBe('cy');
    expect(store('de', PlaceFlag.first)).toBe('cdy');
  });

  it('reads limits as RabbitMQ writes them', () => {
    expect(['7D', '1h', '90s', '2Y', '0s', '5', 'D', '-1h', '1.5h', 7].map(parseMaxAge)).toEqual([
      604_800_000,
      3_600_000,
      90_000,
      63_072_000_000,
      0,
      null,
      null,
      null,
      null,
      null,
    ]);
    expect(limitsOf({ 'x-max-age': '1m', 'x-max-length-bytes': -1 })).toMatchObject({ age: 60_000, bytes: Infinity });
  });
});

/** What the twin knows of a stream. */
interface Listed {
  first: number;
  readonly records: { readonly body: string; readonly time: number; readonly range: number }[];
}

/** Random batches of three nodes. Returns the script and the lists of the twin. */
function randomly(seed: number, steps: number, hook: (script: Script, step: number) => void) {
  const random = createMemoryRandom(seed);
  const script = new Script();
  const streams = new Map<number, Listed>();
  const begun = new Map<number, string>();
  let [uids, number] = [0, 0];
  for (let step = 0; step < steps; step++) {
    script.stamp += random.integer(40);
    const choice = random.integer(20);
    const names = [...streams.keys()];
    if (choice === 0 || names.length === 0) {
      script.change(stream(++uids, random.integer(2) === 0 ? {} : { 'x-max-length-bytes': 4_000 }));
      streams.set(uids, { first: 0, records: [] });
    } else if (choice === 1 && names.length > 3) {
      const uid = names[random.integer(names.length)]!;
      script.change({ kind: 'delete', uid } as never);
      streams.delete(uid);
    } else if (choice === 2) {
      const { openSince } = script.machine;
      script.lead((builder) => void builder.addCloseRange((openSince?.number ?? 0) + random.integer(2)));
    } else if (choice < 5) {
      const node = 2 + random.integer(2);
      const part = bodyOf(++number, partBytes);
      const isFirst = random.integer(3) > 0;
      script.send(node, (builder) => void builder.addPart(isFirst ? PartFlag.first : 0, [part], partBytes));
      const before = isFirst ? '' : begun.get(node);
      if (before !== undefined) begun.set(node, before + part.toString('latin1'));
    } else {
      const node = 1 + random.integer(3);
      // The entry's records are in the range that is open when it begins.
      const records: [number, string][] = [];
      script.send(node, (builder) => {
        for (let left = 1 + random.integer(6); left > 0; left--) {
          const queues = [...new Set([names[random.integer(names.length)]!, names[random.integer(names.length)]!])];
          const body = bodyOf(++number, random.integer(10) === 0 ? 620 : random.integer(200));
          const hasParts = begun.has(node) || random.integer(20) === 0;
          builder.addPublish(queues, newMessage(body, hasParts ? { flags: PublishFlag.parts } : {}));
          const before = hasParts ? begun.get(node) : '';
          begun.delete(node);
          if (before === undefined || before.length + body.length > small.bodyBytesMax) continue;
          for (const uid of queues) records.push([uid, before + body.toString('latin1')]);
        }
      });
      for (const [uid, body] of records) streams.get(uid)!.records.push({ body, time: script.stamp, range: 0 });
    }
    hook(script, step);
    for (const [uid, listed] of streams) {
      const found = script.machine.stream(uid)!;
      if (found.next !== listed.records.length) throw new Error(`step ${step}: stream ${uid} ends at ${found.next}`);
      if (found.first < listed.first) throw new Error('a removed record is back');
      listed.first = found.first;
    }
  }
  return { script, streams };
}

describe.each(testSeeds(rounds(6, 12)))('random batches %i', (seed) => {
  it('give the records of the twin, with the checksums of each range, also after restarts from any state', () => {
    const steady = randomly(seed, 400, () => {});
    const restarted = randomly(seed, 400, (script, step) => {
      if (step % 7 === seed % 7) script.restart();
    });
    expect(restarted.script.machine.stateHash()).toBe(steady.script.machine.stateHash());
    expect(restarted.script.snapshot().equals(steady.script.snapshot())).toBe(true);
    const { script, streams } = steady;
    const { machine } = script;
    expect(machine.ranges.last).toBeGreaterThan(5);
    for (const [uid, { first, records }] of streams)
      for (let offset = first; offset < records.length; offset++) {
        const { body, time } = script.read(uid, offset)!;
        expect({ body, time }).toEqual({ body: records[offset]!.body, time: records[offset]!.time });
      }
    checkRanges(script, streams);
  });
});

/** Adds up each part anew, from the records that the twin has. */
function checkRanges({ machine }: Script, streams: ReadonlyMap<number, Listed>): void {
  const left = new Map(Array.from(machine.streams(), ({ uid, bytes }) => [uid, bytes]));
  for (const range of machine.ranges.values())
    for (let slot = 0; slot < range.length; slot++) {
      const { uid, first, count, bytes, lastTime, sum } = range.part(slot);
      const listed = streams.get(uid);
      if (listed === undefined || first < listed.first) continue;
      const records = listed.records.slice(first, first + count);
      expect(records.length).toBe(count);
      expect(lastTime).toBe(records[count - 1]!.time);
      expect(bytes).toBe(records.reduce((all, { body }) => all + body.length + 5 + recordHeadBytes, 0));
      expect(sum).not.toBe(0);
      left.set(uid, left.get(uid)! - bytes);
    }
  for (const { uid, open } of machine.streams()) expect(left.get(uid)).toBe(open?.bytes ?? 0);
}

it('the checksum depends on every byte, on where records end, and on their times', () => {
  const head = { flags: 1, keyBytes: 3, propertiesBytes: 2, beforeBytes: 0, beforeSum: 0, time: 5 };
  const sum = (...records: readonly (readonly [string, Partial<typeof head>])[]) =>
    records.reduce((all, [text, given]) => foldRecord(all, { ...head, ...given }, Buffer.from(text)), 0);
  const sums = [
    sum(['abcde', {}], ['f', {}]),
    sum(['abcd', {}], ['ef', {}]),
    sum(['abcde', {}], ['g', {}]),
    sum(['f', {}], ['abcde', {}]),
    sum(['abcde', { time: 6 }], ['f', {}]),
    sum(['abcde', { keyBytes: 2, propertiesBytes: 3 }], ['f', {}]),
    sum(['abcde', { beforeBytes: 3, beforeSum: 9 }], ['f', {}]),
  ];
  expect(new Set(sums).size).toBe(sums.length);
});
