// What the command says about a batch that it had to send again.

import { expect, it } from 'vitest';
import type { Api } from '../../../node/cli/api.ts';
import { CommandError } from '../../../node/cli/errors.ts';
import { MigrateTarget } from '../../../node/cli/migrate-target.ts';
import { CommandExit } from '../../../node/exit-codes.ts';

it.each([
  [['no answer'], 'batch', ['sent again']],
  [[503], 'batch', ['sent again']],
  [[429], 'batch', []],
  [['no answer', 429], 'batch', ['sent again']],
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
  await target.store({ vhost: '/', name: 'jobs' }, Buffer.from(body));
  expect(answers).toEqual([]);
  expect(notes.filter((text) => text.includes('twice'))).toEqual(warnings.map((one) => expect.stringContaining(one)));
});
