// Sealed batches stay as they are, whatever their builder does next, and take little more memory than their bytes.

import { describe, expect, it } from 'vitest';
import { checkBatch, findCommand, OriginKind } from '../../../cluster/machine/batch.ts';
import { BatchBuilder } from '../../../cluster/machine/batch-builder.ts';
import { partBytesMax } from '../../../cluster/machine/commands.ts';
import { viewMessage } from '../../../cluster/machine/message-view.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';
import { newMessage } from '../../support/new-message.ts';

const origin = { kind: OriginKind.node, id: 1, incarnation: 7 };
const kib = 1024;

describe('a sealed batch', () => {
  it('has its messages, and never changes while the builder is used further', () => {
    const random = createMemoryRandom(7);
    let builder = new BatchBuilder();
    const sealed: { readonly payload: Buffer; readonly copy: Buffer }[] = [];
    for (let sequence = 1; sequence <= 300; sequence++) {
      const sizes = [10, kib, 32 * kib, 64 * kib, 200 * kib];
      const bytes = sizes[random.integer(sizes.length)]!;
      const bodies = Array.from({ length: 1 + random.integer(6) }, () => random.bytes(random.integer(bytes)));
      for (const body of bodies) builder.addPublish([1], newMessage(body));
      for (let left = random.integer(100); left > 0; left--) builder.addSettle(1, 0, 1, left, 1);
      const payload = builder.seal(origin, sequence, 2, 3);
      expect(checkBatch(payload)).toBe(null);
      bodies.forEach((body, ordinal) => {
        const { bodyStart, bodyEnd } = viewMessage(payload, ordinal);
        expect(payload.subarray(bodyStart, bodyEnd).equals(body)).toBe(true);
      });
      sealed.push({ payload, copy: Buffer.from(payload) });
      expect(builder.isEmpty).toBe(true);
      if (random.integer(3) === 0) builder = builder.another();
    }
    for (const { payload, copy } of sealed) expect(payload.equals(copy)).toBe(true);
  });

  it('of large messages takes at most a seventh more memory than its bytes', () => {
    let builder = new BatchBuilder();
    for (const size of [32, 64, 65, 100, 200])
      for (let round = 0; round < 4; round++) {
        for (let left = 4; left > 0; left--) builder.addPublish([1], newMessage(Buffer.alloc(size * kib, round)));
        const next = builder.another();
        const payload = builder.seal(origin, 1, 2, 3);
        expect(payload.buffer.byteLength).toBeLessThanOrEqual((payload.length * 8) / 7);
        if (round === 2) builder = next;
      }
  });

  it('with a part of a message is in the buffer into which the part was copied', () => {
    const pieces = [Buffer.alloc(partBytesMax - 10, 'a'), Buffer.alloc(10, 'b')];
    const builder = new BatchBuilder(0);
    builder.addPart(1, pieces, partBytesMax);
    const payload = builder.seal(origin, 1, 2, 3);
    const bodyAt = findCommand(payload, 0) + 8;
    expect(payload.subarray(bodyAt, bodyAt + partBytesMax).equals(Buffer.concat(pieces))).toBe(true);
    expect(payload.buffer.byteLength).toBe(payload.length);
  });
});
