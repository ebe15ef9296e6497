// Messages read from this node's replica: only of applied entries, because later ones in its log may be replaced; large ones in pieces.

import { describe, expect, test } from 'vitest';
import type { Log } from '../../../cluster/log/types.ts';
import { OriginKind } from '../../../cluster/machine/batch.ts';
import { BatchBuilder } from '../../../cluster/machine/batch-builder.ts';
import { PartFlag, PublishFlag } from '../../../cluster/machine/commands.ts';
import type { Machine } from '../../../cluster/machine/machine.ts';
import { Messages } from '../../../cluster/remote-reads/messages.ts';
import { newMessage } from '../../support/new-message.ts';

const origin = { kind: OriginKind.node, id: 1, incarnation: 1 } as const;
const limits = { bytesAtOnce: 200, restMilliseconds: 3 };
const clock = { after: () => ({ cancel: () => {} }) };
const isBusy = () => false;

function payloadOf(flags = 0): Buffer {
  const builder = new BatchBuilder();
  builder.addPublish([7], newMessage(Buffer.from('x'), { flags, key: Buffer.alloc(2) }));
  return builder.seal(origin, 1, 1, 0);
}

function partOf(bytes: Buffer): Buffer {
  const builder = new BatchBuilder();
  builder.addPart(PartFlag.first, [bytes], bytes.length);
  return builder.seal(origin, 1, 1, 0);
}

describe('messages here', () => {
  test('are not read from an entry that may still be replaced', () => {
    const log = { cachedPayload: () => payloadOf() } as unknown as Log;
    const replica = { machine: { appliedIndex: 4 } as Machine };
    const messages = new Messages({ log, clock, limits, isBusy, replica: () => replica, damaged: () => {} });
    expect(messages.cached(1, 4)).not.toBeNull();
    expect(messages.cached(1, 5)).toBeNull();
  });

  test('are read from memory without a deep stack, though thousands in one entry share a part', () => {
    const [builder, part] = [new BatchBuilder(), partOf(Buffer.from('head'))];
    const copy = newMessage(Buffer.from('x'), { flags: PublishFlag.parts });
    const ordinals = Array.from({ length: 4_000 }, () => builder.addPublish([7], copy));
    const copies = builder.seal(origin, 1, 1, 0);
    const log = {
      has: () => true,
      readLive: (_group: number, index: number, done: (error: null, entry: object) => void) =>
        done(null, { kind: 'data', data: { payload: index === 1 ? part : copies } }),
    } as unknown as Log;
    const replica = { machine: { appliedIndex: 2, partsOf: () => [{ index: 1, ordinal: 0 }] } as unknown as Machine };
    const messages = new Messages({ log, clock, limits, isBusy, replica: () => replica, damaged: () => {} });
    const answers: string[][] = [];
    messages.read(1, 2, ordinals, 1e6, true, (views) => answers.push(views!.map((view) => `${view!.before}`)));
    expect(answers).toEqual([ordinals.map(() => 'head')]);
  });

  describe('that are large', () => {
    /** A message of six parts of 100 bytes in the entries 1 to 6, and one of a single byte in entry 7. */
    const setting = () => {
      const state = { isBusy: true, reads: [] as number[], rests: [] as number[], wake: () => {} };
      const log = {
        has: () => true,
        readLive: (_group: number, index: number, done: (error: null, entry: object) => void) => {
          state.reads.push(index);
          const payload = index === 7 ? payloadOf(PublishFlag.parts) : partOf(Buffer.alloc(100, index));
          done(null, { kind: 'data', data: { payload } });
        },
      } as unknown as Log;
      const places = Array.from({ length: 6 }, (_, i) => ({ index: i + 1, ordinal: 0 }));
      const replica = { machine: { appliedIndex: 7, partsOf: () => places } as unknown as Machine };
      const messages = new Messages({
        log,
        limits,
        clock: {
          after: (milliseconds, task) => {
            state.rests.push(milliseconds);
            state.wake = task;
            return { cancel: () => {} };
          },
        },
        isBusy: () => state.isBusy,
        replica: () => replica,
        damaged: () => {},
      });
      const bodies: string[] = [];
      const read = (givesWay: boolean) =>
        messages.read(1, 7, [0], 1_000, givesWay, (views) => {
          const { before, payload, bodyStart, bodyEnd } = views![0]!;
          bodies.push(
            [...before.map((piece) => `${piece[0]}`), payload.toString('utf8', bodyStart, bodyEnd)].join(' '),
          );
        });
      return { state, read, bodies };
    };

    test('are read in small steps under load', () => {
      const { state, read, bodies } = setting();
      read(true);
      expect([state.reads, state.rests]).toEqual([[7, 1, 2], [3]]);
      state.wake();
      expect(state.reads).toEqual([7, 1, 2, 3, 4]);
      state.isBusy = false;
      state.wake();
      expect(state.rests).toEqual([3, 3]);
      expect(bodies).toEqual(['1 2 3 4 5 6 x']);
    });

    test('are read at once for another node, which has a deadline, and without load', () => {
      const { state, read, bodies } = setting();
      read(false);
      state.isBusy = false;
      read(true);
      expect(state.rests).toEqual([]);
      expect(bodies).toEqual(['1 2 3 4 5 6 x', '1 2 3 4 5 6 x']);
    });
  });
});
