// The bug museum: puts every known kind of bug into the code, one at a time, and lets the simulator search for it. A bug that is not found within its
// seeds means that the simulator is too weak.
//
// State owned: the child processes that search. Each has one bug in its code (`museum/`); the bugs are in `mutants/`. Seeds also run on the original
// code, including every seed that caught a mutant: a failure there is not caused by the mutant.

import { spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { compiledPath } from '../support/compiled-path.ts';
import { root } from '../support/root.ts';
import { applyEdit, editsOf, type Mutant, type NoMutant, type Simulation } from './museum/mutant.ts';
import type { Search, SeedResult } from './museum/search.ts';
import { mutants as all, noMutants } from './mutants/all.ts';
import { replayOf } from './options.ts';
import { planOf } from './plan.ts';

export interface MuseumOptions {
  /** Parts of names, or pitfalls: only these mutants. None: all. */
  readonly only: readonly string[];
  /** Null: each mutant's own, then from 1. */
  readonly firstSeed: number | null;
  /** Children at a time. */
  readonly jobs: number;
  readonly print: (line: string) => void;
  /** Default: all mutants. For tests, like `controlSeeds`. */
  readonly mutants?: readonly Mutant[];
  /** Number of seeds that run on the original code first. */
  readonly controlSeeds?: number;
}

/** What decides a run, besides its seed and its mutant. */
type RunChoices = Omit<Search, 'paths' | 'mutant' | 'first' | 'seeds'>;

/** How the search for one mutant ended. */
export interface MutantResult {
  readonly mutant: Mutant;
  /** Null: it survived. */
  readonly invariant: string | null;
  readonly text: string;
  /** Number of seeds until it was caught. */
  readonly seeds: number;
  readonly seed: number;
  readonly milliseconds: number;
}

/** Longer than any seed with `usualNodes` takes: detects mutants that hang. Checked now and then, so that a paused machine counts once. */
const silentChecksMax = 24;
const checkMilliseconds = 5_000;
const usualNodes = 5;
const controlSeeds: Record<Simulation, number> = { raft: 40, log: 40, cluster: 4 };

/** True if every mutant was caught, and the original code had no failure. */
export async function runMuseum(options: MuseumOptions): Promise<boolean> {
  const { print, only, jobs } = options;
  const museumBegan = performance.now();
  const chosen = (options.mutants ?? all).filter(
    ({ name, pitfall }) => only.length === 0 || only.some((part) => name.includes(part) || pitfall === part),
  );
  if (chosen.length === 0) {
    print(`no mutant is called ${only.join(' or ')}`);
    return false;
  }
  const misfits = chosen.map(misfitOf).filter((problem) => problem !== null);
  for (const problem of misfits) print(problem);
  if (misfits.length > 0) return false;
  // A broken original would show only after minutes of a whole run. A part of the museum relies on `Control` alone.
  for (const simulation of new Set(only.length === 0 ? chosen.map((mutant) => mutant.simulation) : [])) {
    const seeds = options.controlSeeds ?? controlSeeds[simulation];
    const search = { ...searchOf(null, options.firstSeed ?? 1), simulation, seeds };
    const control = await runSearch(search);
    if (control.invariant !== null) {
      print(originalFailure(search, control));
      return false;
    }
    print(`the original code: ${seeds} seeds clean (${simulation})`);
  }
  const results: MutantResult[] = [];
  const control = new Control(print);
  const waiting = [...chosen];
  const worker = async () => {
    for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
      const begun = performance.now();
      const row = {
        mutant,
        ...(await searchMutant(mutant, options.firstSeed, control)),
        milliseconds: performance.now() - begun,
      };
      results.push(row);
      print(`${String(results.length).padStart(3)}/${chosen.length} ${rowOf(row)}`);
    }
  };
  await Promise.all(Array.from({ length: jobs }, worker));
  results.sort((left, right) => chosen.indexOf(left.mutant) - chosen.indexOf(right.mutant));
  for (const line of tableOf(results, only.length === 0 ? noMutants : [])) print(line);
  for (const line of newSeeds(results)) print(line);
  print(`${((performance.now() - museumBegan) / 60_000).toFixed(1)} minutes, ${jobs} at a time`);
  return control.isClean && results.every(isCaught);
}

