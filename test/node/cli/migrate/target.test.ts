// How the command names a batch, and what it says about one that it had to send again.

import { expect, it } from 'vitest';
import { CommandExit } from '../../../../node/base/exit-codes.ts';
import type { Api } from '../../../../node/cli/api.ts';
import { CommandError } from '../../../../node/cli/errors.ts';
import { MigrateTarget } from '../../../../node/cli/migrate/target.ts';

it.each([
  [['no answer'], 'batch', ['resending a batch']],
  [[503], 'batch', ['resending a batch']],
  [[429], 'batch', []],
  [['no answer', 429], 'batch', ['resending a batch']],
  [['no answer'], '', []],
])("after %j for the body '%s', it warns of a second copy: %j", async (failures, body, warnings) => {
  const answers = [...failures, 200];
  const answer = async () => {
    const status = answers.shift();
    if (status === 'no answer') throw new CommandError(status, CommandExit.noAnswer);
    return { status };
  };
  const notes: string[] = [];
  const here = { answer, name: 'n1', refusalOf: () => 'later' } as unknown as Api;
  const note = (text: string) => void notes.push(text);
  const target = new MigrateTarget(here, new AbortController().signal, note, async () => {});
  await target.store({ vhost: '/', name: 'jobs' }, Buffer.from(body), { series: 's', first: 0 });
  expect(answers).toEqual([]);
  expect(notes.filter((text) => text.includes('duplicated'))).toEqual(
    warnings.map((one) => expect.stringContaining(one)),
  );
});

it('a node that knows no series names the messages of a batch alike, and takes no part for another one', async () => {
  const asked: { batch: string }[] = [];
  const answer = async (_path: string, { query }: { query: { batch: string } }) => asked.push(query) && { status: 200 };
  const target = new MigrateTarget(
    { answer } as unknown as Api,
    new AbortController().signal,
    () => {},
    async () => {},
  );
  for (const first of [0, 4])
    await target.store({ vhost: '/', name: 'jobs' }, Buffer.from('x'), { series: 's', first });
  expect(asked.map(({ batch }) => batch === 's')).toEqual([true, false]);
});

it.each([
  [404, undefined, true],
  [200, { state: 'replacing', machine_version: 11 }, true],
  [200, { state: 'held', machine_version: 11 }, true],
  [200, { state: 'replacing', machine_version: 35 }, false],
  [200, { state: 'finishing', machine_version: 1 }, false],
])('rejects a cluster that may still run release 0.2: %i %j', async (status, value, isRejected) => {
  const here = { answer: async () => ({ status, value }), name: 'n1' } as unknown as Api;
  const target = new MigrateTarget(
    here,
    new AbortController().signal,
    () => {},
    async () => {},
  );
  const error = await target.requireRelease().catch((thrown: Error) => thrown.message);
  expect(error).toEqual(isRejected ? expect.stringContaining('Finish its upgrade') : undefined);
});
