// The command line of the chaos suite. No side effects.

import { parseArgs } from 'node:util';
import type { Qos } from './mqtt-inbox.ts';
import { scenarios } from './scenarios/index.ts';
import type { Scenario } from './types.ts';
import { type Feature, features } from './workload.ts';

/** `amqp`: AMQP, and HTTP beside it. */
export const protocols = ['amqp', 'amqp10', 'kafka', 'mqtt'] as const;
export type Protocol = (typeof protocols)[number];

export interface ChaosOptions {
  readonly scenarios: readonly Scenario[];
  /** Limit for the whole run; null: as long as all scenarios take. */
  readonly seconds: number | null;
  /** The seed of the run; null: a random one, which is printed. */
  readonly seed: number | null;
  readonly target: 'local' | 'compose' | readonly string[];
  readonly nodes: number;
  /** Messages per second; infinite: as fast as possible. */
  readonly rate: number;
  readonly features: readonly Feature[];
  /** Each has a load of its own, with an equal share of the rate. */
  readonly protocols: readonly Protocol[];
  readonly qos: Qos;
  /** The Toxiproxy to use; null: the best available one. */
  readonly toxiproxy: string | null;
  readonly out: string;
  readonly plain: boolean;
  readonly strict: boolean;
}

export type Command =
  | { readonly kind: 'run'; readonly options: ChaosOptions }
  | { readonly kind: 'list' }
  | { readonly kind: 'help' }
  | { readonly kind: 'judge'; readonly ledger: string };

export type CommandResult =
  { readonly ok: true; readonly command: Command } | { readonly ok: false; readonly error: string };

export const seedMax = 2 ** 32 - 1;
const secondsMax = 7 * 24 * 3600;
const rateMax = 100_000;
const defaults = { scenario: 'all', nodes: '3', rate: '600', out: 'data/chaos' };

export const chaosHelp = `usage: warren chaos [--scenario NAME,…|all] [--duration S] [--seed N] [--target local|compose|URL,URL…]
       npm run chaos -- [FLAGS]

Injects faults into a running cluster while clients publish and consume through all of its nodes. The command then
drains every queue through every node and writes a report. The report lists messages that were lost, duplicated,
delivered out of order, delivered without being published, or delivered again after an acknowledgement.

  --scenario NAME    the scenarios to run, separated by commas; default: all. --list describes each scenario
  --duration SECONDS the time budget for the run; scenarios that do not fit are skipped and listed. By default, all
                     scenarios run, which takes about 15 minutes. A run can take longer on a busy machine, because
                     each scenario always finishes checking its messages
  --seed N           the seed for the scenarios' random choices; default: a random seed, which is printed
  --target TARGET    local: a new cluster of local processes for each scenario (default)
                     compose: the running cluster from docker-compose.yml, started with the chaos profile
                     amqp://…,amqp://…: the nodes of any AMQP broker; faults affect only client connections
  --nodes 1|3|5      the number of nodes in a local cluster; default: ${defaults.nodes}, or more if a scenario needs more
  --rate N|full      the total publish rate in messages per second; default: ${defaults.rate}. Publishers slow down if a
                     scenario would record more than two million client events, such as publishes and deliveries
  --protocol LIST    the client protocol: amqp (0-9-1, the default), amqp10 (AMQP 1.0), kafka or mqtt. To use several
                     at once, separate them with commas. kafka must run alone. kafka and mqtt need --target local
  --qos 1|2          the QoS of MQTT publishers and subscribers; default: 1. With QoS 2, a duplicate is a violation
  --features LIST    the broker features that the workload uses:
                     ${features.join(', ')}.
                     Transactions span several queues. With --protocol kafka, they copy each record to a second topic
                     exactly once. The following features need --target local:
                       pushes      delivery to HTTP endpoints
                       shovels     shovels within the cluster
                       remote      shovels and federation with a second broker
                       sns         topics of the SNS API
                       broadcasts  MQTT and STOMP topic subscribers
                       outages     a check that a cluster outage does not delete auto-delete or x-expires queues
  --toxiproxy WHICH  the Toxiproxy that injects network faults:
                       embedded    the built-in implementation
                       path        the toxiproxy-server program on the PATH
                       FILE        an executable, such as ./toxiproxy-server
                       URL         a running server, such as http://127.0.0.1:8474
                     default: $TOXIPROXY_URL if it is set, otherwise "path" if the program exists, otherwise "embedded"
  --out DIR          the directory for report.html, report.json, junit.xml and the ledgers (the logs of client events);
                     default: ${defaults.out}
  --strict           fails the run if confirms stall for too long. --list shows each scenario's limit as its "goal"
  --plain            prints plain lines instead of the live view
  --list             describes the scenarios
  --judge LEDGER     checks the ledger of an earlier run again

Exit status: 0 passed; 1 a guarantee was violated; 2 inconclusive; 64 invalid flags.
Ctrl-C heals all faults and writes a report of the run so far.`;