/** The line of an error that shows that the edit itself does not run, as after a rename. Every seed fails then, which says nothing of the bug. */
const brokenEdit = /.*(SyntaxError(?!.*JSON)|is not a function|is not defined).*/;

const isBroken = ({ text }: MutantResult): boolean => brokenEdit.test(text);

const isCaught = (result: MutantResult): boolean => result.invariant !== null && !isBroken(result);

/** Runs the original code with every seed that caught a mutant: a failure there is not caused by the mutant. */
class Control {
  isClean = true;
  readonly #print: MuseumOptions['print'];
  readonly #known = new Map<string, Promise<SeedResult>>();

  constructor(print: MuseumOptions['print']) {
    this.#print = print;
  }

  /** Returns false, and prints it, if the original code fails too. */
  async passes(search: Search, seed: number): Promise<boolean> {
    const { simulation, profile, nodes, besides, streams } = search;
    const key = [simulation, profile, nodes, besides, streams, seed].join(' ');
    const known = this.#known.get(key);
    const seen = known ?? runSearch({ ...searchOf(null, seed), simulation, profile, nodes, besides, streams });
    this.#known.set(key, seen);
    const result = await seen;
    if (result.invariant === null) return true;
    this.isClean = false;
    if (known === undefined) this.#print(originalFailure(search, result));
    return false;
  }
}

/** Describes a failure of the code without a mutant, with the command that repeats it. */
export function originalFailure(search: RunChoices, { seed, invariant, text }: SeedResult): string {
  const replays: Record<Simulation, string> = {
    raft: `SEED=${seed} npm run test:random -- test/cluster/raft-ts/random.test.ts`,
    log: `SEED=${seed} npm run test:random -- test/cluster/log/crash.test.ts`,
    cluster: replayOf(planOf({ ...search, seed }), false),
  };
  return `the original code fails: ${invariant}: ${text}\nto repeat it: ${replays[search.simulation]}`;
}

/** Tries the mutant's own seed first, unless others are requested. */
async function searchMutant(
  mutant: Mutant,
  firstSeed: number | null,
  control: Control,
): Promise<SeedResult & { seeds: number }> {
  const isKnown = mutant.seed !== undefined && firstSeed === null;
  if (isKnown) {
    const found = await findSeed({ ...searchOf(mutant, mutant.seed), seeds: 1 }, control);
    if (found.invariant !== null) return { ...found, seeds: 1 };
  }
  const first = firstSeed ?? 1;
  const found = await findSeed(searchOf(mutant, first), control);
  return { ...found, seeds: found.seed - first + (isKnown ? 2 : 1) };
}

/** Returns the first of these seeds that shows the mutant, without those under which the original code fails too. */
async function findSeed(search: Search, control: Control): Promise<SeedResult> {
  const end = search.first + search.seeds;
  let found = await runSearch(search);
  while (found.invariant !== null) {
    const { seed } = found;
    if (await control.passes(search, seed)) return found;
    found = { seed, invariant: null, text: '' };
    if (seed + 1 < end) found = await runSearch({ ...search, first: seed + 1, seeds: end - seed - 1 });
  }
  return found;
}

/** Returns the reason why a mutant does not fit the code any more, or null. */
export function misfitOf(mutant: Mutant): string | null {
  const { name } = mutant;
  const edited = new Map<string, string>();
  for (const edit of editsOf(mutant)) {
    const path = join(root, compiledPath(edit.file));
    if (!existsSync(path)) return `mutant '${name}': there is no ${path}; build first`;
    try {
      edited.set(path, applyEdit(edited.get(path) ?? readFileSync(path, 'utf8'), name, edit));
    } catch (error) {
      return (error as Error).message;
    }
  }
  return null;
}

function searchOf(mutant: Mutant | null, first: number): Search {
  return {
    mutant,
    paths: mutant === null ? [] : editsOf(mutant).map(({ file }) => join(root, compiledPath(file))),
    simulation: mutant?.simulation ?? 'raft',
    profile: mutant?.profile ?? 'all',
    nodes: mutant?.nodes ?? null,
    besides: mutant?.besides ?? [],
    streams: mutant?.streams === true,
    first,
    seeds: mutant?.seedsMax ?? 1,
  };
}

