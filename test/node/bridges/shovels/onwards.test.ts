// The work of finding the exchanges that lead to shovels, with simulated metadata.

import { expect, it } from 'vitest';
import type { MetadataView } from '../../../../cluster/index.ts';
import { Onwards } from '../../../../node/bridges/shovels/onwards.ts';

/** A shovel reads one queue, which has `bindings` from the exchange `x`. */
function scene(bindings: number, exchanges: number) {
  const read = { records: 0 };
  function* repeat(count: number, record: object) {
    for (let n = 0; n < count; n++, read.records++) yield record;
  }
  const metadata = {
    topologyVersion: 1,
    policies: { alternateOf: () => undefined },
    exchanges: () => repeat(exchanges, { vhost: '/', name: 'other' }),
    queueByUid: () => ({ vhost: '/', name: 'q' }),
    bindingsTo: (_: string, kind: string) => repeat(kind === 'queue' ? bindings : 0, { source: 'x' }),
  } as unknown as MetadataView;
  const onwards = new Onwards({ metadata });
  onwards.add(1, { vhost: '/', exchange: '', routingKey: 'far', changesProperties: false });
  return { onwards, read };
}

it('reads the topology once, and not for the default exchange', () => {
  const { onwards, read } = scene(100, 10);
  expect([onwards.mayBeFedBy('/', ''), read.records]).toEqual([true, 0]);
  expect([onwards.mayBeFedBy('/', 'x'), onwards.mayBeFedBy('/', 'other'), read.records]).toEqual([true, false, 110]);
});

it.each([
  [500_000, 10],
  [10, 50_000],
])('gives up beside %i bindings and %i exchanges, and rules out nothing', (bindings, exchanges) => {
  const { onwards, read } = scene(bindings, exchanges);
  expect([onwards.mayBeFedBy('/', 'x'), onwards.mayBeFedBy('/', 'other')]).toEqual([true, true]);
  expect(read.records).toBeLessThanOrEqual(8_192);
});
