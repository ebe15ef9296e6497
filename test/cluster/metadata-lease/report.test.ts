// What the log says of a node's lease on the metadata.

import { expect, it } from 'vitest';
import { LeaseReport } from '../../../cluster/metadata-lease/report.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';

function watched() {
  const clock = createMemoryClock();
  const warnings: string[] = [];
  const report = new LeaseReport(clock, (level, event, details) => {
    if (level === 'warn') warnings.push(`${clock.now() / 1000}: ${event} ${JSON.stringify(details)}`);
  });
  /** Loses the lease, and regains it after this time. */
  const lose = (milliseconds: number) => {
    report.lost();
    clock.advance(milliseconds);
    report.gained();
  };
  return { clock, warnings, lose };
}

it('tells once that publishers wait, however often the lease is lost, and once that it is over, with the whole time', () => {
  const { clock, warnings, lose } = watched();
  lose(2_000);
  for (let i = 0; i < 12; i++) {
    clock.advance(1_000);
    lose(1_500);
  }
  clock.advance(60_000);
  expect(warnings).toEqual([
    '1: metadata lease lost; publishers are blocked until the cluster confirms that this node has the current queues and bindings {}',
    `37: metadata lease (this node's permission to route messages) regained; publishers are unblocked ('seconds' is the length of the interruption) {"seconds":32}`,
  ]);
  lose(1_200);
  clock.advance(5_000);
  expect(warnings.length, 'the next trouble is told again').toBe(4);
});

it('warns of no loss that is over within a second', () => {
  const { clock, warnings, lose } = watched();
  for (let i = 0; i < 5; i++) {
    lose(900);
    clock.advance(100);
  }
  clock.advance(60_000);
  expect(warnings).toEqual([]);
});
