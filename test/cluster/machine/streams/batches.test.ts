// Batches of Kafka's producers in the machine of streams: their offsets, and what it remembers of idempotent producers.

import { describe, expect, it } from 'vitest';
import { OriginKind } from '../../../../cluster/machine/batch.ts';
import { BatchBuilder } from '../../../../cluster/machine/batch-builder.ts';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { type StreamBounds, streamBounds } from '../../../../cluster/machine/streams/bounds.ts';
import { batchHeadBytes } from '../../../../cluster/machine/streams/record-batch.ts';
import { StreamMachine } from '../../../../cluster/machine/streams/stream-machine.ts';
import { createMemoryRandom } from '../../../support/memory-random.ts';
import { newMessage } from '../../../support/new-message.ts';
import { create, Recorder } from '../shard/support.ts';

interface Given {
  readonly records?: number;
  readonly producer?: bigint;
  readonly epoch?: number;
  readonly sequence?: number;
  readonly headBytes?: number;
}

function batch({ records = 1, producer = -1n, epoch = 0, sequence = -1, headBytes = batchHeadBytes }: Given) {
  const head = Buffer.alloc(headBytes);
  head.writeInt32BE(records - 1, 23);
  head.writeBigInt64BE(producer, 43);
  head.writeInt16BE(epoch, 51);
  head.writeInt32BE(sequence, 53);
  if (headBytes >= batchHeadBytes) head.writeInt32BE(records, 57);
  return newMessage(Buffer.alloc(100), { key: Buffer.from([2]), properties: head });
}

const { producersMax } = streamBounds;
const minute = 60 * 1000;
const day = 24 * 3600 * 1000;

class Script {
  machine: StreamMachine;
  stamp = 1_000;
  readonly #sink = new Recorder();
  readonly #builder = new BatchBuilder(256);
  #index = 0;
  #sequence = 0;

  readonly #bounds: StreamBounds;

  readonly #version: number;

