// Messages whose frames alternate on several channels of one connection (B13): each is passed on as one, when it is whole.

import { expect, it } from 'vitest';
import { consume, declare, harness, publishFrames } from './harness.ts';

/** Returns the frames of one publish, separately. */
function framesOf(bytes: Buffer): Buffer[] {
  const frames: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + 8 + bytes.readUInt32BE(at + 3);
    frames.push(bytes.subarray(at, end));
    at = end;
  }
  return frames;
}

it('bodies with alternating frames do not mix; an unfinished one delays no other and is not passed on', async () => {
  const broker = await harness();
  const client = broker.connect().handshake().channels(1, 2, 3);
  client.send(1, declare('q'));
  client.take();
  const bodies = ['a', 'b', 'c'].map((letter) => Buffer.alloc(20_000, letter));
  const rows = bodies.map((body, i) => framesOf(publishFrames(1 + i, '', 'q', body, { bodyMax: 3_000 })));
  const ready = () => broker.backend.queue('q').ready.length;
  const [first, second, third] = rows as [Buffer[], Buffer[], Buffer[]];
  for (let i = 0; i < first.length - 1; i++) for (const frames of rows) client.bytes(frames[i]!);
  expect(ready()).toBe(0);
  client.bytes(second.at(-1)!);
  expect(ready()).toBe(1);
  // The unfinished body is not passed on, not even its beginning, however long it takes.
  for (let turn = 0; turn < 10; turn++) broker.clock.advance(100);
  expect(ready()).toBe(1);
  client.bytes(third.at(-1)!, first.at(-1)!);
  expect(ready()).toBe(3);
  client.take();
  client.send(1, consume('q', 'c'));
  let body = '';
  for (const item of client.take()) if ('body' in item) body += item.body.toString();
  expect(body).toBe(['b', 'c', 'a'].map((letter) => letter.repeat(20_000)).join(''));
});
