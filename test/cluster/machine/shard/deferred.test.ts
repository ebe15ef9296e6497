// Dead letters whose target a restore holds.

import { expect, it } from 'vitest';
import type { LetterRoutes } from '../../../../cluster/machine/messages/store.ts';
import { shardVersions, since } from '../../../../cluster/machine/versions.ts';
import { create, Script } from './support.ts';

/** Queue 7 with this many dead letters, all of entry 2. */
function started(count: number): Script {
  const script = new Script(undefined, ...shardVersions);
  script.version = since.exactRestores;
  script.changes(7, create(7, 7, false, { 'x-max-length': 0, 'x-dead-letter-exchange': 'dlx' }));
  script.publish(7, count);
  return script;
}

function route(script: Script, routes: Partial<LetterRoutes>): void {
  const json = JSON.stringify({ first: script.machine.lettersRouted, version: 0, letters: [], ...routes });
  script.lead({ kind: 'route', json });
  script.roundTrip();
}

const rowsOf = ({ machine }: Script) => machine.outbox.rows(4, 5_000).map(({ ordinal, uids }) => `${ordinal}: ${uids}`);

it('only the held target waits, keeps the order, and is in a backup meanwhile', () => {
  const script = started(2);
  route(script, { letters: [[[4, [40, 41, 42]]]], held: [41] });
  route(script, { letters: [[[4, [41, 42]]]] });
  expect(rowsOf(script)).toEqual(['0: 40,42', '1: 42']);
  const { travelling } = script.machine.contents({ committed: [], hasArrived: () => true });
  expect(Array.from(travelling, ({ ordinal, targets }) => `${ordinal}: ${targets}`)).toEqual(['0: 41', '1: 41']);
  route(script, { resumed: [41] });
  expect(rowsOf(script)).toEqual(['0: 40,42', '1: 42', '0: 41', '1: 41']);
  script.lead({ kind: 'done', target: 4, row: 4 });
  script.lead();
  expect([script.machine.totals().departing, script.machine.deferred.isEmpty]).toEqual([0, true]);
});

it('many rows are resumed in steps, also after their source was deleted', () => {
  const script = started(1_500);
  route(script, { letters: Array(1_500).fill([[4, [41]]]), held: [41] });
  script.changes(8, { kind: 'delete', version: 8, uid: 7 });
  route(script, { resumed: [41] });
  expect(rowsOf(script)).toHaveLength(1_024);
  route(script, { resumed: [41] });
  expect(rowsOf(script)).toEqual(Array.from({ length: 1_500 }, (_, ordinal) => `${ordinal}: 41`));
});
