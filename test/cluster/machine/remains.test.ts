// Batches of which only some messages are live: these keep their ordinals, and the rest is removed.

import { describe, expect, it } from 'vitest';
import { checkBatch, commandOffset, findCommand, OriginKind, remainsOf } from '../../../cluster/machine/batch.ts';
import { BatchBuilder } from '../../../cluster/machine/batch-builder.ts';
import { CommandKind, PublishFlag } from '../../../cluster/machine/commands.ts';
import { viewMessage } from '../../../cluster/machine/message-view.ts';
import { newMessage } from '../../support/new-message.ts';
import { testSeed } from '../../support/seed.ts';
import { randomFrom } from './shard/random.ts';

const origin = { kind: OriginKind.node, id: 1, incarnation: 7 };

/** Publishes with bodies of these lengths, with a consume and a settlement among them. */
function batch(bodies: readonly number[]): Buffer {
  const builder = new BatchBuilder();
  bodies.forEach((bytes, i) => {
    const body = Buffer.alloc(bytes, `${i};`);
    const given = { flags: PublishFlag.persistent, priority: 3, expiration: i, properties: Buffer.from([0, i & 255]) };
    builder.addPublish([i + 1, i + 2], newMessage(body, given));
    if (i === 1) builder.addGet(5, 6, 0);
  });
  builder.addSettle(1, 0, 1, 1, 10);
  return builder.seal(origin, 1, 2, 3);
}

function message(payload: Buffer, ordinal: number): Buffer {
  const at = findCommand(payload, ordinal);
  const { bodyEnd } = viewMessage(payload, ordinal);
  return payload.subarray(at, bodyEnd);
}

describe('a reduced batch', () => {
  it('has the requested messages, under their ordinals, unchanged', () => {
    const whole = batch([10, 0, 300, 900, 1000]);
    const remains = remainsOf(whole, [0, 3, 5]);
    expect(remains.length).toBeLessThan(whole.length);
    for (const ordinal of [0, 3, 5]) expect(message(remains, ordinal)).toEqual(message(whole, ordinal));
    for (const ordinal of [1, 2, 4, 6, 65_535]) {
      expect(findCommand(remains, ordinal)).toBe(-1);
      expect(commandOffset(remains, ordinal)).toBe(-1);
    }
    expect(findCommand(whole, 6)).toBe(-1);
    expect(whole[findCommand(whole, 2)]).toBe(CommandKind.get);
  });

  it('cannot be applied or sent as a batch', () => {
    expect(checkBatch(remainsOf(batch([10, 10, 400]), [0]))).toMatch(/version/);
  });

  it('is the original payload if almost nothing would be removed', () => {
    const whole = batch([1000, 1000, 20]);
    expect(remainsOf(whole, [0, 1, 3])).toBe(whole);
    expect(remainsOf(whole, [0])).not.toBe(whole);
  });

  it('takes little more than its messages, and nothing without any', () => {
    const whole = batch(Array.from({ length: 4000 }, () => 30));
    const one = remainsOf(whole, [3999]);
    expect(one.length).toBe(message(whole, 3999).length + 16);
    expect(remainsOf(whole, []).length).toBe(8);
  });

  it('can be reduced again and again', () => {
    const random = randomFrom(testSeed);
    for (let round = 0; round < 50; round++) {
      const count = 1 + random(60);
      const whole = batch(Array.from({ length: count }, () => random(200)));
      let left = Array.from({ length: count + (count > 1 ? 1 : 0) }, (_, i) => i).filter((i) => count < 2 || i !== 2);
      let remains = whole;
      while (left.length > 0) {
        left = left.filter(() => random(3) > 0);
        remains = remainsOf(remains, left);
        for (const ordinal of left)
          if (!message(remains, ordinal).equals(message(whole, ordinal)))
            throw new Error(`seed ${testSeed}: ${ordinal}`);
      }
    }
  });
});