  constructor(bounds: StreamBounds = streamBounds, version = 12) {
    this.#version = version;
    this.#bounds = bounds;
    this.machine = this.#newMachine();
    this.machine.watch({ node: 1, incarnation: 1 }, this.#sink);
    const changes = [1, 2].map((uid) => create(0, uid, false, { 'x-queue-type': 'stream' }));
    this.#builder.addChanges(1, JSON.stringify({ changes: changes.map((change) => ({ ...change, version: 1 })) }));
    this.#apply(this.#builder.seal({ kind: OriginKind.group, id: 30, incarnation: 1 }, 1, 0, 0));
  }
  #newMachine() {
    return new StreamMachine(30, 12, this.#bounds);
  }
  #apply(payload: Buffer): void {
    this.machine.apply({ index: ++this.#index, term: 1, stamp: this.stamp, machineVersion: this.#version, payload });
  }

  /** The outcome: `CODE OFFSET`. */
  send(given: Given, uid = 1): string {
    this.#builder.addPublish([uid], batch(given));
    const origin = { kind: OriginKind.node, id: 1, incarnation: 1 };
    this.#apply(this.#builder.seal(origin, ++this.#sequence, 0, this.#sequence - 1));
    const [line = ''] = this.#sink.take().filter((text) => !text.startsWith('applied'));
    return line.split(' ').slice(2, 4).join(' ');
  }

  trim(uid: number, offset: number): void {
    this.#builder.addTrim(uid, offset);
    const origin = { kind: OriginKind.node, id: 1, incarnation: 1 };
    this.#apply(this.#builder.seal(origin, ++this.#sequence, 0, this.#sequence - 1));
    this.#sink.take();
  }

  delete(uid: number): void {
    this.#builder.addChanges(2, JSON.stringify({ changes: [{ kind: 'delete', uid, version: 2 }] }));
    this.#apply(this.#builder.seal({ kind: OriginKind.group, id: 30, incarnation: 1 }, 2, 0, 0));
  }

  /** Continues with a machine that was restored from a snapshot. */
  restart(): void {
    const bytes = Buffer.concat(drain(this.machine.snapshot()));
    this.machine = this.#newMachine();
    this.machine.watch({ node: 1, incarnation: 1 }, this.#sink);
    this.machine.restore(bytes);
    expect(Buffer.concat(drain(this.machine.snapshot())).equals(bytes)).toBe(true);
  }
}

const { placed, repeated, outOfOrder, oldEpoch, refused, noQueue, tooManyProducers } = ResultCode;

describe('a batch', () => {
  it('takes an offset for each record, and is refused if it cannot have that many', () => {
    const script = new Script();
    expect(script.send({ records: 5 })).toBe(`${placed} 0`);
    expect(script.send({ records: 1 })).toBe(`${placed} 5`);
    expect(script.send({ records: 1 })).toBe(`${placed} 6`);
    for (const given of [{ records: 0 }, { records: -1 }, { records: 1_000_000 }, { headBytes: 60 }, { headBytes: 62 }])
      expect(script.send(given)).toBe(`${refused} 0`);
    expect(script.send({}, 9)).toBe(`${noQueue} 0`);
    expect(script.machine.stream(1)!.next).toBe(7);
  });
});

describe.each(Array.from({ length: 10 }, (_, seed) => seed + 1))('a stream that is trimmed %i', (seed) => {
  it('has the same state when it is restored in between', () => {
    const run = (isRestored: boolean) => {
      const random = createMemoryRandom(seed);
      const script = new Script({ ...streamBounds, rangeBytesMax: 1_500 });
      const first = [0, 0, 0];
      for (let step = 0; step < 300; step++) {
        const uid = 1 + random.integer(2);
        const stream = script.machine.stream(uid)!;
        if (random.integer(4) > 0) script.send({ records: 1 + random.integer(5) }, uid);
        else {
          const offset = random.integer(3) === 0 ? stream.next : stream.first + random.integer(30);
          script.trim(uid, offset);
          first[uid] = Math.max(first[uid]!, Math.min(offset, stream.next));
        }
        if (isRestored && step % 5 === 0) script.restart();
        const { first: found, next } = script.machine.stream(uid)!;
        expect(found).toBe(first[uid]);
        if (found < next) expect(script.machine.findOffset(script.machine.stream(uid)!, found)).toBeDefined();
      }
      for (const range of script.machine.ranges.values())
        expect(script.machine.neededParts(range).size).toBe(range.live);
      return [script.machine.stateHash(), script.machine.ranges.size, script.machine.ranges.last];
    };
    const steady = run(false);
    expect(run(true)).toEqual(steady);
    expect(steady[2]).toBeGreaterThan(10);
  });
});

describe('an idempotent producer', () => {
  const producer = 0x7fff_ffff_ffff_ffffn;

  it('gets the offset of the first attempt for its last five batches, also from a restored machine', () => {
    const script = new Script();
    const send = (sequence: number, records = 10) => script.send({ producer, sequence, records });
    for (let number = 0; number < 7; number++) expect(send(10 * number)).toBe(`${placed} ${10 * number}`);
    script.restart();
    for (let number = 2; number < 7; number++) expect(send(10 * number)).toBe(`${repeated} ${10 * number}`);
    for (const sequence of [10, 80, 69, 71]) expect([sequence, send(sequence)]).toEqual([sequence, `${outOfOrder} 0`]);
    expect(send(60, 9)).toBe(`${outOfOrder} 0`);
    expect(send(70)).toBe(`${placed} 70`);
    expect(script.send({ producer, sequence: 5 }, 2)).toBe(`${placed} 0`);
  });

  it('begins a later epoch with 0, and its earlier one is over', () => {
    const script = new Script();
    const send = (epoch: number, sequence: number) => script.send({ producer, epoch, sequence });
    expect(send(3, 77)).toBe(`${placed} 0`);
    expect(send(4, 78)).toBe(`${outOfOrder} 0`);
    expect(send(4, 0)).toBe(`${placed} 1`);
    expect(send(3, 78)).toBe(`${oldEpoch} 0`);
    expect(send(4, 1)).toBe(`${placed} 2`);
  });

  it('goes on with 0 after the highest number', () => {
    const script = new Script();
    const send = (sequence: number, records: number) => script.send({ producer, sequence, records });
    expect(send(2 ** 31 - 3, 5)).toBe(`${placed} 0`);
    expect(send(2, 1)).toBe(`${placed} 5`);
    expect(send(2 ** 31 - 3, 5)).toBe(`${repeated} 0`);
  });

  it('is forgotten after a day; before machine version 12 also when too many came after it', () => {
    const script = new Script(streamBounds, 11);
    const send = (id: number, sequence: number) => script.send({ producer: BigInt(id), sequence });
    send(0, 0);
    script.stamp += day + 1;
    expect(send(1, 0)).toBe(`${placed} 1`);
    expect(script.machine.stream(1)!.producers!.size).toBe(1);
    expect(send(0, 50)).toBe(`${placed} 2`);
    for (let id = 2; id < producersMax + 1; id++) send(id, 0);
    expect(script.machine.stream(1)!.producers!.size).toBe(producersMax);
    expect(send(0, 0)).toBe(`${outOfOrder} 0`);
    expect(send(1, 7)).toBe(`${placed} ${producersMax + 2}`);
  });
});

describe.each([false, true])('many idempotent producers, restored after each batch: %s', (isRestored) => {
  const full = `${tooManyProducers} 0`;
  /** Stream 1 has its own two places, and the three of the group. */
  function crowded() {
    const script = new Script({ ...streamBounds, producersMax: 2, borrowedProducersMax: 3 });
    const send = (id: number, sequence = 0, uid = 1) => {
      if (isRestored) script.restart();
      return script.send({ producer: BigInt(id), sequence }, uid);
    };
    for (let id = 0; id < 5; id++) expect(send(id)).toBe(`${placed} ${id}`);
    return { script, send };
  }

  it('are all remembered, and a new one is refused when no place is free', () => {
    const { script, send } = crowded();
    script.stamp += 15 * minute;
    expect(send(5)).toBe(full);
    for (let id = 0; id < 5; id++) expect(send(id)).toBe(`${repeated} ${id}`);
    expect(send(0, 1)).toBe(`${placed} 5`);
    expect(script.send({})).toBe(`${placed} 6`);
  });

  it('leave another stream its own places, and give back what they borrowed after 15 silent minutes', () => {
    const { script, send } = crowded();
    expect([10, 11, 12].map((id) => send(id, 0, 2))).toEqual([`${placed} 0`, `${placed} 1`, full]);
    script.stamp += 15 * minute + 1;
    for (const id of [10, 11]) send(id, 1, 2);
    expect([12, 13, 14, 15].map((id) => send(id, 0, 2))).toEqual([`${placed} 4`, `${placed} 5`, `${placed} 6`, full]);
    expect([send(3), send(4)]).toEqual([`${repeated} 3`, `${repeated} 4`]);
    // A stream's own silent producer makes room too.
    expect(send(5)).toBe(`${placed} 5`);
    expect(script.machine.stream(1)!.producers!.size).toBe(2);
  });

  it('give their places back with their stream', () => {
    const { script, send } = crowded();
    script.delete(1);
    for (let id = 0; id < 5; id++) expect(send(id, 0, 2)).toBe(`${placed} ${id}`);
  });

  it('do not let a second batch overtake a first one that was refused', () => {
    const { script, send } = crowded();
    script.stamp += 15 * minute;
    expect(send(5, 0)).toBe(full);
    script.stamp += 1;
    expect([send(5, 1), send(5, 0), send(5, 1)]).toEqual([full, `${placed} 5`, `${placed} 6`]);
    script.stamp += minute;
    expect(send(0, 1)).toBe(`${placed} 7`);
  });

  it('let a producer in again that was refused, admitted and forgotten while others were refused all the time', () => {
    const { script, send } = crowded();
    const wait = (minutes: number, busy: readonly number[]) => {
      for (let half = 1; half <= 2 * minutes; half++) {
        script.stamp += minute / 2;
        for (const id of busy) script.send({ producer: BigInt(id), epoch: script.stamp >> 10, sequence: 0 });
        send(99, 1_000_000 - (script.stamp >> 10));
      }
    };
    expect(send(5)).toBe(full);
    wait(16, [1, 2, 3, 4]);
    expect(send(5)).not.toBe(full);
    wait(16, [1, 2, 3, 4]);
    expect(send(6)).not.toBe(full);
    wait(16, [1, 2, 3, 4]);
    expect(send(5, 1)).toBe(full);
    expect(send(5, 1)).toMatch(`${placed} `);
  });

  it('let a forgotten producer continue in order after a refusal, whenever its batches come', () => {
    const { script, send } = crowded();
    script.stamp += 15 * minute;
    expect(send(5)).toBe(full);
    script.stamp += minute - 1;
    expect(send(6, 7)).toBe(full);
    script.stamp += 1;
    expect([send(6, 8), send(6, 7), send(6, 8)]).toEqual([full, `${placed} 5`, `${placed} 6`]);
  });
});

it('a batch forgets few silent producers, however many there are', () => {
  const script = new Script();
  for (let id = 0; id < 2_000; id++) script.send({ producer: BigInt(id), sequence: 0 });
  script.stamp += day + 1;
  const sizes = Array.from({ length: 501 }, (_, sequence) => {
    script.send({ producer: 5_000n, sequence });
    return script.machine.stream(1)!.producers!.size;
  });
  expect([sizes[0], sizes[1], sizes[500]]).toEqual([1_997, 1_993, 1]);
});
