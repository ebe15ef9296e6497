// A run that is interrupted when all its nodes are dead for good; prints the reason of its result. It is a program, because its clients never end.

import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { runChaos } from '../../chaos/run.ts';
import { scenarios } from '../../chaos/scenarios/index.ts';
import { openTarget } from '../../chaos/targets/index.ts';
import { quietObserver } from './scene.ts';

const protocols = ['kafka'] as const;
const interrupted = new AbortController();
const target = await openTarget('local', { toxiproxy: 'embedded', nodes: 3, protocols });
target.heal = async () => {};

async function run(): Promise<void> {
  await Promise.all(target.nodes.map(({ number }) => target.kill(number)));
  // Each producer has a record in flight by then.
  await sleep(200);
  interrupted.abort();
}

const load = { rate: 200, features: [], protocols, run: 'interrupted' };
const report = await runChaos(
  { scenarios: [{ ...scenarios[0]!, run }], seconds: 1, seed: 1, strict: false, ledgers: null, ...load },
  { warren: 'test', replay: 'test', target: 'local' },
  { open: async () => target, observer: quietObserver, signal: interrupted.signal },
);
process.stdout.write(report.scenarios[0]!.reason, () => process.exit());
