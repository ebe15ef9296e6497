// Limits of the batches that a pipe gathers while none can leave: a leader accepts each, and its results are handled in one pass.

import { describe, expect, test } from 'vitest';
import { checkBatch, commandsPerBatchMax, readBatchHeader } from '../../../cluster/machine/batch.ts';
import { ResultCode } from '../../../cluster/machine/commands.ts';
import { newMessage } from '../../support/new-message.ts';
import { createQuietPipe } from '../../support/quiet-pipe.ts';

describe('a pipe', () => {
  test('limits the commands of a batch, however many consumers are given credit', () => {
    const { pipe, payloads } = createQuietPipe();
    for (let consumer = 1; consumer <= commandsPerBatchMax + 10; consumer++) pipe.credit(consumer, 0, 100);
    pipe.flush();
    expect(payloads.map(checkBatch)).toEqual([null, null]);
    expect(payloads.map((payload) => readBatchHeader(payload).commandCount)).toEqual([commandsPerBatchMax, 10]);
  });

  test('matches results to publishes and commands in one pass, even if they come twice', () => {
    const { pipe } = createQuietPipe();
    const told: string[] = [];
    const target = {
      confirmed: (first: number, last: number, ok: boolean) => void told.push(`${ok ? 'ok' : 'no'} ${first}-${last}`),
      unroutable: () => {},
    };
    const count = 5_000;
    // The publishes alternate between two targets, so that each is a run of its own.
    const targets = [target, { ...target }];
    for (let tag = 1; tag <= count; tag++) pipe.publish(pipe, [1], newMessage(Buffer.of(1)), targets[tag % 2]!, tag);
    const replies: (number | null)[] = [];
    for (let i = 0; i < 3; i++) pipe.purge(pipe, 1, 0, (result) => replies.push(result?.value ?? null));
    pipe.flush();
    for (let again = 0; again < 2; again++) {
      for (let ordinal = 1; ordinal < count; ordinal += 2) pipe.result(1, ordinal, ResultCode.rejected, 0, 0);
      pipe.result(1, count, ResultCode.ok, 10, 0);
      pipe.result(1, count + 2, ResultCode.ok, 12, 0);
    }
    pipe.applied(1);
    expect(replies).toEqual([10, 0, 12]);
    const expected = Array.from({ length: count }, (_, i) => `${i % 2 === 1 ? 'no' : 'ok'} ${i + 1}-${i + 1}`);
    expect(told).toEqual(expected);
  });
});