/** Number of checks without a result after which a seed counts as hanging. */
export function silentChecksOf(search: RunChoices, seed: number): number {
  const nodes = search.simulation === 'cluster' ? planOf({ ...search, seed }).nodes : usualNodes;
  return Math.ceil(silentChecksMax * Math.max(1, nodes / usualNodes));
}

function runSearch(search: Search): Promise<SeedResult> {
  return new Promise((resolve, reject) => {
    const script = join(root, 'dist/test/sim/museum/search.js');
    const child = spawn(process.execPath, [script, JSON.stringify(search)], { stdio: ['ignore', 'pipe', 'pipe'] });
    let last: SeedResult = { seed: search.first - 1, invariant: null, text: '' };
    let [text, errors] = ['', ''];
    let silentChecks = 0;
    const timer = setInterval(() => {
      if (++silentChecks < silentChecksOf(search, last.seed + 1)) return;
      clearInterval(timer);
      last = { seed: last.seed + 1, invariant: 'hang', text: 'the run does not end' };
      child.kill('SIGKILL');
    }, checkMilliseconds);
    child.stdout.on('data', (chunk: Buffer) => {
      silentChecks = 0;
      text += chunk.toString();
      const lines = text.split('\n');
      text = lines.pop()!;
      for (const line of lines) if (line.startsWith('{')) last = JSON.parse(line) as SeedResult;
    });
    child.stderr.on('data', (chunk: Buffer) => {
      errors += chunk.toString();
    });
    child.on('error', reject);
    child.on('close', (code) => {
      clearInterval(timer);
      // A bug that ends the whole process before its seed was over counts as found.
      if (code !== 0 && last.invariant === null)
        last = { seed: last.seed + 1, invariant: 'crash', text: errors.slice(0, 2000) };
      resolve(last);
    });
  });
}

function rowOf(result: MutantResult): string {
  const { mutant, invariant, text, seeds, seed, milliseconds } = result;
  let found = `${String(seeds).padStart(4)} seeds  ${invariant} (seed ${seed})`;
  if (invariant === null) found = `SURVIVED ${seeds} seeds`;
  else if (isBroken(result)) found = `BROKEN, its edit does not run: ${brokenEdit.exec(text)![0].trim()}`;
  return `${mutant.pitfall.padStart(11)}  ${mutant.name.padEnd(44)} ${found} (${(milliseconds / 1000).toFixed(1)} s)`;
}

/** Lines for `mutants/seeds.ts`. */
function newSeeds(results: readonly MutantResult[]): string[] {
  const found = results.filter((result) => isCaught(result) && result.seed !== result.mutant.seed);
  if (found.length === 0) return [];
  return [
    '',
    'seeds that mutants/seeds.ts does not have:',
    ...found.map(({ mutant, seed }) => `  '${mutant.name}': ${seed},`),
  ];
}

function tableOf(results: readonly MutantResult[], none: readonly NoMutant[]): string[] {
  const survivors = results.filter((result) => !isCaught(result));
  return [
    '',
    '| pitfall | mutant | seeds needed | of at most | caught by |',
    '|---|---|---|---|---|',
    ...results.map((result) => {
      const { mutant, invariant, seeds, seed } = result;
      const [needed, by] = isCaught(result)
        ? [`${seeds} (seed ${seed})`, invariant]
        : [`**none of ${seeds}**`, '**not caught**'];
      return `| ${mutant.pitfall} | ${mutant.mistake} | ${needed} | ${mutant.seedsMax} | ${by} |`;
    }),
    ...none.map(({ pitfall, mistake, why }) => `| ${pitfall} | ${mistake} | – | – | no mutant: ${why} |`),
    '',
    `${results.length} mutants, ${results.length - survivors.length} caught${survivors.length === 0 ? '' : `; NOT CAUGHT: ${survivors.map(({ mutant }) => mutant.name).join(', ')}`}`,
  ];
}
