// The manual's commands for bridges between brokers, on two real clusters, and their pages in a real browser.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { describe, expect, it, onTestFinished } from 'vitest';
import { commands } from '../../node/cli/commands.ts';
import { runCommand } from '../../node/cli/run.ts';
import { useCluster } from '../e2e/support.ts';
import { root } from '../support/root.ts';
import { hasNoBrowser, useBrowser } from './browser.ts';

const here = useCluster({ nodes: 1, settings: { 'bridges.allow': 'loopback' } });
const there = useCluster({ nodes: 1 });
const uri = () => `amqp://guest:guest@127.0.0.1:${new URL(there().nodes[0]!.url).port}`;

async function warren(line: string, cluster = here): Promise<string> {
  const [name, ...words] = line.replaceAll("'", '').trim().split(/ +/);
  const out = new PassThrough({ encoding: 'utf8' });
  const surroundings = { out, errors: out, input: Readable.from([]), environment: {}, local: () => [] };
  const code = await runCommand(name!, commands[name!]!, [...words, '--http', cluster().nodes[0]!.http], surroundings);
  const text = `${out.read()}`;
  expect(code, `${line}: ${text}`).toBe(0);
  return text;
}

/** Runs a block of a page, with the second cluster as the other broker. */
async function follow(page: string, block: number): Promise<void> {
  const text = [...readFileSync(join(root, 'node/docs', page), 'utf8').matchAll(/```sh\n(.*?)\n```/gs)][block]![1]!;
  const folder = mkdtempSync(join(tmpdir(), 'warren-test-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const line of text.replaceAll('\\\n', '').replaceAll('copy.json', join(folder, 'copy.json')).split('\n'))
    await warren(
      line.replace(/^npx warren | # .*| --http \S+/g, '').replace(/amqp:\S+/, uri()),
      line.includes('--http') ? there : here,
    );
}

it('a copy reaches the second cluster, and a shovel drains it', async () => {
  await warren('queues declare orders');
  await warren('queues declare idle');
  const bridges = {
    pushes: `--queue idle --url ${uri().replace('amqp://guest:guest@', 'http://')}`,
    shovels: '--src-queue idle --dest-queue orders',
    federation: `--uri ${uri()}`,
  };
  for (const [kind, flags] of Object.entries(bridges)) await warren(`${kind} add own ${flags}`);
  await follow('guides/remote-shovels.md', 2);
  const pausedIn = async (cluster: typeof here) =>
    (await warren('definitions export', cluster)).split('"paused": true').length - 1;
  expect([await pausedIn(here), await pausedIn(there)]).toEqual([0, 3]);
  for (const kind of Object.keys(bridges)) await warren(`${kind} delete own`);
  await warren('publish --exchange orders new first');
  await expect.poll(() => warren('get orders', there)).toContain('first');
  await follow('guides/remote-shovels.md', 0);
  expect(await warren('consume orders --count 1')).toContain('first');
  await expect.poll(() => warren('shovels')).toMatch(/^drain +orders at amqp:..127.0.0.1:\d+ +orders +running/m);
  expect(await warren('definitions export')).toContain('Add --secrets');
  await warren('shovels delete drain');
});

it('a consumer gets the messages of the upstream', async () => {
  await follow('guides/federation.md', 0);
  await warren('publish orders second', there);
  expect(await warren('consume orders --count 1')).toContain('second');
  await expect.poll(() => warren('federation')).toMatch(/^queue orders +old +orders at amqp:\S+ +running +1$/m);
  expect(await warren('federation upstreams')).toContain('guest:(hidden)@');
  await warren('federation pause old');
  await expect.poll(() => warren('federation')).toContain('paused');
  await warren('federation delete old');
  expect(await warren('federation')).toContain('no federation links');
});

describe.skipIf(hasNoBrowser)('in a browser', () => {
  const visitors = useBrowser();

  it('add an upstream, say why its link moves nothing, and pause and delete it', async () => {
    const page = await visitors().enter(`${here().nodes[0]!.http}/#/shovels`);
    const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
    await page.getByRole('row', { name: /standby.*orders at amqp:..127.*Running/ }).waitFor();
    await page.getByRole('navigation').getByRole('link', { name: 'Federation' }).click();
    await press('Add upstream…');
    await page.getByLabel('Name', { exact: true }).fill('old');
    await page.getByLabel('URI').fill(`${uri()}/none`);
    await press('Add upstream');
    await page.getByRole('row', { name: /queue orders.*Stalled.*returned the error 530/ }).waitFor();
    await press('Pause');
    await page.getByRole('row', { name: /queue orders.*Paused/ }).waitFor();
    await press('Delete…');
    await press('Delete upstream');
    await page.getByText('No upstreams.').waitFor();
  });
});
