// The result of a run: of histories with violations, of targets that cannot do something, and of interrupted runs. run-nodes.test.ts and
// run-links.test.ts have whole runs.

import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { openLedger } from '../../chaos/ledger.ts';
import { type ChaosIo, chaosMain } from '../../chaos/main.ts';
import { conclude, type Ending, exitCodeOf, outcomeOf, runChaos } from '../../chaos/run.ts';
import { scenarios } from '../../chaos/scenarios/index.ts';
import type { ChaosReport } from '../../chaos/types.ts';
import { checkHistory, History } from '../history.ts';
import { quietObserver, RecordingTarget } from './scene.ts';

const folder = mkdtempSync(join(tmpdir(), 'warren-chaos-run-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const rate = 200;

/** Two messages are confirmed, and one arrives. */
function lossy(history: History): void {
  history.open('setup', 1);
  const traits = { lasting: true, drops: false, deadLetterTo: null };
  history.answer(history.invoke('setup', { kind: 'declare', queue: 'q', ...traits }), 'ok');
  history.open('p', 1);
  history.open('c', 2);
  const consume = { kind: 'consume', queue: 'q', consumer: 'c', noAck: false, releases: false } as const;
  history.answer(history.invoke('c', consume), 'ok');
  for (const id of ['m/0', 'm/1']) {
    const targets = [{ queue: 'q', binding: null }];
    const place = history.publish({ id, channel: 'p', targets, mandatory: true, confirms: true });
    history.outcome(place, 'confirmed');
  }
  const names = { id: 'm/0', queue: 'q', channel: 'c', consumer: 'c' };
  history.settle(history.deliver({ ...names, redelivered: false, count: 0, intact: true }), 'ack');
  history.left('q', 1, 0);
}

const drained = { unanswered: 0, leftovers: [], incomplete: null, violations: [] };

function endingOf(more: Partial<Ending>): Ending {
  const counts = { ...checkHistory([]).counts, confirmed: 1000 };
  const verdict = { ok: true, violations: [], counts };
  const stall = { longestStallMilliseconds: 5000, stallMillisecondsMax: 300, strict: false };
  return { verdict, drained, trouble: null, ...stall, ...more };
}

describe('the result of a scenario', () => {
  test('is a violation when a confirmed message is lost, whatever other errors occurred', () => {
    const history = new History(() => 0);
    lossy(history);
    const ending = endingOf({ verdict: checkHistory(history.events), trouble: 'the cluster did not come back' });
    const { outcome, reason, violations } = conclude(ending);
    expect(outcome).toBe('violation');
    expect(reason).toMatch(/^lost message: m\/1 was confirmed/);
    expect(violations.length).toBe(1);
    expect(exitCodeOf({ outcome: outcomeOf([{ outcome: 'pass' }, { outcome }]) })).toBe(1);
  });

  test('is a violation when publishes get no answer', () => {
    expect(conclude(endingOf({ drained: { ...drained, unanswered: 3 } })).outcome).toBe('violation');
  });

  test('is a violation when readers of the stream saw one', () => {
    const lost = { kind: 'lost', place: 0, subject: 's: p1.0:7', text: 'was confirmed' } as const;
    expect(conclude(endingOf({ drained: { ...drained, violations: [lost] } }))).toMatchObject({
      outcome: 'violation',
      reason: 'lost message: s: p1.0:7 was confirmed',
    });
  });

  test.each([
    ['something failed on the way', { trouble: 'not healthy' }],
    ['nothing was drained', { drained: null }],
    ['the drain did not end', { drained: { ...drained, incomplete: 'deliveries did not end' } }],
    ['a node could not be asked', { drained: { ...drained, leftovers: ['q could not be asked'] } }],
    ['too little happened', { verdict: checkHistory([]) }],
  ])('is no pass when %s', (_, more) => {
    const { outcome, reason } = conclude(endingOf(more));
    expect(outcome).toBe('inconclusive');
    expect(reason).not.toBe('');
  });

  test('is a pass with a missed goal, unless goals are strict', () => {
    expect(conclude(endingOf({})).outcome).toBe('pass');
    expect(conclude(endingOf({ strict: true }))).toMatchObject({
      outcome: 'violation',
      reason: /longer than the goal of 300 ms/,
    });
    expect(conclude(endingOf({ strict: true, stallMillisecondsMax: null })).outcome).toBe('pass');
  });

  test('of a run without a conclusive scenario is no pass', () => {
    expect(outcomeOf([])).toBe('inconclusive');
    expect(outcomeOf([{ outcome: 'skipped' }])).toBe('inconclusive');
    expect(outcomeOf([{ outcome: 'skipped' }, { outcome: 'pass' }])).toBe('pass');
    expect(outcomeOf([{ outcome: 'inconclusive' }, { outcome: 'pass' }])).toBe('inconclusive');
  });
});

function ioOf(open: ChaosIo['open']): ChaosIo & { readonly lines: string[]; readonly errors: string[] } {
  const lines: string[] = [];
  const errors: string[] = [];
  const print = (line: string) => void lines.push(line);
  const printError = (line: string) => void errors.push(line);
  return { out: process.stdout, print, printError, open, signal: new AbortController().signal, lines, errors };
}

test('--judge checks a ledger again: exit code 1 for a lost message', async () => {
  const path = join(folder, 'lossy.ledger');
  const ledger = await openLedger(path);
  lossy(new History(() => 0, ledger.append));
  await ledger.close();
  const io = ioOf(() => Promise.reject(new Error('not to be opened')));
  expect(await chaosMain(['--judge', path], io)).toBe(1);
  expect(io.lines.join('\n')).toMatch(/m\/1 was confirmed in q and was never delivered/);
  expect(await chaosMain(['--judge', join(folder, 'none')], io)).toBe(2);
});

test('a target that cannot be opened gives exit code 2 and a report', async () => {
  const out = join(folder, 'out');
  const io = ioOf(() => Promise.reject(new Error('there is no cluster')));
  expect(await chaosMain(['--scenario', 'pause', '--out', out, '--plain', '--seed', '5'], io)).toBe(2);
  const report = JSON.parse(readFileSync(join(out, 'report.json'), 'utf8')) as ChaosReport;
  expect(report).toMatchObject({ outcome: 'inconclusive', seed: 5 });
  expect(report.scenarios[0]).toMatchObject({ outcome: 'inconclusive', reason: 'there is no cluster' });
  expect(existsSync(join(out, 'report.html'))).toBe(true);
});

test('a scenario that the target does not support is skipped with the reason, and the target is closed', async () => {
  const target = new RecordingTarget(1, ['processes']);
  const chosen = scenarios.filter(({ name }) => name === 'pause' || name === 'kill-one');
  const report = await runChaos(
    { scenarios: chosen, seconds: 1, seed: 1, rate, features: [], strict: false, ledgers: null, run: 'skip' },
    { warren: 'test', replay: 'test', target: 'local' },
    { open: async () => target, observer: quietObserver, signal: new AbortController().signal },
  );
  expect(report.scenarios.map(({ outcome, reason }) => [outcome, reason])).toEqual([
    ['skipped', 'needs 3 nodes, but the target has 1'],
    ['skipped', `this run's target ("local") does not allow the test to pause nodes`],
  ]);
  expect(report.outcome).toBe('inconclusive');
  expect(target.done).toEqual(['close']);
});

test('a run whose scenarios take longer than planned skips the last ones, and names them', async () => {
  const target = new RecordingTarget(1, ['processes']);
  const slow = async () => {
    await new Promise((resolve) => setTimeout(resolve, 100));
    return target;
  };
  const chosen = scenarios.filter(({ name }) => name === 'pause' || name === 'kill-one');
  const time = { seconds: 1, secondsMax: 0.05 };
  const report = await runChaos(
    { scenarios: chosen, ...time, seed: 1, rate, features: [], strict: false, ledgers: null, run: 'late' },
    { warren: 'test', replay: 'test', target: 'local' },
    { open: slow, observer: quietObserver, signal: new AbortController().signal },
  );
  expect(report.scenarios.map(({ name }) => name)).toEqual([chosen[0]!.name]);
  expect(report.leftOut).toEqual([chosen[1]!.name]);
});

test('an interrupted run ends in order, and is no pass', async () => {
  const interrupted = new AbortController();
  interrupted.abort();
  const report = await runChaos(
    {
      scenarios: scenarios.slice(0, 2),
      seconds: 1,
      seed: 1,
      rate,
      features: [],
      strict: false,
      ledgers: null,
      run: 'x',
    },
    { warren: 'test', replay: 'test', target: 'local' },
    { open: () => Promise.reject(new Error('not now')), observer: quietObserver, signal: interrupted.signal },
  );
  expect(report.scenarios.map(({ reason }) => reason)).toEqual(['interrupted', 'interrupted']);
  expect(report.outcome).toBe('inconclusive');
});
