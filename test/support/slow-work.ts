// Lets a method take time on a simulated clock, which otherwise stands still within a turn.

import { onTestFinished, vi } from 'vitest';
import type { Clock } from '../../cluster/index.ts';

/** Each call takes 10 ms, until the test ends. Returns the most calls in one turn so far. */
export function slowWork(clock: Clock, owner: object, method: string): { readonly mostInTurn: number } {
  const methods = owner as Record<string, (...given: unknown[]) => unknown>;
  const [now, original, result] = [clock.now.bind(clock), methods[method]!, { mostInTurn: 0 }];
  let [worked, inTurn] = [0, 0];
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(clock, 'now').mockImplementation(() => now() + worked);
  vi.spyOn(methods, method).mockImplementation(function (this: unknown, ...given) {
    if (inTurn === 0) clock.nextTurn(() => (inTurn = 0));
    worked += 10;
    result.mostInTurn = Math.max(result.mostInTurn, ++inTurn);
    return original.apply(this, given);
  });
  return result;
}
