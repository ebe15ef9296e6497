// The command line of the soak.

import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import type { Suite } from './suites.ts';

export interface Options {
  readonly minutes: number;
  readonly jobs: number;
  readonly suites: readonly Suite[];
}

/** A week. */
const minutesMax = 7 * 24 * 60;
const jobsMax = 256;

export const usage = `warren soak: searches for bugs with fresh seeds, and checks that the simulator finds every planted bug

  npm run soak                               four hours, on all CPUs
  npm run soak -- --minutes 480              a night
  npm run soak -- --only museum              the planted bugs alone; ends when all were tried

Suites
  museum   puts known bugs into the code, one at a time: the simulator must find each
  sim      whole clusters in the simulator
  tests    the test files with random input, among them those of fast-check
  chaos    scenarios against real processes, with loads of AMQP, Kafka and MQTT
  long     the rounds and cases that CI leaves out, each test file once

Options
  --minutes M    starts no further command after M minutes (default 240); most commands take less than a minute. Ctrl-C stops them at once
  --only LIST    suites, separated by commas (default all)
  --jobs N       commands at a time (default: the number of processors)

Exit status: 0 clean; 1 a failure (the output says how to repeat it); 2 inconclusive: Ctrl-C, or too little time for a suite,
for all planted bugs or for all long tests; 64 invalid options.`;

/** Returns null for --help. Throws an error with one sentence for invalid options. */
export function parseOptions(args: readonly string[], suites: readonly Suite[]): Options | null {
  const { values } = parseArgs({
    args: [...args],
    options: {
      minutes: { type: 'string', default: '240' },
      only: { type: 'string', multiple: true },
      jobs: { type: 'string', default: String(Math.min(availableParallelism(), jobsMax)) },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) return null;
  const minutes = Number(values.minutes);
  if (!(minutes > 0 && minutes <= minutesMax))
    throw new Error(`--minutes must be a number above 0 and up to ${minutesMax}, not "${values.minutes}"`);
  const jobs = Number(values.jobs);
  if (!Number.isInteger(jobs) || jobs < 1 || jobs > jobsMax)
    throw new Error(`--jobs must be a whole number from 1 to ${jobsMax}, not "${values.jobs}"`);
  const names = suites.map(({ name }) => name);
  const wanted = values.only?.flatMap((list) => list.split(',')) ?? names;
  const unknown = wanted.find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Error(`--only must name some of ${names.join(', ')}, not "${unknown}"`);
  return { minutes, jobs, suites: suites.filter(({ name }) => wanted.includes(name)) };
}
