// The simulator's command line.

import { parseArgs } from 'node:util';
import { type Profile, profiles } from './faults.ts';
import { manyNodes, type Plan } from './plan.ts';

export interface Options {
  /** Null: until `minutes` have passed. */
  readonly seeds: number | null;
  /** Null: a random one, which is printed. */
  readonly first: number | null;
  /** One seed with its whole trace; null: many. */
  readonly seed: number | null;
  readonly minutes: number | null;
  readonly nodes: number | null;
  readonly profile: Profile;
  /** Kinds of faults that every run excludes. */
  readonly without: readonly string[];
  /** Kinds that every run includes. */
  readonly besides: readonly string[];
  readonly twice: boolean;
  readonly frames: boolean;
  /** Null: no museum; else parts of names, none for all. */
  readonly museum: readonly string[] | null;
  readonly jobs: number;
  readonly streams: boolean;
  readonly encrypted: boolean;
}

export const seedMax = 2 ** 32 - 1;

export const usage = `warren sim: the whole cluster in one process, on simulated time, network and disk

  npm run sim -- --seeds 500               500 seeds from a random first one, which is printed
  npm run sim -- --seeds 500 --first 7     seeds 7 to 506
  npm run sim -- --seed 42                 runs one seed and writes its whole trace to a file
  npm run sim -- --museum [NAME...]        puts known bugs into the code, one at a time, and prints the seed that finds each

Options
  --seeds N         how many seeds (default 100, or as many as --minutes allow)
  --first N         the first seed
  --seed N          one seed; the trace of the run is printed in part and written whole
  --minutes M       starts no further seed after M minutes of real time
  --nodes N         1, 3, 5 or ${manyNodes} nodes in every run; by the seed otherwise
  --profile P       which faults: ${profiles.join(', ')} (default all)
  --with KIND       adds faults of this kind to every run; repeatable
  --without KIND    no faults of this kind; repeatable
  --streams         every run has streams; by the seed otherwise
  --encrypted       each node encrypts its disk from its first or second start on
  --twice           runs every seed twice: both runs must have the same trace
  --frames          with --seed: the trace also has the frames between nodes
  --jobs N          with many seeds, or --museum: processes at a time (default 1)

Exit status: 0 clean; 1 an invariant was broken (the output says how to reproduce it), or a mutant survived; 2 invalid options.
`;

/** Returns null for --help. Throws an error with one sentence for invalid options. */
export function parseOptions(args: readonly string[]): Options | null {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      seeds: { type: 'string' },
      first: { type: 'string' },
      seed: { type: 'string' },
      minutes: { type: 'string' },
      nodes: { type: 'string' },
      profile: { type: 'string', default: 'all' },
      with: { type: 'string', multiple: true, default: [] },
      without: { type: 'string', multiple: true, default: [] },
      twice: { type: 'boolean', default: false },
      streams: { type: 'boolean', default: false },
      encrypted: { type: 'boolean', default: false },
      frames: { type: 'boolean', default: false },
      museum: { type: 'boolean', default: false },
      jobs: { type: 'string', default: '1' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) return null;
  if (positionals.length > 0 && !values.museum)
    throw new Error(`unknown argument "${positionals[0]}"; --help lists the options`);
  const profile = profiles.find((known) => known === values.profile);
  if (profile === undefined)
    throw new Error(`--profile must be one of ${profiles.join(', ')}, not "${values.profile}"`);
  const nodes = whole('nodes', values.nodes, 1, manyNodes);
  if (nodes !== null && ![1, 3, 5, manyNodes].includes(nodes))
    throw new Error(`--nodes must be 1, 3, 5 or ${manyNodes}`);
  const minutes = values.minutes === undefined ? null : Number(values.minutes);
  if (minutes !== null && !(minutes > 0))
    throw new Error(`--minutes must be a number above 0, not "${values.minutes}"`);
  const seeds = whole('seeds', values.seeds, 1, seedMax);
  return {
    seeds: seeds ?? (minutes === null ? 100 : null),
    first: whole('first', values.first, 0, seedMax),
    seed: whole('seed', values.seed, 0, seedMax),
    minutes,
    nodes,
    profile,
    without: values.without,
    besides: values.with,
    twice: values.twice,
    streams: values.streams,
    encrypted: values.encrypted,
    frames: values.frames,
    museum: values.museum ? positionals : null,
    jobs: whole('jobs', values.jobs, 1, 64)!,
  };
}

/** Returns the command that runs a plan again. */
export function replayOf(plan: Plan, twice: boolean): string {
  const flags = [`--seed ${plan.seed}`, `--profile ${plan.profile}`];
  if (plan.fixedNodes) flags.push(`--nodes ${plan.nodes}`);
  if (plan.streams) flags.push('--streams');
  if (plan.encrypted) flags.push('--encrypted');
  flags.push(...plan.besides.map((kind) => `--with ${kind}`), ...plan.without.map((kind) => `--without ${kind}`));
  if (twice) flags.push('--twice');
  return `npm run sim -- ${flags.join(' ')}`;
}

function whole(name: string, text: string | undefined, least: number, most: number): number | null {
  if (text === undefined) return null;
  const value = Number(text);
  if (text.trim() === '' || !Number.isInteger(value) || value < least || value > most)
    throw new Error(`--${name} must be a whole number from ${least} to ${most}, not "${text}"`);
  return value;
}
