// The order of password checks: fair between users, slow for who guesses, and bounded in processor time.

import { describe, expect, it } from 'vitest';
import { type CheckLimits, Checks } from '../../../node/access/checks.ts';
import { refusalLimits } from '../../../node/access/refusals.ts';
import { FakeClock } from '../doors/amqp/harness.ts';

const limits: CheckLimits = { atOnce: 1, lineLengthMax: 50, restMillisecondsMax: 2_000 };
const hashMilliseconds = 40;

function world() {
  const clock = new FakeClock();
  const checks = new Checks(clock, limits);
  const done: string[] = [];
  /** Milliseconds of processor that comparisons took. */
  let busy = 0;
  const check = (user: string, password: string, remoteAddress = '10.0.0.1:1') =>
    checks.add({
      user,
      remoteAddress,
      isSlow: true,
      compare: () =>
        new Promise((resolve) =>
          clock.after(hashMilliseconds, () => {
            busy += hashMilliseconds;
            done.push(`${user} ${password}`);
            resolve(password === 'right');
          }),
        ),
    });
  const pass = async (milliseconds: number) => {
    for (let passed = 0; passed < milliseconds; passed += 10) {
      clock.advance(10);
      for (let i = 0; i < 5; i++) await Promise.resolve();
    }
  };
  return { checks, check, done, pass, busy: () => busy };
}

describe('password checks', () => {
  it('of users take turns: who sends many does not hold up the others', async () => {
    const { check, done, pass } = world();
    for (let i = 0; i < 20; i++) void check('guesser', `${i}`);
    for (const user of ['ann', 'bob', 'cid']) void check(user, 'right');
    await pass(500);
    expect(done.slice(0, 4)).toEqual(['guesser 0', 'ann right', 'bob right', 'cid right']);
  });

  it('of one user and address become rare after wrong passwords, and a right one passes them', async () => {
    const { check, done, pass, busy } = world();
    for (let i = 0; i < 30; i++) void check('ann', `${i}`);
    await pass(10_000);
    expect(done.length).toBeGreaterThan(refusalLimits.free);
    expect(done.length).toBeLessThan(refusalLimits.free + 12);
    expect(busy()).toBeLessThan(1_000);
    let isRight: boolean | undefined;
    void check('ann', 'right')!.then((result) => {
      isRight = result;
    });
    await pass(2 * limits.restMillisecondsMax + 200);
    expect(isRight).toBe(true);
  });

  it('leave half of the processor alone while passwords are wrong, and use all of it for right ones', async () => {
    const wrong = world();
    for (let i = 0; i < 200; i++) void wrong.check(`user-${i}`, 'wrong');
    await wrong.pass(4_000);
    expect(wrong.busy()).toBeGreaterThan(1_500);
    expect(wrong.busy()).toBeLessThanOrEqual(2_000);
    const right = world();
    for (let i = 0; i < 200; i++) void right.check(`user-${i}`, 'right');
    await right.pass(4_000);
    expect(right.busy()).toBeGreaterThan(3_000);
  });

  it('are bounded for each user and address', () => {
    const { check } = world();
    const taken = Array.from({ length: 60 }, (_, i) => check('ann', `${i}`)).filter((result) => result !== null);
    // One check runs, the others wait.
    expect(taken).toHaveLength(limits.lineLengthMax + 1);
    expect(check('ann', 'right', '10.0.0.2:1')).not.toBeNull();
  });
});
