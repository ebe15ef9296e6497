// The runner of the mutation tests: it applies edits, finds a known bug and reports it, and reports no others. Needs a build.

import { describe, expect, test } from 'vitest';
import { compiledPath } from '../support/compiled-path.ts';
import { applyEdit, editsOf, type Mutant } from './museum/mutant.ts';
import { misfitOf, originalFailure, runMuseum, silentChecksOf } from './museum.ts';
import { mutants, noMutants } from './mutants/all.ts';
import { manyNodes } from './plan.ts';

const mutant: Mutant = {
  name: 'example',
  pitfall: '2',
  mistake: 'an example',
  file: 'cluster/raft-ts/src/replication.ts',
  find: "if (a === 'b') return [1, 2];",
  replace: 'X',
  simulation: 'raft',
  seedsMax: 1,
};

describe('an edit', () => {
  const apply = (source: string) => applyEdit(source, mutant.name, mutant);

  test.each(["before; if (a === 'b') return [1, 2]; after", 'before; if (a === "b")\n\t\treturn [\n1,\n2,\n]; after'])(
    'fits with any layout: %j',
    (source) => {
      expect(apply(source)).toBe('before; X after');
    },
  );

  test('must fit exactly once', () => {
    expect(() => apply("if (a === 'c') return [1, 2];")).toThrow('0 places');
    expect(() => apply(`${mutant.find} ${mutant.find}`)).toThrow('2 places');
    expect(() => apply("if (ab === 'b') return [1, 2];")).toThrow('0 places');
  });

  test('is applied with all others of its mutant', () => {
    const both = { ...mutants[0]!, also: [{ file: mutants[1]!.file, find: 'nothing like this', replace: '' }] };
    expect(misfitOf(mutants[0]!)).toBeNull();
    expect(misfitOf(both)).toContain('0 places like this');
    expect(editsOf(both).map(({ file }) => file)).toEqual([mutants[0]!.file, mutants[1]!.file]);
  });

  test('applies to the compiled file', () => {
    expect(compiledPath('cluster/raft-ts/src/core.ts')).toBe('cluster/raft-ts/dist/core.js');
    expect(compiledPath('cluster/replica/replica.ts')).toBe('dist/cluster/replica/replica.js');
  });
});

describe('the museum', () => {
  test('covers every pitfall, or explains why not', () => {
    const known = new Set([...mutants, ...noMutants].map(({ pitfall }) => pitfall));
    const missing = Array.from({ length: 37 }, (_, i) => String(i + 1)).filter((pitfall) => !known.has(pitfall));
    expect(missing).toEqual([]);
  });

  test('gives seeds with many nodes more time before it calls them a hang', () => {
    const search = { simulation: 'cluster', profile: 'all', besides: [], streams: false } as const;
    const few = silentChecksOf({ ...search, nodes: 3 }, 1);
    expect(silentChecksOf({ ...search, nodes: manyNodes }, 1)).toBe(6 * few);
    const large = Array.from({ length: 400 }, (_, seed) => silentChecksOf({ ...search, nodes: null }, seed));
    expect(new Set(large)).toEqual(new Set([few, 6 * few]));
  });

  test('prints the command for a seed under which the original code fails', () => {
    const search = { simulation: 'cluster', profile: 'disk', nodes: 3, besides: ['pause'], streams: true } as const;
    expect(originalFailure(search, { seed: 4, invariant: 'R1', text: 'two leaders' }).split('\n')).toEqual([
      'the original code fails: R1: two leaders',
      'to repeat it: npm run sim -- --seed 4 --profile disk --nodes 3 --streams --with pause',
    ]);
  });

  test('catches a bug, lets a harmless change survive, and reports both', async () => {
    const lines: string[] = [];
    const caught = mutants.find(({ name }) => name === 'leader-counts-itself-at-once')!;
    const harmless: Mutant = {
      ...caught,
      name: 'harmless',
      find: 'id === core.id ? core.persisted :',
      replace: 'core.id === id ? core.persisted :',
      seedsMax: 2,
    };
    const options = { only: [], firstSeed: 1, jobs: 1, controlSeeds: 2, print: (line: string) => lines.push(line) };
    expect(await runMuseum({ ...options, mutants: [caught] })).toBe(true);
    expect(lines.join('\n')).toMatch(/1 mutants, 1 caught/);
    expect(await runMuseum({ ...options, mutants: [harmless] })).toBe(false);
    expect(lines.join('\n')).toMatch(/NOT CAUGHT: harmless/);
  }, 60_000);

  test.each([
    ['a function', 'core.missing() ? core.persisted :'],
    ['a variable', 'missing ? core.persisted :'],
    ['a bracket', '(id === core.id ? core.persisted :'],
  ])('does not count a mutant as caught whose edit lacks %s', async (_, replace) => {
    const lines: string[] = [];
    const caught = mutants.find(({ name }) => name === 'leader-counts-itself-at-once')!;
    const broken: Mutant = { ...caught, name: 'broken', find: 'id === core.id ? core.persisted :', replace };
    const options = { only: ['broken'], firstSeed: 1, jobs: 1, print: (line: string) => lines.push(line) };
    expect(await runMuseum({ ...options, mutants: [broken] })).toBe(false);
    expect(lines.join('\n')).toMatch(/BROKEN.*NOT CAUGHT: broken/s);
  });
});
