// `warren pushes`, and pushes in `warren definitions`, with a cluster in memory.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { expect, it, onTestFinished } from 'vitest';
import { commands } from '../../../../node/cli/commands.ts';
import { runCommand } from '../../../../node/cli/run.ts';
import { plain, secret, usePushApi } from '../../../support/push-api.ts';

const { world, put, plant, inClear } = usePushApi();

async function warren(line: string, ...more: string[]) {
  const [name = '', ...words] = line.split(' ');
  const [out, errors] = [new PassThrough({ encoding: 'utf8' }), new PassThrough({ encoding: 'utf8' })];
  const surroundings = { out, errors, input: Readable.from([]), environment: {}, local: () => [] };
  const code = await runCommand(name, commands[name]!, [...words, ...more, '--http', world().urls[0]!], surroundings);
  return { code, out: `${out.read() ?? ''}`, errors: `${errors.read() ?? ''}` };
}

function fileWith(text: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'warren-push-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'secret'), `${text}\n`);
  return join(folder, 'secret');
}

it('a push is added, listed, paused, resumed and deleted', async () => {
  expect((await warren(`pushes add p --queue q --url ${plain.url} --concurrency 10`)).out).toBe("push 'p' added\n");
  expect((await warren('pushes')).out).toMatch(/^p +q +https:\S+ +unknown +0 .*\np: node n1 should be running it/m);
  await warren('pushes pause p');
  expect((await warren('pushes show p')).out).toContain('paused: true');
  await warren('pushes resume p');
  expect(await inClear()).toEqual({ ...plain, user: 'guest', concurrency: 10 });
  await warren('pushes delete p');
  expect((await warren('pushes')).out).toBe('no pushes\n');
});

it('each field has a flag, and secrets come from files', async () => {
  await warren(
    'pushes add p --queue s --format lambda --batch 5 --timeout 2m --rate 0.50 --retry-min 0.1 --retry-max 9 --offset next --tries 3 --dead-letter-queue q --aws-region eu-west-1 --aws-access-key-id ID --paused',
    ...['--url-file', fileWith(secret.url), '--header-file', `x-token=${fileWith('SECRET')}`],
    ...['--key-file', fileWith(secret.keys[0]!), '--aws-secret-access-key-file', fileWith('SECRET')],
  );
  expect(JSON.parse((await warren('pushes show p --secrets --json')).out).definition).toEqual({
    ...{ ...secret, queue: 's', user: 'guest', format: 'lambda', batch: 5, timeout: 120, rate: 0.5, paused: true },
    ...{ 'retry-min': 0.1, 'retry-max': 9, offset: 'next', tries: 3, 'dead-letter-queue': 'q' },
  });
});

it('a change keeps the user, the secrets and the other fields', async () => {
  await put({ ...secret, rate: 1 }, 'ann');
  await warren('pushes change p --unset rate --header n=1');
  expect(await inClear()).toEqual({ ...secret, user: 'ann', headers: { ...secret.headers, n: '1' } });
  await warren('pushes change p --as-user bob');
  expect((await inClear()).user).toBe('bob');
});

it.each([
  ['add p --queue q', '--url is missing'],
  ['change p --concurrency many', 'warren: concurrency must be a whole number'],
  ['change p --unset rat', 'the push has no such field'],
  ['change p --header token', '--header must be NAME=VALUE'],
  ['show other', "no push 'other'"],
])('pushes %s fails, and says why', async (line, text) => {
  await put(plain);
  const { code, errors } = await warren(`pushes ${line}`);
  expect([code > 0, errors]).toEqual([true, expect.stringContaining(text)]);
});

it('an export warns when it lacks secrets', async () => {
  await put(plain);
  expect((await warren('definitions export')).errors).toBe('');
  await put(secret);
  expect((await warren('definitions export')).errors).toContain('Add --secrets');
  expect(await warren('definitions export --secrets')).toMatchObject({
    out: expect.stringContaining('SECRET'),
    errors: '',
  });
});

it('an export warns of pushes that no import will take', async () => {
  await plant(plain);
  expect((await warren('definitions export --secrets')).errors).toContain(
    '1 inactive definition of HTTP pushes (webhooks). An import skips',
  );
});
