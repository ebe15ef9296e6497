// Runs the same generated scenarios against Warren and a peer, and checks that each difference is one that the manual lists.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { Dice } from '../../generated/dice.ts';
import { root } from '../../support/root.ts';
import { testSeed } from '../../support/seed.ts';
import { type Broker, type Features, generateSteps, runSteps } from './mqtt-steps.ts';

/** The first cell of a row in `mqtt.md`, and how to remove that difference from a result. */
export type Difference = readonly [row: string, remove: (line: string) => string];

const [scenarioCount, scenariosAtOnce, stepCount] = [96, 12, 30];

export async function expectSameResults(
  warren: Broker,
  peer: Broker,
  features: Features,
  differences: readonly Difference[],
): Promise<void> {
  const page = readFileSync(join(root, 'node/docs/protocols/mqtt.md'), 'utf8');
  expect(differences.map(([row]) => row).filter((row) => !page.includes(`\n| ${row} |`))).toEqual([]);
  const normalize = (lines: readonly string[]) =>
    lines.map((line) => differences.reduce((text, [, remove]) => remove(text), line));
  const dice = new Dice(testSeed);
  const scenarios = Array.from({ length: scenarioCount }, () => generateSteps(dice, features, stepCount));
  const found: string[] = [];
  let messages = 0;
  const pending = scenarios.entries();
  const work = async () => {
    for (const [at, steps] of pending) {
      const results = await Promise.all([warren, peer].map((broker) => runSteps(broker, `s${at}x`, steps)));
      const [ours, theirs] = results.map((result) => result.map((lines) => normalize(lines).join('\n  ')));
      messages += results[0]!.flat().length - steps.length;
      // After a difference the two brokers may have different states.
      const first = ours!.findIndex((text, step) => text !== theirs![step]);
      const history = steps.slice(0, first + 1).map((step) => JSON.stringify(step));
      if (first >= 0)
        found.push(
          `scenario ${at}:\n  ${history.join('\n  ')}\nWarren:\n  ${ours![first]}\npeer:\n  ${theirs![first]}`,
        );
    }
  };
  await Promise.all(Array.from({ length: scenariosAtOnce }, work));
  expect(found.join('\n\n')).toBe('');
  expect(messages).toBeGreaterThan(scenarioCount * 3);
}
