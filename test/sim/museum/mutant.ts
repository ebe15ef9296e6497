// A mutant: one exact edit of compiled production code, which puts a known bug back in; several edits if other guards prevent the same bug.
// Production code has no switch for any of it.
//
// An edit is applied in memory while a child process loads the file (`loader.ts`). Write `find` as in the source, without types; it must occur
// exactly once. Layout and the kind of quotes do not matter.

import type { Profile } from '../faults/target.ts';

/**
 * The simulation that shows a bug soonest. `raft`: one group of cores alone, with a hundred times as many elections a second. `log`: one log and its
 * disk, with a hundred times as many crashes. `cluster`: the whole cluster.
 */
export type Simulation = 'raft' | 'log' | 'cluster';

export interface Edit {
  /** Path in the repository, as in the source: `cluster/raft-ts/src/core.ts`. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

export interface Mutant extends Edit {
  readonly name: string;
  /**
   * The number of a pitfall of Raft and its storage (1 to 37, as in `test/cluster/raft-ts/pitfalls.test.ts`), a scenario of `test/cluster/scenarios.md`
   * (A1 to C5), or the violation that clients see.
   */
  readonly pitfall: string;
  /** The bug, in a few words. */
  readonly mistake: string;
  /** Other guards against the same bug, which are removed too: a single one would prevent it. */
  readonly also?: readonly Edit[];
  readonly simulation: Simulation;
  /** It must be caught within this many seeds. */
  readonly seedsMax: number;
  /** A seed that caught it (`mutants/seeds.ts`), tried before all others. */
  readonly seed?: number;
  /** The profile of the seeds; default: all faults. */
  readonly profile?: Profile;
  /** Number of nodes in every run; default: the seed decides. */
  readonly nodes?: 1 | 3 | 5;
  /** Kinds of faults that every run includes, besides the random ones: without them the bug never shows. */
  readonly besides?: readonly string[];
  /** Every run has streams. */
  readonly streams?: boolean;
  /** Seeds without any of these kinds of faults cannot show it, and are skipped. Default: all are run. */
  readonly faults?: readonly string[];
  /** The same for workloads. */
  readonly workloads?: readonly string[];
}

/** A pitfall without a mutant, and the reason. */
export interface NoMutant {
  readonly pitfall: string;
  readonly mistake: string;
  readonly why: string;
}

/** All edits of a mutant, in order. */
export function editsOf({ file, find, replace, also = [] }: Mutant): readonly Edit[] {
  return [{ file, find, replace }, ...also];
}

/** Returns the source with the bug in it. Throws unless `find` occurs exactly once. */
export function applyEdit(source: string, name: string, { file, find, replace }: Edit): string {
  const found = [...source.matchAll(patternOf(find))];
  if (found.length !== 1)
    throw new Error(`mutant '${name}': ${file} has ${found.length} places like this, not one: ${find}`);
  const [match] = found;
  const at = match!.index;
  return source.slice(0, at) + replace + source.slice(at + match![0].length);
}

const isWord = (token: string): boolean => /^[\w$#]/.test(token);

function patternOf(find: string): RegExp {
  const tokens = find.match(/'[^']*'|[\w$#]+|[^\s\w$#']/g)!;
  const parts = tokens.map((token, i) => {
    const quoted = token.startsWith("'") ? `['"]${escaped(token.slice(1, -1))}['"]` : escaped(token);
    const next = tokens[i + 1];
    if (next === undefined) return quoted;
    if (isWord(token) && isWord(next)) return `${quoted}\\s+`;
    // A list on several lines may end with a comma.
    return /[)\]}]/.test(next) && token !== ',' ? `${quoted}\\s*,?\\s*` : `${quoted}\\s*`;
  });
  return new RegExp(parts.join(''), 'g');
}

const escaped = (text: string): string => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
