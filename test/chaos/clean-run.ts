// One scenario against real processes behind the embedded Toxiproxy, and what a clean result has. The caller's file is one of several, since a run
// mostly waits: files run beside each other.

import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect } from 'vitest';
import type { Qos } from '../../chaos/mqtt-inbox.ts';
import type { Protocol } from '../../chaos/options.ts';
import { machinesPartOf } from '../../chaos/report/words.ts';
import { exitCodeOf, runChaos } from '../../chaos/run.ts';
import { scenarios } from '../../chaos/scenarios/index.ts';
import { openTarget } from '../../chaos/targets/index.ts';
import type { Feature } from '../../chaos/workload.ts';
import { cacheFolder } from '../interop/programs.ts';
import { testSeed } from '../support/seed.ts';
import { quietObserver } from './scene.ts';

const folder = mkdtempSync(join(tmpdir(), 'warren-chaos-run-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Light load, which the protocols of a run share, and long timeouts, because a small machine may be busy. */
const rate = 200;
export const scenarioMilliseconds = 150_000;
/** The original Toxiproxy may need a second run, see below. */
export const realScenarioMilliseconds = 2 * scenarioMilliseconds + 100_000;

const real = join(cacheFolder, 'toxiproxy-server');
/** The original Toxiproxy, for the option `toxiproxy`. */
export const realToxiproxy = existsSync(real) ? real : 'path';

interface RunChoices {
  readonly toxiproxy?: string;
  readonly features?: Feature[];
  readonly protocols?: Protocol[];
  readonly qos?: Qos;
}

export async function expectCleanRun(
  name: string,
  { toxiproxy = 'embedded', features = [], protocols = ['amqp'], qos = 1 }: RunChoices = {},
): Promise<void> {
  const about = { warren: 'test', replay: 'test', target: 'local' };
  const context = {
    open: (nodesMin: number) => openTarget('local', { toxiproxy, nodes: Math.max(3, nodesMin), protocols, features }),
    observer: quietObserver,
    signal: new AbortController().signal,
  };
  const chosen = scenarios.filter((candidate) => candidate.name === name);
  const options = {
    scenarios: chosen,
    seconds: 6,
    seed: testSeed,
    rate,
    features,
    protocols,
    qos,
    strict: false,
    ledgers: folder,
    run: `test-${name}`,
  };
  let report = await runChaos(options, about, context);
  // The original Toxiproxy can hang for ever when it removes a fault of a link whose receiver has died (Shopify/toxiproxy#558), which says nothing of Warren.
  if (toxiproxy !== 'embedded' && report.scenarios[0]!.reason.endsWith('status code 503'))
    report = await runChaos(options, about, context);
  const scenario = report.scenarios[0]!;
  console.log(
    `${name}, seed ${testSeed}: ${scenario.outcome} ${scenario.reason}; ${scenario.counts?.confirmed} confirmed, ` +
      `longest stall ${scenario.longestStallMilliseconds.toFixed(0)} ms ${machinesPartOf(scenario)}`,
  );
  expect({ outcome: scenario.outcome, reason: scenario.reason }).toEqual({ outcome: 'pass', reason: '' });
  expect(exitCodeOf(report)).toBe(0);
  expect(scenario.counts!.confirmed).toBeGreaterThan(100);
  if (features.includes('pushes')) expect(scenario.pushes!.dead).toBeGreaterThan(0);
  if (features.includes('shovels')) expect(scenario.shovelled).toBeGreaterThan(100);
  if (features.includes('remote')) expect(scenario.remote!.kills).toBeGreaterThan(0);
  if (features.includes('sns')) expect(scenario.sns!.address.dead).toBeGreaterThan(0);
  expect(scenario.spans.length).toBeGreaterThan(0);
  expect(scenario.samples.length).toBeGreaterThan(20);
  expect(scenario.ledger).not.toBeNull();
}