export function parseChaosFlags(flags: readonly string[]): CommandResult {
  const fail = (error: string): CommandResult => ({ ok: false, error });
  const done = (command: Command): CommandResult => ({ ok: true, command });
  let values: ReturnType<typeof parseFlags>;
  try {
    values = parseFlags(flags);
  } catch (error) {
    return fail(`${(error as Error).message.split('. ', 1)[0]}: --help lists the flags`);
  }
  if (values.help) return done({ kind: 'help' });
  if (values.list) return done({ kind: 'list' });
  if (values.judge !== undefined) {
    return values.judge === ''
      ? fail('--judge = "": must be the path of a ledger (the client event log of an earlier run)')
      : done({ kind: 'judge', ledger: values.judge });
  }
  try {
    return done({ kind: 'run', options: readOptions(values) });
  } catch (error) {
    return fail((error as Error).message);
  }
}

type Values = ReturnType<typeof parseFlags>;

function parseFlags(flags: readonly string[]) {
  return parseArgs({
    args: [...flags],
    options: {
      scenario: { type: 'string', multiple: true, default: [defaults.scenario] },
      duration: { type: 'string' },
      seed: { type: 'string' },
      target: { type: 'string', default: 'local' },
      nodes: { type: 'string', default: defaults.nodes },
      rate: { type: 'string', default: defaults.rate },
      features: { type: 'string', default: '' },
      protocol: { type: 'string', default: 'amqp' },
      qos: { type: 'string' },
      toxiproxy: { type: 'string' },
      out: { type: 'string', default: defaults.out },
      strict: { type: 'boolean', default: false },
      plain: { type: 'boolean', default: false },
      list: { type: 'boolean', default: false },
      judge: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  }).values;
}

/** Throws an error with one sentence for invalid flags. */
function readOptions(values: Values): ChaosOptions {
  const { nodes, rate, out, strict, plain, toxiproxy = null } = values;
  if (!['1', '3', '5'].includes(nodes)) throw new Error(`--nodes = "${nodes}": must be one of 1, 3, 5`);
  if (out === '') throw new Error('--out = "": must be a path');
  if (toxiproxy !== null && !/^(embedded|path|[./].+|https?:\/\/.+)$/.test(toxiproxy))
    throw new Error(
      `--toxiproxy = "${toxiproxy}": must be "embedded", "path" (toxiproxy-server on the PATH), the path of an executable, or a URL such as http://127.0.0.1:8474`,
    );
  return {
    scenarios: readScenarios(values.scenario.flatMap((names) => names.split(','))),
    seconds: values.duration === undefined ? null : whole('duration', values.duration, 1, secondsMax),
    seed: values.seed === undefined ? null : whole('seed', values.seed, 0, seedMax),
    target: readTarget(values.target),
    nodes: Number(nodes),
    rate: rate === 'full' ? Number.POSITIVE_INFINITY : whole('rate', rate, 1, rateMax, ', or full'),
    features: readFeatures(values.features),
    protocols: readProtocols(values),
    qos: readQos(values),
    toxiproxy,
    out,
    strict,
    plain,
  };
}

function readScenarios(names: readonly string[]): Scenario[] {
  const chosen = new Set<Scenario>();
  for (const name of names) {
    const found = name === 'all' ? scenarios : scenarios.filter((scenario) => scenario.name === name);
    if (found.length === 0) throw new Error(`--scenario = "${name}": no such scenario; --list shows all scenarios`);
    for (const scenario of found) chosen.add(scenario);
  }
  return [...chosen];
}

function readTarget(text: string): ChaosOptions['target'] {
  if (text === 'local' || text === 'compose') return text;
  const urls = text.split(',');
  if (urls.every((url) => /^amqps?:\/\/[^\s/]/.test(url) && URL.canParse(url))) return urls;
  throw new Error(`--target = "${text}": must be local, compose, or AMQP URLs separated by commas`);
}

function readProtocols({ protocol, target, features: wanted }: Values): Protocol[] {
  const names = protocol.split(',');
  const known = protocols.filter((name) => names.includes(name));
  if (known.length < names.length || (known.length > 1 && known.includes('kafka')))
    throw new Error(
      `--protocol = "${protocol}": must be one of ${protocols.join(', ')}, or a comma-separated list of protocols other than kafka`,
    );
  if (known.some((name) => name === 'kafka' || name === 'mqtt') && target !== 'local')
    throw new Error(`--protocol = "${protocol}": needs --target local`);
  const used = readFeatures(wanted);
  if (used.includes('pushes') && target !== 'local')
    throw new Error(
      `--features = "${wanted}": pushes need --target local, because the nodes must deliver messages to an HTTP endpoint on this machine's loopback interface`,
    );
  const local = used.find((name) => name === 'shovels' || name === 'broadcasts' || name === 'outages');
  if (local !== undefined && target !== 'local')
    throw new Error(`--features = "${wanted}": ${local} need --target local`);
  if (used.includes('remote') && target !== 'local')
    throw new Error(`--features = "${wanted}": remote needs --target local`);
  if (used.includes('sns') && target !== 'local') throw new Error(`--features = "${wanted}": sns needs --target local`);
  if (!known.includes('amqp') && used.some((name) => name !== 'transactions' || protocol !== 'kafka'))
    throw new Error(`--features = "${wanted}": these features apply to queues and need --protocol amqp`);
  return known;
}

function readQos({ qos, protocol }: Values): Qos {
  if (qos === undefined) return 1;
  if (qos !== '1' && qos !== '2') throw new Error(`--qos = "${qos}": must be 1 or 2`);
  if (!protocol.split(',').includes('mqtt')) throw new Error(`--qos = "${qos}": needs --protocol mqtt`);
  return qos === '1' ? 1 : 2;
}

function readFeatures(text: string): Feature[] {
  const wanted = text.split(',').filter((name) => name !== '');
  return wanted.map((name) => {
    const feature = features.find((known) => known === name);
    if (feature !== undefined) return feature;
    // The test allows duplicates and only counts them.
    const hint = name === 'dedup' ? 'this command cannot test deduplication' : 'no such feature';
    throw new Error(`--features = "${name}": ${hint}; the valid features are ${features.join(', ')}`);
  });
}

function whole(name: string, text: string, least: number, most: number, more = ''): number {
  const value = Number(text);
  if (text.trim() !== '' && Number.isInteger(value) && value >= least && value <= most) return value;
  throw new Error(`--${name} = "${text}": must be a whole number from ${least} to ${most}${more}`);
}

/** Returns the flags that repeat this run. */
export function replayOf(options: ChaosOptions, seed: number): string {
  const { target, nodes, rate, toxiproxy } = options;
  const isAll = options.scenarios.length === scenarios.length;
  const names = isAll ? 'all' : options.scenarios.map(({ name }) => name).join(',');
  const flags = [`--scenario ${names}`];
  if (options.seconds !== null) flags.push(`--duration ${options.seconds}`);
  flags.push(`--seed ${seed}`);
  if (target === 'local') flags.push(`--nodes ${nodes}`);
  else flags.push(`--target ${target === 'compose' ? target : target.map(withoutPassword).join(',')}`);
  if (rate !== Number(defaults.rate)) flags.push(`--rate ${Number.isFinite(rate) ? rate : 'full'}`);
  if (options.protocols.join() !== 'amqp') flags.push(`--protocol ${options.protocols.join()}`);
  if (options.qos !== 1) flags.push(`--qos ${options.qos}`);
  if (options.features.length > 0) flags.push(`--features ${options.features.join(',')}`);
  if (toxiproxy !== null) flags.push(`--toxiproxy ${toxiproxy}`);
  if (options.strict) flags.push('--strict');
  return `npm run chaos -- ${flags.join(' ')}`;
}

/** Reports are passed around, so they must not contain passwords. */
export function withoutPassword(url: string): string {
  const address = new URL(url);
  if (address.password !== '') address.password = 'PASSWORD';
  return address.href;
}
