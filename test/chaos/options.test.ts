// The command line of the chaos suite: accepted flags, and the errors for others.

import { describe, expect, test } from 'vitest';
import { chaosMain, summaryOf } from '../../chaos/main.ts';
import { parseChaosFlags, replayOf, withoutPassword } from '../../chaos/options.ts';
import { planRun } from '../../chaos/plan.ts';
import { scenarios } from '../../chaos/scenarios/index.ts';
import { everyOutcome, madeUpReport, madeUpScenario } from './made-up-report.ts';

const optionsOf = (...flags: string[]) => {
  const parsed = parseChaosFlags(flags);
  if (!parsed.ok || parsed.command.kind !== 'run') throw new Error(`not a run: ${JSON.stringify(parsed)}`);
  return parsed.command.options;
};

test('no flags: all scenarios on a local cluster of three nodes', () => {
  expect(optionsOf()).toMatchObject({
    target: 'local',
    nodes: 3,
    rate: 600,
    seed: null,
    features: [],
    protocols: ['amqp'],
    qos: 1,
    toxiproxy: null,
  });
  expect(optionsOf().scenarios).toEqual(scenarios);
});

test('the load of AMQP 1.0 runs on any target', () => {
  expect(optionsOf('--protocol', 'amqp10,amqp', '--target', 'compose').protocols).toEqual(['amqp', 'amqp10']);
});

test('the loads of AMQP and MQTT run together, and the replay names both and the QoS', () => {
  const options = optionsOf('--protocol', 'mqtt,amqp', '--qos', '2', '--features', 'dlx');
  expect(options).toMatchObject({ protocols: ['amqp', 'mqtt'], qos: 2 });
  expect(replayOf(options, 1)).toContain('--protocol amqp,mqtt --qos 2');
});

test.each([
  ['--protocol mqtt --qos 0', 'must be 1 or 2'],
  ['--qos 2', 'needs --protocol mqtt'],
  ['--protocol kafka,mqtt', 'must be one of'],
  ['--protocol mqtt --target compose', 'needs --target local'],
  ['--protocol mqtt --features dlx', 'need --protocol amqp'],
  ['--features pushes --target compose', 'pushes need --target local'],
  ['--features remote --target compose', 'remote needs --target local'],
  ['--features sns --target compose', 'sns needs --target local'],
  ['--features shovels --target compose', 'shovels need --target local'],
  ['--features broadcasts --target compose', 'broadcasts need --target local'],
  ['--features outages --target compose', 'outages need --target local'],
  ['--protocol mqtt --features transactions', 'need --protocol amqp'],
  ['--protocol kafka --features transactions,dlx', 'need --protocol amqp'],
])('%s is refused', (flags, error) => {
  expect(parseChaosFlags(flags.split(' '))).toEqual({ ok: false, error: expect.stringContaining(error) });
});

test('all flags', () => {
  const options = optionsOf(
    ...['--scenario', 'kill-one,pause', '--scenario', 'pause', '--duration', '30', '--seed', '7', '--nodes', '5'],
    ...['--rate', 'full', '--features', 'dlx,ttl', '--toxiproxy', 'http://127.0.0.1:8474', '--out', 'x', '--strict'],
  );
  expect(options.scenarios.map(({ name }) => name)).toEqual(['kill-one', 'pause']);
  expect(options).toMatchObject({ seconds: 30, seed: 7, nodes: 5, rate: Number.POSITIVE_INFINITY, strict: true });
  expect(options).toMatchObject({ features: ['dlx', 'ttl'], toxiproxy: 'http://127.0.0.1:8474', out: 'x' });
  expect(optionsOf('--target', 'amqp://a:b@h:1,amqp://h:2').target).toEqual(['amqp://a:b@h:1', 'amqp://h:2']);
});

test.each([
  [['--scenario', 'nonsense'], /--scenario = "nonsense".*--list/],
  [['--duration', '0'], /--duration = "0": must be a whole number from 1/],
  [['--seed', '-1'], /--seed/],
  [['--seed=1.5'], /--seed = "1.5"/],
  [['--nodes', '2'], /--nodes = "2": must be one of 1, 3, 5/],
  [['--rate', 'fast'], /--rate = "fast".*or full/],
  [['--features', 'dedup'], /cannot test deduplication/],
  [['--features', 'magic'], /no such feature; the valid features are dlx, ttl, delay, priorities, streams/],
  [['--target', 'http://h'], /--target = "http:\/\/h": must be local, compose, or AMQP URLs/],
  [['--toxiproxy', 'any'], /--toxiproxy = "any"/],
  [['--judge', ''], /--judge/],
  [['--speed', '1'], /--speed.*--help/],
  [['all'], /--help/],
])('%s is refused with advice', async (flags, words) => {
  const parsed = parseChaosFlags(flags);
  expect(parsed.ok).toBe(false);
  const errors: string[] = [];
  const io = {
    out: process.stdout,
    print: () => {},
    printError: (line: string) => void errors.push(line),
    open: () => Promise.reject(new Error('not to be opened')),
    signal: new AbortController().signal,
  };
  expect(await chaosMain(flags, io)).toBe(64);
  expect(errors.join('\n')).toMatch(words);
});

