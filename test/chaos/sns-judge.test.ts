// The judge of `--features sns` passes right arrivals, and reports each kind of wrong one.

import { expect, test } from 'vitest';
import { SnsJudge, textOf } from '../../chaos/sns-judge.ts';

const bodies = (numbers: string) => [...numbers].map((number) => Buffer.from(textOf(`g/${number}`)));
const verdictOf = ({ violations }: SnsJudge) => violations.map(({ kind, subject }) => `${kind} ${subject}`).join();

// Message 0 is poison, and message 2 is unanswered.
test.each([
  ['an unanswered publish may be nowhere', {}, ''],
  ['an unanswered publish may be everywhere, and late', { q: '0123', 'q.fifo': '0132', taken: '123' }, ''],
  ['a standard queue and the address need no order', { q: '310', taken: '313' }, ''],
  ['an answered publish must be in each queue', { q: '03' }, 'lost g/1'],
  ['an answered publish must reach the address', { taken: '1' }, 'lost g/3'],
  ['poison must reach the dead-letter queue', { dead: '' }, 'lost g/0'],
  ['only poison may become a dead letter', { dead: '01' }, 'overcounted g/1'],
  ['a publish must not be in some queues only', { q: '0123', taken: '123' }, 'torn g/2'],
  ['a publish must not reach the queues only', { q: '0123', 'q.fifo': '0123' }, 'torn g/2'],
  ['a publish must not reach the address only', { taken: '123' }, 'torn g/2,torn g/2'],
  ['a queue must have no repeat', { q: '0131' }, 'duplicate g/1'],
  ['a FIFO queue must keep the order', { 'q.fifo': '031' }, 'order g/1'],
  ['a filter must keep other messages out', { filtered: '1' }, 'phantom g/1'],
])('%s', (_, arrivals, verdict) => {
  const { taken, dead, ...queues } = { q: '013', 'q.fifo': '013', taken: '13', dead: '0', ...arrivals };
  const judge = new SnsJudge();
  for (const [number, status] of [200, 200, 503, 200].entries()) {
    judge.sent(`g/${number}`, ['q', 'q.fifo'], true);
    judge.answered(`g/${number}`, status);
  }
  for (const [queue, numbers] of Object.entries(queues)) for (const body of bodies(numbers)) judge.found(queue, body);
  for (const body of bodies(taken)) judge.address.taken(body);
  for (const body of bodies(dead)) judge.address.died(body);
  judge.finish();
  expect(verdictOf(judge)).toBe(verdict);
});

test('an unexpected status and a cut body are violations', () => {
  const judge = new SnsJudge();
  judge.sent('g/0', ['q'], false);
  judge.answered('g/0', 404);
  judge.found('q', bodies('0')[0]!.subarray(0, -1));
  expect(verdictOf(judge)).toBe('nonsense g/0,corrupt g/0');
});
