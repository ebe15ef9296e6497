// The last values of a queue, beside a map and the matcher of topic exchanges.

import { expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { LastValues } from '../../../../cluster/machine/queue/last-values.ts';
import { createMatcher } from '../../../../cluster/machine/routing.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { shardVersions, since } from '../../../../cluster/machine/versions.ts';
import { testSeeds } from '../../../support/seed.ts';
import { randomFrom } from './random.ts';
import { create, nodeOrigin, Script } from './support.ts';

const me = nodeOrigin(1);
const value = (key: string, bytes: number, valuesMax = 1e6) =>
  ({ kind: 'value', queue: 7, key, bytes, valuesMax }) as const;

function begun(version: number = since.subscriptions): Script {
  const script = new Script(undefined, ...shardVersions);
  script.version = version;
  script.changes(1, create(1, 7));
  return script;
}

function isMatch(pattern: string, key: string): boolean {
  const [matcher, found] = [createMatcher('topic'), []];
  matcher.add({ routingKey: pattern, arguments: {} });
  matcher.match(key, () => ({}), found);
  return found.length > 0;
}

it.each(testSeeds(1))('are found by patterns, and keep just their entries live, through snapshots: seed %i', (seed) => {
  const random = randomFrom(seed);
  // Words around the dot in the order of texts.
  const words = ['', 'a', 'a-', 'a/', 'aa', 'b', '-', '/', 'ü'];
  const textOf = (from: readonly string[]) =>
    Array.from({ length: 1 + random(4) }, () => from[random(from.length)]).join('.') || 'a';
  const [script, model] = [begun(), new Map<string, string>()];
  const search = (pattern: string) => {
    const found: string[] = [];
    for (let from: string | null = ''; from !== null;) {
      const page = script.machine.lastValues(7, pattern, from, 500);
      found.push(...page.values.map(({ key, index, ordinal }) => `${key} ${index}.${ordinal}`));
      from = page.next;
    }
    return found.sort();
  };
  for (let round = 0; round < 12; round++) {
    const commands = Array.from({ length: 300 }, () => value(textOf(words), random(round < 8 ? 5 : 2)));
    const before = Buffer.concat(drain(script.machine.snapshot()));
    const running = script.machine.snapshot();
    script.send(me, commands);
    expect(Buffer.concat(drain(running)).equals(before)).toBe(true);
    for (const [at, { key, bytes }] of commands.entries())
      if (bytes === 0) model.delete(key);
      else model.set(key, `${key} ${script.index}.${at}`);
    if (round % 3 === 0) script.roundTrip();
    for (const pattern of ['#', textOf([...words, '*', '*']), `${textOf([...words, '*'])}.#`])
      expect(search(pattern), pattern).toEqual(
        [...model].flatMap(([key, row]) => (isMatch(pattern, key) ? [row] : [])).sort(),
      );
    const references = script.machine.references()!;
    expect([script.machine.countLive(1, script.index), references.next(1e9)!.length / 12]).toEqual([
      model.size,
      model.size,
    ]);
    references.close();
  }
  expect(script.send(me, [{ kind: 'purge', queue: 7 }])[0]).toMatch(` ${model.size} 0`);
  script.roundTrip();
  script.tick(1_000);
  expect([search('#'), script.machine.countLive(1, script.index)]).toEqual([[], 0]);
});

it('skip the keys below a word that does not match', () => {
  const values = new LastValues();
  for (let at = 0; at < 50_000; at++)
    values.set({ key: `site${at % 3}.device${at}.state`, index: 1, ordinal: 0, until: 0, bytes: 1 });
  for (const pattern of ['site1.device4.#', '*.device4.*'])
    expect(values.page(pattern, '', 1e6)).toMatchObject({ values: [{ key: 'site1.device4.state' }], next: null });
  expect(values.page('*.*.other', '', 1e6)).toMatchObject({ values: [], next: expect.any(String) });
});

it('refuse a further key beyond the limit, and all before their version', () => {
  const lines = begun().send(me, [value('a', 1, 1), value('b', 1, 1), value('a', 2, 1), value('b', 0, 1)]);
  expect(lines).toEqual([`result 1/1: ${ResultCode.rejected} 0 0`, 'applied 1']);
  expect(begun(since.subscriptions - 1).send(me, [value('a', 1)])[0]).toBe(`result 1/0: ${ResultCode.refused} 0 0`);
});

it('are not replaced or deleted by a publish that names an earlier position', () => {
  const script = begun(since.conditionalLastValues);
  const sizes = () => script.machine.lastValues(7, '#', '', 500).values.map(({ key, bytes }) => `${key} ${bytes}`);
  script.send(me, [value('old', 1)]);
  const position = script.index;
  script.send(me, [value('new', 1)]);
  const conditional = [value('old', 2), value('new', 2), value('new', 0), value('absent', 2)];
  script.send(
    me,
    conditional.map((one) => ({ ...one, position })),
  );
  expect(sizes()).toEqual(['absent 2', 'new 1', 'old 2']);
});