describe('the replay command', () => {
  test('repeats the same run', () => {
    const flags = [
      '--scenario',
      'pause,monsoon',
      '--duration',
      '9',
      '--rate',
      '50',
      '--features',
      'ttl',
      '--nodes',
      '5',
    ];
    const replay = replayOf(optionsOf(...flags), 42);
    expect(replay).toMatch(/^npm run chaos -- /);
    const again = optionsOf(...replay.split(' ').slice(4));
    expect(again).toEqual({ ...optionsOf(...flags), seed: 42 });
    expect(replayOf(optionsOf(), 1)).toBe('npm run chaos -- --scenario all --seed 1 --nodes 3');
  });

  test('contains no passwords', () => {
    expect(replayOf(optionsOf('--target', 'amqp://me:hush@h:1/v'), 1)).not.toContain('hush');
    expect(withoutPassword('amqp://me:hush@h:1/v')).toBe('amqp://me:PASSWORD@h:1/v');
  });
});

test('--list explains every scenario', async () => {
  const lines: string[] = [];
  const io = {
    out: process.stdout,
    print: (text: string) => void lines.push(text),
    printError: () => {},
    open: () => Promise.reject(new Error('not to be opened')),
    signal: new AbortController().signal,
  };
  expect(await chaosMain(['--list'], io)).toBe(0);
  for (const { name, says } of scenarios) expect(lines.join('\n')).toContain(says.slice(0, 20) && name);
});

describe('the duration of a run', () => {
  test('without --duration is the sum of all scenarios', () => {
    expect(planRun(scenarios, null)).toEqual({ scenarios, leftOut: [], faultSeconds: 240 / scenarios.length });
  });

  test('is as requested: runs the scenarios that fit, and names the others', () => {
    const { scenarios: chosen, leftOut, faultSeconds } = planRun(scenarios, 120);
    expect([chosen.length, faultSeconds]).toEqual([4, 10]);
    expect([...chosen, ...leftOut].map(({ name }) => name).sort()).toEqual(scenarios.map(({ name }) => name).sort());
    expect(chosen.map(({ name }) => name)).not.toContain('calm');
  });

  test('has room for at least one scenario, which may use all of it', () => {
    expect(planRun(scenarios.slice(0, 1), 5)).toMatchObject({ faultSeconds: 6, leftOut: [] });
    expect(planRun(scenarios.slice(0, 1), 80)).toMatchObject({ faultSeconds: 60, leftOut: [] });
    expect(planRun(scenarios.slice(0, 3), 5).leftOut).toHaveLength(2);
  });
});

describe('the last lines', () => {
  const idle = { load: 1, processors: 2 };

  test('name scenarios without a result, the reason, and whether the machine was busy', () => {
    const report = madeUpReport(everyOutcome());
    const inconclusive = report.scenarios.find(({ outcome }) => outcome === 'inconclusive')!;
    expect(summaryOf(report, idle)).toContainEqual(
      `scenario "${inconclusive.name}" was inconclusive: ${inconclusive.reason}`,
    );
    const counts = { ...report.scenarios[0]!.counts!, confirmed: 32_414, delivered: 31_852 };
    expect(summaryOf({ ...report, scenarios: [{ ...inconclusive, counts }] }, idle)).toContain(
      '562 confirmed messages were not checked, because their queues were not drained',
    );
    expect(summaryOf(report, idle).join('\n')).not.toContain('busy');
    expect(summaryOf(report, { load: 20, processors: 2 }).at(-1)).toMatch(
      new RegExp(`^This machine is busy: the load average is 20 on 2 CPUs\\..*--scenario .*${inconclusive.name}`),
    );
  });

  test('name the skipped scenarios', () => {
    const report = madeUpReport([madeUpScenario('pause', 10, { stallMillisecondsMax: null })], { leftOut: ['a', 'b'] });
    expect(summaryOf(report, { load: 20, processors: 2 }).slice(1)).toEqual([
      'not run, because --duration was too short: a, b',
    ]);
  });
});
