// The check of `--features broadcasts` accepts the gaps that a subscriber can notice, and reports the others.

import { expect, test } from 'vitest';
import { BroadcastJudge, type Subscription } from '../../chaos/broadcast-judge.ts';

/** `p`: the next message is published; `a0`, `r0`: message 0 is acknowledged, or received; `s`: the client subscribes; `d`: it is disconnected. */
function violationsAfter(steps: string): string[] {
  const judge = new BroadcastJudge();
  let subscription: Subscription;
  for (const [step, number] of steps.split(' ')) {
    if (step === 'p') judge.send();
    if (step === 'a') judge.acknowledged.push(Number(number));
    if (step === 's') subscription = judge.subscribe('client');
    if (step === 'r') subscription!.received.add(Number(number));
    if (step === 'd') subscription!.isConnected = false;
  }
  return judge.violations().map(({ text }) => text);
}

test.each([
  ['a message from before the subscription', 'p s a0 p a1 r1'],
  ['a message without an acknowledgement', 's p p a1 r1'],
  ['the last messages before a disconnect', 's p a0 r0 p a1 d s p a2 r2'],
  ['a message that a concurrent one has overtaken before a disconnect', 's p p a0 a1 r1 d'],
])('a subscriber may miss %s', (_, steps) => expect(violationsAfter(steps)).toEqual([]));

test.each([
  ['a gap, also if it is disconnected later', 's p a0 p a1 r1 d'],
  ['a missing last message while it stays connected', 's p a0'],
])('a subscriber must not have %s', (_, steps) => {
  expect(violationsAfter(steps)).toEqual(['stayed connected and missed 1 acknowledged messages, starting with 0']);
});
